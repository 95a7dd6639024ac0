// Goal: `node drain` shows the leader's plan and follows its volume moves.
// Method: run the command against the real control API, and end the moves from the test.
import t, { type Test } from 'tap'
import { withMoveAborted, withMoveCommitted } from '../../manager/data/volumes/move/end.ts'
import { loopDeps } from '../../manager/controller/loop.ts'
import { drainFinisher } from '../../manager/workloads/drain/loop.ts'
import { make } from '../../proto/codec.ts'
import { MountType, NodeAvailability, TaskState, v1 } from '../../proto/index.ts'
import { aNode, aService, aTask } from './builders.ts'
import { realControl } from './real-control.ts'

/** @param error the result of every move, or null if moves never end */
async function withDatabase(t: Test, error: string | null = '') {
  const made = await realControl(t)
  const { store } = made
  const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
  const spec = { task: { container: { image: 'db:1', mounts } } }
  const db = aService({ id: 'db', name: 'db', replicas: 1, spec })
  await store.update(tx => {
    tx.delete('node', 'm1')
    for (const id of ['n1', 'n2']) tx.create('node', aNode(id))
    tx.create('service', db)
    tx.create('task', aTask(db, { slot: 1, nodeId: 'n1', state: TaskState.RUNNING }))
    const volume = { id: 'v1', spec: { annotations: { name: 'data' } }, copies: [{ nodeId: 'n1' }] }
    tx.create('volume', make(v1.Volume, volume))
  })
  store.watch(() => {
    const volume = store.view(tx => tx.get('volume', 'v1'))
    if (!volume?.move || error === null) return
    const ended = error === '' ? withMoveCommitted(volume, 1) : withMoveAborted(volume, error, 1)
    setImmediate(() => void store.update(tx => tx.update('volume', ended)))
  })
  const loop = drainFinisher(loopDeps(made.deps))
  loop.start()
  t.teardown(() => loop.stop())
  const isDrained = () =>
    store.view(tx => tx.get('node', 'n1'))?.spec?.availability === NodeAvailability.DRAIN
  return { ...made, isDrained }
}

t.test('the plan says that the database stays down, and how to move its data', async t => {
  const { skein } = await withDatabase(t)
  t.equal(
    (await skein('node', 'drain', '--dry-run', 'n1')).stdout,
    'db.1  stops and stays down: its volume data is on this node\n' +
      'volume data  stays on host-n1\n' +
      'To move the data too, run: skein node drain --move-data n1\n',
  )
  const { stdout } = await skein(
    'node',
    'drain',
    '--dry-run',
    '--move-data',
    '--format',
    'json',
    'n1',
  )
  t.has(JSON.parse(stdout), {
    Steps: [{ Task: 'db.1', Action: 'stop-then-move', To: 'host-n2', Blocked: false }],
    Volumes: [{ Volume: 'data', To: 'host-n2', Obstacle: '' }],
  })
})

t.test('--move-data drains the node after its volume has moved', async t => {
  const { skein, isDrained } = await withDatabase(t)
  const { code, stdout, stderr } = await skein('node', 'drain', '--move-data', '--detach', 'n1')
  t.match([code, stdout + stderr, isDrained()], [0, 'data moved to host-n2', true])
})

t.test('--timeout also bounds the wait for the volumes', async t => {
  const { skein, store } = await withDatabase(t, null)
  t.match(await skein('node', 'drain', '--move-data', '--timeout', '10ms', 'n1'), {
    code: 3,
    stderr: /timed out: host-n1 will be drained once its volumes have moved[\s\S]*--cancel/,
  })
  t.ok(store.view(tx => tx.get('volume', 'v1'))?.move, 'the move continues')
  t.match(await skein('volume', 'restore', '--cancel', 'data'), {
    code: 1,
    stderr: /not being restored[\s\S]*skein volume move --cancel data/,
  })
  t.ok(store.view(tx => tx.get('volume', 'v1'))?.move, 'cancelling a restore leaves a move alone')
})

t.test('a failed move is reported, and --cancel discards the drain', async t => {
  const { skein, isDrained } = await withDatabase(t, 'disk full')
  const { code, stderr } = await skein('node', 'drain', '--move-data', 'n1')
  t.match([code, stderr, isDrained()], [1, /could not be moved[\s\S]*data: disk full/, false])
  t.match(stderr, 'skein node drain --move-data host-n1')
  t.notMatch(stderr, 'skein node drain host-n1')
  t.equal((await skein('node', 'drain', '--cancel', 'n1')).code, 0)
  t.match((await skein('node', 'drain', '--cancel', 'n1')).stderr, 'has no drain')
})

t.test('--discard-data requires services, and adds to those of an earlier drain', async t => {
  const { skein, store, isDrained } = await withDatabase(t)
  const discard = (...args: string[]) =>
    skein('node', 'drain', '--detach', '--discard-data', ...args)
  t.not((await discard('n1')).code, 0)
  t.match((await discard('typo', 'n1')).stderr, 'service typo not found')
  t.notOk(isDrained())
  await discard('db.1', '--discard-data', 'db.2', 'n1')
  await discard('db.3', 'n1')
  t.same(
    store.view(tx => tx.get('node', 'n1')?.dispensable?.slots),
    ['db.1', 'db.2', 'db.3'],
  )
})
