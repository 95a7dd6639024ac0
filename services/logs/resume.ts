// A log subscription runs on the leader and is closed when the leader changes. The client then
// resubscribes, starting from the last line it received from each task.
import { type PlainOf, make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { hasCode, messageOf } from '../../runtime/errors.ts'
import { LogPositions } from './positions.ts'

type LogsRequest = PlainOf<typeof v1.LogsRequest>
type LogsMessage = PlainOf<typeof v1.LogsMessage>

/** Delay before resubscribing to an interrupted log stream. */
export const RESUME_MS = 500

/** Whether the error was caused by a lost connection or a leader change. */
export function isInterruption(error: unknown): boolean {
  return hasCode(
    error,
    'Unavailable',
    'FailedPrecondition',
    'DeadlineExceeded',
    'Aborted',
    'Cancelled',
    // The gRPC status code for a stream that was reset.
    'Internal',
  )
}

/** Tracks the state of one log reader across reconnects. The caller opens each subscription. */
export class LogResume {
  readonly #request: LogsRequest
  readonly #positions = new LogPositions()
  #start: LogsMessage['start'] = null
  #isNew = this.#positions.filter()
  #startedAtMs: number
  #hasReceived = false
  #failures = 0

  constructor(request: LogsRequest, nowMs: number) {
    this.#request = request
    this.#startedAtMs = nowMs
  }

  /** The request for the next subscription. */
  next(): LogsRequest {
    this.#isNew = this.#positions.filter()
    const { query, targets } = this.#request
    if (!this.#hasReceived || !query) return this.#request
    // If the reader requested only the last lines (a tail), skip older lines from tasks that have
    // not sent any lines yet.
    const sinceMs = query.tail < 0 ? query.sinceMs : Math.max(query.sinceMs, this.#startedAtMs)
    const taskSinceMs = { ...query.taskSinceMs, ...this.#positions.all() }
    return {
      ...this.#request,
      targets: this.#start?.targets ?? targets,
      query: { ...query, tail: -1, sinceMs, taskSinceMs },
      resumed: true,
    }
  }

  /** Filters the message to remove the lines that the log reader has already received. */
  receive(message: LogsMessage): LogsMessage {
    this.#hasReceived = true
    this.#failures = 0
    if (message.start && !this.#start) {
      this.#start = message.start
      this.#startedAtMs = message.start.atMs
    }
    return { ...message, entries: message.entries.filter(this.#isNew) }
  }

  /**
   * Whether to resubscribe after this error. If the subscription never started, the error is not
   * retried, as with any other request.
   */
  canResume(error: unknown): boolean {
    return this.#request.query?.follow === true && this.#hasReceived && isInterruption(error)
  }

  /**
   * Records a failure. If the first retry has also failed, returns a warning for the log reader
   * (only once per outage).
   */
  failed(error: unknown): LogsMessage | undefined {
    this.#failures += 1
    if (this.#failures !== 2) return undefined
    return make(v1.LogsMessage, { warning: `${messageOf(error)}; reconnecting` })
  }
}
