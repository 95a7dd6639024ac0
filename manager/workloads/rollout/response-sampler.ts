import {
  type ResponseCounts,
  RolloutPhase,
  type RouteCounters,
  type Service,
  type Task,
} from '../../../proto/index.ts'
import { isCanarySlot } from '../../../services/release/rollout.ts'
import { sampleCounters } from '../../nodes/proxy-counters.ts'
import type { NodeQueryDeps } from '../../nodes/query-node.ts'
import { servingNodes } from '../../routes/routed-workloads.ts'
import type { Store } from '../../state/store/types.ts'
import { addInterval, NO_RESPONSES, responsesByTask } from './responses.ts'
import { mayBeUnreachable } from '../../../services/release/excuses.ts'

export type SamplerDeps = NodeQueryDeps & { readonly store: Pick<Store, 'view'> }

const PAUSE_MS = 2_000

/**
 * Whether the service has a running canary that receives requests through routes. Until the canary
 * is promoted, the routes of the previous revision apply.
 */
export function hasRoutedCanary({ rollout, previousSpec }: Service): boolean {
  const isRunning = rollout?.phase === RolloutPhase.ROLLOUT_CANARY && rollout.runningAtMs > 0
  return isRunning && (previousSpec?.routes.length ?? 0) > 0
}

export interface ResponseSums {
  readonly counts: ResponseCounts
  /** Like `counts`, but only of the tasks for which `isWarm` was true at the time. */
  readonly warm: ResponseCounts
}

/** In `lenient`, the tasks' own 503 responses do not count as errors. */
type SumsByKind = Readonly<Record<'all' | 'lenient', ResponseSums>>

/** Accumulates the responses of one rollout's tasks from the proxies of all serving nodes. */
export class ResponseSampler {
  readonly #deps: SamplerDeps
  readonly #service: Service
  /** The latest sample from each node, by node ID. */
  readonly #latest = new Map<string, readonly RouteCounters[]>()
  readonly #isNew: (task: Task) => boolean | undefined
  readonly #isWarm: (task: Task) => boolean
  #sums: SumsByKind
  #counters: ReadonlyMap<string, readonly RouteCounters[]> = new Map()
  #pending: Promise<void> | undefined
  #dueAtMs = 0

  /**
   * Continues from the counts that a previous leader stored, if any.
   * @param isNew selects the tasks that are compared with the others. Defaults to the canary's.
   * A task for which it returns undefined is in neither group.
   */
  constructor(
    deps: SamplerDeps,
    service: Service,
    isNew = (task: Task): boolean | undefined => isCanarySlot(service.rollout, task.slot),
    isWarm: (task: Task) => boolean = () => true,
  ) {
    this.#isWarm = isWarm
    this.#isNew = isNew
    this.#deps = deps
    this.#service = service
    const sums = {
      counts: service.rollout?.reason?.canary?.responses ?? NO_RESPONSES,
      warm: NO_RESPONSES,
    }
    this.#sums = { all: sums, lenient: sums }
  }

  /** Null until a response has been counted. */
  get counts(): ResponseCounts | null {
    const { counts } = this.#sums.all
    return counts.total + counts.othersTotal > 0 ? counts : null
  }

  get sums(): SumsByKind {
    return this.#sums
  }

  /** The latest sample of the nodes that responded, by node ID. */
  get counters(): ReadonlyMap<string, readonly RouteCounters[]> {
    return this.#counters
  }

  /** The time until the next sample is due. Infinite while a sample is being taken. */
  get dueInMs(): number {
    return this.#pending ? Infinity : this.#dueAtMs - this.#deps.clock.monotonic()
  }

  /** Whether the service is still running the canary that this sampler was created for. */
  isFor(service: Service): boolean {
    return hasRoutedCanary(service) && service.rollout?.number === this.#service.rollout?.number
  }

  /** Takes a sample, or waits for the one in progress, so that samples are added in order. */
  sample(): Promise<void> {
    this.#pending ??= this.#collect().finally(() => {
      this.#pending = undefined
      this.#dueAtMs = this.#deps.clock.monotonic() + PAUSE_MS
    })
    return this.#pending
  }

  async #collect(): Promise<void> {
    const { store, clock } = this.#deps
    const nodes = store.view(servingNodes).filter(node => node.description?.proxy?.running)
    const { samples } = await sampleCounters(
      this.#deps,
      nodes.map(node => node.id),
      [this.#service.id],
    )
    const tasks = store.view(tx =>
      tx
        .tasksOfService(this.#service.id)
        .filter(task => !mayBeUnreachable(task, tx.get('node', task.nodeId), clock.now())),
    )
    const isCanary = new Map(tasks.map(task => [task.id, this.#isNew(task)]))
    const warm = new Map(tasks.filter(this.#isWarm).map(task => [task.id, this.#isNew(task)]))
    this.#counters = new Map([...samples].map(([nodeId, { counters }]) => [nodeId, counters]))
    for (const [nodeId, counters] of this.#counters) {
      const before = this.#latest.get(nodeId)
      this.#latest.set(nodeId, counters)
      if (!before) continue
      const add = (sums: ResponseSums, isLenient: boolean): ResponseSums => {
        const interval = [
          responsesByTask(before, isLenient),
          responsesByTask(counters, isLenient),
        ] as const
        return {
          counts: addInterval(sums.counts, interval, isCanary),
          warm: addInterval(sums.warm, interval, warm),
        }
      }
      this.#sums = { all: add(this.#sums.all, false), lenient: add(this.#sums.lenient, true) }
    }
  }
}
