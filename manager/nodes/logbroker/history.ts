// Fetches the existing log lines from the nodes and merges them in time order.
import { type LogEntry, type LogsQuery, type LogsReport, type Node } from '../../../proto/index.ts'
import { StatusError, hasCode, messageOf } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { namesText } from '../../../services/format/counted.ts'
import { mergeByTime } from '../../../services/logs/merge.ts'
import { isAgentUp } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { Store } from '../../state/store/types.ts'
import type { AgentStreamDeps } from '../dispatcher/streams.ts'
import type { HistoryTargets } from './named-targets.ts'
import { nodeLines } from './node-lines.ts'
import { notFound, planLogs } from './targets.ts'

/** A node that is searching sends an empty frame every few seconds. */
const IDLE_MS = 30_000

export interface HistoryDeps extends AgentStreamDeps {
  readonly store: Store
}

export interface HistoryReader {
  readonly signal: AbortSignal
  warn(warning: string): void
  /** See LogsMessage.notice. */
  notice(notice: string): void
}

export class LogHistory {
  /** Each node's own time when it started to read. Later lines may not have been sent. */
  readonly readAtMs = new Map<string, number>()
  readonly #deps: HistoryDeps
  readonly #targets: HistoryTargets
  readonly #query: LogsQuery
  readonly #reader: HistoryReader
  readonly #unknown: Set<string>
  /** Why some archives were not searched. */
  readonly #gaps: string[] = []
  #oldestMs = Infinity

  constructor(deps: HistoryDeps, targets: HistoryTargets, query: LogsQuery, reader: HistoryReader) {
    this.#deps = deps
    this.#targets = targets
    this.#query = query
    this.#reader = reader
    this.#unknown = new Set(targets.unknown)
  }

  /** @throws StatusError NotFound for an unknown name, FailedPrecondition after a leader change */
  async *lines(): AsyncGenerator<LogEntry, void, undefined> {
    // The merge has heard from every node before it yields a line.
    for await (const line of mergeByTime(this.#inputs().map(lines => ({ lines })))) {
      this.#requireFound()
      yield line
    }
    this.#requireFound()
    const { sinceMs } = this.#query
    if (sinceMs > 0 && this.#oldestMs > sinceMs && this.#oldestMs < Infinity)
      this.#reader.notice(
        `the oldest retained line is from ${new Date(this.#oldestMs).toISOString()}, which is later than the requested start`,
      )
  }

  #requireFound(): void {
    const [name] = this.#unknown
    if (name === undefined) return
    const message = this.#targets.names.includes(name)
      ? notFound(name).message
      : `stack ${name} not found; list stacks with "skein stack ls"`
    throw new StatusError('NotFound', [message, ...this.#gaps.slice(0, 1)].join('; '))
  }

  #inputs(): readonly AsyncIterable<LogEntry>[] {
    const { store } = this.#deps
    const plan = store.view(tx => planLogs(tx, this.#targets, this.#query.follow, true))
    for (const warning of plan.warnings) this.#reader.warn(warning)
    const tasks = new Map(plan.nodes.map(({ nodeId, taskIds }) => [nodeId, taskIds]))
    const all = store.view(tx => tx.list('node'))
    const { selectors } = this.#targets
    // Removed tasks may have run on any node.
    const readsArchives = selectors.length > 0
    const down = all.filter(node => readsArchives && !isAgentUp(node) && !tasks.has(node.id))
    if (down.length > 0)
      this.#mayBeMissing(
        `the logs of removed tasks are unavailable on nodes that are down: ${namesText(down.map(nodeName), 5)}`,
      )
    return all.flatMap(node => {
      const taskIds = tasks.get(node.id) ?? []
      if (taskIds.length === 0 && !(readsArchives && isAgentUp(node))) return []
      return [this.#fromNode(node, { ...this.#query, taskIds, history: true, removed: selectors })]
    })
  }

  async *#fromNode(node: Node, query: LogsQuery): AsyncGenerator<LogEntry, void, undefined> {
    const { signal } = this.#reader
    const logs = { ...query, follow: false }
    const request = { id: newId(this.#deps.random), kind: 'logs' as const, logs }
    const taskIds = new Set(query.taskIds)
    const lines = nodeLines(this.#deps, node.id, request, {
      signal,
      idleMs: IDLE_MS,
      onFrame: ({ logsReport }) => logsReport && this.#report(node, logsReport),
    })
    try {
      for await (const line of lines)
        if (taskIds.has(line.taskId) || line.taskName !== '') yield line
    } catch (error) {
      if (signal.aborted || hasCode(error, 'FailedPrecondition')) throw error
      const message = `node ${nodeName(node)}: ${messageOf(error)}; lines may be missing`
      if (taskIds.size > 0) this.#reader.warn(message)
      else this.#mayBeMissing(message)
    }
  }

  /** A node that runs no task of an existing service does not make `--strict` fail. */
  #mayBeMissing(message: string): void {
    this.#gaps.push(message)
    if (this.#targets.stacks.length + this.#targets.names.length > 0) this.#reader.warn(message)
    else this.#reader.notice(message)
  }

  #report(node: Node, { atMs, oldestMs, found, warnings, notices }: LogsReport): void {
    const name = `node ${nodeName(node)}`
    if (atMs > 0) this.readAtMs.set(node.id, atMs)
    if (oldestMs > 0) this.#oldestMs = Math.min(this.#oldestMs, oldestMs)
    for (const each of found) this.#unknown.delete(each)
    for (const warning of warnings) this.#reader.warn(`${name}: ${warning}; lines may be missing`)
    for (const notice of notices) this.#reader.notice(`${name}: ${notice}`)
  }
}
