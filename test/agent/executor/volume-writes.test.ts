// Goal: a service's task reports and keeps its anonymous volume once it has stored data there.
// Method: observe a fixed engine response with the real controller. The volume is a directory.

import { EventEmitter, once } from 'node:events'
import { rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { DockerController } from '../../../agent/executor/docker/controller.ts'
import { isReported } from '../../../agent/task/observer.ts'
import {
  hasUnreportedVolumes,
  leavesVolumes,
  volumeReport,
} from '../../../agent/task/volume-report.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, RestartCondition, TaskState, v1, VolumeLocality } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { advance, aTask } from '../builders.ts'

function rig(t: Test, init: Parameters<typeof aTask>[0] = {}) {
  const dir = t.testdir({ sub: { image: 'from the image' }, config: '' })
  utimesSync(`${dir}/sub/image`, 1, 1)
  const StartedAt = new Date(statSync(`${dir}/sub/image`).ctimeMs + 1_000).toISOString()
  const inspect = {
    Id: 'c1',
    Created: new Date(2_000).toISOString(),
    State: { Status: 'running', Running: true, Pid: 7, StartedAt },
    Config: {},
    HostConfig: {},
    NetworkSettings: { Ports: {} },
    Mounts: [
      { Name: 'a'.repeat(64), Source: dir, Destination: '/data' },
      { Source: '/config', Destination: '/data/config' },
    ],
  }
  const clock = new SimClock()
  const events = new EventEmitter()
  const removed: string[] = []
  const deps = {
    outOfMemory: new Set(),
    localNetworks: { leave: async () => undefined },
    files: { wipe: async () => undefined },
    changed: () => events.emit('changed'),
    clock,
    adapter: {
      inspect: async () => inspect,
      inspectVolume: async () => undefined,
      lastLines: async () => [],
      remove: async (_: string, keeps: boolean) =>
        removed.push(`container ${keeps ? 'without' : 'with'} volumes`),
      removeVolume: async (name: string) => removed.push(name),
    },
    processes: { hasExited: () => false, isRunning: () => true },
    hostPaths: systemHostPaths(),
    pinDirectory: systemPinDirectory,
  }
  const task = aTask({ status: { state: TaskState.RUNNING }, ...init })
  const controller = new DockerController(task, {} as never, deps as never)
  const isKept = async (): Promise<boolean> => {
    const seen = await controller.observe(true)
    await advance(clock, seen.recheckInMs ?? 0)
    return leavesVolumes(task, seen)
  }
  return { dir, inspect, isKept, controller, clock, events, removed }
}

t.test("a new file is data, unlike the image's files and mount points", async t => {
  const { dir, isKept } = rig(t)
  t.notOk(await isKept())
  writeFileSync(`${dir}/sub/table`, 'row')
  t.ok(await isKept())
})

t.test('an old file that was unpacked after the start is data', async t => {
  const { inspect, isKept } = rig(t)
  inspect.State.StartedAt = inspect.Created
  t.ok(await isKept())
})

t.test('a volume that cannot be read is kept', async t => {
  const { dir, isKept } = rig(t)
  rmSync(dir, { recursive: true })
  t.ok(await isKept())
})

t.test("a database's volume is kept before the first write, except in a job", async t => {
  const spec = { container: { image: 'redis:7' } }
  t.ok(await rig(t, { spec }).isKept())
  t.notOk(await rig(t, { spec, desiredState: TaskState.COMPLETE }).isKept())
})

t.test('an idle volume is searched once a minute, and a write ends the wait', async t => {
  const { dir, isKept, controller, clock, events } = rig(t)
  t.equal((await controller.observe(true)).recheckInMs, 61_000)
  await advance(clock, 1_000)
  // A watch does not keep the process alive.
  const timer = setTimeout(() => undefined, 10_000)
  t.teardown(() => clearTimeout(timer))
  writeFileSync(`${dir}/sub/table`, 'row')
  await once(events, 'changed')
  t.ok(await isKept())
})

t.test('the status shows an unwritten volume until the first write', async t => {
  const { dir, isKept, controller } = rig(t)
  const seen = await controller.observe(true)
  const { hasUnwrittenVolumes, ...container } = make(v1.ContainerStatus, { ...seen.container })
  t.ok(hasUnwrittenVolumes)
  t.ok(isReported(seen, make(v1.TaskStatus, { container: seen.container })))
  t.notOk(isReported(seen, make(v1.TaskStatus, { container })), 'an upgraded agent reports it')
  await isKept()
  writeFileSync(`${dir}/sub/table`, 'row')
  t.notOk((await controller.observe(true)).container?.hasUnwrittenVolumes)
})

t.test('a kept volume is reported as empty only while it has no file', async t => {
  const storage = { keepsVolumes: true }
  const { dir, inspect, controller } = rig(t, { storage })
  rmSync(`${dir}/sub/image`)
  const anonymousVolumes = volumeReport(aTask({ storage }), await controller.observe())
  t.match(anonymousVolumes, { areEmpty: true })
  const task = aTask({ storage, status: { state: TaskState.RUNNING, anonymousVolumes } })
  writeFileSync(`${dir}/sub/saved`, 'at the stop')
  Object.assign(inspect.State, { Status: 'exited', Running: false, ExitCode: 0 })
  const seen = await controller.observe()
  t.ok(hasUnreportedVolumes(task, seen))
  t.notOk(volumeReport(task, seen)?.areEmpty)
  const inherited = await rig(t, { storage }).controller.observe()
  t.notOk(inherited.areVolumesEmpty, 'a file that is older than the container is data')
})

const JOB = { jobIteration: 1, desiredState: TaskState.COMPLETE, keepsOutput: true }
const EXITED = { Status: 'exited', Running: false }

t.test("a job's task keeps the volumes that it has written to, however it ends", async t => {
  const spec = { container: { image: 'redis:7' } }
  const isKeptAfter = async (
    ExitCode: number,
    init: Parameters<typeof aTask>[0] = {},
    writes = true,
  ) => {
    const job = { ...JOB, spec, ...init }
    const { dir, inspect, controller } = rig(t, job)
    const isKept = async () => leavesVolumes(aTask(job), await controller.observe())
    if (writes) writeFileSync(`${dir}/sub/table`, 'row')
    t.notOk(await isKept(), 'nothing is decided while it runs')
    Object.assign(inspect.State, { ...EXITED, ExitCode })
    return isKept()
  }
  t.ok(await isKeptAfter(0))
  t.notOk(await isKeptAfter(0, {}, false))
  t.notOk(await isKeptAfter(0, { keepsOutput: false, oneOffSource: { serviceId: 'web' } }))
  t.ok(await isKeptAfter(1))
  t.ok(await isKeptAfter(1, { spec: { ...spec, restart: { condition: RestartCondition.NONE } } }))
  t.ok(await isKeptAfter(1, { spec: { ...spec, restart: { maxAttempts: 3 } } }))
  t.ok(await isKeptAfter(1, { isMigration: true }))
  t.ok(await isKeptAfter(143, { desiredState: TaskState.REMOVE }))
})

t.test("a step keeps its output and its slot's volume, and removes the others", async t => {
  const mounts = [
    { type: MountType.VOLUME, target: '/cache', volumeLocality: VolumeLocality.PREFERRED },
  ]
  const container = { image: 'tool:1', mounts, preStart: { serviceImage: { name: 'site:1' } } }
  const step = { ...JOB, spec: { container }, storage: { keepsVolumes: true } }
  const { dir, inspect, controller, removed } = rig(t, step)
  writeFileSync(`${dir}/table`, 'row')
  const named = (digit: string): string => digit.repeat(64)
  const [data, slot, cache] = [named('a'), named('b'), named('c')]
  const [tmp, unwritten] = [named('d'), named('e')]
  inspect.Mounts.push(
    { Name: slot, Source: dir, Destination: '/slot' },
    { Name: cache, Source: dir, Destination: '/cache' },
    { Name: tmp, Source: dir, Destination: '/tmp' },
    { Name: unwritten, Source: `${dir}/sub`, Destination: '/unwritten' },
  )
  inspect.HostConfig = { Mounts: [{ Source: slot }] }
  const anonymousVolumes = volumeReport(aTask(step), await controller.observe())
  t.same(anonymousVolumes, { names: { '/slot': slot } })
  const task = aTask({ ...step, status: { state: TaskState.RUNNING, anonymousVolumes } })
  Object.assign(inspect.State, { ...EXITED, ExitCode: 0 })
  const seen = await controller.observe()
  t.ok(hasUnreportedVolumes(task, seen))
  t.same(volumeReport(task, seen), {
    names: { '/slot': slot },
    output: { names: { '/data': data } },
  })
  await controller.remove(leavesVolumes(task, seen))
  t.same(removed, ['container without volumes', cache, tmp, unwritten])
})

t.test("a command with --rm still reports its writes to its slot's volume", async t => {
  const command = { ...JOB, keepsOutput: false, oneOffSource: { serviceId: 'web' } }
  const { dir, inspect, controller } = rig(t, command)
  inspect.HostConfig = { Mounts: [{ Source: 'a'.repeat(64) }] }
  writeFileSync(`${dir}/table`, 'row')
  Object.assign(inspect.State, { ...EXITED, ExitCode: 0 })
  t.same(volumeReport(aTask(command), await controller.observe()), {
    names: { '/data': 'a'.repeat(64) },
  })
})
