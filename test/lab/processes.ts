// Finds and kills the processes of a host. A process is identified by its PID and start time,
// because the kernel reuses PIDs.
import { closeSync, openSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { cgroupMembers, thawCgroup } from './cgroups.ts'
import { LabError } from './errors.ts'
import { waitFor } from './wait.ts'

export interface ProcessId {
  readonly pid: number
  /** Start time in clock ticks after boot. Together with the pid it identifies the process. */
  readonly startTicks: number
}

interface ProcessInfo extends ProcessId {
  readonly parent: number
  readonly netns: string | undefined
}

const KILL_TIMEOUT_MS = 15_000

/** Returns the identity of a running process, or undefined if it does not exist or is a zombie. */
export function identify(pid: number): ProcessId | undefined {
  const info = readProcess(pid)
  return info && { pid: info.pid, startTicks: info.startTicks }
}

export function isRunning(id: ProcessId): boolean {
  return identify(id.pid)?.startTicks === id.startTicks
}

/**
 * Returns a process's network namespace as `net:[inode]`, or undefined if the process has exited.
 */
export function netnsOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`)
  } catch {
    return undefined
  }
}

/**
 * An open network namespace. The kernel reuses the inode numbers of destroyed namespaces, so
 * `net:[inode]` identifies a namespace only while it is held open.
 */
export interface OpenNamespace {
  /** The namespace's name, in the form `net:[inode]`. */
  readonly name: string
  close(): void
}

/** Opens the network namespace of a process. Returns undefined if the process has exited. */
export function openNetns(id: ProcessId): OpenNamespace | undefined {
  let fd: number
  try {
    fd = openSync(`/proc/${id.pid}/ns/net`, 'r')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || !isRunning(id)) return undefined
    throw error
  }
  if (isRunning(id))
    return { name: readlinkSync(`/proc/self/fd/${fd}`), close: () => closeSync(fd) }
  closeSync(fd)
  return undefined
}

/** Sends a signal unless the process has already exited. */
export function signal(id: ProcessId, name: NodeJS.Signals): void {
  if (!isRunning(id)) return
  try {
    process.kill(id.pid, name)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

/**
 * Returns the processes in a host's cgroup or network namespace, and all their descendants.
 * Including descendants also finds containers that have a different cgroup parent.
 */
export function hostProcesses(cgroup: string, netns: string | undefined): readonly ProcessId[] {
  const all = listProcesses()
  const found = new Set(cgroupMembers(cgroup))
  if (netns !== undefined) {
    for (const info of all) if (info.netns === netns) found.add(info.pid)
  }
  for (let size = -1; size !== found.size;) {
    size = found.size
    for (const info of all) if (found.has(info.parent)) found.add(info.pid)
  }
  found.delete(process.pid)
  return all.filter(info => found.has(info.pid))
}

/**
 * Kills every process of a host and waits until all have exited.
 * @param holder the process that owns the host's namespaces; ignored if it has exited
 * @throws {LabError} listing the processes that are still running 15 s after SIGKILL
 */
export async function killHostProcesses(
  cgroup: string,
  holder: ProcessId | undefined,
): Promise<void> {
  const netns = holder && openNetns(holder)
  try {
    await killAll(cgroup, netns?.name)
  } finally {
    netns?.close()
  }
}

async function killAll(cgroup: string, netns: string | undefined): Promise<void> {
  const gone = await waitFor(() => {
    const left = hostProcesses(cgroup, netns)
    for (const id of left) signal(id, 'SIGKILL')
    // A paused container ignores SIGKILL until it is thawed (cgroup v1).
    if (left.length > 0) thawCgroup(cgroup)
    return left.length === 0
  }, KILL_TIMEOUT_MS)
  if (gone) return
  const pids = hostProcesses(cgroup, netns).map(id => id.pid)
  throw new LabError(
    `processes ${pids.join(', ')} in ${cgroup} are still running after SIGKILL; check /proc/PID/stack`,
  )
}

/**
 * Returns the total resident memory of the processes. Shared pages are counted once per process.
 */
export function residentBytes(ids: readonly ProcessId[]): number {
  let pages = 0
  for (const { pid } of ids) {
    try {
      pages += Number(readFileSync(`/proc/${pid}/statm`, 'utf8').split(' ')[1])
    } catch {
      // The process exited after it was listed.
    }
  }
  return pages * 4096
}

function listProcesses(): readonly ProcessInfo[] {
  return readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .map(name => readProcess(Number(name)))
    .filter(info => info !== undefined)
}

function readProcess(pid: number): ProcessInfo | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    // The command name is in parentheses and may contain any character, so parse from the last
    // closing parenthesis.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const [state, parent] = fields
    if (state === undefined || state === 'Z' || state === 'X') return undefined
    return { pid, parent: Number(parent), startTicks: Number(fields[19]), netns: netnsOf(pid) }
  } catch {
    return undefined
  }
}
