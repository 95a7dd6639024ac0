// Measures the cost of `--access-log all` against `off`, in alternating rounds on one node.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Lab } from '../../lab/lab.ts'
import { createServer, storeServer } from '../../load/server-service.ts'
import { Cluster, until } from '../../support/cluster.ts'
import { untilServed } from '../../support/sites.ts'
import type { Row } from '../report.ts'
import { ticksOf } from '../rest/processes.ts'
import { rateVsPeer } from '../targets.ts'
import {
  cpuSeconds,
  HTTPS_PORT,
  listenerPid,
  PROTOCOLS,
  REQUESTS,
  sendRequests,
  SITE,
  TICKS_PER_SECOND,
} from './requests.ts'

/** The time in which a replaced worker exits, and the daemon stores the last requests. */
const SETTLE_MS = 3_000

export async function accessLogCost(
  lab: Lab,
  rounds: number,
  log: (line: string) => void,
): Promise<readonly Row[]> {
  const cluster = await Cluster.up(lab)
  const host = cluster.firstHost()
  const skein = (line: string): Promise<string> => cluster.run(host, ...line.split(' '))
  await storeServer(cluster)
  await cluster.run(host, ...createServer('web', `--replicas 3 --route ${SITE}:80`))
  await untilServed(lab, `https://${SITE}/`, await skein('certificate authority'))
  const daemonSeconds = (): number => ticksOf(cluster.daemonPid(host)).own / TICKS_PER_SECOND
  const proxy = { all: [] as number[], off: [] as number[] }
  const total = { all: [] as number[], off: [] as number[] }
  // The first round is a warm-up.
  for (let round = 0; round <= rounds; round++)
    for (const mode of ['all', 'off'] as const) {
      await skein(`proxy update --access-log ${mode}`)
      await until(
        async () => {
          const { code } = await host.exec([
            'grep',
            '-q',
            'log ring@',
            '/run/skein/proxy/haproxy.cfg',
          ])
          return (code === 0) === (mode === 'all')
        },
        30_000,
        () => `the proxy was not reloaded for mode ${mode}`,
      )
      await sleep(SETTLE_MS)
      const pid = await listenerPid(host, HTTPS_PORT)
      const before = { proxy: cpuSeconds(pid), daemon: daemonSeconds() }
      await sendRequests(lab, `${host.address}:${HTTPS_PORT}`, PROTOCOLS['HTTP/1.1'])
      await sleep(SETTLE_MS)
      const [used, daemon] = [cpuSeconds(pid) - before.proxy, daemonSeconds() - before.daemon]
      log(`round ${round}, ${mode}: proxy ${used.toFixed(2)} s, daemon ${daemon.toFixed(2)} s`)
      if (round === 0) continue
      proxy[mode].push(REQUESTS / used)
      total[mode].push(REQUESTS / (used + daemon))
    }
  const what = 'requests per CPU-second with all requests logged (peer: none)'
  return [
    {
      what: `${what}, proxy`,
      unit: '/s',
      skein: proxy.all,
      peer: proxy.off,
      target: rateVsPeer(0.85, 1),
    },
    { what: `${what}, proxy and daemon`, unit: '/s', skein: total.all, peer: total.off },
  ]
}
