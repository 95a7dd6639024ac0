// Compares Skein's proxy with Traefik. Both run on the three nodes of one cluster, have the same
// 1,000 routes, and forward to the same tasks.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { ensurePackages } from '../lab/install.ts'
import type { Lab } from '../lab/lab.ts'
import { createServer, storeServer } from '../load/server-service.ts'
import { Cluster } from '../support/cluster.ts'
import { accessLogCost } from './ingress/access-log.ts'
import {
  cpuSeconds,
  HTTPS_PORT,
  listenerPid,
  PROTOCOLS,
  REQUESTS,
  sendRequests,
} from './ingress/requests.ts'
import { startTraefik, TRAEFIK_PORT, type Traefik } from './ingress/traefik.ts'
import { compareWindows } from './ingress/windows.ts'
import type { Benchmark, Row } from './report.ts'
import { onLab } from './system.ts'
import { atMost, MARGIN, rateVsPeer } from './targets.ts'

const SERVICES = 10
const ROUTES_PER_SERVICE = 100
/** The recorded requests per CPU-second, as a multiple of Traefik's. */
const RATIOS: Record<keyof typeof PROTOCOLS, number> = { 'HTTP/1.1': 2.19, 'HTTP/2': 3.6 }
const SIDES = ['skein', 'peer'] as const
/** The proxies alternate within a round, so that changes in the machine's speed affect both. */
const TURNS = 5
const CHANGES_PER_ROUND = 10
/** The pause before each change, in which the systems finish the previous one. */
const SETTLE_MS = 1_000

interface Setup {
  readonly cluster: Cluster
  readonly traefik: Traefik
  readonly hosts: Map<string, readonly string[]>
  readonly servers: ReadonlyMap<string, readonly string[]>
  /** Resolves when all nodes serve the name on the port. */
  readonly untilServed: (name: string, port: number) => Promise<void>
}

export const ingressBenchmark: Benchmark = async ({ rounds, only, log }) => {
  if (only === 'windows') return compareWindows(rounds, log)
  await ensurePackages(['haproxy', 'nghttp2-client'], log)
  if (only === 'access-log') return onLab(lab => accessLogCost(lab, rounds, log), log, 1)
  return onLab(async lab => {
    const poller = startPoller(lab)
    try {
      const setup = await setUp(lab, poller.untilServed, log)
      return [...(await throughput(setup, rounds, log)), ...(await changes(setup, rounds, log))]
    } finally {
      poller.stop()
    }
  }, log)
}

async function setUp(
  lab: Lab,
  untilServed: Setup['untilServed'],
  log: (line: string) => void,
): Promise<Setup> {
  const cluster = await Cluster.up(lab)
  await storeServer(cluster)
  const [hosts, servers] = [new Map<string, readonly string[]>(), new Map<string, string[]>()]
  for (let at = 0; at < SERVICES; at++) {
    const service = `web${at}`
    const names = Array.from({ length: ROUTES_PER_SERVICE }, (_, n) => `s${n}.${service}.test`)
    const routes = names.map(name => `--route ${name}:80`).join(' ')
    const flags = `--replicas ${at === 0 ? 3 : 1} ${routes}`
    await cluster.run(cluster.firstHost(), ...createServer(service, flags))
    hosts.set(service, names)
    servers.set(service, await taskAddresses(lab, service))
  }
  const traefik = await startTraefik(lab, log)
  traefik.configure({ hosts, servers })
  for (const names of hosts.values())
    for (const port of [HTTPS_PORT, TRAEFIK_PORT]) await untilServed(names.at(-1) ?? '', port)
  return { cluster, traefik, hosts, servers, untilServed }
}

/** Returns the addresses of a service's tasks on the ingress network. */
async function taskAddresses(lab: Lab, service: string): Promise<string[]> {
  const format = '{{(index .NetworkSettings.Networks "0.ingress").IPAddress}}'
  const lists = lab.hosts.map(async host => {
    const ids = await host.docker('ps', '-qf', `label=io.skein.service.name=${service}`)
    return ids === ''
      ? []
      : (await host.docker('inspect', '-f', format, ...ids.split('\n'))).split('\n')
  })
  return (await Promise.all(lists)).flat()
}

async function throughput(
  { cluster, traefik }: Setup,
  rounds: number,
  log: (line: string) => void,
): Promise<readonly Row[]> {
  const host = cluster.firstHost()
  const proxies = {
    skein: { port: HTTPS_PORT, pid: await listenerPid(host, HTTPS_PORT) },
    peer: { port: TRAEFIK_PORT, pid: traefik.pids.get(host) ?? 0 },
  }
  const rows: Row[] = []
  for (const protocol of ['HTTP/1.1', 'HTTP/2'] as const) {
    const measured = { skein: [] as number[], peer: [] as number[] }
    // The first round is a warm-up.
    for (let round = 0; round <= rounds; round++) {
      const seconds = { skein: 0, peer: 0 }
      for (let turn = 0; turn < TURNS; turn++)
        for (const side of SIDES) {
          const { port, pid } = proxies[side]
          const before = cpuSeconds(pid)
          const address = `${host.address}:${port}`
          await sendRequests(cluster.lab, address, PROTOCOLS[protocol], REQUESTS / TURNS)
          seconds[side] += cpuSeconds(pid) - before
        }
      for (const side of SIDES) {
        const rate = REQUESTS / seconds[side]
        log(`${protocol}, round ${round}, ${side}: ${rate.toFixed(0)} requests per CPU-second`)
        if (round > 0) measured[side].push(rate)
      }
    }
    const what = `${protocol} requests per CPU-second of the proxy`
    rows.push({
      what,
      unit: '/s',
      ...measured,
      target: rateVsPeer(RATIOS[protocol], MARGIN.inTurns),
    })
  }
  return rows
}

/**
 * Measures the time from adding a route for a new name until all nodes serve it. Skein's time
 * includes the command, the Raft commit and issuing a certificate. Traefik only reads a file.
 */
async function changes(
  { cluster, traefik, hosts, servers, untilServed }: Setup,
  rounds: number,
  log: (line: string) => void,
): Promise<readonly Row[]> {
  const timed = async (name: string, port: number, change: () => unknown): Promise<number> => {
    await sleep(SETTLE_MS)
    const startMs = performance.now()
    await Promise.all([change(), untilServed(name, port)])
    return (performance.now() - startMs) / 1_000
  }
  const [skein, peer]: [number[], number[]] = [[], []]
  for (let at = 0; at < rounds * CHANGES_PER_ROUND; at++) {
    const name = `new${at}.test`
    const update = ['service', 'update', '--detach', '--route-add', `${name}:80`, 'web0']
    skein.push(await timed(name, HTTPS_PORT, () => cluster.run(cluster.firstHost(), ...update)))
    hosts.set('web0', [...(hosts.get('web0') ?? []), name])
    peer.push(await timed(name, TRAEFIK_PORT, () => traefik.configure({ hosts, servers })))
    log(`change ${at + 1}: ${skein.at(-1)?.toFixed(2)} s, peer ${peer.at(-1)?.toFixed(2)} s`)
  }
  const slow = (seconds: readonly number[]): number[] => [seconds.filter(each => each > 1).length]
  return [
    { what: 'new route served by all nodes, with 1,000 routes', unit: 's', skein, peer },
    {
      what: '  changes that took more than 1 s',
      unit: 'times',
      skein: slow(skein),
      peer: [],
      target: atMost(0),
    },
  ]
}

function startPoller(lab: Lab): Pick<Setup, 'untilServed'> & { stop(): void } {
  const script = join(import.meta.dirname, 'ingress/poller.ts')
  const addresses = lab.hosts.map(host => host.address)
  const [file = '', ...argv] = lab.client.command([process.execPath, script, ...addresses])
  const child = spawn(file, argv, { stdio: ['pipe', 'pipe', 'inherit'] })
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return {
    untilServed: async (name, port) => {
      child.stdin.write(`${name} ${port}\n`)
      if ((await lines.next()).done) throw new Error(`${name} is not served on port ${port}`)
    },
    stop: () => void child.stdin.end(),
  }
}
