// Starts each orchestrator on its lab hosts, and waits until it runs the workload.
import type { Host, Lab } from '../../lab/lab.ts'
import { Cluster, until } from '../../support/cluster.ts'
import { formSwarm } from '../docker-swarm.ts'
import { countRunning } from '../engine.ts'
import { NO_CERTIFICATES } from '../references.ts'
import { apiOf, deployOnNomad } from './nomad.ts'
import { SERVICE_COUNT, STACKS, writeComposeFile } from './workload.ts'

const DEPLOY = ['stack', 'deploy', '--resolve-image', 'never', '-c']

type Hosts = readonly [Host, ...Host[]]

/** An orchestrator, and its measurements in each round. */
export interface Contender {
  readonly name: string
  readonly hosts: Hosts
  /** The command that lists the services. */
  readonly list: readonly string[]
  readonly figures: Readonly<
    Record<'cpu' | 'cpuWithShims' | 'memory' | 'programs' | 'list', number[]>
  >
}

/** Uses the lab's first hosts, which all become managers. */
export async function startSkein(lab: Lab, members: number): Promise<Contender> {
  const cluster = await Cluster.up(lab, {
    members,
    managers: members,
    daemonEnv: () => NO_CERTIFICATES,
  })
  const first = cluster.firstHost()
  for (const stack of STACKS)
    await cluster.run(first, ...DEPLOY, writeComposeFile(first, stack), '--detach', stack)
  return running('Skein', [first, ...lab.hosts.slice(1, members)], cluster.command('service', 'ls'))
}

export async function startSwarm(hosts: Hosts): Promise<Contender> {
  const [first] = hosts
  await formSwarm(hosts)
  for (const stack of STACKS) await first.docker(...DEPLOY, writeComposeFile(first, stack), stack)
  return running('Swarm', hosts, ['docker', 'service', 'ls'])
}

export async function startNomad(host: Host, nomad: string): Promise<Contender> {
  await deployOnNomad(host, nomad)
  return running('Nomad', [host], [nomad, 'job', 'status', `-address=${apiOf(host)}`])
}

async function running(name: string, hosts: Hosts, list: readonly string[]): Promise<Contender> {
  await until(
    async () => (await countRunning(hosts)) === SERVICE_COUNT,
    60_000,
    () => `${name} is not running ${SERVICE_COUNT} containers`,
  )
  const figures = { cpu: [], cpuWithShims: [], memory: [], programs: [], list: [] }
  return { name, hosts, list, figures }
}
