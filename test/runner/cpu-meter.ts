// Measures the CPU time of test processes, including the daemons, engines and containers that they
// start. Containers detach from their parents, so they are found by their host's network namespace.
import { readdirSync, readFileSync } from 'node:fs'
import { netnsOf } from '../lab/processes.ts'

/** USER_HZ, the unit of the times in /proc. */
const TICKS_PER_SECOND = 100
const SAMPLE_INTERVAL_MS = 1_000

interface ProcessSample {
  readonly parent: number
  /** CPU time of the process, and of the children that it has waited for. */
  readonly ticks: number
}

/** A job is a child of this process, identified by its PID, with everything that it starts. */
export class CpuMeter {
  /** The ticks of each job's processes in the last sample. */
  #totals: ReadonlyMap<number, number> = new Map()
  readonly #used = new Map<number, number>()
  readonly #timer = setInterval(() => this.#sample(), SAMPLE_INTERVAL_MS)

  /** Returns the CPU seconds that a job has used since the last call. */
  take(job: number): number {
    this.#sample()
    const ticks = this.#used.get(job) ?? 0
    this.#used.delete(job)
    return ticks / TICKS_PER_SECOND
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #sample(): void {
    const totals = ticksByJob(readProcesses())
    for (const [job, total] of totals) {
      // A total drops when a detached process exits, because no process of the job waits for it.
      const growth = Math.max(0, total - (this.#totals.get(job) ?? 0))
      this.#used.set(job, (this.#used.get(job) ?? 0) + growth)
    }
    this.#totals = totals
  }
}

function ticksByJob(processes: ReadonlyMap<number, ProcessSample>): ReadonlyMap<number, number> {
  /** Returns the job of a process, or its topmost ancestor if it is detached. */
  const topOf = (pid: number): number => {
    const parent = processes.get(pid)?.parent ?? 0
    return parent <= 1 || parent === process.pid ? pid : topOf(parent)
  }
  const isJob = (pid: number): boolean => processes.get(pid)?.parent === process.pid
  const attached = [...processes.keys()].filter(pid => isJob(topOf(pid)))
  const jobByNamespace = new Map(attached.map(pid => [netnsOf(pid), topOf(pid)]))
  for (const shared of [undefined, netnsOf(process.pid)]) jobByNamespace.delete(shared)

  const totals = new Map<number, number>()
  for (const [pid, { ticks }] of processes) {
    const top = topOf(pid)
    const job = isJob(top) ? top : jobByNamespace.get(netnsOf(top))
    if (job !== undefined) totals.set(job, (totals.get(job) ?? 0) + ticks)
  }
  return totals
}

/** @see proc_pid_stat(5) */
function readProcesses(): ReadonlyMap<number, ProcessSample> {
  const processes = new Map<number, ProcessSample>()
  for (const pid of readdirSync('/proc').map(Number).filter(Number.isInteger)) {
    try {
      const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
      const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0)
      processes.set(pid, { parent: Number(fields[1]), ticks })
    } catch {
      // The process has exited.
    }
  }
  return processes
}
