// Goal: whichever component fails during a volume move, the complete data ends up on exactly one
// node and the task runs there.
// Method: run the leader's loops with in-memory agents in virtual time, and kill agents and leaders
// at random steps of many moves.
import t, { type Test } from 'tap'
import { removeContainer } from '../../../../manager/api/container/container.ts'
import { cancelVolumeMove, moveVolume } from '../../../../manager/api/volume/move.ts'
import { withMoveAborted } from '../../../../manager/data/volumes/move/end.ts'
import { STOPPED_RETRY_TIMEOUT_MS } from '../../../../manager/data/operation/step.ts'
import { taskOf } from '../../../../manager/workloads/containers/reconcile.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, type Task, TaskState, type Volume, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { isTerminal, observedState, stateName } from '../../../../services/task/task.ts'
import { aService, aTaskSpec, SECOND, World } from '../../world.ts'
import { DataWorld } from './data-world.ts'
import { serveEngine } from './fake-engine.ts'

const NODES = ['n1', 'n2', 'n3']
const MOUNT = { type: MountType.VOLUME, source: 'db-data', target: '/data' }

async function running(
  t: Test,
  init: Parameters<typeof aTaskSpec>[0] = {},
): Promise<{ w: World; disks: DataWorld; serviceId: string }> {
  const w = new World()
  await w.start(NODES)
  t.teardown(() => w.stop())
  const task = aTaskSpec({ container: { image: 'db:1', mounts: [MOUNT] }, ...init })
  const { id: serviceId } = await w.create(aService('db', { task }))
  await w.until(() => w.running(serviceId).length === 1, 2 * SECOND)
  const disks = new DataWorld(w)
  disks.write()
  return { w, disks, serviceId }
}

const volumeNamed = (w: World, name: string): Volume => {
  const [volume] = w.store.view(tx => tx.byName('volume', name))
  if (!volume) throw new Error(`there is no volume ${name}`)
  return volume
}
const volumeOf = (w: World): Volume => volumeNamed(w, 'db-data')
const homesOf = (w: World): readonly string[] => volumeOf(w).copies.map(({ nodeId }) => nodeId)

async function begin(w: World, toNodeId: string, id = 'move-1'): Promise<string> {
  const [fromNodeId = ''] = homesOf(w)
  const move = make(v1.VolumeMove, { id, fromNodeId, toNodeId, startedAtMs: w.clock.now() })
  await w.store.update(tx => tx.update('volume', { ...volumeOf(w), move }))
  return fromNodeId
}

/** Runs until the move and its cleanup have finished, while the task writes continuously. */
async function untilAtRest(w: World, disks: DataWorld): Promise<void> {
  const isAtRest = (): boolean => {
    const { move, leftovers } = volumeOf(w)
    const tasks = w.store.view(tx => tx.list('task'))
    const [only, other] = tasks.filter(task => !isTerminal(observedState(task)))
    const isAlone = !other && only?.status?.state === TaskState.RUNNING
    return move === null && leftovers.length === 0 && isAlone
  }
  for (let step = 0; step < 6_000; step++) {
    await w.run(50)
    disks.write()
    if (isAtRest()) return
  }
  throw new Error(`the move did not finish: ${JSON.stringify(volumeOf(w))}`)
}

/** Like World.until, but for states that last only a few milliseconds. */
async function soon(w: World, isDone: () => boolean): Promise<void> {
  for (let ms = 0; ms < 10 * SECOND && !isDone(); ms++) await w.run(1)
}

const other = (nodeId: string): string => NODES.find(id => id !== nodeId) ?? ''

t.test('moves the data and its task to the destination node and leaves nothing behind', async t => {
  const { w, disks } = await running(t)
  const [from = ''] = homesOf(w)
  await begin(w, other(from))
  await untilAtRest(w, disks)
  t.same(homesOf(w), [other(from)])
  t.same([...disks.data.keys()], [other(from)])
  t.equal(disks.lost, 0)
  t.match(volumeOf(w).lastMove, { error: '', toNodeId: other(from) })
  await w.run(31 * SECOND)
  t.equal(disks.setAside.size, 0)
  const told = w.store.events.filter(({ kind }) => kind === 'volume').map(({ action }) => action)
  t.same(told, ['create', 'move', 'moved', 'create', 'set-aside', 'remove'])
})

/** Starts a standalone container that mounts the volume db-data. */
async function runningContainer(t: Test): Promise<{
  readonly w: World
  readonly disks: DataWorld
  readonly from: string
  readonly taskNow: () => Task | undefined
  readonly states: () => string
}> {
  const w = new World()
  await w.start(NODES)
  t.teardown(() => w.stop())
  const config = { Image: 'db:1', HostConfig: { Binds: ['db-data:/data'] } }
  const engineConfig = new TextEncoder().encode(JSON.stringify(config))
  const spec = { annotations: { name: 'box' }, engineConfig }
  const standalone = make(v1.StandaloneContainer, { id: 'c1', taskId: 't1', spec })
  await w.store.update(tx => {
    tx.create('container', standalone)
    const task = taskOf(standalone, 't1', 1)
    tx.create('task', { ...task, engine: task.engine && { ...task.engine, start: true } })
  })
  const taskNow = () => w.store.view(tx => tx.get('task', tx.get('container', 'c1')?.taskId ?? ''))
  await w.until(() => taskNow()?.status?.state === TaskState.RUNNING, 2 * SECOND)
  const disks = new DataWorld(w)
  for (const id of NODES) serveEngine(w, id, () => ({ json: null }))
  disks.write()
  const [from = ''] = homesOf(w)
  const states = () =>
    w.store
      .view(tx => tx.list('task'))
      .filter(task => !isTerminal(observedState(task)))
      .map(task => `${task.nodeId === from ? 'old' : 'new'} ${stateName(observedState(task))}`)
      .join(', ')
  return { w, disks, from, taskNow, states }
}

t.test(
  'the replacement for a standalone container is prepared before the container stops',
  async t => {
    const { w, disks, from, taskNow, states } = await runningContainer(t)
    await begin(w, other(from))
    const seen: string[] = []
    while (volumeOf(w).move || taskNow()?.status?.state !== TaskState.RUNNING) {
      await w.run(1)
      disks.write()
      if (states() !== seen.at(-1)) seen.push(states())
    }
    const [first, ...later] = seen.filter(state => !/new (new|pending|assigned)/.test(state))
    t.equal(first, 'old running')
    t.same(later, ['old running, new ready', 'new ready', 'new running'])
    t.match(taskNow(), { nodeId: other(from), containerWorkloadId: 'c1', serviceName: 'box' })
    t.same(
      w.store.view(tx => tx.get('container', 'c1')?.formerIds),
      ['c-t1'],
    )
    t.equal(disks.lost, 0)
  },
)

t.test(
  'cancelling a move keeps a standalone container, and removing the container ends the move',
  async t => {
    const { w, disks, from, taskNow, states } = await runningContainer(t)
    const deps = { ...w.deps, nodeId: () => from }
    await begin(w, other(from))
    await soon(w, () => states() === 'old running, new ready')
    await cancelVolumeMove(deps, { id: volumeOf(w).id })
    await w.until(() => states() === 'old running', 5 * SECOND)
    t.equal(states(), 'old running', 'cancelled while it runs')

    await begin(w, other(from), 'move-2')
    await w.until(() => volumeOf(w).move?.phase === v1.VolumeMove.Phase.SETTLING, 10 * SECOND)
    await w.until(() => states() === 'new ready', 5 * SECOND)
    await cancelVolumeMove(deps, { id: volumeOf(w).id })
    await w.until(() => states() === 'old running', 5 * SECOND)
    disks.write()
    t.equal(taskNow()?.nodeId, from, 'cancelled after it was stopped')

    await begin(w, other(from), 'move-3')
    await soon(w, () => states() === 'old running, new ready')
    await removeContainer(deps, { id: 'c1', force: true })
    await w.until(() => volumeOf(w).move === null, 10 * SECOND)
    await w.run(5 * SECOND)
    t.equal(states(), '', 'removed meanwhile')
    t.equal(disks.lost, 0)
  },
)

t.test('a full disk aborts the move and leaves everything unchanged', async t => {
  const { w, disks, serviceId } = await running(t)
  const [from = ''] = homesOf(w)
  const [task] = w.running(serviceId)
  disks.refusals.set(other(from), new StatusError('ResourceExhausted', 'the disk is full'))
  await begin(w, other(from))
  await w.until(() => volumeOf(w).move === null, 5 * SECOND)
  disks.refusals.clear()
  await untilAtRest(w, disks)
  t.match(volumeOf(w).lastMove, { error: 'the disk is full' })
  t.same(homesOf(w), [from])
  t.same([...disks.data.keys()], [from])
  t.same(w.running(serviceId), [task], 'the task never stopped')
})

for (const volumeExclusive of [false, true])
  t.test(
    `the replacement is prepared before the task stops; exclusive: ${volumeExclusive}`,
    async t => {
      const mounts = [{ ...MOUNT, volumeExclusive }]
      const { w, disks, serviceId } = await running(t, { container: { image: 'db:1', mounts } })
      const [from = ''] = homesOf(w)
      await begin(w, other(from))
      const states: string[] = []
      while (volumeOf(w).move || w.running(serviceId).length === 0) {
        await w.run(1)
        disks.write()
        const live = w.tasks(serviceId).filter(task => !isTerminal(observedState(task)))
        const now = live
          .map(task => `${task.nodeId === from ? 'old' : 'new'} ${stateName(observedState(task))}`)
          .join(', ')
        if (now !== states.at(-1)) states.push(now)
      }
      const [first, ...later] = states.filter(state => !/new (new|pending|assigned)/.test(state))
      t.equal(first, 'old running')
      t.same(later, ['old running, new ready', 'new ready', 'new running'])
      t.equal(disks.lost, 0)
    },
  )

t.test('the volumes of a task move together', async t => {
  const mounts = [MOUNT, { ...MOUNT, source: 'db-log', target: '/log' }]
  const { w, disks, serviceId } = await running(t, { container: { image: 'db:1', mounts } })
  const all = (): readonly Volume[] =>
    w.store.view(tx => tx.list('volume')).filter(({ setAside }) => !setAside)
  const deps = { ...w.deps, nodeId: () => 'n1' }
  const order = { toNode: '', fromNode: '', keepSource: false }
  const move = async (): Promise<string> => {
    const id = volumeNamed(w, 'db-log').id
    const { volume } = await moveVolume(deps, { ...order, id })
    return volume.move?.toNodeId ?? ''
  }
  const to = await move()
  t.same(
    all().map(volume => volume.move?.toNodeId),
    [to, to],
  )
  let stoodMs = 0
  let wasPrepared = false
  while (all().some(volume => volume.move) || w.running(serviceId).length === 0) {
    await w.run(50)
    disks.write()
    if (w.running(serviceId).length === 0) stoodMs += 50
    wasPrepared ||= w.tasks(serviceId).some(({ awaitsMove }) => awaitsMove !== '')
    const homes = new Set(all().flatMap(({ copies }) => copies.map(({ nodeId }) => nodeId)))
    if (homes.size !== 1) t.fail(`their data is on ${[...homes].join(' and ')}`)
  }
  t.match(w.running(serviceId), [{ nodeId: to }])
  t.ok(wasPrepared, 'the replacement task was prepared')
  t.ok(stoodMs < SECOND, `the task was stopped for ${stoodMs} ms`)
  t.equal(disks.lost, 0)

  await move()
  await w.run(100)
  await cancelVolumeMove(deps, { id: volumeNamed(w, 'db-log').id })
  const cancelled = { move: null, copies: [{ nodeId: to }], lastMove: { error: 'cancelled' } }
  t.match(all(), [cancelled, cancelled], 'one transaction cancels both')
  await w.run(5 * SECOND)
  t.match(w.running(serviceId), [{ nodeId: to }])

  await move()
  await w.run(100)
  await w.store.update(tx =>
    tx.update('volume', withMoveAborted(volumeNamed(w, 'db-log'), 'cancelled', w.clock.now())),
  )
  await w.run(5 * SECOND)
  const error = 'volume db-log is mounted by the same tasks but is not moving'
  t.match(
    volumeNamed(w, 'db-data'),
    { move: null, copies: [{ nodeId: to }], lastMove: { error } },
    'a leader of release 0.6 has cancelled only one',
  )
  t.match(w.running(serviceId), [{ nodeId: to }])
})

t.test('the move is aborted before stopping a task that also mounts another volume', async t => {
  const { w, serviceId } = await running(t)
  const [from = ''] = homesOf(w)
  await begin(w, other(from))
  const mounts = [MOUNT, { ...MOUNT, source: 'db-log', target: '/log' }]
  await w.create(aService('late', { task: aTaskSpec({ container: { image: 'x', mounts } }) }))
  await w.until(() => volumeOf(w).move === null, 10 * SECOND)
  t.equal(volumeOf(w).lastMove?.error, 'late.1 also mounts volume db-log, which is not moving')
  t.equal(w.running(serviceId).length, 1)
})

t.test(
  'the move is aborted before anything stops if the destination has insufficient resources',
  async t => {
    const reservations = { nanoCpus: 1e9, memoryBytes: 0, generic: [] }
    const { w, serviceId } = await running(t, { resources: { reservations } })
    const [from = ''] = homesOf(w)
    const full = {
      resources: { reservations: { ...reservations, nanoCpus: 4e9 } },
      placement: { constraints: [`node.id==${other(from)}`] },
    }
    const { id } = await w.create(aService('full', { task: aTaskSpec(full) }))
    await w.until(() => w.running(id).length === 1, 2 * SECOND)
    const [task] = w.running(serviceId)
    await begin(w, other(from))
    await w.until(() => volumeOf(w).move === null, 60 * SECOND)
    t.match(volumeOf(w).lastMove, {
      error: /^db\.1 cannot run on the destination node: .*insufficient resources/,
    })
    t.same(
      w.running(serviceId).map(each => each.id),
      [task?.id],
    )
  },
)

t.test('cancelling a move removes the staged data', async t => {
  const { w, disks, serviceId } = await running(t)
  const [from = ''] = homesOf(w)
  const [task] = w.running(serviceId)
  const successors = () => w.tasks(serviceId).filter(({ awaitsMove }) => awaitsMove !== '')
  w.agent(other(from)).hangs = true
  await begin(w, other(from))
  await w.until(() => successors().length === 1, 5 * SECOND)
  await cancelVolumeMove({ ...w.deps, nodeId: () => from }, { id: volumeOf(w).id })
  w.agent(other(from)).hangs = false
  w.agent(other(from)).cut()
  w.agent(other(from)).connect()
  await untilAtRest(w, disks)
  await w.until(() => successors().length === 0, 5 * SECOND)
  t.same(successors(), [])
  t.equal(w.running(serviceId)[0]?.id, task?.id)
  t.equal(disks.lost, 0)
})

t.test('stopped tasks restart after a timeout if the destination node is unresponsive', async t => {
  const { w, disks, serviceId } = await running(t)
  const [from = ''] = homesOf(w)
  await begin(w, other(from))
  await w.until(() => volumeOf(w).move?.phase === v1.VolumeMove.Phase.SETTLING, 5 * SECOND)
  disks.refusals.set(other(from), new StatusError('Unavailable', 'the connection broke'))
  await w.until(() => w.running(serviceId).length === 1, STOPPED_RETRY_TIMEOUT_MS + 20 * SECOND)
  disks.refusals.clear()
  await untilAtRest(w, disks)
  t.same(homesOf(w), [from])
  t.equal(disks.lost, 0)
})

t.test('a clock that is set back by a year does not delay a retry', async t => {
  const { w, disks } = await running(t)
  const [from = ''] = homesOf(w)
  disks.refusals.set(other(from), new StatusError('Unavailable', 'the connection broke'))
  await begin(w, other(from))
  const isFailure = ({ message }: { message: string }) => message === 'failed to copy volume'
  await w.until(() => w.log.lines.some(isFailure), 5 * SECOND)
  w.clock.wrongMs = -365 * 24 * 3_600 * SECOND
  disks.refusals.clear()
  const isCopied = (): boolean => volumeOf(w).move?.phase === v1.VolumeMove.Phase.SETTLING
  await w.until(isCopied, 5 * SECOND)
  t.ok(isCopied())
})

const USERS: Readonly<Record<string, (t: Test) => Promise<{ w: World; disks: DataWorld }>>> = {
  'a service': running,
  'a service with an exclusive volume': t =>
    running(t, { container: { image: 'db:1', mounts: [{ ...MOUNT, volumeExclusive: true }] } }),
  'docker run': runningContainer,
}
for (const [user, start] of Object.entries(USERS))
  t.test(
    `a move survives agent and leader failures at every step; volume used by ${user}`,
    async t => {
      const { w, disks } = await start(t)
      const random = seededRandom(11)
      let [moved, deaths] = [0, 0]
      for (let turn = 0; turn < 15; turn++) {
        // Iteration n injects the failure at the nth step boundary (start or end), so every step is
        // covered.
        let left = turn
        disks.onStep = nodeId => {
          if (left-- !== 0) return
          deaths += 1
          if (random.next() < 0.5) {
            w.agent(nodeId).cut()
            w.clock.after(SECOND, () => w.agent(nodeId).connect())
          } else w.clock.after(random.next() * 200, () => void changeLeader(w))
        }
        const [from = ''] = homesOf(w)
        const to = NODES.filter(id => id !== from)[turn % 2] ?? ''
        await begin(w, to, `move-${turn}`)
        await untilAtRest(w, disks)
        const homes = homesOf(w)
        if (volumeOf(w).lastMove?.error === '') moved += 1
        t.same([...disks.data.keys()], homes, `turn ${turn}: one home`)
        t.equal(disks.lost, 0, `turn ${turn}: nothing lost`)
      }
      t.ok(deaths > 6, `${deaths} deaths`)
      t.ok(moved > 7, `${moved} moves`)
    },
  )

/** Simulates a leader change. The new leader has only the state in the store. */
async function changeLeader(w: World): Promise<void> {
  await w.stop()
  for (const loop of w.parts.loops) loop.start()
  for (const agent of w.agents.values()) agent.connect()
}
