// Compares Skein with Docker Swarm on the same machine with the same three engines, in alternating
// rounds.
import { readFileSync } from 'node:fs'
import type { Lab } from '../lab/lab.ts'
import { Cluster } from '../support/cluster.ts'
import { dockerSwarm } from './docker-swarm.ts'
import {
  countRunning,
  secondsToStart,
  secondsUntil,
  startWithoutManagers,
  untilQuiet,
} from './engine.ts'
import { restartsByPauses } from './pauses.ts'
import type { Benchmark, Row } from './report.ts'
import { skein } from './skein.ts'
import { COMMAND, IMAGE, onLab, type System } from './system.ts'
import { atMost, costVsPeer, MARGIN, vsElectionTimeout, vsReference } from './targets.ts'

const SIZES = [6, 30, 100]

interface MeasuredStart {
  readonly size: number
  /** Whether the service comes from a Compose file, which puts it on a network. */
  readonly isInStack: boolean
  /** The recorded ratio of Skein's time to Swarm's. */
  readonly ratio: number
}

const HEADLINE_STARTS: readonly MeasuredStart[] = [
  { size: 6, isInStack: true, ratio: 1.15 },
  { size: 30, isInStack: true, ratio: 1.06 },
  { size: 6, isInStack: false, ratio: 0.99 },
  { size: 30, isInStack: false, ratio: 1 },
]
const STARTS = [...HEADLINE_STARTS, { size: 100, isInStack: false, ratio: 1 }]

function startsOf(parts: readonly string[]): readonly MeasuredStart[] {
  if (parts.includes('starts')) return STARTS
  return parts.includes('headline') ? HEADLINE_STARTS : []
}

function startTitle({ size, isInStack }: MeasuredStart): string {
  return `${size} replicas running${isInStack ? ' on a network' : ''}`
}

const PAUSES = 'containers restarted by ten network pauses'

/** The values of `--only`. */
const PARTS = ['headline', 'starts', 'failures', 'pauses', 'memory']

export const swarmBenchmark: Benchmark = async ({ rounds, only, log }) => {
  if (only !== undefined && !PARTS.includes(only))
    throw new Error(`--only ${only}: expected one of ${PARTS.join(', ')}`)
  const isWhole = only === undefined
  const parts = isWhole ? PARTS : [only]
  const measured = {
    Skein: new Map<string, number[]>(),
    'Docker Swarm': new Map<string, number[]>(),
  }
  const plain = new Map<number, number[]>(SIZES.map(size => [size, []]))
  for (let round = 1; round <= rounds && only !== 'memory'; round++) {
    for (const system of [dockerSwarm(), skein()]) {
      log(`round ${round} of ${rounds}: ${system.name}`)
      const figures = await onLab(async lab => {
        if (system.name === 'Skein' && parts.includes('starts')) await measurePlain(lab, plain, log)
        return measure(system, lab, parts, log)
      }, log)
      const into = measured[system.name as keyof typeof measured]
      for (const [what, value] of figures) into.set(what, [...(into.get(what) ?? []), value])
    }
  }
  const workers = parts.includes('memory') ? await onLab(workerMemory, log) : []
  const of = (what: string): Pick<Row, 'what' | 'skein' | 'peer'> => ({
    what,
    skein: measured.Skein.get(what) ?? [],
    peer: measured['Docker Swarm'].get(what) ?? [],
  })
  const headline: readonly Row[] = startsOf(parts).map(start => ({
    ...of(startTitle(start)),
    unit: 's',
    target: costVsPeer(start.ratio, MARGIN.inTurns),
  }))
  const starts: readonly Row[] = [
    ...headline,
    ...SIZES.map(size => ({
      what: `${size} replicas : started at the engines themselves`,
      unit: 's' as const,
      skein: of(`${size} replicas running`).skein,
      peer: plain.get(size) ?? [],
      target: costVsPeer(size === 6 ? 1.37 : 1.15),
    })),
    { ...of('daemon as manager, resident'), unit: 'MB', target: vsReference(128, 'MB') },
  ]
  const failures: readonly Row[] = [
    {
      ...of('leader SIGKILLed, next write accepted'),
      unit: 's',
      // There are only a few samples, so use the worst-case limit from the failover benchmark.
      target: vsElectionTimeout(0.44, MARGIN.peak),
    },
    {
      ...of('host lost, all its tasks running elsewhere'),
      unit: 's',
      target: costVsPeer(0.17),
    },
  ]
  const pauses: readonly Row[] = [{ ...of(PAUSES), unit: 'times', target: atMost(0) }]
  const memory: readonly Row[] = [
    {
      what: 'daemon as agent with ten tasks, resident',
      unit: 'MB',
      skein: workers,
      peer: [],
      target: vsReference(95, 'MB'),
    },
  ]
  if (isWhole) return [...starts, ...failures, ...pauses, ...memory]
  return { headline, starts, failures, pauses, memory }[only] ?? []
}

/** Measures how long the same containers take to start without a cluster manager. */
async function measurePlain(
  lab: Lab,
  into: ReadonlyMap<number, number[]>,
  log: (line: string) => void,
): Promise<void> {
  for (const [size, seconds] of into) {
    await untilQuiet(lab.hosts)
    const { seconds: taken, remove } = await startWithoutManagers(lab.hosts, size)
    await remove()
    seconds.push(taken)
    log(`  ${size} containers at the engines themselves: ${taken.toFixed(2)}`)
  }
}

async function measure(
  system: System,
  lab: Lab,
  parts: readonly string[],
  log: (line: string) => void,
): Promise<ReadonlyMap<string, number>> {
  const figures = new Map<string, number>()
  const note = (what: string, value: number): void => {
    figures.set(what, value)
    log(`  ${what}: ${value.toFixed(2)}`)
  }
  await system.up(lab)
  for (const start of startsOf(parts)) {
    const { size, isInStack } = start
    const name = isInStack ? await system.deploy(`stack-${size}`) : `bench-${size}`
    const wanted = { count: size, label: system.label(name), limitS: 300 }
    await untilQuiet(lab.hosts)
    const seconds = await secondsToStart(lab.hosts, wanted, () =>
      isInStack ? system.scale(name, size) : system.create(name, size),
    )
    note(startTitle(start), seconds)
    if (size === 30 && isInStack) noteMemory(system, note)
    await system.remove(name)
  }
  if (parts.includes('pauses')) note(PAUSES, await restartsByPauses(system, lab))
  if (!parts.includes('failures')) return figures
  await untilQuiet(lab.hosts)
  await failover(system, lab, note)
  return figures
}

type Note = (what: string, value: number) => void

/** Kills the leader process, and then a host that is running tasks. */
async function failover(system: System, lab: Lab, note: Note): Promise<void> {
  await system.create('lost', 6)
  await secondsUntil(
    '6 replicas',
    60,
    async () => (await countRunning(lab.hosts, system.label('lost'))) === 6,
  )
  const [via] = lab.hosts
  // Choose a host that is not the leader, so that the two failures are measured separately.
  const leading = await system.leader()
  const victim = lab.hosts.findLast(host => host !== via && host !== leading)
  if (!victim || !via) throw new Error('the lab has too few hosts')
  const survivors = lab.hosts.filter(host => host !== victim)
  const lostMs = performance.now()
  await victim.kill()
  await secondsUntil('tasks elsewhere', 180, async () => {
    return (await countRunning(survivors, system.label('lost'))) === 6
  })
  note('host lost, all its tasks running elsewhere', (performance.now() - lostMs) / 1000)
  await victim.start()
  if (system.name === 'Skein')
    await (system as ReturnType<typeof skein>).cluster().startDaemon(victim)
  await secondsUntil('three managers', 120, async () => {
    await system.write(via, `settled-${performance.now().toFixed(0)}`)
    return true
  })
  await new Promise(resume => setTimeout(resume, 10_000))

  const leader = await system.leader()
  const other = lab.hosts.find(host => host !== leader)
  if (!other) throw new Error('the leader is alone')
  const killedMs = performance.now()
  await system.killManager(leader)
  let attempt = 0
  await secondsUntil('a write after the failover', 60, async () => {
    await system.write(other, `after-${attempt++}`)
    return true
  })
  note('leader SIGKILLed, next write accepted', (performance.now() - killedMs) / 1000)
}

function noteMemory(system: System, note: Note): void {
  if (system.name !== 'Skein') return
  const cluster = (system as ReturnType<typeof skein>).cluster()
  const resident = cluster.lab.hosts.map(host => residentMb(cluster.daemonPid(host)))
  note('daemon as manager, resident', Math.max(...resident))
}

async function workerMemory(lab: Lab): Promise<number[]> {
  const cluster = await Cluster.up(lab, { managers: 1 })
  const via = cluster.firstHost()
  const workers = lab.hosts.slice(1)
  const placement = ['--constraint', 'node.role==worker', '--replicas', '20', '--name', 'ten']
  await cluster.run(via, 'service', 'create', ...placement, IMAGE, ...COMMAND)
  const tasks = await Promise.all(workers.map(host => countRunning([host], skein().label('ten'))))
  if (tasks.some(count => count !== 10))
    throw new Error(`ten tasks a worker, not ${tasks.join(' and ')}`)
  await new Promise(resume => setTimeout(resume, 15_000))
  return workers.map(host => residentMb(cluster.daemonPid(host)))
}

/** Returns the resident memory of a process in megabytes (10^6 bytes). */
function residentMb(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  return (Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1]) * 1024) / 1e6
}
