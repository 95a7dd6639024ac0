// Reads a container's listening sockets from the kernel, which the application does not notice.
import type { Listeners } from '../../proto/index.ts'
import type { KernelFiles } from '../../runtime/kernel-files.ts'

/** State 0A. These sockets come first, so truncating a long table does not lose them. */
const LISTENING = /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) \S+ 0A /gm
/** 127.0.0.0/8, its IPv4-mapped form and ::1, in little-endian words. */
export const LOOPBACK = /^(?:(?:0{16}FFFF0000)?.{6}7F|0{24}01000000)$/
/** 127.0.0.11 */
const ENGINE_RESOLVER = '0B00007F'

/** Returns undefined if the socket table of the process cannot be read. */
export function readListeners(files: KernelFiles, pid: number): Listeners | undefined {
  const ipv4 = files.read(`/proc/${pid}/net/tcp`)
  if (ipv4 === undefined) return undefined
  const table = `${ipv4}\n${files.read(`/proc/${pid}/net/tcp6`) ?? ''}`
  const [open, local] = [new Set<number>(), new Set<number>()]
  for (const [, address = '', port = ''] of table.matchAll(LISTENING)) {
    const ports = LOOPBACK.test(address) ? local : open
    if (address !== ENGINE_RESOLVER) ports.add(Number.parseInt(port, 16))
  }
  return {
    ports: [...open].sort((a, b) => a - b),
    loopbackPorts: [...local].filter(port => !open.has(port)).sort((a, b) => a - b),
  }
}
