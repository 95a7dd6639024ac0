// Log streams resume by time, which repeats some lines. Every hop (agent, leader, daemon, CLI)
// tracks what it has received and drops the repeated lines in the same way.
import type { LogEntry } from '../../proto/index.ts'

/** Engines stamp stdout and stderr separately, so a task's lines can be slightly out of order. */
const OVERLAP_MS = 1_000
/** Limit of tracked tasks. The task that has been quiet for longest is dropped first. */
const MAX_TASKS = 20_000

type Line = Pick<LogEntry, 'taskId' | 'stderr' | 'timeMs' | 'timeSubNs'>

/** The last line of one output stream. */
interface Position extends Pick<LogEntry, 'timeMs' | 'timeSubNs'> {
  /** Number of received lines with exactly this time. */
  readonly count: number
}

interface TaskPositions {
  readonly firstMs: number
  readonly lastMs: number
  stdout?: Position
  stderr?: Position
}

/** How far a reader has read the log of each task. */
export class LogPositions {
  readonly #tasks = new Map<string, TaskPositions>()

  /** The time from which to read the task again; undefined before its first line. */
  sinceMs(taskId: string): number | undefined {
    const task = this.#tasks.get(taskId)
    return task && Math.max(task.firstMs, task.lastMs - OVERLAP_MS)
  }

  /** sinceMs() of all tasks that have written a line. */
  all(): Record<string, number> {
    return Object.fromEntries([...this.#tasks.keys()].map(id => [id, this.sinceMs(id) ?? 0]))
  }

  /**
   * Returns the filter for one newly opened stream. It rejects lines that earlier streams have
   * delivered, and records the others.
   */
  filter(): (line: Line) => boolean {
    const replays = new Map<string, { readonly until: Position | undefined; equal: number }>()
    const caughtUp = { until: undefined, equal: 0 }
    return line => {
      const key = `${line.taskId} ${outputOf(line)}`
      const until = this.#tasks.get(line.taskId)?.[outputOf(line)]
      const replay = replays.get(key) ?? { until, equal: 0 }
      const order = replay.until ? compare(line, replay.until) : 1
      if (order === 0) replay.equal += 1
      const isRepeated = order < 0 || (order === 0 && replay.equal <= (replay.until?.count ?? 0))
      // After the first new line all lines are new, even when the node's clock is set back.
      replays.delete(key)
      replays.set(key, isRepeated ? replay : caughtUp)
      dropOldest(replays, 2 * MAX_TASKS)
      if (!isRepeated) this.#record(line)
      return !isRepeated
    }
  }

  #record(line: Line): void {
    const { taskId, timeMs, timeSubNs } = line
    const before = this.#tasks.get(taskId)
    const last = before?.[outputOf(line)]
    const count = last && compare(line, last) === 0 ? last.count + 1 : 1
    const firstMs = Math.min(before?.firstMs ?? timeMs, timeMs)
    const task: TaskPositions = { ...before, firstMs, lastMs: timeMs }
    task[outputOf(line)] = { timeMs, timeSubNs, count }
    this.#tasks.delete(taskId)
    this.#tasks.set(taskId, task)
    dropOldest(this.#tasks, MAX_TASKS)
  }
}

const outputOf = ({ stderr }: Line): 'stderr' | 'stdout' => (stderr ? 'stderr' : 'stdout')

const compare = (line: Line, position: Position): number =>
  line.timeMs - position.timeMs || line.timeSubNs - position.timeSubNs

function dropOldest(map: Map<string, unknown>, limit: number): void {
  if (map.size <= limit) return
  const [oldest = ''] = map.keys()
  map.delete(oldest)
}
