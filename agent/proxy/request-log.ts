// Stores the proxy's requests in the node's log archive, with one source for each route and stack.
import type { Clock } from '../../runtime/clock.ts'
import { memoized } from '../../runtime/collections.ts'
import { type LoggedRequest, requestLine, timeUsOf } from '../../services/routes/requests.ts'
import type { LogArchive } from '../logs/archive.ts'
import type { LogSource, Segment } from '../logs/segment.ts'

/** The route that received a request. Both fields are empty if no route matched. */
export interface RequestOrigin {
  readonly stack: string
  readonly routeId: string
  readonly stackCreatedAtMs?: number
}

/** Each line is a number of requests that were not recorded, or 0 if the number is unknown. */
export const LOSSES: LogSource = { kind: 'requests', id: 'losses', name: '(lost)', owner: '' }

const sourceOf = memoized(
  ({ stack, routeId, stackCreatedAtMs }: RequestOrigin): LogSource => ({
    kind: 'requests',
    id: String(stackCreatedAtMs ?? ''),
    name: routeId,
    owner: stack,
  }),
)

export class RequestLog {
  readonly #archive: LogArchive
  readonly #clock: Clock
  readonly #startedMs: number
  #inherited: Promise<readonly Segment[]> | undefined
  /** The time of the last request that a previous agent stored, by origin. */
  readonly #inheritedUs = new Map<string, Promise<number>>()
  /** The requests for which the archive had no room, and which are not yet recorded as lost. */
  #refused = 0

  constructor(archive: LogArchive, clock: Clock) {
    this.#archive = archive
    this.#clock = clock
    this.#startedMs = clock.now()
  }

  append(origin: RequestOrigin, timeUs: number, request: LoggedRequest): void {
    if (!this.#append(sourceOf(origin), timeUs, requestLine(request))) this.#refused += 1
    else if (this.#refused > 0) this.lost(0)
  }

  /** Records that requests are missing. @param count omitted if it is unknown */
  lost(count = 0): void {
    const total = count + this.#refused
    const isStored = this.#append(LOSSES, this.#clock.now() * 1_000, String(total))
    this.#refused = isStored ? 0 : Math.max(total, 1)
  }

  /** Writes the appended requests to the disk. */
  async flush(): Promise<void> {
    await this.#archive.segments('requests')
  }

  /** Whether a previous agent may have stored a request of this time. */
  mayHave(timeUs: number): boolean {
    return timeUs < this.#startedMs * 1_000
  }

  /** Whether a previous agent has stored the origin's requests up to this time. */
  async has(origin: RequestOrigin, timeUs: number): Promise<boolean> {
    const key = `${origin.stack} ${origin.routeId}`
    const lastUs = this.#inheritedUs.getOrInsertComputed(key, () =>
      this.#lastStoredUs(origin).catch(() => 0),
    )
    return timeUs <= (await lastUs)
  }

  async #lastStoredUs({ stack, routeId }: RequestOrigin): Promise<number> {
    const segments = (await (this.#inherited ??= this.#archive.segments('requests'))).filter(
      ({ source }) => source.owner === stack && source.name === routeId,
    )
    const sinceMs = segments.reduce(
      (newest, { lastMs }) => (lastMs <= this.#startedMs ? Math.max(newest, lastMs) : newest),
      0,
    )
    const { signal } = new AbortController()
    const query = {
      sinceMs,
      untilMs: this.#startedMs,
      tail: -1,
      signal,
      warn: (): void => undefined,
    }
    let lastUs = 0
    for await (const line of this.#archive.read(segments, query))
      lastUs = Math.max(lastUs, timeUsOf(line))
    return lastUs
  }

  #append(source: LogSource, timeUs: number, text: string): boolean {
    return this.#archive.append(source, {
      timeMs: Math.floor(timeUs / 1_000),
      timeSubNs: (timeUs % 1_000) * 1_000,
      stderr: false,
      data: Buffer.from(text),
    })
  }
}
