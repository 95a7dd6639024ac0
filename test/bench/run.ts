// Compares the duration of a short `skein run` with that of `docker run` on the same engine.
import type { Host } from '../lab/lab.ts'
import { Cluster } from '../support/cluster.ts'
import type { Benchmark } from './report.ts'
import { IMAGE, onLab } from './system.ts'
import { costVsPeer } from './targets.ts'

const RUNS_PER_ROUND = 5
const ALLOWED_S = 1

export const runBenchmark: Benchmark = ({ rounds, log }) =>
  onLab(
    async lab => {
      const host = lab.host('h1')
      const cluster = await Cluster.up(lab)
      await cluster.run(host, 'service', 'create', '--name', 'app', '--replicas', '0', IMAGE)
      const [skein, peer]: [number[], number[]] = [[], []]
      for (let run = 0; run < rounds * RUNS_PER_ROUND; run++) {
        skein.push(await secondsOf(host, cluster.command('run', 'app', 'echo', 'done')))
        peer.push(await secondsOf(host, ['docker', 'run', '--rm', IMAGE, 'echo', 'done']))
      }
      const allowed = peer.map(seconds => seconds + ALLOWED_S)
      return [
        { what: 'run echo', unit: 's', skein, peer },
        {
          what: 'run echo, against docker run plus 1 s',
          unit: 's',
          skein,
          peer: allowed,
          target: costVsPeer(1, 1),
        },
      ]
    },
    log,
    1,
  )

async function secondsOf(host: Host, argv: readonly string[]): Promise<number> {
  const startMs = performance.now()
  const { stdout, stderr } = await host.exec(argv)
  if (stdout !== 'done\n') throw new Error(`${argv.join(' ')} failed: ${stderr}`)
  return (performance.now() - startMs) / 1_000
}
