// Goal: an event's message is derived from its kind, action and fields, and the console omits
// redundant details without parsing the message.
// Method: check tables of fields. test/manager/events.test.ts covers the fields that managers
// derive.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { eventDetail, eventMessage } from '../../../services/events/event.ts'

t.test('messages', async t => {
  for (const [kind, action, fields, message] of [
    ['service', 'create', { to: '1' }, '1 replica'],
    ['service', 'create', { to: 'global' }, 'global'],
    ['service', 'update', { from: '0', to: '2' }, '0 replicas → 2 replicas'],
    ['service', 'update', {}, ''],
    ['service', 'promoted', { summary: 'a; b', detail: 'b' }, 'a; b'],
    ['node', 'availability', { from: 'active', to: 'drain' }, 'active → drain'],
    ['task', 'move', { to: 'n2' }, 'to n2'],
    ['task', 'stop', { to: 'shutdown' }, 'desired state is shutdown'],
    ['volume', 'move', { to: 'n2' }, 'backup → n2'],
    ['volume', 'move-failed', { from: 'n1', to: 'n2', detail: 'x' }, 'n1 → n2: x'],
  ] as const)
    t.equal(eventMessage(kind, action, make(v1.EventFields, fields)), message)
})

t.test('details', async t => {
  const detail = (action: string, fields: object | null): string =>
    eventDetail(make(v1.Event, { action, fields, message: 'any words' }))
  t.equal(detail('stop', { to: 'shutdown' }), '')
  t.equal(detail('stop', { to: 'remove' }), 'any words')
  t.equal(detail('update-complete', { summary: 'any words' }), '')
  t.equal(detail('promoted', { summary: 'any words', detail: 'b' }), 'b')
  t.equal(detail('update-complete', null), 'any words', 'an event of an earlier release')
})
