// Goal: a sole replica that fails before it is ready gets its data back, and only if that loses no
// acknowledged write.
// Method: deploy with the real CLI to simulated nodes, on which some images damage their volume.
import t, { type Test } from 'tap'
import { recordReachable } from '../../manager/state/auto-restore.ts'
import { make } from '../../proto/codec.ts'
import { type AutoRestore, type Task, TaskState, v1 } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { isCopyName } from '../../services/model/checkpoint.ts'
import { isServing } from '../../services/model/task.ts'
import { aCluster, STACK } from './cluster.ts'

const { Stage } = v1.AutoRestore
const [SERVICE, VOLUME] = [`${STACK}_db`, `${STACK}_data`]
const CHECK = 'healthcheck: { test: [CMD, ping] }'
const LAST_WRITE = 'written just before the stop'

interface FileOptions {
  readonly keys?: readonly string[]
  readonly others?: string
  /** Further mounts of the service. */
  readonly mounts?: string
}

const file = (tag: string, { keys = [CHECK], others = '', mounts = '' }: FileOptions = {}) => ({
  'compose.yml': `x-skein: { checkpoint: true }
services:
  db: { image: "store:${tag}", volumes: ["data:/data", ${mounts}], ${keys.join(', ')} }
  ${others}
volumes:
  data: {}
  share: { driver_opts: { type: nfs, o: addr=nfs.test, device: ":/share" } }`,
})

const tagOf = ({ spec }: Task) => /^store:(\w+)/.exec(spec?.container?.image ?? '')?.[1]

/** The tag "crashes" damages the data and exits, and "hangs" does so and never becomes ready. */
async function aStore(t: Test, options: FileOptions = {}) {
  const cluster = await aCluster(t, { nodes: [{}] })
  const [node] = cluster.nodes
  if (!node) throw new Error('no node')
  const { contents } = node.disk
  const start = node.outcome
  const [seenByOld, started] = [[] as string[], new Set<string>()]
  node.outcome = task => {
    const [state, tag] = [start(task), tagOf(task)]
    if (tag === '1') seenByOld.push(contents.get(VOLUME) ?? '')
    if (!tag?.startsWith('crashes') && tag !== 'hangs') return state
    if (!started.has(task.id)) {
      started.add(task.id)
      contents.set(VOLUME, 'damaged')
      if (tag !== 'hangs') cluster.clock.after(500, () => node.report(task, TaskState.FAILED))
    }
    return TaskState.STARTING
  }
  node.stopMs = () => 1_000
  node.onReport = (task, state) => {
    if (state === TaskState.SHUTDOWN && tagOf(task) === '1' && contents.get(VOLUME) !== 'damaged')
      contents.set(VOLUME, LAST_WRITE)
  }
  await cluster.deploy(file('1', options))
  await cluster.run(70_000)
  contents.set(VOLUME, 'early')
  seenByOld.length = 0
  const service = () => cluster.store.view(tx => tx.resolve('service', SERVICE))
  const tasks = () => cluster.tasks(service().id)
  const stage = () => service().autoRestore?.stage
  const reach = (wanted: AutoRestore['stage']) => cluster.until(() => stage() === wanted, 200_000)
  const hanging = () => tasks().findLast(task => tagOf(task) === 'hangs') as Task
  return {
    cluster,
    node,
    seenByOld,
    stage,
    reach,
    hanging,
    data: () => contents.get(VOLUME),
    serving: () => tasks().filter(isServing).map(tagOf),
    records: () =>
      cluster.store
        .view(tx => tx.resolve('stack', STACK).checkpoints)
        .filter(({ serviceId }) => serviceId !== ''),
    copies: () => [...node.disk.volumes.keys()].filter(isCopyName),
    problems: () =>
      cluster.store.events.flatMap(each =>
        each.action === 'data-unprotected' ? each.message : [],
      ),
    deploy: (tag: string, ...flags: string[]) => cluster.deploy(file(tag, options), ...flags),
    /** Leaves a new task starting on the data. */
    async hang() {
      await cluster.deploy(file('hangs', options), '--detach')
      await reach(Stage.COPIED)
      await cluster.run(1_000)
    },
    async crash() {
      node.report(hanging(), TaskState.FAILED)
      await cluster.run(30_000)
    },
  }
}
type Store = Awaited<ReturnType<typeof aStore>>

function expectRestored(t: Test, store: Store): void {
  t.same([store.serving(), store.data()], [['1'], LAST_WRITE])
  t.notOk(store.seenByOld.includes('damaged'), 'the old image never starts on the damaged data')
}

t.test('the previous version serves again with its last write', async t => {
  const store = await aStore(t)
  const { cluster } = store
  t.match((await store.deploy('crashes', '--dry-run')).output, /a failure is rolled back with data/)
  t.same(cluster.previewed.at(-1)?.checkpoint?.automaticServices, [SERVICE])
  t.equal(store.stage(), undefined)

  const { exit, output } = await store.deploy('crashes')
  t.not(exit, 0)
  expectRestored(t, store)
  const restored = /service revision 1 is serving again on its restored data(?!, but)/i
  t.match(output, restored)
  t.notMatch(output, '--with-data', 'a rollback with data would only discard writes')
  for (const command of [['status'], ['why', SERVICE]]) {
    const report = (await cluster.skein(...command)).output
    t.match(report, restored)
    t.notMatch(report, '--with-data')
  }
  t.equal(store.copies().length, 1, "the stack's checkpoint is intact")

  const [aside, other] = store.records()
  t.same([store.node.disk.contents.get(aside?.data[0]?.copy ?? ''), other], ['damaged', undefined])
  const { control } = cluster.api
  const { checkpoints } = await cluster.during(control.listCheckpoints({ name: STACK }))
  t.ok(checkpoints.some(({ id }) => id === aside?.id))
  const request = { name: STACK, withData: true, checkpointId: aside?.id ?? '' }
  await t.rejects(cluster.during(control.rollBackStack(request)), /a failed update of one service/)
  const { output: list } = await cluster.skein('stack', 'checkpoints', STACK)
  t.match(list, /set aside +unknown +not restorable .*a failed update of one service/)
})

t.test("the stack's other data is reported as not restored", async t => {
  const others = 'files: { image: "files:1", volumes: ["./files:/files", "share:/share"] }'
  const store = await aStore(t, { others })
  const { output } = await store.deploy('crashes')
  expectRestored(t, store)
  t.match(output, 'rolled back automatically, with its data but not ./files, app_share\n')
  t.match(output, 'with its data, run: skein stack rollback --with-data app')
  const status = (await store.cluster.skein('status')).output.replaceAll(/\s+/g, ' ')
  for (const text of [output, status])
    t.match(text, 'on its restored data, but ./files, app_share were not restored')
  t.match(
    status,
    'next: if the release also changed ./files, run: skein stack rollback --with-data app; otherwise',
  )
})

for (const [change, others, isAdvised] of [
  ['is unchanged', 'web: { image: "site:1" }', false],
  ['has changed', 'web: { image: "site:2" }', true],
  ['was removed', '', true],
] as const)
  t.test(`advice to roll back with data, if another service ${change}`, async t => {
    const store = await aStore(t, { others: 'web: { image: "site:1" }' })
    const { output } = await store.cluster.deploy(file('crashes', { others }), '--prune')
    expectRestored(t, store)
    t.equal(output.includes('stack rollback --with-data app'), isAdvised)
  })

t.test('a task that opens its port too late is reported with the setting for that', async t => {
  const store = await aStore(t)
  await store.hang()
  store.node.report(store.hanging(), TaskState.STARTING, 'not-listening', 'port 80 is closed')
  await store.cluster.run(30_000)
  expectRestored(t, store)
  const { output } = await store.cluster.skein('status')
  t.match(output, /port 80 is closed.*deploy\.update_config\.monitor/s)
})

t.test('a resumed update is protected again, until too much data is set aside', async t => {
  const store = await aStore(t)
  await store.deploy('crashes')
  for (const count of [2, 3]) {
    await store.cluster.skein('service', 'resume', SERVICE)
    await store.cluster.run(30_000)
    expectRestored(t, store)
    t.equal(store.records().length, count)
  }
  const { output } = await store.deploy('2')
  t.match(output, /the data of 3 earlier failures is still set aside/)
  t.same([store.serving(), store.records().length], [['2'], 3])
})

t.test('relative paths and anonymous volumes are restored too', async t => {
  const store = await aStore(t, { mounts: './files:/files, /index' })
  const { contents } = store.node.disk
  const { keptVolumes } = store.cluster.store.view(tx => tx.resolve('service', SERVICE))
  const places = [`${store.cluster.project}/files`, keptVolumes?.slots[0]?.volumes['/index'] ?? '']
  for (const place of places) contents.set(place, 'good')
  await store.hang()
  for (const place of places) contents.set(place, 'damaged')
  await store.crash()
  expectRestored(t, store)
  t.same(
    places.map(place => contents.get(place)),
    ['good', 'good'],
  )
})

t.test('a correct update succeeds, and its copy is deleted', async t => {
  const store = await aStore(t)
  t.equal((await store.deploy('2')).exit, 0)
  t.same([store.serving(), store.records(), store.copies().length], [['2'], [], 1])
  t.same(
    store.node.checkpoints.steps.filter(step => step !== 'REMOVE'),
    ['TAKE', 'PREPARE', 'FINISH'],
  )
})

t.test('the old image waits for its data after every kind of rollback', async t => {
  const keys = [CHECK, 'deploy: { update_config: { failure_action: rollback } }']
  const byAction = await aStore(t, { keys })
  t.not((await byAction.deploy('crashes')).exit, 0)
  expectRestored(t, byAction)

  const atomic = await aStore(t)
  t.not((await atomic.deploy('crashes', '--atomic')).exit, 0)
  expectRestored(t, atomic)

  for (const command of [
    ['service', 'rollback', SERVICE],
    ['stack', 'rollback', STACK],
  ]) {
    const store = await aStore(t)
    await store.hang()
    t.equal((await store.cluster.skein(...command)).exit, 0)
    expectRestored(t, store)
  }
})

t.test('the copy outlasts a second bad image, and a stop of the stack', async t => {
  const second = await aStore(t)
  await second.hang()
  await second.deploy('crashes')
  t.same(second.cluster.accepted.at(-1)?.checkpoint?.automaticServices, [SERVICE])
  expectRestored(t, second)

  const stopped = await aStore(t)
  await stopped.hang()
  await stopped.cluster.skein('stack', 'stop', STACK)
  await stopped.cluster.skein('stack', 'start', '--detach', STACK)
  await stopped.cluster.run(5_000)
  await stopped.crash()
  await stopped.cluster.run(60_000)
  expectRestored(t, stopped)
})

t.test('the copy is finished even if the old task crashes before it is stopped', async t => {
  const store = await aStore(t)
  const { cluster, node } = store
  node.pull = task => (tagOf(task) === 'crashes' ? 'slow' : 'done')
  await store.deploy('crashes', '--detach')
  await store.reach(Stage.PREPARED)
  for (const task of node.tasks.values())
    if (tagOf(task) === '1') node.report(task, TaskState.FAILED)
  node.disk.contents.set(VOLUME, LAST_WRITE)
  await cluster.run(5_000)
  node.finishPulls()
  await cluster.run(60_000)
  expectRestored(t, store)
})

t.test('a new image that cannot be pulled stops nothing and keeps no copy', async t => {
  const store = await aStore(t)
  store.node.pull = task => (tagOf(task) === 'crashes' ? 'missing' : 'done')
  t.not((await store.deploy('crashes')).exit, 0)
  await store.cluster.run(5_000)
  t.same([store.serving(), store.data(), store.records()], [['1'], 'early', []])
  store.node.pull = () => 'done'
  await store.cluster.skein('service', 'resume', SERVICE)
  await store.cluster.run(30_000)
  expectRestored(t, store)
})

const client = { others: 'web: { image: "site:1" }' }
const DISCARDS: Readonly<Record<string, (store: Store) => Promise<unknown>>> = {
  async 'the task was ready for a moment'({ node, hanging, cluster }) {
    node.report(hanging(), TaskState.RUNNING)
    await cluster.run(10)
  },
  async 'the task was in DNS while it waited for a port'({ node, hanging, cluster }) {
    node.report(hanging(), TaskState.STARTING, 'awaiting-port')
    await cluster.run(10)
  },
  'the old image has started again': ({ cluster, hanging }) =>
    cluster.during(
      cluster.store.update(tx => {
        const old = cluster.tasks(hanging().serviceId).find(task => tagOf(task) === '1')
        recordReachable(tx, { ...hanging(), spec: old?.spec ?? null }, cluster.clock.now())
      }),
    ),
  'a deploy has changed files in the volume': ({ cluster }) =>
    cluster.during(
      cluster.store.update(tx => {
        tx.update('volume', { ...tx.resolve('volume', VOLUME), seed: make(v1.SeedHistory, {}) })
      }),
    ),
  'a one-off command has mounted the volume'({ cluster, node }) {
    const start = node.outcome
    node.outcome = task => (task.oneOffSource ? TaskState.RUNNING : start(task))
    node.details = ({ id }) => ({ container: { containerId: id } })
    return cluster.skein('run', '--detach', SERVICE, 'repair')
  },
  'another service mounts the volume': ({ cluster }) =>
    cluster.skein('service', 'update', '-d', '--mount-add', `src=${VOLUME},dst=/d`, `${STACK}_web`),
  'the service is scaled': ({ cluster }) => cluster.skein('service', 'scale', '-d', `${SERVICE}=0`),
  'the service is removed': ({ cluster }) => cluster.skein('service', 'rm', SERVICE),
  'a hook is deployed': ({ cluster }) =>
    cluster.deploy(
      file('hangs', { ...client, keys: [CHECK, 'pre_start: [{ command: [migrate] }]'] }),
      '--detach',
    ),
  'another image is deployed without a checkpoint': ({ deploy }) =>
    deploy('crashes', '--no-checkpoint', '--detach'),
}

for (const [name, change] of Object.entries(DISCARDS))
  t.test(`the copy is discarded if ${name}`, async t => {
    const store = await aStore(t, client)
    await store.hang()
    const task = store.hanging()
    t.equal(store.records().length, 1)
    const result = await change(store)
    if (result) t.match(result, { exit: 0 })
    store.node.report(task, TaskState.FAILED)
    await store.cluster.run(60_000)
    t.same([store.data(), store.records(), store.seenByOld], ['damaged', [], []])
  })

const EXCLUDED: Readonly<Record<string, FileOptions>> = {
  'has no readiness check': { keys: [] },
  'is in DNS before its port opens': { ...client, keys: ['ports: ["80:80"]'] },
  'has a host port': { keys: [CHECK, 'ports: [{ target: 80, published: 80, mode: host }]'] },
  'uses the host network': { keys: [CHECK, 'network_mode: host'] },
  'has a host name for its neighbors': { ...client, keys: [CHECK, 'hostname: store'] },
  'has a step': { keys: [CHECK, 'pre_start: [{ command: [migrate] }]'] },
  'has two replicas': { keys: [CHECK, 'deploy: { replicas: 2 }'] },
  'continues after a failure': {
    keys: [CHECK, 'deploy: { update_config: { failure_action: continue } }'],
  },
  'also writes to an absolute path': { mounts: '/var/store:/more' },
  'also writes to NFS': { mounts: 'share:/more' },
  'shares a part of its relative path': {
    mounts: './files:/more',
    others: 'web: { image: "site:1", volumes: ["./files/public:/public:ro"] }',
  },
  'shares its volume': { others: 'web: { image: "site:1", volumes: ["data:/data:ro"] }' },
  'is joined': { others: 'web: { image: "site:1", network_mode: "service:db" }' },
}

for (const [name, options] of Object.entries(EXCLUDED))
  t.test(`the plan does not list a service that ${name}`, async t => {
    const store = await aStore(t, options)
    await store.deploy('2', '--dry-run')
    t.same(store.cluster.previewed.at(-1)?.checkpoint?.automaticServices, [])
  })

t.test('a port is a readiness check for a service without neighbors', async t => {
  const store = await aStore(t, { keys: ['ports: ["80:80"]'] })
  await store.hang()
  store.node.report(store.hanging(), TaskState.STARTING, 'not-listening', 'port 80 is closed')
  await store.cluster.run(30_000)
  expectRestored(t, store)
})

function failStep({ node }: Store, name: string, error: StatusError): () => void {
  node.checkpoints.onStep = step => {
    if (step === name) throw error
  }
  return () => void (node.checkpoints.onStep = () => undefined)
}
const busy = new StatusError('Unavailable', 'the engine is busy')

for (const step of ['PREPARE', 'FINISH'])
  t.test(`an update succeeds although ${step} fails`, async t => {
    const store = await aStore(t)
    failStep(store, step, new StatusError('FailedPrecondition', 'the disk is full'))
    t.equal((await store.deploy('2')).exit, 0)
    t.same([store.serving(), store.records()], [['2'], []])
    t.match(store.problems(), [/node n1: the disk is full/])
  })

t.test('the last changes extend the interruption by at most a minute', async t => {
  const store = await aStore(t)
  failStep(store, 'FINISH', busy)
  await store.deploy('2', '--detach')
  await store.reach(Stage.FINISHING)
  await store.cluster.run(61_000)
  t.same([store.serving(), store.problems()], [['2'], ['copying the data took too long']])
})

const STALLS = [
  ['PREPARE', Stage.PREPARING, /waiting for a copy of the data/, ['1']],
  ['FINISH', Stage.FINISHING, /waiting for a copy of the data/, []],
  ['EXCHANGE', Stage.RESTORING, /waiting for the data of app_db to be restored/, []],
] as const

for (const [step, stage, wait, serving] of STALLS) {
  const stall = async (t: Test) => {
    const store = await aStore(t)
    const release = failStep(store, step, busy)
    await store.deploy('crashes', '--detach')
    await store.reach(stage)
    await store.cluster.run(25_000)
    return { store, release }
  }

  t.test(`a new leader repeats ${step}`, async t => {
    const { store, release } = await stall(t)
    t.same(store.serving(), serving)
    t.match((await store.cluster.skein('why', SERVICE)).output, wait)
    await store.cluster.reelect(2_000)
    release()
    await store.cluster.run(60_000)
    expectRestored(t, store)
  })

  t.test(`a rollback with data during ${step} restores the stack's checkpoint`, async t => {
    const { store, release } = await stall(t)
    const { cluster } = store
    const rollBack = () => cluster.skein('stack', 'rollback', '--with-data', '--yes', STACK)
    if (step === 'EXCHANGE') {
      t.match((await rollBack()).output, /being restored automatically; try again/)
      release()
      await store.reach(Stage.RESTORED)
    }
    t.equal((await rollBack()).exit, 0)
    await cluster.run(30_000)
    t.same([store.serving(), store.data(), store.copies()], [['1'], 'early', []])
  })
}

t.test('a new leader continues after the copy, and between the stages', async t => {
  const store = await aStore(t)
  store.node.stopMs = () => 10_000
  await store.deploy('hangs', '--detach')
  for (const stage of [Stage.PREPARED, Stage.COPIED]) {
    await store.reach(stage)
    await store.cluster.reelect()
  }
  // A failure just after its node has connected again would be excused.
  await store.cluster.run(15_000)
  store.node.report(store.hanging(), TaskState.FAILED)
  await store.reach(Stage.RESTORED)
  await store.cluster.reelect()
  await store.cluster.run(30_000)
  expectRestored(t, store)
})

for (const waitsFor of ['its exchange', 'a task'])
  t.test(`a restore that waits for ${waitsFor} can be cancelled`, async t => {
    const store = await aStore(t, { keys: ['ports: ["80:80"]'] })
    const { cluster, node } = store
    await store.hang()
    failStep(store, 'EXCHANGE', busy)
    if (waitsFor === 'a task') node.stopMs = () => 20_000
    node.report(store.hanging(), TaskState.STARTING, 'not-listening', 'port 80 is closed')
    await store.reach(Stage.RESTORING)
    await cluster.run(10_000)
    t.match(await cluster.skein('stack', 'rollback', '--cancel', STACK), { exit: 0 })
    await cluster.run(30_000)
    t.same([store.data(), store.records(), store.seenByOld], ['damaged', [], []])
    t.match((await cluster.skein('status')).output, /there is no copy to restore/)
  })

t.test('another attempt with the failed image takes a checkpoint too', async t => {
  const store = await aStore(t)
  await store.deploy('crashes')
  const { output } = await store.deploy('crashes')
  t.match(output, /Took checkpoint[^]*a failure is rolled back with data/)
  t.notMatch(output, '--with-data')
  expectRestored(t, store)
})
