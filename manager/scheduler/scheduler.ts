import { FAST } from '../../runtime/instruments.ts'
import type { Task } from '../../proto/index.ts'
import type { Addresses } from '../allocator/addresses.ts'
import type { LoopDeps } from '../controller/loop.ts'
import type { LoopWriter, WriteWork } from '../controller/writer.ts'
import { duration, incrementCounter, PHASE_SECONDS, SIZE } from '../metrics/instruments.ts'
import { Reconciler } from '../controller/reconciler.ts'
import type { BatchResult } from '../state/store/batch.ts'
import type { StoreChange } from '../state/store/types.ts'
import { InlinePlacer } from './inline-placer.ts'
import { startableFirst } from '../gate/predecessors.ts'
import { ClusterView } from './cluster-view.ts'
import { deferIncompleteStacks } from './data-groups/arriving-stacks.ts'
import { Explanations } from './explanations.ts'
import type { TaskPlacement } from './node-info.ts'
import { placeAll } from './place-all.ts'
import type { PlacementResult } from './place.ts'
import { TrialRecorder } from './priority/trial-recorder.ts'
import { isPending, PendingQueue } from './waiting.ts'
import {
  type EvictionDecision,
  lowestPriority,
  makeRoom,
  writeEviction,
} from './priority/evictions.ts'
import { writePlacement } from './write-placement.ts'

/**
 * Backoff delay after the store rejects placements in two consecutive scheduling passes, since the
 * store may keep rejecting them for a long time.
 */
const REJECTION_BACKOFF_MS = 100

interface PassResult extends PlacementResult {
  readonly evictions: readonly EvictionDecision[]
}

/**
 * Assigns PENDING tasks to nodes. Decisions are made on an in-memory view and validated again in
 * the transaction that writes them. If no node can run a task, the reason is recorded in the task,
 * which then waits for a change that could make it schedulable.
 */
export class Scheduler {
  readonly loop: Reconciler
  readonly placer: InlinePlacer
  readonly #deps: LoopDeps
  readonly #addresses: Addresses
  readonly #view = new ClusterView()
  readonly #waiting: PendingQueue
  readonly #explanations: Explanations
  readonly #recorder: TrialRecorder
  /** Whether the next pass has to rebuild the view from the store. */
  #isStale = true
  /** Number of consecutive scheduling passes in which a placement was not written. */
  #rejections = 0

  constructor(deps: LoopDeps, addresses: Addresses) {
    const view = this.#view
    const waiting = new PendingQueue(view, addresses)
    this.#deps = deps
    this.#addresses = addresses
    this.#waiting = waiting
    this.#explanations = new Explanations({ clock: deps.clock, view, waiting, addresses })
    this.#recorder = new TrialRecorder(deps, view)
    this.placer = new InlinePlacer({
      ...deps,
      view,
      waiting,
      addresses,
      // A task that is placed when it is created could take a place that is about to be held.
      isCurrent: () => !this.#isStale && view.places.isEmpty,
      dropped: nodeId => {
        if (waiting.parked > 0 && waiting.freed(nodeId)) this.loop.trigger()
      },
    })
    this.loop = new Reconciler(deps, {
      name: 'scheduler',
      gauges: this.#explanations.gauges,
      notice: change => this.#notice(change),
      reset: () => {
        this.#isStale = true
      },
      pass: writer => this.#pass(writer),
    })
  }

  #notice(change: StoreChange): boolean {
    // The next scheduling pass rebuilds a stale view, so the change only needs to trigger it.
    if (!this.#isStale) this.#view.apply(change)
    const affectsTrial = this.#recorder.notice(change) || this.#view.trials.dependsOn(change)
    return (
      this.#isStale ||
      this.#waiting.notice(change) ||
      this.#view.places.needsRefresh ||
      affectsTrial
    )
  }

  async #pass(writer: LoopWriter): Promise<number | undefined> {
    const { store, clock } = this.#deps
    if (this.#isStale) {
      store.view(tx => this.#view.reset(tx))
      this.#waiting.reset()
      this.placer.restore()
      this.#recorder.scan()
      this.#isStale = false
    }
    if (this.#recorder.dueMs <= clock.now()) await this.#recorder.write(writer)
    if (this.#isStale) return clock.now()
    const limited = store.view(tx => this.#view.trials.refresh(tx))
    if (limited.size > 0)
      for (const { id } of this.#waiting.parkedWhere(task => limited.has(task.serviceId)))
        this.#waiting.wake(id)
    const dueMs = Math.min((await this.#schedule(writer)) ?? Infinity, this.#recorder.dueMs)
    return dueMs === Infinity ? undefined : dueMs
  }

  async #schedule(writer: LoopWriter): Promise<number | undefined> {
    const { store, clock, registry } = this.#deps
    const begunMs = clock.monotonic()
    for (const nodeId of store.view(tx => this.#view.places.refresh(tx)))
      if (this.#waiting.parked > 0) this.#waiting.freed(nodeId)
    const arrivals = store.view(tx =>
      deferIncompleteStacks(this.#waiting.take(), this.#view, tx, clock.now()),
    )
    for (const { id } of arrivals.deferred) this.#waiting.wake(id)
    const ready = store.view(tx => startableFirst(tx, arrivals.ready))
    const { assigned, unplaced, evictions } = this.#decide(ready)
    this.#waiting.park(unplaced)
    const tookS = (clock.monotonic() - begunMs) / 1_000
    duration(registry, 'skein_scheduler_pass_duration_seconds', FAST).observe(tookS)
    const count = assigned.length + unplaced.length
    duration(registry, 'skein_scheduler_pass_tasks', SIZE).observe(count)
    try {
      let isRejected = false
      for await (const done of writer.write(assigned, this.#placementWork()))
        isRejected = !this.#settle(done) || isRejected
      if (!(await this.#evict(evictions, writer))) isRejected = true
      this.#rejections = isRejected ? this.#rejections + 1 : 0
      const result = { result: 'unplaceable' }
      if (unplaced.length > 0)
        incrementCounter(registry, 'skein_scheduler_attempts_total', result, unplaced.length)
      const explainMs = await this.#explanations.write(unplaced, writer)
      const dueMs =
        arrivals.dueMs === undefined ? explainMs : Math.min(arrivals.dueMs, explainMs ?? Infinity)
      if (this.#rejections < 2) {
        if (isRejected) this.loop.trigger()
        return dueMs
      }
      return Math.min(dueMs ?? Infinity, clock.now() + REJECTION_BACKOFF_MS)
    } catch (error) {
      // The cluster view contains placements that were not committed, so it must be rebuilt.
      this.#isStale = true
      throw error
    }
  }

  #decide(tasks: readonly Task[]): PassResult {
    const { store, clock, registry } = this.#deps
    const view = this.#view
    const addresses = this.#addresses
    const filtered = new Map<string, number>()
    const evictions: EvictionDecision[] = []
    const lowest = lowestPriority(view)
    // A task with a claim has to give it up if priorities have changed.
    const contends = (task: Task): boolean => view.priorityOf(task) > lowest || task.claim !== null
    const hasContenders = view.priorities.size > 0 || !view.places.isEmpty
    const result = placeAll(tasks, view, {
      nowMs: clock.now(),
      addresses,
      parked: hasContenders ? this.#waiting.parkedWhere(contends) : [],
      makeRoom: left => {
        const contenders = left.filter(contends)
        evictions.push(...store.view(tx => makeRoom(contenders, { view, tx, addresses })))
      },
      refused: (filter, nodes) => filtered.set(filter, (filtered.get(filter) ?? 0) + nodes),
      feasible: nodes => duration(registry, 'skein_scheduler_feasible_nodes', SIZE).observe(nodes),
    })
    for (const [filter, nodes] of filtered)
      incrementCounter(registry, 'skein_scheduler_filter_rejections_total', { filter }, nodes)
    return { ...result, evictions }
  }

  /** @returns whether all decisions were written. If not, the view has to be rebuilt. */
  async #evict(decisions: readonly EvictionDecision[], writer: LoopWriter): Promise<boolean> {
    const { clock } = this.#deps
    if (decisions.length === 0) return true
    let written = 0
    const work: WriteWork<EvictionDecision, boolean> = {
      subject: ({ task }) => ({ kind: 'task', id: task.id }),
      change: (tx, decision) => writeEviction(tx, decision, clock.now()),
    }
    for await (const done of writer.write(decisions, work))
      written += done.filter(({ value }) => value).length
    if (written < decisions.length) this.#isStale = true
    return written === decisions.length
  }

  /**
   * Counts the placements of one transaction, and takes the rejected ones out of the view.
   * @returns whether all placements were written
   */
  #settle(done: BatchResult<TaskPlacement, boolean>['done']): boolean {
    const { store, clock, registry } = this.#deps
    const phase = { phase: 'schedule' }
    const waited = duration(registry, 'skein_task_phase_duration_seconds', PHASE_SECONDS, phase)
    let placedNow = 0
    for (const { item, value: holds } of done) {
      const { task, nodeId } = item
      if (holds) {
        placedNow += 1
        const createdAtMs = task.meta?.createdAtMs ?? clock.now()
        waited.observe(Math.max(0, clock.now() - createdAtMs) / 1_000)
        continue
      }
      const current = store.view(tx => tx.get('task', task.id))
      if (current) this.#view.putTask(current)
      else this.#view.removeTask(task.id)
      if (current && isPending(current)) this.#waiting.wake(task.id)
      // Tasks that could not be placed in this pass may fit in the capacity that was just released.
      if (this.#waiting.parked > 0) this.#waiting.freed(nodeId)
      incrementCounter(registry, 'skein_scheduler_attempts_total', { result: 'conflict' })
    }
    incrementCounter(registry, 'skein_scheduler_attempts_total', { result: 'placed' }, placedNow)
    return placedNow === done.length
  }

  #placementWork(): WriteWork<TaskPlacement, boolean> {
    const { clock, random } = this.#deps
    const { volumes, exclusiveVolumes } = this.#view
    return this.#addresses.locked({
      subject: ({ task }) => ({ kind: 'task', id: task.id }),
      change: (tx, placement, reservation) =>
        writePlacement(tx, placement, { volumes, exclusiveVolumes, reservation, clock, random }),
    })
  }
}
