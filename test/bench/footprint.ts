// Measures what an idle one-node cluster with 40 services costs. Skein, Swarm and Nomad each have
// a lab host, and are measured at the same time.
import { setTimeout as sleep } from 'node:timers/promises'
import { REFRESH_MS } from '../../agent/tools/monitors.ts'
import { testedEngines } from '../lab/engine-build.ts'
import { ensurePackages } from '../lab/install.ts'
import { type Host, Lab } from '../lab/lab.ts'
import { Cluster, until } from '../support/cluster.ts'
import { countRunning } from './engine.ts'
import {
  type ProcessUsage,
  commandCpuMs,
  programsStarted,
  scrapeBytes,
  usageOf,
} from './footprint/meters.ts'
import { apiOf, deployOnNomad, installNomad, removeNomadCgroups } from './footprint/nomad.ts'
import { SERVICE_COUNT, STACKS, writeComposeFile } from './footprint/workload.ts'
import { NO_CERTIFICATES } from './references.ts'
import type { Benchmark, Row, Target } from './report.ts'
import { MARGIN, atMost, costVsPeer } from './targets.ts'

const LAB = 'skein-footprint'
/** Skein watches new revisions for a minute, and garbage collection follows. */
const SETTLE_MS = 80_000
const LIST_RUNS = 15
const MIB = 1_048_576

/** An orchestrator, and its measurements in each round. */
interface Contender {
  readonly name: string
  readonly host: Host
  /** The command that lists the services. */
  readonly list: readonly string[]
  readonly figures: Readonly<
    Record<'cpu' | 'cpuWithShims' | 'memory' | 'programs' | 'list', number[]>
  >
}

type Contenders = readonly [skein: Contender, swarm: Contender, nomad: Contender]

export const footprintBenchmark: Benchmark = async ({ rounds, seconds, log }) => {
  await ensurePackages(['haproxy', 'strace'], log)
  const nomad = await installNomad(log)
  await (await Lab.attach(LAB).catch(() => undefined))?.down()
  const engine = testedEngines().slice(0, 1)
  const lab = await Lab.up({ hosts: 3, name: LAB, engine, liveRestore: false, log })
  try {
    const contenders = await deploy(lab, nomad)
    log(`each host runs ${SERVICE_COUNT} services; measuring after ${SETTLE_MS / 1_000} s`)
    await sleep(SETTLE_MS)
    for (let round = 0; round < rounds; round++)
      await Promise.all(contenders.map(each => measureUsage(each, seconds, log)))
    // A shorter count would depend on whether it includes the agent's periodic refresh.
    await Promise.all(contenders.map(each => countPrograms(each, REFRESH_MS / 1_000, log)))
    for (let run = 0; run < LIST_RUNS; run++)
      for (const { host, list, figures } of contenders)
        figures.list.push(await commandCpuMs(host, list))
    return [...rowsOf(contenders), await scrapeRow(contenders[0].host)]
  } finally {
    await lab.down()
    await removeNomadCgroups()
  }
}

async function deploy(lab: Lab, nomad: string): Promise<Contenders> {
  const [skeinHost, swarmHost, nomadHost] = [lab.host('h1'), lab.host('h2'), lab.host('h3')]
  const options = { members: 1, managers: 1, daemonEnv: () => NO_CERTIFICATES }
  const cluster = await Cluster.up(lab, options)
  await swarmHost.docker('swarm', 'init', '--advertise-addr', swarmHost.address)
  await deployOnNomad(nomadHost, nomad)
  for (const stack of STACKS) {
    const words = ['stack', 'deploy', '--resolve-image', 'never', '-c']
    await cluster.run(skeinHost, ...words, writeComposeFile(skeinHost, stack), '--detach', stack)
    await swarmHost.docker(...words, writeComposeFile(swarmHost, stack), stack)
  }
  for (const host of lab.hosts)
    await until(
      async () => (await countRunning([host])) === SERVICE_COUNT,
      60_000,
      () => `${host.name} is not running ${SERVICE_COUNT} containers`,
    )
  const contender = (name: string, host: Host, list: readonly string[]): Contender => ({
    name,
    host,
    list,
    figures: { cpu: [], cpuWithShims: [], memory: [], programs: [], list: [] },
  })
  return [
    contender('Skein', skeinHost, cluster.command('service', 'ls')),
    contender('Swarm', swarmHost, ['docker', 'service', 'ls']),
    contender('Nomad', nomadHost, [nomad, 'job', 'status', `-address=${apiOf(nomadHost)}`]),
  ]
}

async function measureUsage(
  { name, host, figures }: Contender,
  seconds: number,
  log: (line: string) => void,
): Promise<void> {
  const cpu = (list: readonly ProcessUsage[]): number =>
    list.reduce((sum, each) => sum + each.cpuPercent, 0)
  const memory = (list: readonly ProcessUsage[]): number =>
    list.reduce((sum, each) => sum + each.proportionalBytes / MIB, 0)
  const all = await usageOf(host, seconds)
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
  { name, host, figures }: Contender,
  seconds: number,
  log: (line: string) => void,
): Promise<void> {
  const started = await programsStarted(host, seconds)
  figures.programs.push((60 * started.length) / seconds)
  for (const [program, list] of Map.groupBy(started, each => each))
    log(`${name}: started ${list.length} × ${program}`)
}

function rowsOf([skein, swarm, nomad]: Contenders): readonly Row[] {
  const compared = (
    what: string,
    key: keyof Contender['figures'],
    unit: Row['unit'],
    target?: Target,
  ): readonly Row[] =>
    [swarm, nomad].map(peer => ({
      what: `${what}, to ${peer.name}`,
      unit,
      skein: skein.figures[key],
      peer: peer.figures[key],
      ...(peer === swarm && target && { target }),
    }))
  return [
    ...compared('idle CPU, of one core', 'cpu', '%', costVsPeer(2, 1)),
    ...compared('  with the shims of the containers', 'cpuWithShims', '%'),
    ...compared('memory (PSS)', 'memory', 'MiB', costVsPeer(1.45, MARGIN.steady)),
    ...compared('programs started per minute', 'programs', 'times', atMost(12)),
    ...compared('CPU time of service ls', 'list', 'ms', costVsPeer(1.29, MARGIN.inTurns)),
  ]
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
