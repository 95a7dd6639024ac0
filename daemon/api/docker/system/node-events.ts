import { type Node, NodeState } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { textLines } from '../../../../runtime/text-lines.ts'
import { translateEngineEvent } from '../../../../services/docker/engine-event.ts'
import type { DockerFilters } from '../../../../services/docker/filters.ts'
import { networkEvent } from '../../../../services/docker/network-event.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import type { Backend } from '../backend.ts'
import { pathAt } from '../engines/request.ts'
import { EventCursor } from './event-cursor.ts'

/** Delay before a broken stream is opened again. */
const RETRY_MS = 1_000
/**
 * How long to wait after `until` for an unresponsive node before closing the response without its
 * events.
 */
const GRACE_MS = 15_000

export interface EventsQuery {
  /** The client's API version. */
  readonly version: string
  readonly filters: DockerFilters
  /** The event filters to pass to the engines, encoded as JSON. */
  readonly engineFilters: string
  readonly sinceMs: number
  /** End of the time range, or Infinity for no limit. */
  readonly untilMs: number
  /** The `until` parameter as the client sent it, or '' if it is absent. */
  readonly until: string
}

/**
 * Streams the events of one node's engine to one client. An interrupted stream resumes after the
 * last delivered event.
 */
export class NodeEvents {
  readonly #backend: Backend
  readonly #query: EventsQuery
  readonly #cursor: EventCursor
  readonly #stop = new AbortController()
  #attempt = new AbortController()
  #node: Node
  #route: string
  /**
   * Start of the current wait for data from the node, in Unix milliseconds. Infinity while an event
   * is being written to the client.
   */
  #waitingSinceMs: number

  /**
   * @param route an opaque value that changes whenever the connection to the node may have been
   * lost
   */
  constructor(backend: Backend, query: EventsQuery, node: Node, route: string) {
    this.#backend = backend
    this.#query = query
    this.#cursor = new EventCursor(query.sinceMs)
    this.#node = node
    this.#route = route
    this.#waitingSinceMs = backend.clock.now()
  }

  get isDone(): boolean {
    return this.#stop.signal.aborted
  }

  /**
   * Reopens the event stream if the route to the node has changed. A dead connection reports no
   * error, so the stream would otherwise hang.
   */
  update(node: Node, route: string): void {
    this.#node = node
    if (route !== this.#route) this.#attempt.abort()
    this.#route = route
  }

  /** Stops waiting for a node that has not finished sending its events within the grace period. */
  stopIfOverdue(): void {
    const dueMs = Math.max(this.#query.untilMs, this.#waitingSinceMs) + GRACE_MS
    if (this.#backend.clock.now() > dueMs) this.stop()
  }

  stop(): void {
    this.#stop.abort()
    this.#attempt.abort()
  }

  /** Yields one JSON object per line, until the `until` time is reached or stop() is called. */
  async *lines(): AsyncGenerator<Uint8Array, void, undefined> {
    const { clock } = this.#backend
    try {
      while (!this.isDone) {
        const isComplete = yield* this.#read()
        const isLast = isComplete || this.#node.status?.state === NodeState.DOWN
        if (isLast && clock.now() >= this.#query.untilMs) return
        await sleep(clock, RETRY_MS, this.#stop.signal).catch(() => undefined)
      }
    } finally {
      this.stop()
    }
  }

  /**
   * Reads one event stream. Returns true if the engine closed it, and false if it was interrupted.
   */
  async *#read(): AsyncGenerator<Uint8Array, boolean, undefined> {
    const { control, engines, clock, filterEvent } = this.#backend
    const { version, filters, engineFilters, until } = this.#query
    const since = (this.#cursor.sinceMs / 1_000).toFixed(3)
    const query = new URLSearchParams({ filters: engineFilters, since, ...(until && { until }) })
    const attempt = (this.#attempt = new AbortController())
    try {
      const path = `${pathAt(this.#node, version, '/events')}?${query.toString()}`
      const request = { method: 'GET', path, headers: {} }
      const { output, status } = await engines.call(this.#node.id, request, attempt.signal)
      if (status !== 200) return status < 500
      for await (const line of textLines(output)) {
        if (this.#cursor.has(line)) continue
        const visible = await filterEvent(line)
        const named = visible?.includes('"Type":"network"')
          ? networkEvent(visible, (await control.listNetworks({})).networks, filters)
          : visible
        this.#cursor.add(line)
        const shown = named && translateEngineEvent(named, nodeName(this.#node), filters)
        this.#waitingSinceMs = Infinity
        if (shown) yield Buffer.from(`${shown}\n`)
        this.#waitingSinceMs = clock.now()
      }
      return !attempt.signal.aborted
    } catch {
      // The node or the leader is unreachable. The engine replays the missed events later.
      return false
    } finally {
      attempt.abort()
    }
  }
}
