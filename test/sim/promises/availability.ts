// Availability guarantees during planned changes: an update replaces no more slots at a time than
// its parallelism allows, scaling down stops no more tasks than requested, and a slot is filled
// only once. handover.ts checks each stop.
import type { StoreChange } from '../../../manager/state/store/types.ts'
import {
  type Node,
  NodeAvailability,
  NodeState,
  type Service,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { observedState } from '../../../services/task/task.ts'
import { same } from '../history.ts'
import { serves } from '../slots.ts'
import { lostJoinedTask, mustLeave } from './stop-reasons.ts'

export type TaskChange = Extract<StoreChange, { kind: 'task' }>

export interface State {
  readonly services: ReadonlyMap<string, Service>
  readonly nodes: ReadonlyMap<string, Node>
  /** All tasks, after the changes have been applied. */
  readonly tasks: ReadonlyMap<string, Task>
  /**
   * Whether the node is ready now and was also ready when the changes in this store version were
   * computed.
   */
  works(nodeId: string): boolean
  /**
   * The lowest replica count that the service had during the window in which the changes in this
   * store version may have been computed.
   */
  leastReplicas(serviceId: string): number
}

/**
 * Describes the availability guarantee that a store version violates, or returns undefined if there
 * is no violation. `changes` contains all task changes in that version.
 */
export function brokenPromise(changes: readonly TaskChange[], state: State): string | undefined {
  for (const id of new Set(changes.flatMap(({ after }) => after?.serviceId ?? []))) {
    const service = state.services.get(id)
    if (service?.spec?.mode !== 'replicated') continue
    const own = changes.filter(({ after }) => after?.serviceId === id)
    const fault =
      madeTwice(own) ?? tooManyAtOnce(service, own, state) ?? tooManyTaken(service, own, state)
    if (fault !== undefined) return `service ${service.spec.annotations?.name}: ${fault}`
  }
  return undefined
}

function madeTwice(changes: readonly TaskChange[]): string | undefined {
  const slots = changes.flatMap(({ before, after }) => (!before && after ? [after.slot] : []))
  const twice = slots.find((slot, i) => slots.indexOf(slot) !== i)
  return twice === undefined ? undefined : `two tasks are made for slot ${twice} at once`
}

/** Detects that an update is replacing more tasks at a time than its parallelism allows. */
function tooManyAtOnce(
  service: Service,
  changes: readonly TaskChange[],
  state: State,
): string | undefined {
  const parallelism = service.spec?.update?.parallelism ?? 1
  const rollback = service.spec?.rollback?.parallelism ?? 1
  if (parallelism === 0 || rollback === 0) return undefined
  const told = new Map(changes.flatMap(({ before }) => (before ? [[before.id, before]] : [])))
  const taken = new Set<number>()
  for (const { before, after } of changes) {
    if (before || !after || after.specVersion !== service.meta?.specVersion) continue
    // A task that follows its volume to another node is not part of an update.
    if (after.awaitsMove !== '') continue
    // The update advanced past this slot when the slot's first new task exited. Any later task in
    // the slot is a retry under the restart policy. Scaling changes the version, but not the spec.
    const isRetry = (other: Task): boolean =>
      (other.specVersion === after.specVersion || same(other.spec, after.spec)) &&
      observedState(other) > TaskState.RUNNING
    if (slotOf(after, state).some(isRetry)) continue
    const replaced = slotOf(after, state).some(other => {
      const was = told.get(other.id) ?? other
      const node = state.nodes.get(was.nodeId)
      // Tasks on a node that is being evacuated are replaced because of the evacuation, not the
      // update.
      const stays =
        node?.status?.state === NodeState.NODE_READY &&
        node.spec?.availability === NodeAvailability.ACTIVE &&
        !mustLeave(was, node)
      return (
        other.specVersion !== after.specVersion &&
        serves(was) &&
        stays &&
        !lostJoinedTask(was, state)
      )
    })
    if (replaced) taken.add(after.slot)
  }
  const most = Math.max(parallelism, rollback)
  return taken.size > most ? `${taken.size} slots are updated at once, not ${most}` : undefined
}

/** Detects that scaling down removes more running slots than necessary. */
function tooManyTaken(
  service: Service,
  changes: readonly TaskChange[],
  state: State,
): string | undefined {
  if (service.spec?.mode !== 'replicated') return undefined
  const taken = new Set<number>()
  for (const { before, after } of changes)
    if (before && serves(before) && after?.desiredState === TaskState.REMOVE)
      if (!slotOf(before, state).some(serves)) taken.add(before.slot)
  if (taken.size === 0) return undefined
  const changed = new Map(changes.map(({ before, after }) => [(after ?? before)?.id, before]))
  const slots = new Set<number>()
  for (const task of state.tasks.values()) {
    const was = changed.has(task.id) ? changed.get(task.id) : task
    if (was?.serviceId === service.id && was.desiredState < TaskState.REMOVE) slots.add(was.slot)
  }
  const surplus = Math.max(0, slots.size - state.leastReplicas(service.id))
  return taken.size > surplus
    ? `${taken.size} running slots are taken away of ${slots.size}, ${surplus} were too many`
    : undefined
}

function slotOf(task: Task, { tasks }: State): readonly Task[] {
  return [...tasks.values()].filter(
    other => other.serviceId === task.serviceId && other.slot === task.slot,
  )
}
