import { chunks } from '../../../runtime/collections.ts'
import { newId } from '../../../runtime/random.ts'
import type { Addresses } from '../../allocator/addresses.ts'
import { findPortConflict } from '../../allocator/ports.ts'
import { allocateOnCreate } from '../../allocator/tasks.ts'
import type { LoopDeps, LeaderLoop } from '../../controller/loop.ts'
import type { LoopWriter, WriteWork } from '../../controller/writer.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import type { Placer } from '../../scheduler/inline-placer.ts'
import { type CapacityOutlook, capacityOutlook } from '../../scheduler/room.ts'
import { BATCH_CHANGES, type TransactionSize } from '../../state/store/batch.ts'
import type { Tx } from '../../state/store/types.ts'
import { type Service, type Task, TaskState } from '../../../proto/index.ts'
import { type ClusterFacts, clusterFacts, serviceFacts, taskFacts } from './facts.ts'
import type { PlanChecks, ReconcilePlan } from './plan.ts'
import { createdOrder } from '../../state/task-order.ts'
import type { TrafficSource } from '../../../services/task/withdrawal.ts'
import { reconcile } from './reconcile.ts'
import { NO_CHANGES, isSettled } from './settled.ts'
import { isRunnable } from '../../../services/task/task.ts'
import { isUpdating } from '../../../services/release/update.ts'
import { saveService } from '../../revisions/history.ts'
import { findRollbackConflict } from '../../routes/changes.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { groupObstacle, requireMembers } from '../../gate/group.ts'
import { recordIgnoredReports } from '../../state/kept-volumes.ts'
import { restoreFilesOf } from '../rollout/returning-files.ts'
import { countPlan } from './plan-metrics.ts'
import { ServiceQueue } from './service-queue.ts'

/** Tracks which endpoint table versions the nodes have acknowledged. */
export interface EndpointTableAcks {
  /** Whether every node on the task's networks lists the task as ready in its endpoint table. */
  isServed(task: Task): boolean
  /**
   * Returns the nodes on the task's networks whose endpoint tables may still list the task as
   * ready.
   * @param areAll if false, the search stops at the first connected node. Defaults to true.
   */
  sendersTo(task: Task, areAll?: boolean): readonly TrafficSource[]
  /** Calls `listener` after every acknowledgement. */
  onApplied(listener: () => void): void
}

/**
 * Runs `reconcile` for services that have relevant changes. If a plan does not fit into one
 * transaction, the service is planned again after each transaction.
 */
export class Orchestrator implements LeaderLoop {
  readonly name = 'orchestrator'
  readonly #deps: LoopDeps
  readonly #tables: EndpointTableAcks
  readonly #addresses: Addresses
  readonly #placer: Placer
  readonly #queue = new ServiceQueue()
  readonly #loop: Reconciler
  /** The monotonic time at which this manager became the leader. */
  #ledSinceMs = 0

  constructor(deps: LoopDeps, tables: EndpointTableAcks, addresses: Addresses, placer: Placer) {
    this.#deps = deps
    this.#tables = tables
    this.#addresses = addresses
    this.#placer = placer
    this.#loop = new Reconciler(deps, {
      name: this.name,
      gauges: {
        skein_updates_in_progress: () =>
          deps.store.view(tx => tx.list('service').filter(isUpdating).length),
      },
      notice: change => this.#queue.notice(change),
      scan: tx => this.#queue.scan(tx),
      pass: writer => this.#pass(writer),
    })
    tables.onApplied(() => {
      if (this.#queue.tablesApplied()) this.#loop.trigger()
    })
  }

  start(): void {
    this.#ledSinceMs = this.#deps.clock.monotonic()
    this.#loop.start()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  async #pass(writer: LoopWriter): Promise<number | undefined> {
    const { store, clock } = this.#deps
    let ids: readonly string[] = store.view(tx => this.#queue.take(tx, clock.now()))
    while (ids.length > 0) {
      const left = new Set(ids)
      const unfinished: string[] = []
      try {
        for await (const done of writer.write(ids, this.#work()))
          for (const { item: id, value } of done) {
            left.delete(id)
            if (value === undefined) this.#queue.setDue(id, undefined)
            else if (value.isComplete) {
              this.#queue.setDue(id, value.plan.dueAtMs)
              countPlan(this.#deps, value.plan, value.before)
            } else unfinished.push(id)
          }
      } catch (error) {
        for (const id of [...left, ...unfinished]) this.#queue.add(id)
        throw error
      } finally {
        this.#placer.begin()
      }
      ids = unfinished
    }
    return this.#queue.dueMs
  }

  /**
   * Plans a service and writes as much of the plan as fits into the transaction. The result is
   * undefined for a removed service, and for a new service that the allocator has not processed
   * yet.
   */
  #work(): WriteWork<string, Planned | undefined> {
    const { clock } = this.#deps
    let shared: TransactionFacts
    return this.#addresses.locked({
      subject: id => ({ kind: 'service', id }),
      begin: tx => {
        const cluster = clusterFacts(tx, this.#queue.unfitTasks.idsIn(tx))
        shared = { cluster, rooms: new Map(), created: 0 }
        this.#placer.begin()
      },
      change: (tx, id, reservation, load) => {
        recordIgnoredReports(tx, id)
        const service = tx.get('service', id)
        if (!service || awaitsAllocator(service, tx)) return undefined
        const tasks = tx.tasksOfService(id)
        const plan = isSettled({ ...shared.cluster, service, tasks })
          ? NO_CHANGES
          : this.#plan(tx, service, tasks, shared)
        // Record this before the commit, because nodes may acknowledge their endpoint tables while
        // the commit is in progress.
        if (plan.awaitsTables) this.#queue.awaitTables(id)
        const complete = (created: readonly Task[]): readonly Task[] => {
          const allocated = created.map(task =>
            allocateOnCreate(tx, reservation, task, clock.now()),
          )
          return this.#placer.place(tx, reservation, allocated)
        }
        return { plan, before: service, isComplete: write(tx, plan, load, complete) }
      },
    })
  }

  #plan(tx: Tx, service: Service, tasks: readonly Task[], shared: TransactionFacts): ReconcilePlan {
    const { clock, random } = this.#deps
    const { cluster, rooms } = shared
    const sidecars = [...this.#queue.joining.of(nameOf(service))].flatMap(each =>
      tx.tasksOfService(each),
    )
    const nowMs = clock.now()
    return reconcile({
      ...cluster,
      ...serviceFacts(tx, service, sidecars, cluster),
      ...taskFacts(tx, tasks, cluster, nowMs),
      ...planChecks(tx, service, this.#tables, rooms),
      service,
      tasks,
      sidecars,
      nowMs,
      ledForMs: clock.monotonic() - this.#ledSinceMs,
      newId: () => newId(random),
      nextOrder: () => createdOrder(tx, shared.created++),
    })
  }
}

/**
 * The number of new tasks to schedule together. This is the maximum that fits into one transaction.
 */
const PLACEMENT_BATCH_SIZE = BATCH_CHANGES

/** What the plans of one transaction attempt share. */
interface TransactionFacts {
  readonly cluster: ClusterFacts
  /** Capacity lookups by task ID. They are cached because each lookup scans the whole cluster. */
  readonly rooms: Map<string, CapacityOutlook>
  /** The number of tasks created so far, which gives each task its order. */
  created: number
}

interface Planned {
  readonly plan: ReconcilePlan
  /** The service as it was before the plan was applied. */
  readonly before: Service
  readonly isComplete: boolean
}

function planChecks(
  tx: Tx,
  service: Service,
  tables: EndpointTableAcks,
  rooms: Map<string, CapacityOutlook>,
): PlanChecks {
  return {
    isServed: task => tables.isServed(task),
    roomFor: (task, predecessors) => {
      const key = [task, ...predecessors].map(each => each.id).join()
      return rooms.getOrInsertComputed(key, () => capacityOutlook(task, predecessors, tx))
    },
    portConflict: spec =>
      findPortConflict(tx, spec, service.id) ?? findRollbackConflict(tx, service, spec),
    groupObstacle: (task, options) => groupObstacle(tx, [task], options),
  }
}

/**
 * Whether a new service is still waiting for the allocator. Waiting lets its tasks be created with
 * their addresses, which saves a second write.
 */
function awaitsAllocator({ id, endpoint, blockedBy }: Service, tx: Tx): boolean {
  return endpoint === null && blockedBy === '' && tx.tasksOfService(id).length === 0
}

/**
 * Writes as much of the plan as fits into the transaction. Returns whether the whole plan was
 * written.
 * @param complete assigns addresses and nodes to new tasks
 */
function write(
  tx: Tx,
  plan: ReconcilePlan,
  load: TransactionSize,
  complete: (tasks: readonly Task[]) => readonly Task[],
): boolean {
  const before = plan.service && tx.get('service', plan.service.id)
  if (plan.service) saveService(tx, plan.service, 'loop:orchestrator', { spec: plan.rolledBack })
  if (before) restoreFilesOf(tx, before)
  requireMembers(
    tx,
    plan.updated
      .filter(task => task.status?.state === TaskState.RUNNING && !isRunnable(task))
      .slice(0, 1),
  )
  // Write task stops first, so that a partially written plan never leaves a new task running
  // alongside a task that should have been stopped.
  for (const task of plan.updated) {
    if (load.isFull) return false
    const other = plan.replacedBy.get(task.id)
    if (other !== undefined) tx.require('task', other)
    // A spec that is being committed may remove the reason for the stop.
    if (task.leaving && !plan.service) tx.require('service', task.serviceId)
    tx.update('task', task)
  }
  for (const part of chunks(plan.created, PLACEMENT_BATCH_SIZE))
    for (const task of complete(part)) {
      if (load.isFull) return false
      tx.create('task', task)
    }
  return true
}
