// Measures the memory and CPU usage of idle daemons. CPU time is counted in kernel ticks, which
// other load on the machine barely affects.
import { testedEngines } from '../lab/engine-build.ts'
import { Lab } from '../lab/lab.ts'
import { Cluster, until } from '../support/cluster.ts'
import { countRunning } from './engine.ts'
import { NO_CERTIFICATES, idleNodeBytes } from './references.ts'
import type { Benchmark, Row } from './report.ts'
import { type Memory, TICKS_PER_SECOND, memoryOf, processTree, ticksOf } from './rest/processes.ts'
import { COMMAND, IMAGE } from './system.ts'
import { vsReference } from './targets.ts'

const LAB = 'skein-rest'
const CONTAINERS = 50
const SETTLE_MS = 60_000
const MIB = 1_048_576

type Figures = Memory & { readonly cpuPercent: number; readonly helpers: Helpers }
type Helpers = { readonly privateBytes: number; readonly cpuPercent: number }

export const restBenchmark: Benchmark = async ({ rounds, seconds, log }) => {
  const floor = await idleNodeBytes()
  const workers: Figures[] = []
  const managers: Figures[] = []
  for (let round = 1; round <= rounds; round++) {
    log(`round ${round} of ${rounds}`)
    const [manager, worker] = await measured(seconds, log)
    managers.push(manager)
    workers.push(worker)
  }
  return [
    ...rowsOf('worker', workers, floor, { mib: 86, cpuPercent: 0.7 }),
    ...rowsOf('manager', managers, floor, { mib: 100, cpuPercent: 0.6 }),
  ]
}

/** Measures a manager that has no tasks and a worker that runs all the containers. */
async function measured(
  seconds: number,
  log: (line: string) => void,
): Promise<readonly [Figures, Figures]> {
  await (await Lab.attach(LAB).catch(() => undefined))?.down()
  const lab = await Lab.up({ hosts: 2, name: LAB, engine: testedEngines(), log })
  try {
    const cluster = await Cluster.up(lab, { managers: 1, daemonEnv: () => NO_CERTIFICATES })
    const via = cluster.firstHost()
    await cluster.run(via, 'network', 'create', '--driver', 'overlay', 'idle')
    const where = ['--network', 'idle', '--constraint', 'node.role==worker']
    const service = ['--name', 'idle', '--replicas', `${CONTAINERS}`, ...where, IMAGE, ...COMMAND]
    await cluster.run(via, 'service', 'create', '--detach', ...service)
    await until(
      async () => (await countRunning(lab.hosts, 'io.skein.service.name=idle')) === CONTAINERS,
      120_000,
      () => `fewer than ${CONTAINERS} containers run`,
    )
    log(`${CONTAINERS} containers run; measuring after ${SETTLE_MS / 1_000} s`)
    await sleep(SETTLE_MS)
    const pids = lab.hosts.map(host => cluster.daemonPid(host))
    const [manager, worker] = await Promise.all(pids.map(pid => observed(pid, seconds)))
    if (!manager || !worker) throw new Error('the lab has too few hosts')
    return [manager, worker]
  } finally {
    await lab.down()
  }
}

/** Measures the daemon separately from its long-running helper processes. */
async function observed(daemon: number, seconds: number): Promise<Figures> {
  const before = new Map(processTree(daemon).map(pid => [pid, ticksOf(pid)]))
  await sleep(seconds * 1_000)
  const now = processTree(daemon).map(pid => {
    const { own, ended } = ticksOf(pid)
    const was = before.get(pid) ?? { own: 0, ended: 0 }
    return { pid, own: own - was.own, ended: ended - was.ended, memory: memoryOf(pid) }
  })
  const percent = (ticks: number): number => (100 * ticks) / (TICKS_PER_SECOND * seconds)
  const [first, ...tools] = now
  if (first?.pid !== daemon) throw new Error(`the daemon ${daemon} has ended`)
  const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)
  return {
    ...first.memory,
    cpuPercent: percent(first.own),
    helpers: {
      privateBytes: sum(tools.map(({ memory }) => memory.privateBytes)),
      // Short-lived helper processes are attributed to the process that started them.
      cpuPercent: percent(first.ended + sum(tools.map(({ own, ended }) => own + ended))),
    },
  }
}

/** @param floor the baseline: resident memory of an idle process, in bytes */
function rowsOf(
  role: string,
  figures: readonly Figures[],
  floor: number,
  recorded: { readonly mib: number; readonly cpuPercent: number },
): readonly Row[] {
  const row = (
    what: string,
    unit: 'MiB' | '%',
    value: (each: Figures) => number,
    recordedValue?: number,
  ): Row => ({
    what: `${role}: ${what}`,
    unit,
    skein: figures.map(value),
    peer: [],
    ...(recordedValue !== undefined && { target: vsReference(recordedValue, unit) }),
  })
  return [
    {
      ...row('resident memory (RSS)', 'MiB', each => each.residentBytes / MIB, recorded.mib),
      peer: [floor / MIB],
    },
    row('its private part', 'MiB', each => each.privateBytes / MIB),
    row('CPU time, of one core', '%', each => each.cpuPercent, recorded.cpuPercent),
    row('its tools, private memory', 'MiB', each => each.helpers.privateBytes / MIB),
    row('its tools, CPU time', '%', each => each.helpers.cpuPercent),
  ]
}

const sleep = (ms: number): Promise<void> => new Promise(resume => setTimeout(resume, ms))
