// Determines from the kernel's socket tables whether a container is serving any client.
import type { Task } from '../../proto/index.ts'
import { KERNEL_FILE_MAX_BYTES, type KernelFiles } from '../../runtime/kernel-files.ts'
import { publishedTcpPorts } from '../../services/task/listening.ts'
import { isStandalone } from '../../services/task/task.ts'
import { connectionsOf } from '../usage/connections.ts'
import { LOOPBACK } from './listeners.ts'

const SOCKET = /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) \S+ ([0-9A-F]{2}) /gm
const ESTABLISHED = '01'
const TIME_WAIT = '06'
const LISTEN = '0A'
/** The start of the default `ip_local_port_range`. */
const FIRST_EPHEMERAL_PORT = 32_768
/** The sixth value, ForwDatagrams. Connections that pass through a container have no socket. */
const FORWARDS_NOTHING = /^Ip: (?:\d+ ){5}0 /m

interface SocketRow {
  readonly address: string
  readonly port: number
  readonly state: string
}

/**
 * Returns the number of connections that the network namespace of a process has accepted so far, if
 * none of them is open. Returns undefined if it has a client, or if that cannot be ruled out.
 * Outgoing and loopback connections are ignored.
 */
export function acceptedIfIdle(files: KernelFiles, pid: number): number | undefined {
  const udp = readSockets(files, `/proc/${pid}/net/udp`)
  // The clients of an unconnected UDP socket are not listed anywhere.
  if (!udp || udp.some(socket => socket.state !== ESTABLISHED || !isEphemeral(socket)))
    return undefined
  const tcp = readSockets(files, `/proc/${pid}/net/tcp`)
  if (!tcp || hasClient(tcp)) return undefined
  const counters = files.read(`/proc/${pid}/net/snmp`) ?? ''
  return FORWARDS_NOTHING.test(counters) ? connectionsOf(counters)?.accepted : undefined
}

/**
 * Whether a service's task has a client on its ingress address, other than of a published port.
 * Only proxies connect there, and they close an idle connection within a second.
 */
export function hasRoutedRequest(files: KernelFiles, pid: number, task: Task): boolean {
  if (task.routePorts.length === 0 || isStandalone(task)) return false
  const ingress = task.networks.find(
    ({ networkId }) => !task.spec?.networks.some(({ target }) => target === networkId),
  )
  if (!ingress) return false
  const hex = Buffer.from(ingress.address.split('.').map(Number).toReversed()).toString('hex')
  const sockets = readSockets(files, `/proc/${pid}/net/tcp`) ?? []
  const ports = new Set(sockets.filter(({ state }) => state === LISTEN).map(({ port }) => port))
  for (const port of publishedTcpPorts(task)) ports.delete(port)
  return sockets.some(
    ({ address, port, state }) =>
      state === ESTABLISHED && ports.has(port) && address.endsWith(hex.toUpperCase()),
  )
}

/** Whether the TCP tables list a client, or are too long to read. */
export function mayHaveTcpClient(files: KernelFiles, pid: number): boolean {
  const path = `/proc/${pid}/net/tcp`
  const sockets = readSockets(files, path)
  return sockets ? hasClient(sockets) : files.read(path) !== undefined
}

function hasClient(sockets: readonly SocketRow[]): boolean {
  const listening = new Set(sockets.filter(({ state }) => state === LISTEN).map(({ port }) => port))
  return sockets
    .filter(({ state }) => state !== LISTEN && state !== TIME_WAIT)
    .some(socket => listening.has(socket.port) || !isEphemeral(socket))
}

const isEphemeral = ({ port }: SocketRow): boolean => port >= FIRST_EPHEMERAL_PORT

/** Reads the IPv4 and IPv6 tables. Returns undefined if they are unreadable or truncated. */
function readSockets(files: KernelFiles, path: string): readonly SocketRow[] | undefined {
  const [ipv4, ipv6 = ''] = [files.read(path), files.read(`${path}6`)]
  if (ipv4 === undefined || Math.max(ipv4.length, ipv6.length) >= KERNEL_FILE_MAX_BYTES)
    return undefined
  return [...`${ipv4}\n${ipv6}`.matchAll(SOCKET)]
    .filter(([, address = '']) => !LOOPBACK.test(address))
    .map(([, address = '', port = '', state = '']) => ({
      address,
      port: Number.parseInt(port, 16),
      state,
    }))
}
