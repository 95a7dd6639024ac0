// Runs three managers in a lab. Each daemon has the memory probe (probe.mjs) preloaded, and reaches
// its engine through a proxy that mocks some requests.
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensurePackages } from '../../lab/install.ts'
import type { Host, Lab } from '../../lab/lab.ts'
import { Cluster, until } from '../../support/cluster.ts'
import { cappedLimits } from '../limits.ts'
import type { SidecarConfig } from './sidecar.ts'

const PORTS = { rpc: 2377, https: 2443, metrics: 9477, proxyHttp: 80, proxyHttps: 443 } as const
type SocketName = keyof typeof PORTS | 'control' | 'docker' | 'engine' | 'node' | 'probe'

/** A daemon under test. */
export interface Daemon {
  readonly host: Host
  readonly pid: number
  readonly nodeId: string
  /** Unix sockets that this process can connect to. */
  readonly sockets: Readonly<Record<SocketName, string>>
  readonly dataDir: string
  readonly tempDir: string
  readonly logFile: string
}

export interface Testbed {
  readonly cluster: Cluster
  /** The three daemons, with the leader first. */
  readonly daemons: readonly [Daemon, Daemon, Daemon]
  readonly rootPem: string
}

/** @param limit the reduced value to use for the daemons' call limits */
export async function startTestbed(lab: Lab, limit: number): Promise<Testbed> {
  await ensurePackages(['haproxy'])
  await startSidecar(lab)
  for (const host of lab.hosts) mkdirSync(tempDirOf(host))
  const cluster = await Cluster.up(lab, {
    managers: 1,
    daemonArgs: [
      // The sidecar relays scrapes from the lab's client.
      `--metrics-open-to=loopback,${lab.client.address}`,
      // Raise the timeouts, because on a busy machine the memory probe blocks a daemon for longer
      // than the default timeouts.
      '--election-timeout-ms=5000',
      // Frequent snapshots keep the Raft log's share of the heap small and steady.
      '--snapshot-entries=500',
      `--resource-limits=${cappedLimits(limit)}`,
    ],
    engineSocket: host => socketOf(host, 'engine'),
    daemonEnv: host => ({
      NODE_OPTIONS: `--import=${new URL('probe.mjs', import.meta.url).href}`,
      SKEIN_SOAK_PROBE: socketOf(host, 'probe'),
      TMPDIR: tempDirOf(host),
    }),
  })
  await promoteWorkers(cluster)
  await cluster.run(cluster.firstHost(), 'swarm', 'update', '--dispatcher-heartbeat', '5s')
  const nodes = await cluster.rows(cluster.firstHost(), 'node', 'ls', '--no-trunc')
  const [first, second, third] = lab.hosts.map(host =>
    daemonOn(cluster, host, nodes.find(row => row['Hostname'] === host.name)?.['ID'] ?? ''),
  )
  if (!first || !second || !third) throw new Error('the soak needs a lab with three hosts')
  const rootPem = readFileSync(join(first.dataDir, 'identity', 'root.pem'), 'utf8')
  return { cluster, daemons: [first, second, third], rootPem }
}

/**
 * Promotes workers to managers as described in the README. Each node receives a new certificate
 * while its session is open, and that session must last for the whole run.
 */
async function promoteWorkers(cluster: Cluster): Promise<void> {
  const [first, ...workers] = cluster.lab.hosts
  if (!first) return
  await cluster.run(first, 'node', 'promote', ...workers.map(host => host.name))
  await until(
    async () => {
      const nodes = await cluster.rows(first, 'node', 'ls')
      const served = await Promise.all(workers.map(host => cluster.leader(host)))
      return (
        nodes.every(row => /^(Leader|Reachable)$/.test(row['ManagerStatus'] ?? '')) &&
        served.every(leader => leader !== undefined)
      )
    },
    30_000,
    () => 'the promoted nodes did not become managers',
  )
}

const socketOf = (host: Host, name: SocketName): string => join(host.dir, `soak-${name}.sock`)
const tempDirOf = (host: Host): string => join(host.dir, 'soak-tmp')

async function startSidecar(lab: Lab): Promise<void> {
  const config: SidecarConfig = {
    engines: lab.hosts.map(host => ({
      socket: socketOf(host, 'engine'),
      engineSocket: host.dockerSocket,
    })),
    ports: lab.hosts.flatMap(host =>
      Object.entries(PORTS).map(([name, port]) => ({
        socket: socketOf(host, name as SocketName),
        host: host.address,
        port,
      })),
    ),
  }
  const logFile = join(lab.client.dir, 'sidecar.log')
  const program = join(import.meta.dirname, 'sidecar.ts')
  await lab.client.spawn([process.execPath, program, JSON.stringify(config)], {
    logFile,
    env: { NODE_OPTIONS: '' },
  })
  await until(
    async () => config.ports.every(({ socket }) => existsSync(socket)),
    30_000,
    () => `the sidecar did not start: ${readFileSync(logFile, 'utf8')}`,
  )
}

function daemonOn(cluster: Cluster, host: Host, nodeId: string): Daemon {
  const pid = cluster.daemonPid(host)
  const runDir = `/proc/${pid}/root/run/skein`
  return {
    host,
    pid,
    nodeId,
    sockets: {
      control: join(runDir, 'control.sock'),
      docker: join(runDir, 'skein.sock'),
      node: join(runDir, 'local.sock'),
      engine: socketOf(host, 'engine'),
      probe: socketOf(host, 'probe'),
      rpc: socketOf(host, 'rpc'),
      https: socketOf(host, 'https'),
      metrics: socketOf(host, 'metrics'),
      proxyHttp: socketOf(host, 'proxyHttp'),
      proxyHttps: socketOf(host, 'proxyHttps'),
    },
    dataDir: join(host.dir, 'skein'),
    tempDir: tempDirOf(host),
    logFile: cluster.logFile(host),
  }
}
