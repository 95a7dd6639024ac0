import { chunks } from '../../../runtime/collections.ts'
import { newId } from '../../../runtime/random.ts'
import { displayName } from '../../../services/model/object-names.ts'
import type { Addresses } from '../../allocator/addresses.ts'
import { findPortConflict } from '../../allocator/ports.ts'
import { allocateOnCreate } from '../../allocator/tasks.ts'
import type { LoopDeps, LeaderLoop } from '../../loops/loop.ts'
import type { LoopWriter, WriteWork } from '../../loops/writer.ts'
import { duration, incrementCounter } from '../../metrics/instruments.ts'
import { Reconciler } from '../../loops/reconciler.ts'
import type { Placer } from '../scheduler/inline-placer.ts'
import { type CapacityOutlook, capacityOutlook } from '../scheduler/room.ts'
import { BATCH_CHANGES, type TransactionSize } from '../../state/store/batch.ts'
import type { StoreChange, Tx } from '../../state/store/types.ts'
import {
  type Node,
  NodeState,
  type Service,
  type Task,
  TaskState,
  UpdateState,
} from '../../../proto/index.ts'
import { rolloutOf } from '../../../services/model/rollout-record.ts'
import { type ClusterFacts, clusterFacts, serviceFacts, taskFacts } from './facts.ts'
import type { PlanChecks, ReconcilePlan } from './plan.ts'
import { createdOrder } from '../../state/task-order.ts'
import { UnfitTasks } from './unfit.ts'
import type { TrafficSource } from '../../../services/model/task-withdrawal.ts'
import { reconcile } from './reconcile.ts'
import { NO_CHANGES, isSettled } from './settled.ts'
import { isGlobal } from '../../../services/model/service.ts'
import { isRunnable } from '../../../services/model/task.ts'
import { isUpdating } from '../../../services/model/update.ts'
import { LONG } from '../../../runtime/instruments.ts'
import { saveService } from '../revisions/history.ts'
import { countVerdict } from '../rollout/loop.ts'
import { JoiningServices } from './joining-services.ts'
import { findRollbackConflict } from '../../nodes/routes/changes.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { priorityOf } from '../../../services/model/priority.ts'
import { groupObstacle, requireMembers } from '../../gate/group.ts'
import { recordIgnoredReports } from '../../state/kept-volumes.ts'
import { restoreFilesOf } from '../rollout/returning-files.ts'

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
 * transaction, the service is planned again after each transaction. The loop also tracks when each
 * service must next be reconciled.
 */
export function orchestrator(
  deps: LoopDeps,
  tables: EndpointTableAcks,
  addresses: Addresses,
  placer: Placer,
): LeaderLoop {
  const { store, clock, random, registry, log } = deps
  const dirty = new Set<string>()
  const dirtyNodes = new Set<string>()
  const due = new Map<string, number>()
  const joining = new JoiningServices()
  const unfitTasks = new UnfitTasks()
  /** IDs of services that are waiting for nodes to apply their endpoint tables. */
  const awaiting = new Set<string>()
  /** The monotonic time at which this manager became the leader. */
  let ledSinceMs = 0

  const notice = (change: StoreChange): boolean => {
    if (change.kind === 'service') {
      const id = (change.after ?? change.before)?.id
      if (id === undefined) return false
      dirty.add(id)
      joining.put(id, change.after)
      return true
    }
    if (change.kind === 'node') {
      const id = (change.after ?? change.before)?.id
      if (id !== undefined) dirtyNodes.add(id)
      // A rejected task's retry may now be due sooner. See slot/retry.ts.
      if (isReady(change.after) && !isReady(change.before))
        for (const serviceId of due.keys()) dirty.add(serviceId)
      return true
    }
    if (change.kind !== 'task') return false
    const { before, after } = change
    const same =
      before?.status?.state === after?.status?.state &&
      before?.status?.reason === after?.status?.reason &&
      !before?.status?.error === !after?.status?.error &&
      before?.status?.monitoring === after?.status?.monitoring &&
      before?.status?.filesVersion === after?.status?.filesVersion &&
      !before?.status?.anonymousVolumes === !after?.status?.anonymousVolumes &&
      before?.desiredState === after?.desiredState &&
      before?.displaced === after?.displaced &&
      before?.move?.sinceMs === after?.move?.sinceMs
    const serviceId = (after ?? before)?.serviceId
    if (same || !serviceId) return false
    dirty.add(serviceId)
    for (const id of joining.of((after ?? before)?.serviceName ?? '')) dirty.add(id)
    return true
  }

  const collect = (): string[] => {
    const now = clock.now()
    store.view(tx => {
      if (dirtyNodes.size > 0)
        for (const service of tx.list('service'))
          if (service.spec && isGlobal(service.spec)) dirty.add(service.id)
      for (const nodeId of dirtyNodes) {
        unfitTasks.check(tx, nodeId)
        for (const task of tx.tasksOnNode(nodeId)) dirty.add(task.serviceId)
      }
    })
    for (const [id, atMs] of due) if (atMs <= now) dirty.add(id)
    dirtyNodes.clear()
    // Clear the set first, so that services that change during this iteration are marked dirty
    // again.
    const ids = [...dirty]
    dirty.clear()
    // New tasks are placed as they are created, so higher priorities must come first.
    return store.view(tx =>
      ids.sort((a, b) => priorityOf(tx.get('service', b)) - priorityOf(tx.get('service', a))),
    )
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    let ids: readonly string[] = collect()
    while (ids.length > 0) {
      const left = new Set(ids)
      const unfinished: string[] = []
      try {
        for await (const done of writer.write(ids, work()))
          for (const { item: id, value } of done) {
            left.delete(id)
            if (value === undefined) due.delete(id)
            else if (value.isComplete) settled(id, value.plan, value.before)
            else unfinished.push(id)
          }
      } catch (error) {
        for (const id of [...left, ...unfinished]) dirty.add(id)
        throw error
      } finally {
        placer.begin()
      }
      ids = unfinished
    }
    return due.size === 0 ? undefined : Math.min(...due.values())
  }

  const settled = (id: string, plan: ReconcilePlan, before: Service): void => {
    if (plan.dueAtMs === undefined) due.delete(id)
    else due.set(id, plan.dueAtMs)
    count(plan, before)
  }

  /**
   * Plans a service and writes as much of the plan as fits into the transaction. The result is
   * undefined for a removed service, and for a new service that the allocator has not processed
   * yet.
   */
  const work = (): WriteWork<string, Planned | undefined> => {
    let cluster: ClusterFacts
    // Capacity lookups are cached by task ID, because each lookup scans the whole cluster.
    let rooms = new Map<string, CapacityOutlook>()
    let made = 0
    return addresses.locked({
      subject: id => ({ kind: 'service', id }),
      begin: tx => {
        cluster = clusterFacts(tx, unfitTasks.idsIn(tx))
        rooms = new Map()
        made = 0
        placer.begin()
      },
      change: (tx, id, reservation, load) => {
        recordIgnoredReports(tx, id)
        const service = tx.get('service', id)
        if (!service || awaitsAllocator(service, tx)) return undefined
        const tasks = tx.tasksOfService(id)
        const decide = (): ReconcilePlan => {
          const sidecars = [...joining.of(nameOf(service))].flatMap(each => tx.tasksOfService(each))
          const nowMs = clock.now()
          return reconcile({
            ...cluster,
            ...serviceFacts(tx, service, sidecars, cluster),
            ...taskFacts(tx, tasks, cluster, nowMs),
            ...planChecks(tx, service, tables, rooms),
            service,
            tasks,
            sidecars,
            nowMs,
            ledForMs: clock.monotonic() - ledSinceMs,
            newId: () => newId(random),
            nextOrder: () => createdOrder(tx, made++),
          })
        }
        const plan = isSettled({ ...cluster, service, tasks }) ? NO_CHANGES : decide()
        // Record this before the commit, because nodes may acknowledge their endpoint tables while
        // the commit is in progress.
        if (plan.awaitsTables) awaiting.add(id)
        const complete = (created: readonly Task[]): readonly Task[] => {
          const allocated = created.map(task =>
            allocateOnCreate(tx, reservation, task, clock.now()),
          )
          return placer.place(tx, reservation, allocated)
        }
        return { plan, before: service, isComplete: write(tx, plan, load, complete) }
      },
    })
  }

  const count = (plan: ReconcilePlan, before: Service): void => {
    for (const cause of plan.causes)
      incrementCounter(registry, 'skein_task_restarts_total', { cause })
    if (plan.rolledBack && plan.service && rolloutOf(before).open) countVerdict(deps, plan.service)
    const [was, is] = [before.updateStatus, plan.service?.updateStatus]
    if (!is || was?.state === is.state) return
    const service = displayName(before)
    log.info('update status changed', { service, message: is.message })
    const result = UPDATE_RESULTS[is.state]
    if (result === undefined) return
    const kind = result.startsWith('rollback') ? 'rollback' : 'update'
    incrementCounter(registry, 'skein_updates_total', {
      kind,
      result: result.replace('rollback_', ''),
    })
    duration(registry, 'skein_update_duration_seconds', LONG, { result }).observe(
      (clock.now() - (was?.startedAtMs ?? clock.now())) / 1_000,
    )
  }

  const loop = new Reconciler(deps, {
    name: 'orchestrator',
    gauges: {
      skein_updates_in_progress: () =>
        store.view(tx => tx.list('service').filter(isUpdating).length),
    },
    notice,
    scan: tx => {
      for (const { id } of tx.list('node')) unfitTasks.check(tx, id)
      for (const service of tx.list('service')) {
        dirty.add(service.id)
        joining.put(service.id, service)
      }
    },
    pass,
  })
  tables.onApplied(() => {
    if (awaiting.size === 0) return
    for (const id of awaiting) dirty.add(id)
    awaiting.clear()
    loop.trigger()
  })
  return {
    name: loop.name,
    start: () => {
      ledSinceMs = clock.monotonic()
      loop.start()
    },
    stop: () => loop.stop(),
  }
}

/** Metric label values for the final update states. */
const UPDATE_RESULTS: Readonly<Partial<Record<UpdateState, string>>> = {
  [UpdateState.UPDATE_PAUSED]: 'paused',
  [UpdateState.UPDATE_COMPLETED]: 'completed',
  [UpdateState.ROLLBACK_STARTED]: 'rolled_back',
  [UpdateState.ROLLBACK_PAUSED]: 'rollback_paused',
  [UpdateState.ROLLBACK_COMPLETED]: 'rollback_completed',
}

/**
 * The number of new tasks to schedule together. This is the maximum that fits into one transaction.
 */
const PLACEMENT_BATCH_SIZE = BATCH_CHANGES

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
      const known = rooms.get(key) ?? capacityOutlook(task, predecessors, tx)
      rooms.set(key, known)
      return known
    },
    portConflict: spec =>
      findPortConflict(tx, spec, service.id) ?? findRollbackConflict(tx, service, spec),
    groupObstacle: (task, options) => groupObstacle(tx, [task], options),
  }
}

function isReady(node: Node | undefined): boolean {
  return node?.status?.state === NodeState.NODE_READY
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
