// One reader's log subscription. If history is requested, it first sends the existing lines in time
// order. It then opens one stream per node that has matching tasks and merges the lines in order of
// arrival. A slow reader applies backpressure to the nodes instead of filling the manager's memory.
// In follow mode, the subscription survives service updates and node failures.
import { make } from '../../../proto/codec.ts'
import {
  v1,
  type LogEntry,
  type LogsMessage,
  type LogsQuery,
  type Task,
} from '../../../proto/index.ts'
import type { ResponseStream } from '../../../proto/service.ts'
import { sleep } from '../../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { TimeSlicer } from '../../../runtime/pace.ts'
import { LogPositions } from '../../../services/logs/positions.ts'
import { isInterruption } from '../../../services/logs/resume.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { Store } from '../../state/store/types.ts'
import { LogHistory } from './history.ts'
import type { HistoryTargets } from './named-targets.ts'
import { NodeStream } from './node-stream.ts'
import { planLogs, tasksOf, type LogTargets, workloadsOf } from './targets.ts'
import type { AgentStreamDeps } from '../dispatcher/streams.ts'

/** Size limits for one message. A smaller batch is sent after FLUSH_MS. */
const BATCH_ENTRIES = 256
const BATCH_BYTES = 256 * 1024
const FLUSH_MS = 10
/** The node streams are paused when the reader has this many unread messages. */
const HIGH_WATER = 16
/** Maximum number of bytes to buffer if a node cannot be paused. */
const MAX_BUFFERED_BYTES = 16 * 1024 * 1024
/** Retry interval for broken streams in follow mode. */
const RETRY_MS = 1_000

const EMPTY = make(v1.LogsMessage, {})

export interface SubscriptionDeps extends AgentStreamDeps {
  readonly store: Store
}

export class LogSubscription {
  readonly #deps: SubscriptionDeps
  readonly #targets: LogTargets | HistoryTargets
  readonly #query: LogsQuery
  readonly #outlet: ResponseStream<LogsMessage>
  readonly #relayed: (bytes: number) => void
  readonly #streams = new Set<NodeStream>()
  /** Tasks whose log stream is open or has already completed. */
  readonly #covered = new Set<string>()
  /** Tasks whose stream broke and will be requested again. */
  readonly #broken = new Set<string>()
  readonly #positions = new LogPositions()
  /**
   * The tasks that existed when the subscription started, and the subscription's start time. Set
   * only if a tail was requested.
   */
  #tailed: { readonly taskIds: ReadonlySet<string>; readonly atMs: number } | undefined
  readonly #abort = new AbortController()
  #history: LogHistory | undefined
  /** While the history is being sent, all requested tasks that have existed since it began. */
  #awaiting: Map<string, Task> | undefined
  readonly #warned = new Set<string>()
  #held: LogEntry[] = []
  #heldBytes = 0
  #stopped = false
  #planned = false
  #paused = false
  #cancelFlush: (() => void) | undefined
  #cancelRetry: (() => void) | undefined
  #cancelWatch: (() => void) | undefined

  constructor(
    deps: SubscriptionDeps,
    targets: LogTargets | HistoryTargets,
    query: LogsQuery | null,
    outlet: ResponseStream<LogsMessage>,
    relayed: (bytes: number) => void,
  ) {
    const requested = {
      ...(query ?? make(v1.LogsQuery, { tail: -1 })),
      history: false,
      removed: [],
    }
    const neither = !requested.stdout && !requested.stderr
    this.#deps = deps
    this.#targets = targets
    this.#query = neither ? { ...requested, stdout: true, stderr: true } : requested
    this.#outlet = outlet
    this.#relayed = relayed
  }

  start(): void {
    // The reader may have disconnected while its request was waiting for a leader.
    if (this.#stopped) return
    if (this.#query.follow) {
      this.#announce()
      this.#cancelWatch = this.#deps.store.watch(batch => {
        for (const { kind, before, after } of batch.changes)
          if (kind === 'task' && before && !after) this.#covered.delete(before.id)
        const concerns = batch.changes.some(({ kind }) => kind === 'task' || kind === 'node')
        if (batch.reset || concerns) this.#plan()
      })
    }
    if (!('selectors' in this.#targets)) return this.#plan()
    this.#sendHistory(this.#targets).catch((error: unknown) => this.#end(toStatusError(error)))
  }

  async #sendHistory(targets: HistoryTargets): Promise<void> {
    const { clock, store } = this.#deps
    const { signal } = this.#abort
    const awaiting = (this.#awaiting = new Map<string, Task>())
    this.#plan()
    this.#history = new LogHistory(this.#deps, targets, this.#query, {
      signal,
      warn: warning => this.#warn(warning),
      notice: notice => this.#outlet.send({ ...EMPTY, notice }),
    })
    const isNew = this.#positions.filter()
    const pace = new TimeSlicer(clock)
    let isEmpty = true
    for await (const entry of this.#history.lines()) {
      isEmpty = false
      if (!this.#query.follow || isNew(entry)) this.#entry(entry)
      if (pace.isDue()) await pace.pause()
      while (this.#paused) await sleep(clock, FLUSH_MS, signal)
      signal.throwIfAborted()
    }
    this.#awaiting = undefined
    this.#planned = true
    if (!this.#query.follow || this.#stopped) return this.#endIfDone()
    if (isEmpty) this.#outlet.send({ ...EMPTY, emptyHistory: true })
    for (const { id, nodeId, spec } of awaiting.values()) {
      // An unreadable log has been reported, and would break the stream of the node's other tasks.
      if (spec?.logDriver?.name === 'none') this.#covered.add(id)
      else if (nodeId !== '' && !store.view(tx => tx.get('task', id))) this.#ask(nodeId, [id])
    }
    this.#plan()
  }

  stop(): void {
    this.#stopped = true
    this.#abort.abort()
    this.#cancelWatch?.()
    this.#cancelFlush?.()
    this.#cancelRetry?.()
    for (const stream of this.#streams) stream.close()
    this.#streams.clear()
  }

  #announce(): void {
    const { store, clock } = this.#deps
    const { serviceIds, taskIds } = this.#targets
    const atMs = clock.now()
    if (this.#query.tail >= 0) {
      const tasks = store.view(tx => tasksOf(tx, this.#targets))
      this.#tailed = { taskIds: new Set(tasks.map(({ id }) => id)), atMs }
    }
    const names = 'names' in this.#targets ? this.#targets.names : []
    this.#outlet.send({ ...EMPTY, start: { targets: [...serviceIds, ...taskIds, ...names], atMs } })
  }

  /** Requests log streams for the tasks that do not have one yet. */
  #plan(): void {
    if (this.#stopped) return
    if (this.#awaiting) {
      for (const task of this.#deps.store.view(tx => tasksOf(tx, this.#targets)))
        this.#awaiting.set(task.id, task)
      return
    }
    const { follow } = this.#query
    const { nodes, warnings } = this.#deps.store.view(tx => planLogs(tx, this.#targets, follow))
    for (const warning of warnings) this.#warn(warning)
    for (const { nodeId, taskIds } of nodes) {
      const missing = taskIds.filter(id => !this.#covered.has(id))
      if (missing.length > 0) this.#ask(nodeId, missing)
    }
    this.#planned = true
    this.#endIfDone()
  }

  /** Returns the timestamp from which the task's log lines still need to be sent to the reader. */
  #sinceMs(nodeId: string, taskId: string): number {
    const { sinceMs, taskSinceMs } = this.#query
    // The `tail` limit applies only to the first request for a task's logs. Later requests fetch
    // all lines written since the first request.
    const tailedAtMs =
      this.#planned && this.#tailed?.taskIds.has(taskId)
        ? (this.#history?.readAtMs.get(nodeId) ?? this.#tailed.atMs)
        : 0
    return this.#positions.sinceMs(taskId) ?? taskSinceMs[taskId] ?? Math.max(sinceMs, tailedAtMs)
  }

  #ask(nodeId: string, taskIds: readonly string[]): void {
    for (const id of taskIds) this.#covered.add(id)
    const taskSinceMs = Object.fromEntries(taskIds.map(id => [id, this.#sinceMs(nodeId, id)]))
    const tail = this.#planned ? -1 : this.#query.tail
    const query = { ...this.#query, taskIds, tail, taskSinceMs }
    const isNew = this.#positions.filter()
    const stream = new NodeStream(this.#deps, nodeId, query, {
      entry: entry => {
        if (!query.follow || isNew(entry)) this.#entry(entry)
      },
      end: error => this.#ended(stream, error),
      lostLeadership: error => this.#end(error),
    })
    this.#streams.add(stream)
    if (this.#paused) stream.pause()
  }

  #entry(entry: LogEntry): void {
    this.#held.push(entry)
    this.#heldBytes += entry.data.length
    if (this.#heldBytes > MAX_BUFFERED_BYTES) {
      return this.#end(
        new StatusError(
          'ResourceExhausted',
          `log buffer limit of ${MAX_BUFFERED_BYTES} bytes exceeded because logs arrive faster than the client reads them; request fewer lines with --since or --tail`,
        ),
      )
    }
    if (this.#held.length >= BATCH_ENTRIES || this.#heldBytes >= BATCH_BYTES) this.#flush()
    else this.#flushSoon()
  }

  #flushSoon(): void {
    this.#cancelFlush ??= this.#deps.clock.after(FLUSH_MS, () => {
      this.#cancelFlush = undefined
      this.#flush()
    })
  }

  #flush(): void {
    if (this.#stopped) return
    const behind = this.#outlet.backlog >= HIGH_WATER
    if (behind !== this.#paused) {
      this.#paused = behind
      for (const stream of this.#streams) {
        if (behind) stream.pause()
        else stream.resume()
      }
    }
    if (behind) return this.#flushSoon()
    if (this.#held.length > 0) {
      this.#relayed(this.#heldBytes)
      this.#outlet.send({ ...EMPTY, entries: this.#held, filtered: this.#query.grep !== '' })
      this.#held = []
      this.#heldBytes = 0
    }
    this.#endIfDone()
  }

  #ended(stream: NodeStream, error: StatusError | undefined): void {
    this.#streams.delete(stream)
    if (this.#stopped) return
    if (error) {
      const isResumed = this.#query.follow && isInterruption(error)
      const outcome = isResumed ? 'reconnecting' : 'lines may be missing'
      this.#warn(`${this.#naming(stream)}: ${error.message}; ${outcome}`)
      if (this.#query.follow) this.#askAgain(stream.taskIds)
    }
    this.#endIfDone()
  }

  #askAgain(taskIds: Iterable<string>): void {
    for (const id of taskIds) this.#broken.add(id)
    this.#cancelRetry ??= this.#deps.clock.after(RETRY_MS, () => {
      this.#cancelRetry = undefined
      for (const id of this.#broken) this.#covered.delete(id)
      this.#broken.clear()
      this.#plan()
    })
  }

  #naming(stream: NodeStream): string {
    const node = this.#deps.store.view(tx => tx.get('node', stream.nodeId))
    return `node ${nodeName(node ?? { id: stream.nodeId })}`
  }

  #warn(warning: string): void {
    if (this.#warned.has(warning)) return
    this.#warned.add(warning)
    this.#outlet.send({ ...EMPTY, warning })
  }

  /**
   * Closes the subscription once every node has sent all of its logs and, in follow mode, no more
   * lines can arrive.
   */
  #endIfDone(): void {
    if (this.#streams.size > 0 || this.#cancelRetry || this.#awaiting) return
    if (this.#query.follow && this.#mayComeMore()) return
    if (this.#held.length > 0) return this.#flushSoon()
    this.#end()
  }

  #mayComeMore(): boolean {
    const { serviceIds, taskIds, stacks } = this.#targets
    return this.#deps.store.view(
      tx =>
        workloadsOf(tx, stacks).length > 0 ||
        [...serviceIds].some(id => tx.get('service', id) || tx.tasksOfService(id).length > 0) ||
        [...taskIds].some(id => tx.get('task', id) && !this.#covered.has(id)),
    )
  }

  #end(error?: StatusError): void {
    if (this.#stopped) return
    this.stop()
    this.#outlet.end(error)
  }
}
