// An image may not exist. Until a node has pulled it, only one task of a service evicts others.
import { type Task, TaskState } from '../../../../proto/index.ts'
import { holdsResources, isDesired, observedState } from '../../../../services/model/task.ts'
import type { StoreChange } from '../../../state/store/types.ts'
import type { EvictionContext } from './plan.ts'

/** Returns a function that tells whether a task has to wait for another one to pull their image. */
export function imageGate({ tx, view }: EvictionContext): (task: Task) => boolean {
  /** By service and image: the tasks that could pull it, or none if one already has. */
  const known = new Map<string, readonly Task[]>()
  const isUnderWay = (task: Task): boolean =>
    holdsResources(task) || view.isPlaced(task.id) || view.places.of(task) !== undefined
  return task => {
    if (view.places.of(task)) return false
    const key = `${task.serviceId} ${imageOf(task)}`
    if (!known.has(key)) {
      const peers = tx.tasksOfService(task.serviceId).filter(t => imageOf(t) === imageOf(task))
      known.set(key, peers.some(hasImage) ? [] : peers.filter(isDesired))
    }
    return known.get(key)?.some(isUnderWay) ?? false
  }
}

/** Whether the change may let the service's other tasks evict. */
export function opensImageGate(change: StoreChange): boolean {
  if (change.kind !== 'task' || !change.before || !change.after) return false
  return !hasImage(change.before) && hasImage(change.after)
}

const imageOf = ({ spec }: Task): string => spec?.container?.image ?? ''

/** A task whose image cannot be pulled is REJECTED. */
function hasImage(task: Task): boolean {
  const state = observedState(task)
  const isPrepared = state >= TaskState.READY && state <= TaskState.COMPLETE
  return isPrepared || state === TaskState.FAILED || Boolean(task.status?.runningAtMs)
}
