// Reads the existing lines of a node's current and removed tasks, in time order.
import type { LogEntry, LogSelector, LogsReport, Task } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { cutoffMs } from '../../services/logs/cutoffs.ts'
import { mergeByTime } from '../../services/logs/merge.ts'
import { matches } from '../../services/permissions/permissions.ts'
import { isStandalone, keepsLog, taskName } from '../../services/task/task.ts'
import { sourceKey } from './eviction.ts'
import type { Segment, SegmentLabel } from './segment.ts'
import { type LogRead, archivedLines, labelOfTask, taskLines } from './task-lines.ts'

/** The length of an ID as the CLI prints it. A shorter prefix could be taken for a name. */
const SHORT_ID = 12
const MAX_NOTICES = 10

export interface History {
  /** See LogsReport.found. */
  readonly found: readonly string[]
  readonly lines: AsyncIterable<LogEntry>
  /** Describes the lines that are not retained. */
  readonly gaps: () => Promise<Pick<LogsReport, 'oldestMs' | 'notices'>>
}

function selects(
  { serviceId, stack, name, owners, cutoffs }: LogSelector,
  label: SegmentLabel & Partial<Segment>,
): boolean {
  const { id, owner } = label.source
  return (
    (serviceId === '' || serviceId === id) &&
    (stack === '' || stack.toLowerCase() === owner.toLowerCase()) &&
    (name === '' || hasName(label, name.toLowerCase())) &&
    owners.some(pattern => matches(pattern, owner)) &&
    (label.createdMs || label.firstMs || 0) >= cutoffMs(cutoffs, owner)
  )
}

/** A task's ID may be shortened, and may follow the task's name, as in `web.2.x0e8lwjyy4uw`. */
function hasName({ id, source, taskName = '' }: SegmentLabel, name: string): boolean {
  const prefix = name.slice(name.lastIndexOf('.') + 1)
  if (prefix.length >= SHORT_ID && id.startsWith(prefix)) return true
  return [source.name, source.id, taskName].some(each => each.toLowerCase() === name)
}

export async function readHistory(read: LogRead): Promise<History> {
  const { deps, query } = read
  const isSelected = (label: SegmentLabel): boolean =>
    query.removed.some(selector => selects(selector, label))
  const tasks = new Map(query.taskIds.map(id => [id, deps.task(id)]))
  // The managers may already have deleted a task whose log is not in the archive yet.
  const unlisted = deps
    .allTasks()
    .filter(keepsLog)
    .filter(task => !tasks.has(task.id) && !isStandalone(task) && isSelected(labelOfTask(task)))
  for (const task of unlisted) tasks.set(task.id, task)
  const stored = await deps.logArchive?.segments('task').catch((error: unknown) => {
    read.warn(`failed to read the log archive: ${messageOf(error)}`)
  })
  const segments = (stored ?? []).filter(each => tasks.has(each.id) || isSelected(each))
  const removed = segments.filter(({ id }) => !tasks.has(id))
  const labels = [...segments, ...unlisted.map(labelOfTask)]
  const inputs = [
    ...[...tasks].map(([id, task]) => linesOfTask(id, task, read)),
    // `tail` applies to a service's removed tasks together, because there can be thousands.
    ...[...Map.groupBy(removed, ({ source }) => sourceKey(source)).values()].map(group =>
      archivedLines(group, read),
    ),
  ]
  return {
    found: query.removed
      .filter(selector => labels.some(label => selects(selector, label)))
      .flatMap(({ name, stack }) => name || stack || []),
    lines: mergeByTime(inputs.map(lines => ({ lines }))),
    gaps: async () => ({
      oldestMs: query.sinceMs > 0 ? await oldestMs([...tasks.values()], segments, read) : 0,
      notices: noticesOf(segments, read),
    }),
  }
}

/** A log that cannot be read is reported, and does not affect the other tasks' logs. */
async function* linesOfTask(
  id: string,
  task: Task | undefined,
  read: LogRead,
): AsyncGenerator<LogEntry, void, undefined> {
  const { query, signal, warn } = read
  const ofTask = { ...query, sinceMs: query.taskSinceMs[id] ?? query.sinceMs }
  const names = task &&
    !query.taskIds.includes(id) && {
      taskName: taskName(task),
      serviceId: task.serviceId,
    }
  try {
    for await (const line of taskLines(id, task, { ...read, query: ofTask }))
      yield names ? { ...line, ...names } : line
  } catch (error) {
    signal.throwIfAborted()
    warn(`${task ? taskName(task) : id}: ${messageOf(error)}`)
  }
}

async function oldestMs(
  tasks: readonly (Task | undefined)[],
  segments: readonly Segment[],
  read: LogRead,
): Promise<number> {
  let oldest = segments.reduce((ms, { firstMs }) => Math.min(ms, firstMs), Infinity)
  const query = { ...read.query, sinceMs: 0, untilMs: 0, tail: -1, grep: '', taskSinceMs: {} }
  for (const task of tasks) {
    if (!task || oldest <= read.query.sinceMs) continue
    for await (const { timeMs } of linesOfTask(task.id, task, { ...read, query, warn: () => {} })) {
      oldest = Math.min(oldest, timeMs)
      break
    }
  }
  return oldest === Infinity ? 0 : oldest
}

function noticesOf(segments: readonly Segment[], { deps, query }: LogRead): readonly string[] {
  const { sinceMs, tail } = query
  // A reader of the last lines is not looking for older ones.
  if (tail >= 0 && sinceMs === 0 && query.grep === '') return []
  const notices = new Set<string>()
  for (const { source, taskName, loss, lastMs } of segments) {
    const evictedMs = deps.logArchive?.evictedMs(source) ?? 0
    if (evictedMs > sinceMs)
      notices.add(
        `some logs of ${source.name} from before ${new Date(evictedMs).toISOString()} were deleted to stay within the log archive's limits`,
      )
    if (loss && lastMs >= sinceMs) notices.add(`the log of ${taskName} ${loss}`)
  }
  return [...notices].slice(0, MAX_NOTICES)
}
