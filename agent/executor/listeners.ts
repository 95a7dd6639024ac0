// Reads a container's listening sockets from the kernel, which the application does not notice.
import type { Listeners } from '../../proto/index.ts'
import type { KernelFiles } from '../../runtime/kernel-files.ts'

/** State 0A. These sockets come first, so truncating a long table does not lose them. */
const LISTENING = /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) \S+ 0A /gm
/** State 07: a UDP socket without a fixed peer. */
const UNCONNECTED = /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) \S+ 07 /gm
/** UDP clients get ports from here on, and their sockets look like those of servers. */
const FIRST_EPHEMERAL_PORT = 32_768
/** 127.0.0.0/8, its IPv4-mapped form and ::1, in little-endian words. */
export const LOOPBACK = /^(?:(?:0{16}FFFF0000)?.{6}7F|0{24}01000000)$/
/** 127.0.0.11 */
const ENGINE_RESOLVER = '0B00007F'

/** Sockets by name, such as "53/udp". */
export interface BoundSockets {
  readonly open: readonly string[]
  readonly loopback: readonly string[]
}

/** @param udpNames restricts the result to these UDP sockets */
export function readSockets(
  files: KernelFiles,
  pid: number,
  udpNames?: readonly string[],
): BoundSockets | undefined {
  const udp = readTable(files, pid, 'udp', UNCONNECTED)
  if (!udp) return undefined
  const tcp = udpNames ? undefined : readListeners(files, pid)
  const isListeningPort = (port: number): boolean =>
    udpNames?.includes(`${port}/udp`) ?? port < FIRST_EPHEMERAL_PORT
  const names = (kind: 'ports' | 'loopbackPorts'): string[] => [
    ...(tcp?.[kind] ?? []).map(port => `${port}/tcp`),
    ...udp[kind].filter(isListeningPort).map(port => `${port}/udp`),
  ]
  return { open: names('ports'), loopback: names('loopbackPorts') }
}

/** Returns undefined if the socket table of the process cannot be read. */
export function readListeners(files: KernelFiles, pid: number): Listeners | undefined {
  return readTable(files, pid, 'tcp', LISTENING)
}

function readTable(
  files: KernelFiles,
  pid: number,
  protocol: 'tcp' | 'udp',
  row: RegExp,
): Listeners | undefined {
  const path = `/proc/${pid}/net/${protocol}`
  const ipv4 = files.read(path)
  if (ipv4 === undefined) return undefined
  // Even for an empty table, the kernel scans all of the host's buckets, which takes milliseconds.
  const counts = files.read(`/proc/${pid}/net/sockstat6`) ?? ''
  const hasIpv6 = !counts.includes(`${protocol.toUpperCase()}6: inuse 0\n`)
  const table = `${ipv4}\n${(hasIpv6 && files.read(`${path}6`)) || ''}`
  const [open, local] = [new Set<number>(), new Set<number>()]
  for (const [, address = '', port = ''] of table.matchAll(row)) {
    const ports = LOOPBACK.test(address) ? local : open
    if (address !== ENGINE_RESOLVER) ports.add(Number.parseInt(port, 16))
  }
  return {
    ports: [...open].sort((a, b) => a - b),
    loopbackPorts: [...local].filter(port => !open.has(port)).sort((a, b) => a - b),
  }
}
