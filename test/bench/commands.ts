// Compares the CPU time of the frequent commands with that of Docker's CLI. Both clients query the
// same one-node cluster, which runs the 40 services of the footprint benchmark.
import { dockerSocket } from '../../cli/docker-api.ts'
import type { Host } from '../lab/lab.ts'
import { Cluster, until } from '../support/cluster.ts'
import { countRunning } from './engine.ts'
import { commandCpuMs } from './footprint/meters.ts'
import { SERVICE_COUNT, STACKS, writeComposeFile } from './footprint/workload.ts'
import type { Benchmark } from './report.ts'
import { onLab } from './system.ts'
import { MARGIN, costVsPeer } from './targets.ts'

const RUNS_PER_ROUND = 5
const SERVICE = 'site0_api'

/** Each command, the closest command of Docker's CLI, and the recorded ratio of their CPU times. */
const pairsOf = (container: string): readonly (readonly [string, string, number])[] => [
  ['service ls', 'service ls', 2.25],
  ['ps', 'ps', 2.09],
  ['status', 'node ls', 2],
  [`logs ${SERVICE}`, `service logs ${SERVICE}`, 1.69],
  [`exec ${SERVICE} true`, `exec ${container} true`, 2.13],
]

export const commandsBenchmark: Benchmark = ({ rounds, log }) =>
  onLab(
    async lab => {
      const host = lab.host('h1')
      const cluster = await deploy(await Cluster.up(lab), host)
      const docker = ['docker', '-H', dockerSocket(cluster.socket(host)).replace(':', '://')]
      const container = await host.docker('ps', '--quiet', '--filter', `name=${SERVICE}`)
      const rows = []
      for (const [own, other, ratio] of pairsOf(container.trim())) {
        const [skein, peer]: [number[], number[]] = [[], []]
        for (let run = 0; run <= rounds * RUNS_PER_ROUND; run++) {
          skein.push(await commandCpuMs(host, cluster.command(...own.split(' '))))
          peer.push(await commandCpuMs(host, [...docker, ...other.split(' ')]))
        }
        rows.push({
          what: `CPU time of ${own}`,
          unit: 'ms' as const,
          // The first run writes the command's bytecode cache.
          skein: skein.slice(1),
          peer: peer.slice(1),
          target: costVsPeer(ratio, MARGIN.inTurns),
        })
      }
      return rows
    },
    log,
    1,
  )

async function deploy(cluster: Cluster, host: Host): Promise<Cluster> {
  for (const stack of STACKS) {
    const flags = ['--resolve-image', 'never', '--detach', '-c', writeComposeFile(host, stack)]
    await cluster.run(host, 'stack', 'deploy', ...flags, stack)
  }
  await until(
    async () =>
      (await countRunning([host])) === SERVICE_COUNT &&
      (await cluster.skein(host, 'status')).code === 0,
    120_000,
    () => `${host.name} is not running ${SERVICE_COUNT} containers without problems`,
  )
  return cluster
}
