// Goal: the old shapes that no recorded release contains are converted, and current ones are not.
// Method: write each shape to an in-memory store, and convert or reload it.
import t from 'tap'
import { digestOf } from '../../../manager/data/paths/stored-files.ts'
import { completeOldEvents } from '../../../manager/state/store/events/old-events.ts'
import { convertOldShapes, hasOldShapes } from '../../../manager/upgrade/shapes.ts'
import { make } from '../../../proto/codec.ts'
import { RolloutCode, RolloutStage, TaskState, UpdateState, v1 } from '../../../proto/index.ts'
import { retirementWait, stopWait, updateWait } from '../../../services/wait/stored.ts'
import { waitText } from '../../../services/wait/wait.ts'
import { bench } from '../api/fixture.ts'
import { aService } from '../world.ts'

t.test('only the finished route moves of 0.5 are deleted', async t => {
  const { store } = await bench()
  const movingRoutes = [
    { successorId: 'finished', handedOver: true, lastVersion: 3 },
    { successorId: 'watched', handedOver: true },
    { successorId: 'waiting', lastVersion: 3 },
  ]
  await store.update(tx => tx.create('service', aService('web', {}, { movingRoutes })))
  await convertOldShapes(store, 0)
  const web = store.view(tx => tx.resolve('service', 'web'))
  t.strictSame(
    web.movingRoutes.map(({ successorId }) => successorId),
    ['watched', 'waiting'],
  )
  t.notOk(store.view(hasOldShapes))
})

t.test("a container's copy of a file is recorded, and the original is not", async t => {
  const { store } = await bench()
  const file = { path: '/srv/app.db', data: new Uint8Array([1]) }
  const config = Buffer.from(JSON.stringify({ HostConfig: { Binds: [`${file.path}:/app.db`] } }))
  await store.update(tx => {
    const copies = ['client', 'other'].map(nodeId => {
      const engine = { config, files: [file], clientNodeId: 'client' }
      const init = {
        id: nodeId,
        nodeId,
        containerWorkloadId: nodeId,
        desiredState: TaskState.RUNNING,
        engine,
      }
      tx.create('task', make(v1.Task, init))
      return { nodeId, state: v1.PathCopy.State.CONTENT, users: [`/${nodeId}`] }
    })
    tx.create('path', make(v1.HostPath, { id: file.path, copies }))
  })
  await convertOldShapes(store, 0)
  const { copies = [] } = store.view(tx => tx.get('path', file.path)) ?? {}
  t.strictSame(
    copies.map(({ fileDigest }) => fileDigest ?? ''),
    ['', digestOf(make(v1.HostFile, file))],
  )
  t.notOk(store.view(hasOldShapes))
})

t.test('a wait that has only a text gets a record, which prints that text', async t => {
  const { store } = await bench()
  const text = 'waiting for db.2'
  const updateReason = { code: RolloutCode.REASON_TEXT, detail: text }
  const state = {
    updateStatus: { state: UpdateState.UPDATING },
    rollout: { stage: RolloutStage.STAGE_UPDATING, open: true, updateReason },
    retirement: { waitsFor: 'pg can start' },
  }
  await store.update(tx => {
    tx.create('service', aService('web', {}, state))
    tx.create('task', make(v1.Task, { id: 't', desiredState: TaskState.RUNNING, groupWait: text }))
    const spec = { annotations: { name: 'data' } }
    tx.create('volume', make(v1.Volume, { id: 'v', spec, move: { groupWait: text } }))
  })
  await convertOldShapes(store, 0)
  const waits = store.view(tx => [
    stopWait(tx.resolve('task', 't')),
    tx.resolve('volume', 'v').move?.wait,
    updateWait(tx.resolve('service', 'web')),
    retirementWait(tx.resolve('service', 'web')),
  ])
  const pruned = 'keeps serving until pg can start; to remove it sooner, run: skein service rm web'
  t.strictSame(
    waits.map(wait => wait && waitText(wait)),
    [text, text, text, pruned],
  )
  t.notOk(store.view(hasOldShapes))
})

t.test('undeclared ports delay a starting task of 0.5 by 30 s, and do not fail it', async t => {
  const { store } = await bench()
  const names = ['80/tcp']
  const inherited = { names, failsAtLoopback: true, failsIfClosed: true }
  const portWait = { limitMs: 120_000, inherited }
  await store.update(tx => {
    tx.create('task', make(v1.Task, { id: 'named', portWait }))
    tx.create('task', make(v1.Task, { id: 'routed', portWait, routePorts: [80] }))
  })
  await convertOldShapes(store, 0)
  const waitOfTask = (id: string) => store.view(tx => tx.get('task', id)?.portWait)
  t.has(waitOfTask('named'), {
    limitMs: 30_000,
    inherited: { names, failsAtLoopback: false, failsIfClosed: false },
  })
  t.has(waitOfTask('routed'), portWait)
  t.notOk(store.view(hasOldShapes))
})

t.test('the values in the message of an old event become its fields', async t => {
  const { store } = await bench()
  const old = make(v1.Event, { kind: 'service', message: '2 replicas → 3 replicas' })
  const [event] = store.view(tx => completeOldEvents([old], tx))
  t.has(event, { message: old.message, fields: { from: '2', to: '3' }, owner: '' })
})
