// Merges the nodes' recorded requests in time order. To follow them, it asks the nodes every second
// for the requests after their positions, which also lets a reader resume on another leader.
import { type InitOf, make } from '../../../proto/codec.ts'
import {
  type AccessLogEntry,
  type AccessLogMessage,
  type LogEntry,
  type ReadAccessLogRequest,
  v1,
} from '../../../proto/index.ts'
import type { Caller, ResponseStream } from '../../../proto/service.ts'
import { sleep } from '../../../runtime/clock.ts'
import { StatusError, hasCode, messageOf, toStatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { mergeByTime } from '../../../services/logs/merge.ts'
import { lastMatches } from '../../../services/logs/search.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { taskName } from '../../../services/task/task.ts'
import { requestFilter } from '../../../services/routes/request-filter.ts'
import { parseRequestLine, timeUsOf } from '../../../services/routes/requests.ts'
import { nodeLines } from '../../nodes/logbroker/node-lines.ts'
import type { ControlDeps } from '../deps.ts'
import {
  type AccessLogPlan,
  accessLogNotices,
  isCurrentTask,
  planAccessLog,
} from './access-log-plan.ts'
import { requireUpgraded } from '../../state/peer-release.ts'

const MAX_TAIL = 10_000
const MAX_TEXT = 4_096
const FOLLOW_MS = 1_000
const NODE_IDLE_MS = 15_000
const BATCH_ENTRIES = 256
/** Reading pauses while the client has this many unread messages. */
const MAX_BACKLOG = 16
const PAUSE_MS = 10

/** Sends the requests of the stacks whose logs the caller may read. */
export function readAccessLog(
  deps: ControlDeps,
  request: ReadAccessLogRequest,
  outlet: ResponseStream<AccessLogMessage>,
  caller: Caller,
): void {
  new AccessLogReader(deps, request, outlet, caller).run().then(
    () => outlet.end(),
    (error: unknown) => outlet.end(toStatusError(error)),
  )
}

function validate(request: ReadAccessLogRequest): void {
  if ((request.tail ?? 0) > MAX_TAIL)
    throw new StatusError(
      'InvalidArgument',
      `the tail is limited to ${MAX_TAIL} requests; use --since for more`,
    )
  if ([request.address, request.routeId, request.grep].some(text => text.length > MAX_TEXT))
    throw new StatusError(
      'InvalidArgument',
      `an address or search text is limited to ${MAX_TEXT} characters`,
    )
  requestFilter(request)
}

class AccessLogReader {
  readonly #deps: ControlDeps
  readonly #outlet: ResponseStream<AccessLogMessage>
  readonly #caller: Caller
  readonly #abort = new AbortController()
  readonly #positions: Map<string, number>
  #request: ReadAccessLogRequest
  /** A warning is repeated only after a round without it. */
  #warnings = { previous: new Set<string>(), current: new Set<string>() }

  constructor(
    deps: ControlDeps,
    request: ReadAccessLogRequest,
    outlet: ResponseStream<AccessLogMessage>,
    caller: Caller,
  ) {
    this.#deps = deps
    this.#request = { ...request, positions: {} }
    this.#positions = new Map(Object.entries(request.positions))
    this.#outlet = outlet
    this.#caller = caller
    outlet.onEnd(() => this.#abort.abort())
  }

  async run(): Promise<void> {
    const { store, clock } = this.#deps
    const { tail, ...untailed } = this.#request
    const { follow, untilMs } = untailed
    const startedMs = clock.now()
    validate(this.#request)
    if (this.#request.slow)
      store.view(tx => requireUpgraded(tx.list('node'), 'listing slow requests'))
    if (this.#positions.size === 0)
      for (const notice of store.view(tx =>
        accessLogNotices(tx, this.#request, this.#caller, startedMs),
      ))
        this.#send({ notice })
    await this.#round(true)
    if (!follow) return
    this.#request = untailed
    // A node that has not responded yet must not add its whole history to a tail.
    if (typeof tail === 'number')
      for (const { id } of store.view(tx => tx.list('node')))
        if (!this.#positions.has(id)) this.#advance(id, startedMs * 1_000)
    while (untilMs === 0 || clock.now() < untilMs + 3 * FOLLOW_MS) {
      await this.#flush([])
      await sleep(clock, FOLLOW_MS, this.#abort.signal)
      await this.#round(false)
    }
  }

  async #round(isFirst: boolean): Promise<void> {
    const { store, clock } = this.#deps
    this.#warnings = { previous: this.#warnings.current, current: new Set() }
    const { nodes, warnings, ...grant } = store.view(tx =>
      planAccessLog(tx, this.#caller, clock.now(), isFirst),
    )
    for (const warning of warnings) this.#warn(warning)
    const ends = new Map<string, number>()
    const merged = mergeByTime(nodes.map(node => ({ lines: this.#linesOf(node, grant, ends) })))
    let batch: LogEntry[] = []
    // With a tail of 0, the nodes send no lines, but must still report their positions.
    for await (const line of lastMatches(merged, '', this.#request.tail || -1)) {
      if (batch.push(line) < BATCH_ENTRIES) continue
      await this.#flush(batch)
      batch = []
    }
    if (batch.length > 0) await this.#flush(batch)
    for (const [nodeId, endUs] of ends) this.#advance(nodeId, endUs)
  }

  /** @param ends receives the time up to which the node has read */
  async *#linesOf(
    { nodeId, name }: { readonly nodeId: string; readonly name: string },
    grant: Pick<AccessLogPlan, 'owners' | 'cutoffs'>,
    ends: Map<string, number>,
  ): AsyncGenerator<LogEntry, void, undefined> {
    const { signal } = this.#abort
    const query = { request: this.#request, ...grant, afterUs: this.#positions.get(nodeId) ?? 0 }
    const request = { id: newId(this.#deps.random), kind: 'accessLog', accessLog: query } as const
    try {
      const { openStream, store } = this.#deps
      if (!openStream) throw new StatusError('Unavailable', 'this manager cannot query nodes')
      const lines = nodeLines({ ...this.#deps, openStream }, nodeId, request, {
        signal,
        idleMs: NODE_IDLE_MS,
        onFrame: ({ accessLogReport: report }) => {
          if (!report) return
          ends.set(nodeId, report.atMs * 1_000 + 999)
          for (const warning of report.warnings) this.#warn(`node ${name}: ${warning}`)
          for (const notice of report.notices) this.#warn(`node ${name}: ${notice}`, 'notice')
        },
      })
      if (grant.cutoffs.length === 0) return yield* lines
      for await (const line of lines) {
        const { taskId } = parseRequestLine(Buffer.from(line.data).toString())
        // Release 0.4 archived requests without their stack's creation time, so they may belong to
        // an earlier stack of that name.
        if (line.isAfterCutoff || store.view(tx => isCurrentTask(tx, taskId, grant.owners)))
          yield line
        else
          this.#warn(
            `of the requests that node ${name} recorded before the upgrade, your roles can read only those to existing tasks`,
            'notice',
          )
      }
    } catch (error) {
      // FailedPrecondition means that this manager is no longer the leader.
      if (signal.aborted || hasCode(error, 'FailedPrecondition')) throw error
      this.#warn(`requests to ${name} may be missing: ${messageOf(error)}`)
    }
  }

  #advance(nodeId: string, timeUs: number): void {
    this.#positions.set(nodeId, Math.max(timeUs, this.#positions.get(nodeId) ?? 0))
  }

  async #flush(lines: readonly LogEntry[]): Promise<void> {
    const { clock, store } = this.#deps
    while (this.#outlet.backlog >= MAX_BACKLOG) await sleep(clock, PAUSE_MS, this.#abort.signal)
    for (const line of lines) this.#advance(line.nodeId, timeUsOf(line))
    const entries = store.view(tx =>
      lines.map(({ nodeId, timeMs, data }): AccessLogEntry => {
        const request = parseRequestLine(Buffer.from(data).toString())
        const task = tx.get('task', request.taskId)
        const node = nodeName(tx.get('node', nodeId) ?? { id: nodeId })
        return { ...request, timeMs, node, taskName: task ? taskName(task) : '' }
      }),
    )
    const isResumable = this.#request.follow && typeof this.#request.tail !== 'number'
    const positions = isResumable ? Object.fromEntries(this.#positions) : undefined
    this.#send({ entries, resume: positions ? { ...this.#request, positions } : null })
  }

  #warn(text: string, field: 'warning' | 'notice' = 'warning'): void {
    const { previous, current } = this.#warnings
    if (!previous.has(text) && !current.has(text)) this.#send({ [field]: text })
    current.add(text)
  }

  #send(message: InitOf<typeof v1.AccessLogMessage>): void {
    this.#outlet.send(make(v1.AccessLogMessage, message))
  }
}
