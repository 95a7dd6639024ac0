import { make } from '../../proto/codec.ts'
import { type LogsQuery, type StreamRequest, type Task, TaskState, v1 } from '../../proto/index.ts'
import { sleep } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { TimeSlicer } from '../../runtime/pace.ts'
import { LogPositions } from '../../services/logs/positions.ts'
import { hasProcess, isStandalone, observedState } from '../../services/task/task.ts'
import { type AgentFrameStream, type SendFrame, reply } from '../reply.ts'
import { readHistory } from './history.ts'
import { type LogServerDeps, taskLines } from './task-lines.ts'

/**
 * The agent stops reading logs from the engine while more than this many frames are waiting to be
 * sent.
 */
const MAX_BACKLOG = 256
const PAUSE_MS = 5
/** Polling interval when following the logs of a task that has no running container. */
const WAIT_FOR_CONTAINER_MS = 500
/**
 * How long to wait for an unknown task. A log request for a new task can arrive before the task's
 * assignment.
 */
const WAIT_FOR_TASK_MS = 30_000
/** Interval of the empty frames that tell the leader that a search is still running. */
const KEEPALIVE_MS = 5_000
const MAX_WARNINGS = 20

/**
 * Serves one log request. Sends each task's entries in order, followed by a frame with `end` set.
 * Stops when the peer closes the stream. At most a few hundred frames are buffered, regardless of
 * how slow the reader is.
 */
export function serveLogs(
  request: StreamRequest,
  query: LogsQuery,
  duplex: AgentFrameStream,
  deps: LogServerDeps,
): Promise<void> {
  return reply(request, duplex, async (send, abort) => {
    const { signal } = abort
    try {
      const outlet = { duplex, deps, send, signal }
      if (query.history) await sendHistory(query, outlet)
      else await Promise.all(query.taskIds.map(id => pump(id, query, outlet)))
    } catch (thrown) {
      if (signal.aborted) return
      deps.log.warn('failed to read logs', { stream: request.id, error: messageOf(thrown) })
      throw thrown
    } finally {
      abort.abort()
    }
  })
}

interface Pump {
  readonly duplex: AgentFrameStream
  readonly deps: LogServerDeps
  readonly signal: AbortSignal
  readonly send: SendFrame
}

async function untilDrained({ duplex, deps, signal }: Pump): Promise<void> {
  while (duplex.backlog > MAX_BACKLOG) await sleep(deps.clock, PAUSE_MS, signal)
  signal.throwIfAborted()
}

async function sendHistory(query: LogsQuery, outlet: Pump): Promise<void> {
  const { duplex, deps, signal, send } = outlet
  const { clock } = deps
  const warnings: string[] = []
  const warn = (message: string): void => {
    if (warnings.length < MAX_WARNINGS) warnings.push(message)
  }
  const keepAlive = (): void => {
    if (duplex.backlog === 0) send({})
    cancel = clock.after(KEEPALIVE_MS, keepAlive)
  }
  let cancel = clock.after(KEEPALIVE_MS, keepAlive)
  try {
    const atMs = clock.now()
    const { found, lines, gaps } = await readHistory({ deps, query, signal, warn })
    send({ logsReport: make(v1.LogsReport, { atMs, found }) })
    const pace = new TimeSlicer(clock)
    for await (const log of lines) {
      if (pace.isDue()) await pace.pause()
      await untilDrained(outlet)
      send({ log })
    }
    send({ logsReport: make(v1.LogsReport, { ...(await gaps()), warnings }) })
  } finally {
    cancel()
  }
}

/**
 * Sends one task's log lines. The engine closes a followed log stream whenever the container is not
 * running or the engine restarts, so the stream is reopened for as long as the task can produce
 * more output.
 */
async function pump(taskId: string, query: LogsQuery, outlet: Pump): Promise<void> {
  const { deps, signal, send } = outlet
  const { clock, log, logArchive } = deps
  const positions = new LogPositions()
  const startedAtMs = clock.now()
  const warn = (error: string): void => log.warn('failed to read logs', { error })
  let giveUpMs = clock.monotonic() + WAIT_FOR_TASK_MS
  let next = { ...query, sinceMs: query.taskSinceMs[taskId] ?? query.sinceMs }
  while (!signal.aborted) {
    const task = deps.task(taskId)
    if (task || (await logArchive?.segment(taskId))) giveUpMs = 0
    const isPast = query.untilMs > 0 && clock.now() >= query.untilMs
    const isNew = positions.filter()
    for await (const line of taskLines(taskId, task, { deps, query: next, signal, warn })) {
      await untilDrained(outlet)
      if (!query.follow || isNew(line)) send({ log: line })
    }
    if (!query.follow || (task ? isPast || !mayWriteMore(task) : clock.monotonic() >= giveUpMs))
      return
    const sinceMs = next.tail < 0 ? next.sinceMs : Math.max(next.sinceMs, startedAtMs)
    next = { ...next, tail: -1, sinceMs: positions.sinceMs(taskId) ?? sinceMs }
    await sleep(clock, WAIT_FOR_CONTAINER_MS, signal).catch(() => undefined)
  }
}

function mayWriteMore(task: Task): boolean {
  const state = observedState(task)
  if (state !== TaskState.RUNNING) return state < TaskState.RUNNING
  // A standalone container's task stays RUNNING as long as the container exists, even if it is
  // stopped.
  return !isStandalone(task) || hasProcess(task)
}
