// Goal: a node makes no more engine calls than a task needs, because each call takes CPU time away
// from starting containers.
// Method: run the controller, the concurrency limiter and the engine info cache against an
// in-memory engine that counts calls.
import t from 'tap'
import { EngineAdapter } from '../../../agent/executor/docker/adapter.ts'
import { ConcurrencyLimiter } from '../../../agent/executor/docker/concurrency-limiter.ts'
import { DockerController } from '../../../agent/executor/docker/controller.ts'
import type { Engine, EngineApiRequest } from '../../../agent/executor/docker/engine.ts'
import { EngineInfoCache } from '../../../agent/executor/docker/engine-facts.ts'
import { LocalNetworks } from '../../../agent/executor/docker/local-networks.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, type Task, TaskState, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { aPool } from '../../support/resources.ts'
import { aTask } from '../builders.ts'

const signal = new AbortController().signal

/** @param imageId the required image ID. The container's actual image ID is `sha256:1`. */
function rig(task: Task, exists = false, imageId?: string) {
  const calls: string[] = []
  let status = exists ? 'exited' : ''
  let hostname: string | undefined
  const on = { runs: true, status: (to: string) => void (status = to) }
  const call = async ({ operation, body }: EngineApiRequest): Promise<unknown> => {
    calls.push(operation)
    if (operation === 'create container') {
      if (status !== '') throw new StatusError('AlreadyExists', 'the name is in use')
      status = 'created'
      hostname = (body as { Hostname?: string }).Hostname
      return { Id: 'c1' }
    }
    if (operation === 'inspect volume') throw new StatusError('NotFound', 'no such volume')
    if (operation === 'start container') status = 'running'
    if (operation !== 'inspect container' || status === '') return undefined
    const state = { Status: status, Running: status === 'running', Pid: 7, ExitCode: 0, Error: '' }
    return {
      Id: 'c1',
      Image: 'sha256:1',
      State: state,
      HostConfig: {},
      Config: { Hostname: hostname ?? 'c1' },
      NetworkSettings: { Ports: {} },
    }
  }
  const engine = { call, find: call } as unknown as Engine
  const controller = new DockerController(
    task,
    { secret: () => undefined, config: () => undefined, node: () => make(v1.Node, { id: 'n1' }) },
    {
      adapter: new EngineAdapter(engine, new SimClock()),
      images: { provide: async () => ({ reference: 'app:1', id: imageId }) },
      localNetworks: new LocalNetworks(engine),
      files: { write: async () => [], grant: async () => undefined, wipe: async () => undefined },
      clusterId: 'c1',
      clock: new SimClock(),
      log: new MemoryLog(),
      outOfMemory: new Set(),
      processes: { hasExited: () => false, isRunning: () => on.runs },
      apiVersion: async () => '1.41',
    } as unknown as ConstructorParameters<typeof DockerController>[2],
  )
  return { controller, calls, on }
}

t.test('a new task takes one call to create, one to start and one to inspect', async t => {
  const { controller, calls } = rig(aTask())
  t.match(await controller.observe(), { phase: 'absent' })
  await controller.prepare(signal)
  t.match(await controller.observe(), { phase: 'created', container: { containerId: 'c1' } })
  await controller.start()
  t.match(await controller.observe(), { phase: 'running', container: { pid: 7 } })
  t.strictSame(calls, ['create container', 'start container', 'inspect container'])
})

t.test("a container gets its slot's host name, and reports the one that it has", async t => {
  const storage = { hostname: 'mq-1' }
  const { controller } = rig(aTask({ storage }))
  await controller.observe()
  await controller.prepare(signal)
  await controller.observe()
  await controller.start()
  t.equal((await controller.observe()).container?.hostname, 'mq-1')
  const adopted = rig(aTask({ storage, status: { state: TaskState.RUNNING } }), true)
  t.equal((await adopted.controller.observe()).container?.hostname, 'c1')
})

t.test(
  'removes a container if its image tag was moved to another image before creation',
  async t => {
    await t.resolves(rig(aTask(), false, 'sha256:1').controller.prepare(signal))
    const { controller, calls } = rig(aTask(), false, 'sha256:2')
    await t.rejects(controller.prepare(signal), { code: 'Aborted' })
    t.equal(calls.at(-1), 'remove container')
  },
)

t.test('inspects a running container again after an event or after its process exits', async t => {
  const { controller, calls, on } = rig(aTask({ status: { state: TaskState.RUNNING } }), true)
  const inspections = async (isQuiet: boolean): Promise<number> => {
    calls.length = 0
    await controller.observe(isQuiet)
    return calls.length
  }
  t.equal(await inspections(true), 1, 'an exited container is inspected')
  t.equal(await inspections(true), 1)
  on.status('running')
  t.equal(await inspections(false), 1)
  t.equal(await inspections(true), 0)
  t.match(await controller.observe(true), { phase: 'running', container: { pid: 7 } })
  t.equal(await inspections(false), 1)
  on.runs = false
  t.equal(await inspections(true), 1)
})

t.test('adopts an existing container that the agent created just before it stopped', async t => {
  const { controller } = rig(aTask(), true)
  t.match(await controller.observe(), { phase: 'absent' })
  await controller.prepare(signal)
  t.match(await controller.observe(), { phase: 'exited' })
})

t.test('queries the engine for the container of a previously accepted task', async t => {
  const { controller } = rig(aTask({ status: { state: TaskState.RUNNING } }), true)
  t.match(await controller.observe(), { phase: 'exited' })
})

t.test('a long operation releases its concurrency slot exactly once', async t => {
  const clock = new SimClock()
  const gate = new ConcurrencyLimiter(aPool('container_starts', 1), 1_000, clock)
  const ends: (() => void)[] = []
  const work = (): Promise<void> => new Promise(resolve => void ends.push(resolve))
  const all = [gate.run(work), gate.run(work), gate.run(work)]
  t.equal(ends.length, 1)
  clock.advance(1_000)
  await new Promise(resolve => setImmediate(resolve))
  t.equal(ends.length, 2)
  ends[0]?.()
  await all[0]
  t.equal(ends.length, 2, 'finishing the operation does not release a second slot')
  ends[1]?.()
  await all[1]
  ends[2]?.()
  await all[2]
})

t.test('caches engine info until it may have changed', async t => {
  const clock = new SimClock()
  let [versions, infos] = [0, 0]
  const adapter = {
    version: async () => {
      versions += 1
      if (versions === 1) throw new StatusError('Unavailable', 'not yet')
      return { Version: '28', ApiVersion: '1.48' }
    },
    info: async () => ({ Name: String((infos += 1)) }),
  } as unknown as EngineAdapter
  const facts = new EngineInfoCache(adapter, clock)
  await t.rejects(facts.version())
  await Promise.all([facts.version(), facts.version(), facts.info(), facts.info()])
  t.strictSame([versions, infos], [2, 1])
  clock.advance(60_000)
  t.match(
    await facts.info(),
    { Name: '2' },
    'engine info is fetched again because a reload may have changed it',
  )
  await facts.version()
  t.equal(versions, 2)
  facts.invalidate()
  await Promise.all([facts.version(), facts.info()])
  t.strictSame([versions, infos], [3, 3])
})

t.test('neither creates a volume nor starts a container if marked data is missing', async t => {
  const mounts = [{ type: MountType.VOLUME, source: 'db', target: '/data' }]
  const spec = { container: { image: 'app:1', mounts } }
  const { controller, calls, on } = rig(aTask({ spec, storage: { dataMarks: { db: 'a' } } }))
  await t.rejects(controller.prepare(signal), {
    code: 'FailedPrecondition',
    reason: 'data-missing',
  })
  on.status('created')
  await t.rejects(controller.start(), { code: 'FailedPrecondition', reason: 'data-missing' })
  t.same(
    calls.filter(call => !call.startsWith('inspect')),
    [],
  )
})
