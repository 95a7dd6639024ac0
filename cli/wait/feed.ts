// Keeps the state of services up to date while the CLI waits for them. Uses one watch for all of
// them, and falls back to polling every second while the watch is unavailable. A leader change can
// delay the wait but does not abort it.
import { Notifier } from '../../runtime/listeners.ts'
import { waitUntil } from '../../runtime/deadline.ts'
import {
  ActionKind,
  type Node,
  type Service,
  type Task,
  type WatchEvent,
} from '../../proto/index.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { sleep } from '../../runtime/clock.ts'
import { byId } from '../../runtime/collections.ts'
import { hasCode } from '../../runtime/errors.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { currentServices, currentTasks } from './current.ts'
import type { ServiceSnapshot } from './view.ts'

const POLL_MS = 1_000
/** The watch feed fails if no manager has responded for this long. */
const UNAVAILABLE_MS = 30_000

/** One service's part of the feed. A change wakes only the wait for that service. */
class WatchedService {
  service: Service | undefined
  tasks = new Map<string, Task>()
  isDirty = false
  readonly changes = new Notifier()

  notify(): void {
    this.isDirty = true
    this.changes.notify()
  }
}

export class ServiceFeed {
  readonly #api: Api
  readonly #context: CommandContext
  readonly #watched: ReadonlyMap<string, WatchedService>
  readonly #stop = new AbortController()
  #nodes = new Map<string, Node>()
  #failure: unknown
  #lastAnswerMs: number
  #isLoaded = false

  constructor(api: Api, context: CommandContext, serviceIds: readonly string[]) {
    this.#api = api
    this.#context = context
    this.#watched = new Map(serviceIds.map(id => [id, new WatchedService()]))
    this.#lastAnswerMs = context.clock.monotonic()
  }

  /** Watches the services for as long as `work` runs. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    const operation = this.#context.scope.open()
    operation.signal.addEventListener('abort', () => this.#end(), { once: true })
    if (this.#watched.size > 0)
      this.#run().catch((error: unknown) => {
        this.#failure = error
        this.#notifyAll()
      })
    try {
      return await work()
    } finally {
      operation.done()
      this.#end()
    }
  }

  /**
   * Returns the service's current state, or undefined before the first response.
   * @throws the error that stopped the feed
   */
  snapshot(serviceId: string): ServiceSnapshot | undefined {
    if (this.#failure !== undefined) throw this.#failure
    if (!this.#isLoaded) return undefined
    const { service, tasks } = this.#of(serviceId)
    return { service, tasks: [...tasks.values()], nodes: [...this.#nodes.values()] }
  }

  /** Resolves when the service's state changes, or after `limitMs`. */
  async changed(serviceId: string, limitMs: number): Promise<void> {
    const watched = this.#of(serviceId)
    await waitUntil(this.#context.clock, limitMs, watched.changes.listen, () => watched.isDirty)
    watched.isDirty = false
  }

  #of(serviceId: string): WatchedService {
    const watched = this.#watched.get(serviceId)
    if (!watched) throw new Error(`service ${serviceId} is not in the feed`)
    return watched
  }

  #end(): void {
    this.#stop.abort()
    this.#notifyAll()
  }

  #notifyAll(): void {
    for (const watched of this.#watched.values()) watched.notify()
  }

  async #run(): Promise<void> {
    const { clock, random } = this.#context
    const backoff = new Backoff(random, { firstMs: 200, maxMs: 2_000 })
    const { signal } = this.#stop
    while (!signal.aborted) {
      try {
        await this.#watch(backoff)
      } catch (error) {
        if (signal.aborted) return
        if (!isRetryable(error)) throw error
        if (clock.monotonic() - this.#lastAnswerMs > UNAVAILABLE_MS) throw error
      }
      if (signal.aborted) return
      await sleep(clock, Math.min(POLL_MS, backoff.nextMs()), signal).catch(() => undefined)
      // Fall back to polling, which may still work even though the watch has failed.
      await this.#load().catch(() => undefined)
    }
  }

  /**
   * Watches until the stream closes. The first message confirms that the watch is established, so
   * listing the objects after it cannot miss a change.
   */
  async #watch(backoff: Backoff): Promise<void> {
    const request = { kinds: ['service', 'task', 'node'] }
    const messages = this.#api.watch(request, this.#stop.signal)
    let isFirst = true
    for await (const message of messages) {
      if (isFirst) await this.#load()
      else this.#apply(message.events)
      isFirst = false
      backoff.reset()
      this.#lastAnswerMs = this.#context.clock.monotonic()
    }
  }

  async #load(): Promise<void> {
    const [tasks, { nodes }] = await Promise.all([
      currentTasks(this.#api, this.#watched.keys()),
      this.#api.control.listNodes({}),
    ])
    // Read the services last, so that a failed task is never seen without the rollback that it
    // triggered.
    const services = await currentServices(this.#api, this.#watched.keys())
    for (const [id, watched] of this.#watched) {
      watched.service = services.get(id)
      watched.tasks = byId(tasks.get(id) ?? [])
    }
    this.#nodes = byId(nodes)
    this.#isLoaded = true
    this.#lastAnswerMs = this.#context.clock.monotonic()
    this.#notifyAll()
  }

  #apply(events: readonly WatchEvent[]): void {
    for (const event of events) {
      const isGone = event.kind === ActionKind.DELETE
      if (event.object === 'node') put(this.#nodes, event.node, isGone)
      const watched = this.#watched.get(event.service?.id ?? event.task?.serviceId ?? '')
      if (!watched) continue
      if (event.object === 'task') put(watched.tasks, event.task, isGone)
      if (event.object === 'service')
        watched.service = isGone ? undefined : newer(watched.service, event.service)
      watched.notify()
    }
    if (events.some(({ object }) => object === 'node')) this.#notifyAll()
  }
}

/** Whether an error may have been caused by a leader change, and is therefore worth retrying. */
function isRetryable(error: unknown): boolean {
  return hasCode(
    error,
    'Unavailable',
    'Aborted',
    'DeadlineExceeded',
    'Unimplemented',
    'OutOfRange',
    'Cancelled',
    'FailedPrecondition',
    'ResourceExhausted',
    'Internal',
    'Unknown',
  )
}

interface Versioned {
  readonly id: string
  readonly meta: { readonly version: number } | null
}

/**
 * Returns the newer of two versions of an object. A watch event can be older than the listed
 * object.
 */
function newer<T extends Versioned>(before: T | undefined, after: T): T {
  return (before?.meta?.version ?? 0) > (after.meta?.version ?? 0) ? (before ?? after) : after
}

function put<T extends Versioned>(map: Map<string, T>, object: T, isGone: boolean): void {
  if (isGone) map.delete(object.id)
  else map.set(object.id, newer(map.get(object.id), object))
}
