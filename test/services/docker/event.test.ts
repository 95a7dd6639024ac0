import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { eventObject, matchesEventFilters } from '../../../services/docker/event.ts'
import { DockerFilters } from '../../../services/docker/filters.ts'
import { pruneUntilMs } from '../../../services/docker/prune-until.ts'

const removed = (askedDriver: string) =>
  make(v1.Event, { kind: 'network', action: 'remove', name: 'front', objectId: 'n1', askedDriver })
const filters = (asked: Record<string, string[]>) =>
  new DockerFilters(new Map(Object.entries(asked)))

t.test('reports "destroy" for a network requested as a bridge, as on a single engine', async t => {
  t.match(eventObject(removed('bridge')), {
    Type: 'network',
    Action: 'destroy',
    Actor: { ID: 'n1', Attributes: { name: 'front', type: 'bridge' } },
    scope: 'local',
  })
  t.ok(matchesEventFilters(removed('bridge'), filters({ event: ['destroy'], scope: ['local'] })))
  t.notOk(matchesEventFilters(removed('bridge'), filters({ scope: ['swarm'] })))
})

t.test('reports "remove" for an overlay network, as in Swarm', async t => {
  t.match(eventObject(removed('')), { Action: 'remove', scope: 'swarm' })
  t.ok(matchesEventFilters(removed(''), filters({ event: ['remove'] })))
  t.notOk(matchesEventFilters(removed(''), filters({ event: ['destroy'] })))
})

t.test('`until` of a prune is a duration, Unix seconds or a date', async t => {
  const read = (text: string): number => pruneUntilMs(filters({ until: [text] }), 10_000_000)
  t.strictSame(
    ['1h30m', '0', '12.5', '1970-01-02Z', '1970-01-01T03+02:00', '1970-01-01T00:00:01.5Z'].map(
      read,
    ),
    [4_600_000, 0, 12_500, 86_400_000, 3_600_000, 1_500],
  )
  t.equal(read('2020-05-06'), new Date(2020, 4, 6).getTime(), 'in the local time zone')
  for (const text of ['', '1d', '2020-13-01']) t.throws(() => read(text), /failed to parse/, text)
})

t.test('reads old and new values from the event fields', async t => {
  const update = { kind: 'service', action: 'update' }
  const changed = { Actor: { Attributes: { 'replicas.old': '2', 'replicas.new': '3' } } }
  const fields = { from: '2', to: '3' }
  t.has(eventObject(make(v1.Event, { ...update, fields, message: 'any words' })), changed)
})
