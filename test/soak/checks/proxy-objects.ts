// Lists what a node's HAProxy holds. HAProxy is not a child of the daemon, so the checks of the
// daemon's process do not cover it.
import { readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import {
  showCertificateList,
  showEntries,
  showServers,
} from '../../../agent/proxy/haproxy/socket/commands.ts'
import { HaproxyConnection } from '../../../agent/proxy/haproxy/socket/connection.ts'
import { readWorkerId } from '../../../agent/proxy/haproxy/socket/read-back.ts'
import { systemHaproxySockets } from '../../../agent/proxy/haproxy/socket/sockets.ts'
import { CERTIFICATE_LIST_FILE, RUNTIME_SOCKET } from '../../../agent/proxy/haproxy/types.ts'
import { systemClock } from '../../../runtime/clock.ts'
import type { Daemon } from '../bed/testbed.ts'
import { type Inventory, linesOf } from './host-objects.ts'
import type { Metrics } from './metrics.ts'
import { descendantsOf, describeDescriptors, descriptorsOf } from './process-objects.ts'

/** A bit of a server's administrative state. */
const FORCED_MAINTENANCE = 0x01
/** The proxy's directory, as HAProxy sees it. */
const DIR = '/run/skein/proxy'
const dirOf = ({ pid }: Daemon): string => `/proc/${pid}/root${DIR}`

export const proxyWorkerId = (daemon: Daemon): Promise<string> => withWorker(daemon, readWorkerId)

/** Whether a stopped task's server is still in maintenance mode, waiting to be deleted. */
export async function hasRetiredServers(daemon: Daemon): Promise<boolean> {
  const [servers = ''] = await withWorker(daemon, connection => connection.run([showServers()]))
  return column(servers, 6).some(state => (Number(state) & FORCED_MAINTENANCE) !== 0)
}

export async function proxyObjects(daemon: Daemon, metrics: Metrics): Promise<Inventory> {
  const master = Number.parseInt(readFileSync(`${dirOf(daemon)}.pid`, 'utf8'), 10)
  const pids = [master, ...descendantsOf(master)]
  // A reload replaces only the worker, so a new master means that HAProxy was restarted.
  const roleOf = (pid: number): string => (pid === master ? `master ${pid}` : 'worker')
  const series = Object.keys({ ...metrics.gauges, ...metrics.counters })
  return {
    'proxy processes': pids.map(roleOf),
    'proxy descriptors': pids.flatMap(pid =>
      describeDescriptors(pid, descriptorsOf(pid)).map(target => `${roleOf(pid)}: ${target}`),
    ),
    ...(await withWorker(daemon, connection => workerContents(daemon, connection))),
    'routes in metrics': [
      ...new Set(series.flatMap(name => /^skein_route_.*route="([^"]*)"/.exec(name)?.[1] ?? [])),
    ],
  }
}

async function workerContents(daemon: Daemon, connection: HaproxyConnection): Promise<Inventory> {
  const maps = readdirSync(dirOf(daemon)).filter(file => file.endsWith('.map'))
  const [servers = '', listed = '', ...entries] = await connection.run([
    showServers(),
    showCertificateList(join(DIR, CERTIFICATE_LIST_FILE)),
    ...maps.map(file => showEntries('map', join(DIR, file))),
  ])
  const stored = await connection.finish('show ssl cert')
  return {
    'proxy servers': column(servers, 3).slice(2),
    'proxy certificates': column(`${listed}\n${stored}`, 0).filter(path => path.includes(DIR)),
    'proxy map entries': maps.flatMap((file, at) =>
      column(entries[at] ?? '', 1).map(key => `${file} ${key}`),
    ),
  }
}

const column = (listing: string, at: number): readonly string[] =>
  linesOf(listing).map(line => line.split(' ')[at] ?? '')

function withWorker<T>(
  daemon: Daemon,
  work: (connection: HaproxyConnection) => Promise<T>,
): Promise<T> {
  const deps = { clock: systemClock, sockets: systemHaproxySockets }
  return HaproxyConnection.use(deps, join(dirOf(daemon), RUNTIME_SOCKET), work)
}
