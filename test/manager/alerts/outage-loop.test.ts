// Goal: verify that a leader whose disk is full reports it without writing to the store.
// Method: run the loop on an in-memory store, with a receiver that is down at first.
import { MemoryFs } from 'raft-ts/testing'
import t from 'tap'
import { OutageLoop } from '../../../manager/alerts/outage-loop.ts'
import type { ManagerGroupMember } from '../../../manager/state/group.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { DeliveryError, type SendNotification } from '../../../services/alerts/notification.ts'
import { aNode, bench } from '../api/fixture.ts'

t.test('a full disk is sent once and resolved once', async t => {
  const { store, clock } = await bench()
  const spec = { annotations: { name: 'shop' }, type: 'ntfy', stacks: ['shop'] }
  await store.update(tx => tx.create('channel', make(v1.AlertChannel, { id: 'ch1', spec })))
  const { version } = store
  const state = { isLow: true, isReceiverUp: false, trouble: '' }
  const received: string[] = []
  const send: SendNotification = async (_, { items }) => {
    if (!state.isReceiverUp) throw new DeliveryError('connection refused')
    received.push(...items.map(item => `${item.state} ${item.code}`))
    return '200 OK'
  }
  const member = {
    store,
    leadership: { leader: true, term: 1 },
    readIndex: async () => undefined,
    status: () => ({ lastTerm: 1, trouble: state.trouble }),
  }
  const fs = new MemoryFs()
  const created = t.capture(fs, 'mkdir', async () => undefined)
  const loop = new OutageLoop({
    clock,
    random: seededRandom(1),
    log: silentLog,
    nodeId: 'n1',
    member: member as unknown as ManagerGroupMember,
    alerts: { send, consoleAddress: '' },
    fs,
    dir: 'raft',
    isDiskLow: () => state.isLow,
    groupStatus: () => Promise.reject(new Error('the leader has a quorum')),
  })
  t.teardown(() => loop.stop())
  const pass = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds; i += 5) {
      clock.advance(5_000)
      await new Promise(setImmediate)
    }
  }
  await pass(60)
  state.isReceiverUp = true
  await pass(120)
  t.same(received, ['firing leader-disk-full'])
  t.same(created.args()[0], ['raft'], 'with etcd, the directory does not exist yet')
  state.isLow = false
  await pass(90)
  t.same(received, ['firing leader-disk-full', 'resolved leader-disk-full'])
  t.equal(store.version, version)

  state.trouble = 'etcd has reached its quota'
  await pass(60)
  await store.update(tx => tx.create('node', aNode('n1')))
  await loop.stop()
  t.same(
    received.slice(2),
    ['firing etcd-failing', 'resolved etcd-failing'],
    'a manager that has become a worker resolves its alerts before it stops',
  )
})
