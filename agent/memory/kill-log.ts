// Reads OOM kills from the kernel's log. Only the log says whose limit was reached, and unlike a
// cgroup's counters it outlives the container. @see mm/oom_kill.c in Linux 5.0 and later
import type { Clock } from '../../runtime/clock.ts'
import type { KernelFiles } from '../../runtime/kernel-files.ts'
import type { OomKiller } from '../../runtime/oom-killer.ts'

/** How long a kill or a shortage is reported. */
export const REPORT_MS = 10 * 60_000
const MAX_KILLS = 1_000

/** Only the kernel's own records have a priority of one digit. */
const RECORD = /^\d,\d+,(\d+),[^;]*;(.*)/
const CONTEXT =
  /^oom-kill:.*?,(?:global_oom|oom_memcg=(.*?)),task_memcg=(.*?),task=(.*),pid=(\d+),uid=\d+$/
const VICTIM = /Killed process (\d+) \(.*\) total-vm:\d+kB, anon-rss:(\d+)kB.*shmem-rss:(\d+)kB/

/**
 * Why the kernel killed a process: its container reached its `limit`, it helped to exhaust the
 * `node`, or its `neighbours` did. Without the log, this can be `unknown`.
 */
export type OomCause = 'limit' | 'node' | 'neighbours' | 'unknown'

export interface OomKill {
  /** Unix ms. */
  readonly atMs: number
  /** The victim's cgroup. */
  readonly cgroup: string
  /** The cgroup that reached its limit, or '' if the host ran out of memory. */
  readonly limitedCgroup: string
  /** True if the host may have run out of memory instead of `limitedCgroup`. */
  readonly isGuess?: boolean
  readonly command: string
  readonly pid: number
  /** The memory that the victim used, if it is known. */
  bytes?: number
}

export interface KillLogDeps {
  readonly clock: Clock
  readonly files: KernelFiles
  readonly killer: OomKiller
}

export class KillLog {
  readonly #deps: KillLogDeps
  #kills: OomKill[] = []
  #isReadable = false

  constructor(deps: KillLogDeps) {
    this.#deps = deps
  }

  /** Whether the last read succeeded. */
  get isReadable(): boolean {
    return this.#isReadable
  }

  /** Returns the latest kills, oldest first. */
  read(): readonly OomKill[] {
    const records = this.#deps.killer.readLog()
    for (const record of records ?? []) this.#parse(record)
    this.#isReadable = records !== undefined
    return this.#kills
  }

  /** The kernel logs a kill first, so the victim's cgroup may still be charged for its memory. */
  isExiting({ pid }: OomKill): boolean {
    return /^State:\t[^ZX]/m.test(this.#deps.files.read(`/proc/${pid}/status`) ?? '')
  }

  add(kill: OomKill): void {
    this.#kills = [...this.#kills.slice(1 - MAX_KILLS), kill]
  }

  #parse(record: string): void {
    const [, micros, text = ''] = RECORD.exec(record) ?? []
    const [, limitedCgroup = '', cgroup, command = '', pid] = CONTEXT.exec(text) ?? []
    if (cgroup !== undefined)
      this.add({
        atMs: this.#timeOf(Number(micros)),
        cgroup,
        limitedCgroup,
        command,
        pid: Number(pid),
      })
    const [, victim, anonymous, shared] = VICTIM.exec(text) ?? []
    const last = this.#kills.at(-1)
    if (last?.pid === Number(victim)) last.bytes = 1_024 * (Number(anonymous) + Number(shared))
  }

  /** The log's clock drifts, so it only dates the records from before the first read. */
  #timeOf(micros: number): number {
    const { clock, files } = this.#deps
    if (this.#isReadable) return clock.now()
    const uptimeMs = 1_000 * Number.parseFloat(files.read('/proc/uptime') ?? 'Infinity')
    return clock.now() - Math.max(0, Math.round(uptimeMs - micros / 1_000))
  }
}
