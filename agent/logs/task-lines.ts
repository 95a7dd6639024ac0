// Reads one task's log from the engine or from the archive, never from both.
import { type LogEntry, type LogsQuery, type Task, TaskState } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { hasCode } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { lastMatches } from '../../services/logs/search.ts'
import { recordedOwner } from '../../services/project/compose-project.ts'
import { createdAtMs, observedState, taskName } from '../../services/task/task.ts'
import type { Executor } from '../executor/types.ts'
import type { LogArchive } from './archive.ts'
import type { Segment, SegmentLabel } from './segment.ts'

export interface LogServerDeps {
  readonly clock: Clock
  readonly log: Log
  readonly executor: Executor
  /** If undefined, only the logs of existing containers are served. */
  readonly logArchive?: LogArchive | undefined
  task(id: string): Task | undefined
  /** Lists the node's tasks, including those that are being removed. */
  allTasks(): readonly Task[]
}

export interface LogRead {
  readonly deps: LogServerDeps
  readonly query: LogsQuery
  readonly signal: AbortSignal
  readonly warn: (message: string) => void
}

export function labelOfTask(task: Task): SegmentLabel {
  return {
    id: task.id,
    source: {
      kind: 'task',
      id: task.serviceId,
      name: task.serviceName,
      owner: recordedOwner(task),
    },
    taskName: taskName(task),
    createdMs: createdAtMs(task),
    isFirstFailure: observedState(task) === TaskState.FAILED && task.crashCount === 0,
  }
}

/** Yields nothing if the task has neither a container nor an archived log. */
export async function* taskLines(
  id: string,
  task: Task | undefined,
  read: LogRead,
): AsyncGenerator<LogEntry, void, undefined> {
  const { deps, query, signal } = read
  const find = async (): Promise<Segment | undefined> => deps.logArchive?.segment(id)
  let segment = await find().catch(() => undefined)
  if (task && (!segment || segment.loss)) {
    const { grep, tail, untilMs } = query
    // The engine takes the tail before it applies the end of the time range.
    const isFiltered = grep !== '' || untilMs > 0
    // The engine cannot delete lines, so purged ones are skipped.
    const purgedMs = await deps.logArchive?.purgedMs(recordedOwner(task)).catch(() => 0)
    const sinceMs = Math.max(query.sinceMs, purgedMs ?? 0)
    const lines = deps.executor.logs(
      task,
      { ...query, sinceMs, tail: isFiltered ? -1 : tail },
      signal,
    )
    let hasLines = false
    try {
      for await (const line of isFiltered ? lastMatches(lines, grep, tail) : lines) {
        hasLines = true
        yield line
      }
      return
    } catch (error) {
      // The container may have been archived and removed just now.
      segment = hasLines ? undefined : await find()
      if (!segment && !hasCode(error, 'NotFound')) throw error
    }
  }
  if (segment) yield* archivedLines([segment], read)
}

export async function* archivedLines(
  segments: readonly Segment[],
  { deps, query, signal, warn }: LogRead,
): AsyncGenerator<LogEntry, void, undefined> {
  const lines = deps.logArchive?.read(segments, {
    ...query,
    signal,
    warn,
    accepts: ({ stderr, timeMs, segment }) =>
      (stderr ? query.stderr : query.stdout) && timeMs >= (query.taskSinceMs[segment.id] ?? 0),
  })
  for await (const { segment, ...line } of lines ?? []) {
    const { id: taskId, taskName = '', source } = segment
    yield { ...line, taskId, nodeId: '', taskName, serviceId: source.id }
  }
}
