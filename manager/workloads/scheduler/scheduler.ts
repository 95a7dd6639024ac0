import { newId } from '../../../runtime/random.ts'
import { FAST } from '../../../runtime/instruments.ts'
import type { Task } from '../../../proto/index.ts'
import type { Addresses } from '../../allocator/addresses.ts'
import { finalizeAttachments } from '../../allocator/settle.ts'
import type { LoopDeps, LeaderLoop } from '../../loops/loop.ts'
import type { LoopWriter, WriteWork } from '../../loops/writer.ts'
import { duration, incrementCounter, PHASE_SECONDS, SIZE } from '../../metrics/instruments.ts'
import { withDataMarks } from '../../data/marks/record.ts'
import { recordPaths } from '../../data/paths/record.ts'
import { Reconciler } from '../../loops/reconciler.ts'
import type { BatchResult } from '../../state/store/batch.ts'
import type { StoreChange } from '../../state/store/types.ts'
import { exclusiveVolumesFree } from '../../data/volumes/exclusive.ts'
import { withUnboundVolumes } from '../../data/volumes/directories/mounts.ts'
import { createdVolumes, recordVolumes, volumesAllow } from '../../data/volumes/record.ts'
import { InlinePlacer, type Placer } from './inline-placer.ts'
import { startableFirst } from '../../gate/predecessors.ts'
import { ClusterView } from './cluster-view.ts'
import { deferIncompleteStacks } from './data-groups/arriving-stacks.ts'
import { Explanations } from './explanations.ts'
import { joinedTaskOn } from './filters/joined-service.ts'
import type { TaskPlacement } from './node-info.ts'
import { placeAll } from './place-all.ts'
import { type PlacementResult, toAssignedTask } from './place.ts'
import { TrialRecorder } from './priority/trial-recorder.ts'
import { isPending, PendingQueue } from './waiting.ts'
import { acceptsTasks } from '../../../services/model/node.ts'
import { withKeptVolumes } from '../../../services/model/inherited-volumes.ts'
import { timeZonePaths } from '../../data/paths/task-paths.ts'
import {
  type EvictionDecision,
  lowestPriority,
  makeRoom,
  writeEviction,
} from './priority/evictions.ts'
import { isStandby } from '../../../services/model/standby.ts'
import { withRecreatedVolumes } from '../../data/volumes/driver-options.ts'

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
export function scheduler(
  deps: LoopDeps,
  addresses: Addresses,
): { readonly loop: LeaderLoop; readonly placer: Placer } {
  const { store, clock, random, registry } = deps
  const view = new ClusterView()
  const waiting = new PendingQueue(view, addresses)
  const explanations = new Explanations({ clock, view, waiting, addresses })
  const recorder = new TrialRecorder(deps, view)
  let stale = true
  /** Number of consecutive scheduling passes in which a placement was not written. */
  let rejections = 0
  const placer = new InlinePlacer({
    ...deps,
    view,
    waiting,
    addresses,
    // A task that is placed when it is created could take a place that is about to be held.
    isCurrent: () => !stale && view.places.isEmpty,
    dropped: nodeId => {
      if (waiting.parked > 0 && waiting.freed(nodeId)) loop.trigger()
    },
  })

  const notice = (change: StoreChange): boolean => {
    // The next scheduling pass rebuilds a stale view, so the change only needs to trigger it.
    if (!stale) view.apply(change)
    const affectsTrial = recorder.notice(change) || view.trials.dependsOn(change)
    return stale || waiting.notice(change) || view.places.needsRefresh || affectsTrial
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    if (stale) {
      store.view(tx => view.reset(tx))
      waiting.reset()
      placer.restore()
      recorder.scan()
      stale = false
    }
    if (recorder.dueMs <= clock.now()) await recorder.write(writer)
    if (stale) return clock.now()
    const limited = store.view(tx => view.trials.refresh(tx))
    if (limited.size > 0)
      for (const { id } of waiting.parkedWhere(task => limited.has(task.serviceId)))
        waiting.wake(id)
    const dueMs = Math.min((await schedule(writer)) ?? Infinity, recorder.dueMs)
    return dueMs === Infinity ? undefined : dueMs
  }

  const schedule = async (writer: LoopWriter): Promise<number | undefined> => {
    const begunMs = clock.monotonic()
    for (const nodeId of store.view(tx => view.places.refresh(tx)))
      if (waiting.parked > 0) waiting.freed(nodeId)
    const arrivals = store.view(tx => deferIncompleteStacks(waiting.take(), view, tx, clock.now()))
    for (const { id } of arrivals.deferred) waiting.wake(id)
    const ready = store.view(tx => startableFirst(tx, arrivals.ready))
    const { assigned, unplaced, evictions } = decide(ready)
    waiting.park(unplaced)
    const tookS = (clock.monotonic() - begunMs) / 1_000
    duration(registry, 'skein_scheduler_pass_duration_seconds', FAST).observe(tookS)
    const count = assigned.length + unplaced.length
    duration(registry, 'skein_scheduler_pass_tasks', SIZE).observe(count)
    try {
      let isRejected = false
      for await (const done of writer.write(assigned, placing()))
        isRejected = !committed(done) || isRejected
      if (!(await evict(evictions, writer))) isRejected = true
      rejections = isRejected ? rejections + 1 : 0
      const result = { result: 'unplaceable' }
      if (unplaced.length > 0)
        incrementCounter(registry, 'skein_scheduler_attempts_total', result, unplaced.length)
      const explainMs = await explanations.write(unplaced, writer)
      const dueMs =
        arrivals.dueMs === undefined ? explainMs : Math.min(arrivals.dueMs, explainMs ?? Infinity)
      if (rejections < 2) {
        if (isRejected) loop.trigger()
        return dueMs
      }
      return Math.min(dueMs ?? Infinity, clock.now() + REJECTION_BACKOFF_MS)
    } catch (error) {
      // The cluster view contains placements that were not committed, so it must be rebuilt.
      stale = true
      throw error
    }
  }

  const decide = (tasks: readonly Task[]): PassResult => {
    const rejections = new Map<string, number>()
    const evictions: EvictionDecision[] = []
    const lowest = lowestPriority(view)
    // A task with a claim has to give it up if priorities have changed.
    const contends = (task: Task): boolean => view.priorityOf(task) > lowest || task.claim !== null
    const hasContenders = view.priorities.size > 0 || !view.places.isEmpty
    const result = placeAll(tasks, view, {
      nowMs: clock.now(),
      addresses,
      parked: hasContenders ? waiting.parkedWhere(contends) : [],
      makeRoom: left => {
        const contenders = left.filter(contends)
        evictions.push(...store.view(tx => makeRoom(contenders, { view, tx, addresses })))
      },
      refused: (filter, nodes) => rejections.set(filter, (rejections.get(filter) ?? 0) + nodes),
      feasible: nodes => duration(registry, 'skein_scheduler_feasible_nodes', SIZE).observe(nodes),
    })
    for (const [filter, nodes] of rejections)
      incrementCounter(registry, 'skein_scheduler_filter_rejections_total', { filter }, nodes)
    return { ...result, evictions }
  }

  /** @returns whether all decisions were written. If not, the view has to be rebuilt. */
  const evict = async (
    decisions: readonly EvictionDecision[],
    writer: LoopWriter,
  ): Promise<boolean> => {
    if (decisions.length === 0) return true
    let written = 0
    const work: WriteWork<EvictionDecision, boolean> = {
      subject: ({ task }) => ({ kind: 'task', id: task.id }),
      change: (tx, decision) => writeEviction(tx, decision, clock.now()),
    }
    for await (const done of writer.write(decisions, work))
      written += done.filter(({ value }) => value).length
    if (written < decisions.length) stale = true
    return written === decisions.length
  }

  /** @returns whether all placements were written */
  const committed = (done: BatchResult<TaskPlacement, boolean>['done']): boolean => {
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
      if (current) view.putTask(current)
      else view.removeTask(task.id)
      if (current && isPending(current)) waiting.wake(task.id)
      // Tasks that could not be placed in this pass may fit in the capacity that was just released.
      if (waiting.parked > 0) waiting.freed(nodeId)
      incrementCounter(registry, 'skein_scheduler_attempts_total', { result: 'conflict' })
    }
    incrementCounter(registry, 'skein_scheduler_attempts_total', { result: 'placed' }, placedNow)
    return placedNow === done.length
  }

  /**
   * Writes a placement if it is still valid. The transaction holds the lock on the address pools.
   */
  const placing = (): WriteWork<TaskPlacement, boolean> => {
    const { volumes, exclusiveVolumes } = view
    return addresses.locked({
      subject: ({ task }) => ({ kind: 'task', id: task.id }),
      change: (tx, placement, reservation) => {
        const { task, nodeId } = placement
        const stored = tx.get('task', task.id)
        const current = stored?.storage?.keepsVolumes
          ? withKeptVolumes(stored, tx.get('service', task.serviceId), nodeId)
          : stored
        const isOpen = current && isPending(current) && acceptsTasks(tx.get('node', nodeId))
        if (!isOpen || !volumesAllow(tx, current, nodeId, volumes)) return false
        // The placement may rely on room that only a standby can share.
        if (isStandby(task) && !isStandby(current)) return false
        if (!exclusiveVolumesFree(tx, current, nodeId, exclusiveVolumes)) return false
        const joinedTaskId = joinedTaskOn(tx, current, nodeId)
        if (joinedTaskId === undefined) return false
        const networks = finalizeAttachments(tx, reservation, current, nodeId)
        if (networks === undefined) return false
        const volumesOfTask = createdVolumes(tx, current)
        const newPaths = [
          ...recordPaths(tx, current, nodeId),
          ...timeZonePaths(current, tx.get('node', nodeId)),
        ]
        const known = { ...current, networks, volumes: volumesOfTask, joinedTaskId, newPaths }
        const written = toAssignedTask(
          withUnboundVolumes(tx, known, nodeId),
          placement,
          clock.now(),
        )
        tx.update('task', withDataMarks(tx, withRecreatedVolumes(tx, written)))
        recordVolumes(tx, written, { volumes, newId: () => newId(random), nowMs: clock.now() })
        return true
      },
    })
  }

  const loop = new Reconciler(deps, {
    name: 'scheduler',
    gauges: explanations.gauges,
    notice,
    reset: () => {
      stale = true
    },
    pass,
  })
  return { loop, placer }
}
