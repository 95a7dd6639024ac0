// A subscription lives on the leader and ends with its leadership. The reader's side subscribes
// again, from the last line that it has received of each task.
import { type PlainOf, make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { hasCode, messageOf } from '../../runtime/errors.ts'
import { LogPositions } from './positions.ts'

type LogsRequest = PlainOf<typeof v1.LogsRequest>
type LogsMessage = PlainOf<typeof v1.LogsMessage>

/** Delay before the next subscription. */
export const RESUME_MS = 500

/** Whether the error comes from a lost connection or a change of the leader. */
export function isInterruption(error: unknown): boolean {
  return hasCode(
    error,
    'Unavailable',
    'FailedPrecondition',
    'DeadlineExceeded',
    'Aborted',
    'Cancelled',
    // gRPC's code for a stream that was reset.
    'Internal',
  )
}

/** The state of one reader across its subscriptions. The caller opens them. */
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
    // With a tail, the older lines of a task that has sent none are not wanted.
    const sinceMs = query.tail < 0 ? query.sinceMs : Math.max(query.sinceMs, this.#startedAtMs)
    const taskSinceMs = { ...query.taskSinceMs, ...this.#positions.all() }
    return {
      targets: this.#start?.targets ?? targets,
      query: { ...query, tail: -1, sinceMs, taskSinceMs },
      resumed: true,
    }
  }

  /** Returns the message without the lines that the reader already has. */
  receive(message: LogsMessage): LogsMessage {
    this.#hasReceived = true
    this.#failures = 0
    if (message.start && !this.#start) {
      this.#start = message.start
      this.#startedAtMs = message.start.atMs
    }
    return { ...message, entries: message.entries.filter(this.#isNew) }
  }

  /** Whether to subscribe again. A subscription that never began fails like any other request. */
  canResume(error: unknown): boolean {
    return this.#request.query?.follow === true && this.#hasReceived && isInterruption(error)
  }

  /** Counts a failure. Returns a warning for the reader once per outage that outlasts a retry. */
  failed(error: unknown): LogsMessage | undefined {
    this.#failures += 1
    if (this.#failures !== 2) return undefined
    return make(v1.LogsMessage, { warning: `${messageOf(error)}; reconnecting` })
  }
}
