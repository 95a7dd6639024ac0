// Reads a daemon's heap, timers, file descriptors and child processes.
import { readFileSync, readdirSync, readlinkSync } from 'node:fs'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Daemon } from '../bed/testbed.ts'
import { CALL_LIMIT_MS } from '../clients/feed.ts'

/** The response from bed/probe.mjs. Sizes are measured after a forced garbage collection. */
export interface ProbeResult {
  readonly heapBytes: number
  readonly bufferBytes: number
  /** Duration of the daemon's garbage collection pause. */
  readonly pauseMs: number
  readonly timers: readonly string[]
  /** The targets of the links in /proc/PID/fd. */
  readonly descriptors: readonly string[]
}

/**
 * @param snapshotFile where to write a heap snapshot. Writing one pauses the daemon for several
 * seconds.
 */
export async function probe({ sockets }: Daemon, snapshotFile?: string): Promise<ProbeResult> {
  const socket = connect(sockets.probe)
  socket.setTimeout(CALL_LIMIT_MS, () => socket.destroy(new Error('the probe did not respond')))
  socket.write(JSON.stringify({ snapshotFile }))
  return JSON.parse(await text(socket)) as ProbeResult
}

/** Command lines of all descendants of a process. */
export function childProcesses(pid: number): readonly string[] {
  return descendantsOf(pid).map(
    child => readOrEmpty(`/proc/${child}/cmdline`).replaceAll('\0', ' ').trim() || '(zombie)',
  )
}

export function descendantsOf(pid: number): readonly number[] {
  const parents = readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    // According to proc_pid_stat(5), the state and parent PID follow the parenthesized process
    // name.
    .map(name => [
      name,
      readOrEmpty(`/proc/${name}/stat`)
        .replace(/^.*\) \S+ /s, '')
        .split(' ')[0],
    ])
  const below = (parent: string): readonly string[] =>
    parents.flatMap(([child = '', its]) => (its === parent ? [child, ...below(child)] : []))
  return below(String(pid)).map(Number)
}

/** The targets of the links in /proc/PID/fd, without those that close while they are listed. */
export function descriptorsOf(pid: number): readonly string[] {
  const dir = `/proc/${pid}/fd`
  return unlessGone(() => readdirSync(dir)).flatMap(fd =>
    unlessGone(() => [readlinkSync(`${dir}/${fd}`)]),
  )
}

function unlessGone(read: () => readonly string[]): readonly string[] {
  try {
    return read()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
}

/** Removes the inode numbers from descriptors, and describes TCP and UDP sockets by their port. */
export function describeDescriptors(
  pid: number,
  descriptors: readonly string[],
): readonly string[] {
  const sockets = new Map<string, string>(
    ['tcp', 'tcp6', 'udp', 'udp6'].flatMap(protocol =>
      readOrEmpty(`/proc/${pid}/net/${protocol}`)
        .split('\n')
        .map(line => line.trim().split(/\s+/))
        .map(([, local = '', remote = '', ...rest]) => {
          const ports = [local, remote].map(address => Number.parseInt(address.slice(-4), 16))
          // Use the lower of the connection's two ports, because the higher one is an ephemeral
          // port.
          const port = Math.min(...ports.filter(each => each > 0))
          return [`socket:[${rest[6]}]`, `${protocol} port ${port}`] as const
        }),
    ),
  )
  return descriptors.map(target => sockets.get(target) ?? target.replace(/:\[\d+\]$/, ''))
}

/** A process's files in /proc disappear when the process exits. */
function readOrEmpty(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}
