// Reads the memory usage and CPU time of processes from /proc.
import { readFileSync, readdirSync } from 'node:fs'

/** The kernel's USER_HZ value. */
export const TICKS_PER_SECOND = 100

export interface Memory {
  /** Size of all resident pages, including those of shared files. */
  readonly residentBytes: number
  /** Size of the pages that are not shared with any other process. */
  readonly privateBytes: number
  /** Resident size with each shared page divided among its users (PSS), which can be summed. */
  readonly proportionalBytes: number
}

/** Returns the given process ID followed by the IDs of all its descendants. */
export function processTree(pid: number): readonly number[] {
  const children = readdirSync(`/proc/${pid}/task`).flatMap(thread =>
    readFileSync(`/proc/${pid}/task/${thread}/children`, 'utf8').split(' ').filter(Boolean),
  )
  return [pid, ...children.flatMap(child => processTree(Number(child)))]
}

/** Returns the CPU time of the process and of its exited children, in ticks. */
export function ticksOf(pid: number): { readonly own: number; readonly ended: number } {
  const text = readFileSync(`/proc/${pid}/stat`, 'utf8')
  // Skip the process name, which may contain spaces and parentheses. See proc_pid_stat(5).
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const [user = 0, system = 0, childUser = 0, childSystem = 0] = fields.slice(11, 15).map(Number)
  return { own: user + system, ended: childUser + childSystem }
}

export function memoryOf(pid: number): Memory {
  const text = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8')
  const bytes = (name: string): number =>
    1_024 * Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(text)?.[1])
  return {
    residentBytes: bytes('Rss'),
    proportionalBytes: bytes('Pss'),
    privateBytes: bytes('Private_Clean') + bytes('Private_Dirty'),
  }
}
