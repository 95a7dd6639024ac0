// Collects details about one call for its audit entry. The manager that first receives the call
// writes the entry, so when a call is forwarded, the leader returns its part of the trace in a gRPC
// trailer.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Metadata } from '@grpc/grpc-js'
import { codec, make } from '../../../proto/codec.ts'
import { type AuditChange, v1 } from '../../../proto/index.ts'

/**
 * This trailer is sent only to managers, because it reveals whether an object that is hidden from
 * the caller exists.
 */
const TRAILER = 'skein-trace'
const ENTRY = codec(v1.AuditEntry)

/**
 * Maximum size of a trace's changes when encoded as JSON. The changes must fit in a gRPC trailer
 * and in a syslog message.
 */
export const MAX_CHANGES_BYTES = 5_000

export class CallTrace {
  /**
   * Whether an object was reported as "not found" only because the caller lacks permission to view
   * it.
   */
  hidden = false
  isDryRun = false
  omittedChanges = 0
  readonly changes: AuditChange[] = []
  /**
   * Callbacks that each return the secret values found in one request. These values are never
   * forwarded.
   */
  readonly secrets: (() => readonly string[])[] = []
  #bytes = 0

  add(changes: readonly AuditChange[]): void {
    for (const change of changes) {
      const bytes = Buffer.byteLength(JSON.stringify(change))
      if (this.#bytes + bytes > MAX_CHANGES_BYTES) {
        this.omittedChanges += 1
        continue
      }
      this.#bytes += bytes
      this.changes.push(change)
    }
  }

  trailers(): Record<string, string> {
    const { hidden, changes, omittedChanges } = this
    const text = ENTRY.encode(make(v1.AuditEntry, { hidden, changes, omittedChanges }))
    return text.length === 0 ? {} : { [TRAILER]: text.toString('base64') }
  }

  /** Merges the leader's part of the trace. */
  merge(trailers: Metadata | undefined): void {
    const [text] = trailers?.get(TRAILER) ?? []
    if (text === undefined) return
    const { hidden, changes, omittedChanges } = ENTRY.decode(Buffer.from(String(text), 'base64'))
    this.hidden ||= hidden
    this.omittedChanges += omittedChanges
    this.add(changes)
  }
}

/**
 * Holds the current trace. Timers and sockets created during a call keep this object alive, so
 * `trace` is cleared when the call completes to avoid retaining it.
 */
interface Slot {
  trace: CallTrace | undefined
}

const storage = new AsyncLocalStorage<Slot>()
let running = 0

export function currentTrace(): CallTrace | undefined {
  return storage.getStore()?.trace
}

/** Makes `trace` the current trace for `work` and everything that it awaits. */
export async function withTrace<T>(
  trace: CallTrace | undefined,
  work: () => Promise<T>,
): Promise<T> {
  if (!trace) return work()
  const slot = open(trace)
  try {
    return await storage.run(slot, work)
  } finally {
    close(slot)
  }
}

/** Like withTrace(), but for the synchronous start of a stream. */
export function startWithTrace(trace: CallTrace | undefined, start: () => void): void {
  if (!trace) return start()
  const slot = open(trace)
  try {
    storage.run(slot, start)
  } finally {
    close(slot)
  }
}

function open(trace: CallTrace): Slot {
  running += 1
  return { trace }
}

function close(slot: Slot): void {
  slot.trace = undefined
  running -= 1
  // Disable AsyncLocalStorage when no call is running, because it slows down every promise in the
  // process while it is enabled.
  if (running === 0) storage.disable()
}
