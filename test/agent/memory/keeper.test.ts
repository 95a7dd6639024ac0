// Goal: containers are ranked for the OOM killer without restarts, and kills get the right cause.
// Method: run the keeper in virtual time on an in-memory kernel of 1000 MiB, with cgroup v1 and v2.
import t from 'tap'
import type { ContainerInspectData } from '../../../agent/executor/docker/adapter.ts'
import { exitFailure } from '../../../agent/executor/docker/failure.ts'
import { withOomCause } from '../../../agent/executor/docker/inspector.ts'
import { MemoryKeeper } from '../../../agent/memory/keeper.ts'
import { REPORT_MS } from '../../../agent/memory/kill-log.ts'
import { oomScores } from '../../../agent/memory/scores.ts'
import { hostMeter } from '../../../agent/usage/meters.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, type Task, v1 } from '../../../proto/index.ts'
import { World } from '../../manager/world.ts'

const MIB = 2 ** 20

function aTask(id: string, { priority = 0, reservedMib = 0, data = false, score = 0 } = {}): Task {
  const mounts = [{ type: MountType.VOLUME, source: 'data', readOnly: !data }]
  const resources = { reservations: { memoryBytes: reservedMib * MIB } }
  const spec = { container: { mounts, oomScoreAdj: score }, resources }
  return make(v1.Task, { id, serviceId: id, serviceName: id, slot: 1, priority, spec })
}

function aHost(version: 1 | 2, hasLog = true) {
  const w = new World()
  const texts = new Map([['/proc/uptime', '5000.00 0']])
  const files = { read: (path: string) => texts.get(path), link: () => undefined }
  const tasks = new Map<string, Task>()
  const scores: Record<number, number> = {}
  const records: string[] = []
  const memory = new MemoryKeeper({
    ...w.deps,
    files,
    killer: {
      setScore: (pid, score) => void (scores[pid] = score),
      readLog: () => (hasLog ? records.splice(0) : undefined),
      close: () => undefined,
    },
    tasks: () => [...tasks.values()],
    changed: () => undefined,
  })
  const group = (id: string) =>
    version === 1 ? `/docker/c-${id}` : `/system.slice/docker-c-${id}.scope`
  const dir = (id: string) => `/sys/fs/cgroup${version === 1 ? '/memory' : ''}${group(id)}`
  const inspect = (id: string, State: object, OomScoreAdj = 0) =>
    ({
      Id: `c-${id}`,
      State,
      HostConfig: { Memory: 600 * MIB, OomScoreAdj },
    }) as ContainerInspectData
  const available = (mib: number, swapMib = 0) =>
    texts.set(
      '/proc/meminfo',
      `MemTotal: 1024000 kB\nMemAvailable: ${mib * 1024} kB\nSwapFree: ${swapMib * 1024} kB\n`,
    )
  available(500)
  return {
    w,
    texts,
    files,
    tasks,
    scores,
    memory,
    group,
    dir,
    available,
    start: (task: Task, Pid: number, usedMib = 0, createdScore = 0) => {
      const { id } = task
      tasks.set(id, task)
      texts
        .set(`/proc/${Pid}/cgroup`, `${version === 1 ? '4:memory,cpuacct' : '0:'}:${group(id)}\n`)
        .set(`${dir(id)}/cgroup.procs`, `${Pid}\n`)
        .set(
          version === 1
            ? `/sys/fs/cgroup/cpuacct${group(id)}/cpuacct.usage`
            : `${dir(id)}/cpu.stat`,
          '1',
        )
        .set(
          `${dir(id)}/memory.${version === 1 ? 'usage_in_bytes' : 'current'}`,
          `${usedMib * MIB}`,
        )
        .set(`${dir(id)}/memory.stat`, `${version === 1 ? 'total_' : ''}inactive_file 0\n`)
      memory.observed(task, inspect(id, { Pid }, createdScore))
    },
    kill: (id: string, mib: number, limited = '', atSeconds = 5_000) => {
      const head = `1,${atSeconds * 1e6},-;`
      records.push(
        `6,${head}oom-kill:constraint=CONSTRAINT_NONE,nodemask=(null),cpuset=/,mems_allowed=0,${limited ? `oom_memcg=${limited}` : 'global_oom'},task_memcg=${group(id)},task=${id},pid=9,uid=0\n`,
        `3,${head}Out of memory: Killed process 9 (${id}) total-vm:1kB, anon-rss:${mib * 1024}kB, file-rss:16kB, shmem-rss:0kB, UID:0 pgtables:820kB oom_score_adj:0\n`,
      )
    },
    /** Under cgroup v1, the engine does not notice a shortage of the host. */
    exit: (id: string, ExitCode = 137) => {
      const FinishedAt = new Date(w.clock.now()).toISOString()
      const found = inspect(id, { Pid: 0, ExitCode, OOMKilled: version === 2, FinishedAt })
      memory.observed(tasks.get(id) as Task, found)
      const explained = withOomCause({ memory }, id, found)
      return [explained.oomCause, exitFailure(explained)]
    },
  }
}

t.test('scores follow the allowance, and the largest allowance gets 0', async t => {
  const scores = (...all: Parameters<typeof aTask>[1][]) => [
    ...oomScores(
      all.map((each, at) => aTask(`${at}`, each)),
      1_000 * MIB,
    ).values(),
  ]
  t.same(scores({}, {}), [0, 0])
  t.same(scores({}, { data: true }, { reservedMib: 300 }), [300, 100, 0])
  t.same(scores({ priority: 9, data: true }, { priority: 10 }), [300, 0])
  t.same(scores(...[-100, 0, 1, 2, 1e6].map(priority => ({ priority }))), [1000, 750, 500, 250, 0])
})

for (const version of [1, 2] as const) {
  t.test(`v${version}: ranks running containers, and adds their own positive scores`, async t => {
    const { w, start, scores, tasks, texts, dir, memory } = aHost(version)
    const standalone = (id: string): Task => ({
      ...aTask(id),
      serviceId: '',
      containerWorkloadId: id,
      engine: make(v1.EngineContainer, {}),
    })
    start(aTask('db', { data: true }), 1)
    start(aTask('web'), 2)
    start(standalone('box'), 3)
    start(aTask('own', { score: 7 }), 4, 0, 7)
    start(standalone('set'), 5, 0, 7)
    start(aTask('vital', { score: -7 }), 7, 0, -7)
    await w.run(100)
    t.same(scores, { 1: 0, 2: 200, 3: 200, 4: 207, 5: 207 })
    t.same([memory.scoreOf('web'), memory.scoreOf('own'), memory.scoreOf('vital')], [200, 207, 0])
    await w.run(20_000)
    tasks.set('web', aTask('web', { priority: 1 }))
    await w.run(20_000)
    t.same(scores, { 1: 300, 2: 0, 3: 500, 4: 507, 5: 507 })
    texts.set(`${dir('db')}/cgroup.procs`, '1\n6\n')
    await w.run(5_000)
    t.equal(scores[6], 300, 'a later exec is ranked too')
    const Mounts = [{ Type: 'volume', RW: true }]
    memory.observed(standalone('box'), { State: { Pid: 3 }, HostConfig: {}, Mounts } as never)
    await w.run(5_000)
    t.equal(scores[3], 300, "a standalone container's volume is data")
  })

  t.test(`v${version}: a shortage is the node's, and is reported for a while`, async t => {
    const { w, start, kill, exit, memory } = aHost(version)
    start(aTask('db', { reservedMib: 300 }), 1)
    start(aTask('leak'), 2)
    start(aTask('web'), 3, 400)
    kill('db', 250)
    kill('leak', 450)
    t.same(exit('db'), ['neighbours', 'killed by SIGKILL: the node ran out of memory'])
    t.same(exit('leak'), ['node', 'killed by SIGKILL: the node ran out of memory'])
    await w.run(100)
    t.same(
      memory.condition?.users.map(({ name, bytes }) => `${name} ${bytes / MIB}`),
      ['leak.1 450', 'web.1 400', 'db.1 250'],
    )
    t.same([memory.condition?.kills, memory.condition?.tasks], [2, []])
    await w.run(REPORT_MS + 5_000)
    t.equal(memory.condition, null)
  })

  t.test(`v${version}: a kill at a container's limit is no shortage`, async t => {
    const { w, start, kill, exit, memory, group } = aHost(version)
    for (const [at, id] of ['db', 'web'].entries()) {
      start(aTask(id), at + 1)
      kill(id, 600, group(id))
    }
    t.same(exit('db'), ['limit', 'killed by SIGKILL: out of memory (limit 600 MiB)'])
    await w.run(60_000)
    t.match(memory.condition, {
      shortageAtMs: 0,
      tasks: [{ taskId: 'web', kills: 1, atLimit: true }],
    })
    t.same(exit('web', 3), [undefined, 'exited with code 3'], 'an old kill explains no exit')
  })
}

t.test('a victim that is still releasing its memory counts once', async t => {
  for (const [state, mib] of Object.entries({ R: 330, D: 330, Z: 580 })) {
    const { w, start, kill, texts, memory } = aHost(2)
    start(aTask('leak'), 2, 250)
    texts.set('/proc/9/status', `Name:\tleak\nState:\t${state}\n`)
    kill('leak', 330)
    await w.run(100)
    t.same(memory.condition?.users[0], { name: 'leak.1', bytes: mib * MIB }, state)
  }
})

t.test("reports the host's own processes, but not old kills or other cgroups' limits", async t => {
  const { w, kill, memory, group } = aHost(2)
  kill('old', 700, '', 1_000)
  kill('other', 700, group('other'))
  await w.run(5_100)
  t.equal(memory.condition, null)
  kill('java', 700)
  await w.run(5_000)
  t.same(
    memory.condition?.users.map(({ name }) => name),
    ['process java', 'the rest of the host'],
  )
})

t.test("uses the engine's events only without the kernel's log", async t => {
  for (const hasLog of [true, false]) {
    const { w, start, memory } = aHost(2, hasLog)
    start(aTask('web'), 1)
    memory.engineReportedKill('web')
    await w.run(100)
    t.equal(memory.condition?.tasks[0]?.kills, hasLog ? undefined : 1)
  }
})

t.test("a full host is reported within 30 s, unless it has swap or ZFS's cache left", async t => {
  const { w, available, texts, files, memory } = aHost(2)
  const arc = (mib: number) =>
    texts.set(
      '/proc/spl/kstat/zfs/arcstats',
      `c_min    4    ${32 * MIB}\nl2_size  4    0\nsize     4    ${mib * MIB}\n`,
    )
  available(10, 500)
  await w.run(30_000)
  available(10)
  arc(532)
  await w.run(30_000)
  t.equal(hostMeter(files, () => '')()?.memoryBytes, 490 * MIB)
  t.equal(memory.condition, null)
  arc(32)
  await w.run(25_000)
  t.match(memory.condition, { kills: 0, users: [{ bytes: 990 * MIB }] })
})

t.test("a victim is judged by its service's total use beyond its reservations", async t => {
  const causeWith = async (replicas: number, usedMib: number, reservedMib = 0) => {
    const { w, start, kill, exit, available } = aHost(2)
    for (let pid = 1; pid <= replicas; pid++)
      start({ ...aTask(`${pid}-web`, { reservedMib }), serviceId: 'web' }, pid, usedMib)
    start(aTask('other'), 99, 150)
    available(10)
    await w.run(6_000)
    kill('1-web', 70)
    return exit('1-web')[0]
  }
  t.equal(await causeWith(1, 70), 'neighbours')
  t.equal(await causeWith(12, 70), 'node', 'twelve replicas')
  t.equal(await causeWith(1, 840), 'node', 'twelve workers in a container that has exited')
  t.equal(await causeWith(12, 70, 70), 'neighbours')
})

t.test("repeated kills are the neighbours' fault only if they took the service's room", async t => {
  /** @param free the available memory when the new task starts, and after it was killed */
  const causeWith = async (oldMib: number, killedMib: number, free: number[], leakMib = 0) => {
    const { w, start, kill, exit, available } = aHost(2)
    const web = (id: string, specVersion: number, crashCount = 0): Task => ({
      ...aTask(id),
      serviceId: 'web',
      specVersion,
      crashCount,
    })
    start(web('old', 1), 1, oldMib)
    await w.run(120_000)
    start(web('new', 2), 2)
    for (const id of ['old', 'new']) exit(id)
    available(free[0] ?? 0)
    start(web('again', 2, 5), 3)
    kill('again', killedMib)
    if (leakMib) kill('leak', leakMib)
    available(free[1] ?? 0)
    return exit('again')[0]
  }
  t.equal(await causeWith(50, 60, [700, 60]), 'neighbours', 'a neighbour leaks')
  t.equal(await causeWith(50, 60, [700, 760], 700), 'neighbours', 'and is killed too')
  t.equal(await causeWith(400, 420, [700, 420]), 'neighbours', 'the service was always large')
  t.equal(await causeWith(400, 200, [200, 200]), 'neighbours', 'a neighbour keeps the memory')
  t.equal(await causeWith(50, 700, [700, 700]), 'node', 'the release leaks')
  t.equal(await causeWith(50, 60, [700, 700]), 'node', 'in many processes, between two samples')
  t.equal(await causeWith(50, 300, [700, 300]), 'node', 'both grow')
  t.equal(await causeWith(50, 80, [80, 80]), 'node', 'the release is too large for a full node')
})

t.test("without the kernel's log, a kill is blamed on neither the limit nor the node", async t => {
  const { w, start, memory, exit } = aHost(2, false)
  start(aTask('web'), 1)
  memory.engineReportedKill('web')
  await w.run(100)
  t.match(memory.condition, { shortageAtMs: 0, tasks: [{ causeUnknown: true }] })
  t.match(exit('web'), ['unknown', /either in the container or on the node$/])
})
