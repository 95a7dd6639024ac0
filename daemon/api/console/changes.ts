// The change stream that keeps a console page up to date. It sends all objects first, then changes
// at most ten times per second. Versions come from the Raft log, so a page can resume the stream on
// any other manager.
import type { ServerResponse } from 'node:http'
import type { RowKind, ConsoleUpdate } from '../../../proto/console.ts'
import {
  ActionKind,
  type StackSummary,
  type WatchEvent,
  type WatchMessage,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, hasCode, messageOf } from '../../../runtime/errors.ts'
import { TimeSlicer } from '../../../runtime/pace.ts'
import { DESCRIPTORS, KINDS } from '../../../services/kinds/descriptors.ts'
import type { StoreTables } from '../../../services/kinds/tables.ts'
import { OutletQueue } from '../docker/swarm/outlet-queue.ts'
import { closeSignal, drained } from '../http/response.ts'
import type { UserCalls } from '../https/site.ts'
import { PendingChanges } from './pending.ts'
import { isRowKind, rowOf } from './rows.ts'

const BATCH_MS = 100
/**
 * Heartbeat interval. The console considers a manager down if it sends nothing for twice this long.
 */
const HEARTBEAT_MS = 2_000
/** Maximum time that a console page may take to read the data sent to it. */
const STALL_MS = 60_000
/** Number of objects per message in the initial snapshot. */
const SLICE = 200

const ROW_KINDS = KINDS.filter(isRowKind)
/** Empty filter, used for every list request. */
const ALL = { serviceId: '', nodeId: '', portsOf: [] }

export interface ChangesDeps {
  readonly calls: UserCalls
  readonly clock: Clock
}

/**
 * Streams changes to `response` until the client disconnects or the watch closes.
 * @param since the last version that the page has fully received, or 0 if it has none
 * @throws StatusError if the stream fails before anything is sent
 */
export async function streamChanges(
  { calls, clock }: ChangesDeps,
  response: ServerResponse,
  caller: Caller,
  since: number,
): Promise<void> {
  const resumed = since > 0 ? await watchFrom(calls, caller, since) : undefined
  const watch = resumed ?? (await watchFrom(calls, caller, 0))
  if (watch === undefined)
    throw new StatusError('Unavailable', 'the watch for cluster changes closed unexpectedly')
  const out = new EventWriter(response, clock)
  response.once('close', () => watch.queue.end())
  try {
    if (resumed) await out.write({ version: since })
    else await sendAll(calls, clock, caller, out, watch.version)
    await sendChanges(watch, clock, out)
  } finally {
    watch.queue.end()
    out.end()
  }
}

interface ChangeWatch {
  readonly queue: OutletQueue<WatchMessage>
  /** The messages that follow the initial confirmation of the watch. */
  readonly messages: AsyncIterable<WatchMessage>
  readonly version: number
}

/** Starts a watch. Returns undefined if the changes since `fromVersion` are no longer retained. */
async function watchFrom(
  calls: UserCalls,
  caller: Caller,
  fromVersion: number,
): Promise<ChangeWatch | undefined> {
  const queue = new OutletQueue<WatchMessage>()
  const request = { kinds: ROW_KINDS, fromVersion, serviceId: '' }
  try {
    calls.stream('Control', 'watch', request, queue, caller)
    const messages = queue[Symbol.asyncIterator]()
    const { value } = await messages.next()
    return value ? { queue, messages, version: value.version } : undefined
  } catch (error) {
    queue.end()
    if (hasCode(error, 'OutOfRange')) return undefined
    throw error
  }
}

/**
 * Sends a snapshot of all objects. The snapshot may be newer than the watch, so the console ignores
 * changes that are older than the snapshot.
 */
async function sendAll(
  calls: UserCalls,
  clock: Clock,
  caller: Caller,
  out: EventWriter,
  version: number,
): Promise<void> {
  const rejected: { [K in RowKind]?: string } = {}
  const lists = await Promise.all(
    ROW_KINDS.map(async kind => {
      const { method, field } = DESCRIPTORS[kind].consoleList
      try {
        const response = await calls.unary('Control', method, ALL, caller)
        return { kind, objects: [(response as Record<string, unknown>)[field]].flat() }
      } catch (error) {
        if (!hasCode(error, 'PermissionDenied')) throw error
        rejected[kind] = messageOf(error)
        return { kind, objects: [] }
      }
    }),
  )
  const pace = new TimeSlicer(clock)
  await out.write({ reset: true, refused: rejected })
  for (const { kind, objects } of lists)
    for (let at = 0; at < objects.length; at += SLICE) {
      const rows = objects.slice(at, at + SLICE).flatMap(object => rowsOf(kind, object))
      await out.write({ put: { [kind]: rows } })
      if (pace.isDue()) await pace.pause()
    }
  await out.write({ version })
}

function rowsOf(kind: RowKind, object: unknown): readonly object[] {
  // Stacks are listed as summaries. A stack without an ID has no stored record: it exists only
  // because objects carry its label.
  const stored =
    kind === 'stack' ? (object as StackSummary).stack : (object as StoreTables[RowKind])
  return stored?.id ? [rowOf(kind, stored)] : []
}

async function sendChanges(
  { queue, messages }: ChangeWatch,
  clock: Clock,
  out: EventWriter,
): Promise<void> {
  const pending = new PendingChanges()
  let isSending = false
  let sentMs = clock.monotonic()
  const flush = (): void => {
    sentMs = clock.monotonic()
    out.write(pending.take()).then(
      () => {
        isSending = false
        if (!pending.isEmpty) schedule()
      },
      () => queue.end(),
    )
  }
  const schedule = (): void => {
    if (isSending) return
    isSending = true
    clock.after(Math.max(0, sentMs + BATCH_MS - clock.monotonic()), flush)
  }
  for await (const { version, events } of messages) {
    for (const event of events) note(pending, event)
    if (pending.isOverfull) return
    pending.complete(version)
    schedule()
  }
}

function note(pending: PendingChanges, event: WatchEvent): void {
  const kind = event.object
  if (kind === undefined || !isRowKind(kind)) return
  const object = (event as unknown as StoreTables)[kind]
  pending.set(kind, object.id, event.kind === ActionKind.DELETE ? undefined : rowOf(kind, object))
}

/** Writes server-sent events, with periodic comment lines as a heartbeat. */
class EventWriter {
  readonly #response: ServerResponse
  readonly #clock: Clock
  readonly #closed: AbortSignal
  #cancelHeartbeat: () => void = () => undefined

  constructor(response: ServerResponse, clock: Clock) {
    this.#response = response
    this.#clock = clock
    this.#closed = closeSignal(response)
    response.writeHead(200, {
      'Content-Type': 'text/event-stream; charset=utf-8',
      'Cache-Control': 'no-store',
      'X-Accel-Buffering': 'no',
    })
    this.#heartbeat()
  }

  /** Resolves when the client can accept more data. @throws Error if the client stops reading */
  async write(update: ConsoleUpdate): Promise<void> {
    const response = this.#response
    if (!response.destroyed && !response.write(`data: ${JSON.stringify(update)}\n\n`))
      await drained(response, this.#closed, { clock: this.#clock, ms: STALL_MS })
    if (response.destroyed) throw new Error('the console page disconnected')
  }

  end(): void {
    this.#cancelHeartbeat()
    this.#response.end()
  }

  #heartbeat(): void {
    this.#cancelHeartbeat = this.#clock.after(HEARTBEAT_MS, () => {
      if (!this.#response.writableNeedDrain) this.#response.write(':\n\n')
      this.#heartbeat()
    })
  }
}
