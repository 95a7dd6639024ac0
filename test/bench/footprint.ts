// Measures what an idle cluster with 40 services costs, on one node and on three managers. Each
// orchestrator has its own lab hosts, and all are measured at the same time.
import { setTimeout as sleep } from 'node:timers/promises'
import { REFRESH_MS } from '../../agent/tools/monitors.ts'
import { testedEngines } from '../lab/engine-build.ts'
import { ensurePackages } from '../lab/install.ts'
import { type Host, Lab } from '../lab/lab.ts'
import { type Contender, startNomad, startSkein, startSwarm } from './footprint/contenders.ts'
import {
  type ProcessUsage,
  commandCpuMs,
  programsStarted,
  scrapeBytes,
  usageOf,
} from './footprint/meters.ts'
import { installNomad, removeNomadCgroups } from './footprint/nomad.ts'
import { SERVICE_COUNT } from './footprint/workload.ts'
import type { Benchmark, Row, Target } from './report.ts'
import { MARGIN, atMost, costVsPeer } from './targets.ts'

const LAB = 'skein-footprint'
/** Skein watches new revisions for a minute, and garbage collection follows. */
const SETTLE_MS = 80_000
const LIST_RUNS = 15
const MIB = 1_048_576

type Options = Parameters<Benchmark>[0]
type Contenders = readonly [skein: Contender, swarm: Contender, ...others: Contender[]]

const recorded = (ratio: number): Target => costVsPeer(ratio, MARGIN.steady)

export const footprintBenchmark: Benchmark = async options => {
  const { only = 'one,programs,three', log } = options
  const parts = only.split(',')
  await ensurePackages(['haproxy', 'strace'], log)
  const one = parts.includes('one') ? await oneNode(options, parts.includes('programs')) : []
  const three = parts.includes('three') ? await threeNodes(options) : []
  if (one.length + three.length === 0)
    throw new Error('--only accepts one, three, or a list of them that may include programs')
  return [...one, ...three]
}

async function oneNode(options: Options, countsPrograms: boolean): Promise<readonly Row[]> {
  const { log } = options
  const nomad = await installNomad(log)
  return inLab(3, log, async lab => {
    const contenders = [
      await startSkein(lab, 1),
      await startSwarm([lab.host('h2')]),
      await startNomad(lab.host('h3'), nomad),
    ] as const
    await measureIdle(contenders, options)
    // A shorter count would depend on whether it includes the agent's periodic refresh.
    if (countsPrograms)
      await Promise.all(contenders.map(each => countPrograms(each, REFRESH_MS / 1_000, log)))
    for (let run = 0; run < LIST_RUNS; run++)
      for (const { hosts, list, figures } of contenders)
        figures.list.push(await commandCpuMs(hosts[0], list))
    const compared = comparison(contenders)
    return [
      ...compared('one node: idle CPU, of one core', 'cpu', '%', recorded(1.85)),
      ...compared('  with the shims of the containers', 'cpuWithShims', '%'),
      ...compared('one node: memory (PSS)', 'memory', 'MiB', recorded(1.44)),
      ...(countsPrograms
        ? compared('programs started per minute', 'programs', 'times', atMost(12))
        : []),
      ...compared('CPU time of service ls', 'list', 'ms', costVsPeer(2.3, MARGIN.inTurns)),
      await scrapeRow(contenders[0].hosts[0]),
    ]
  }).finally(removeNomadCgroups)
}

function threeNodes(options: Options): Promise<readonly Row[]> {
  return inLab(6, options.log, async lab => {
    const contenders = [
      await startSkein(lab, 3),
      await startSwarm([lab.host('h4'), lab.host('h5'), lab.host('h6')]),
    ] as const
    await measureIdle(contenders, options)
    const compared = comparison(contenders)
    return [
      ...compared('three nodes: idle CPU, of one core', 'cpu', '%', recorded(2.43)),
      ...compared('  with the shims of the containers', 'cpuWithShims', '%'),
      ...compared('three nodes: memory (PSS)', 'memory', 'MiB', recorded(1.7)),
    ]
  })
}

async function inLab<T>(
  hosts: number,
  log: Options['log'],
  work: (lab: Lab) => Promise<T>,
): Promise<T> {
  await (await Lab.attach(LAB).catch(() => undefined))?.down()
  const engine = testedEngines().slice(0, 1)
  const lab = await Lab.up({ hosts, name: LAB, engine, liveRestore: false, log })
  try {
    return await work(lab)
  } finally {
    await lab.down()
  }
}

async function measureIdle(contenders: Contenders, options: Options): Promise<void> {
  const { rounds, seconds, log } = options
  log(`each cluster runs ${SERVICE_COUNT} services; measuring after ${SETTLE_MS / 1_000} s`)
  await sleep(SETTLE_MS)
  for (let round = 0; round < rounds; round++)
    await Promise.all(contenders.map(each => measureUsage(each, seconds, log)))
}

async function measureUsage(
  { name, hosts, figures }: Contender,
  seconds: number,
  log: Options['log'],
): Promise<void> {
  const cpu = (list: readonly ProcessUsage[]): number =>
    list.reduce((sum, each) => sum + each.cpuPercent, 0)
  const memory = (list: readonly ProcessUsage[]): number =>
    list.reduce((sum, each) => sum + each.proportionalBytes / MIB, 0)
  const all = (await Promise.all(hosts.map(host => usageOf(host, seconds)))).flat()
  // Each container has a shim, whichever orchestrator started it, so shims flatter the ratio.
  figures.cpu.push(cpu(all.filter(each => !each.name.startsWith('containerd-shim'))))
  figures.cpuWithShims.push(cpu(all))
  figures.memory.push(memory(all))
  for (const [program, list] of Map.groupBy(all, each => each.name))
    log(
      `${name}: ${list.length} × ${program}: ${cpu(list).toFixed(2)} %, ${memory(list).toFixed(1)} MiB`,
    )
}

async function countPrograms(
  { name, hosts, figures }: Contender,
  seconds: number,
  log: Options['log'],
): Promise<void> {
  const started = await programsStarted(hosts[0], seconds)
  figures.programs.push((60 * started.length) / seconds)
  for (const [program, list] of Map.groupBy(started, each => each))
    log(`${name}: started ${list.length} × ${program}`)
}

/** Returns a function that compares one figure with each peer's. Only Swarm's row has a target. */
function comparison([skein, swarm, ...others]: Contenders) {
  return (
    what: string,
    key: keyof Contender['figures'],
    unit: Row['unit'],
    target?: Target,
  ): readonly Row[] =>
    [swarm, ...others].map(peer => ({
      what: `${what}, to ${peer.name}`,
      unit,
      skein: skein.figures[key],
      peer: peer.figures[key],
      ...(peer === swarm && target && { target }),
    }))
}

async function scrapeRow(host: Host): Promise<Row> {
  return {
    what: 'one scrape with gzip, to uncompressed',
    unit: 'kB',
    skein: [(await scrapeBytes(host, 'gzip')) / 1_000],
    peer: [(await scrapeBytes(host, 'identity')) / 1_000],
    target: costVsPeer(0.1, MARGIN.steady),
  }
}
