// The replica count of autoscaled services. See docs/workloads/autoscaling.md.
import type { Scaling, Service, ServiceSpec, Task } from '../../proto/index.ts'
import { effectiveService, isCanarySlot } from '../release/rollout.ts'
import { activeAutoscale, desiredReplicas } from './service.ts'
import { isDesired, isTerminal, observedState } from '../task/task.ts'

/** The number of decisions that a service retains. */
export const DECISIONS_MAX = 10

/** Returns the count of the revision whose tasks are running, or undefined if there is none. */
export function runningReplicas(service: Service): number | undefined {
  const { spec } = effectiveService(service)
  return spec ? desiredReplicas(spec, service.scaling) : undefined
}

/** Returns the state with which autoscaling continues from the current count under a new spec. */
export function carriedScaling(service: Service, next: ServiceSpec): Scaling | null {
  const replicas = runningReplicas(service)
  const isNeeded = next.autoscale || effectiveService(service).spec?.autoscale
  if (!isNeeded || replicas === undefined) return null
  return { replicas, decisions: service.scaling?.decisions ?? [], blockedBy: '' }
}

/**
 * Leaves out the slots that the latest scale-up added and that no node has room for. A deploy did
 * not ask for them, so it neither waits for them nor fails because of them.
 */
export function withoutUnplaced(
  service: Service,
  tasks: readonly Task[],
): { readonly service: Service; readonly tasks: readonly Task[] } {
  const { id, scaling, rollout } = service
  const settings = activeAutoscale(effectiveService(service).spec)
  const increase = scaling?.decisions.findLast(({ from, to }) => to > from)
  if (!settings || !scaling || !increase) return { service, tasks }
  const count = runningReplicas(service) ?? 0
  const own = tasks.filter(task => task.serviceId === id && !isCanarySlot(rollout, task.slot))
  // An added task may have taken the room of a task that an update replaced. For an older scale-up,
  // that cannot be told from a new revision that fits nowhere.
  const isRecent = increase.lastVersion >= (service.meta?.specVersion ?? 0)
  const isOffNode = (task: Task): boolean =>
    task.nodeId === '' || (isRecent && isTerminal(observedState(task)))
  const unplaced = [...Map.groupBy(own, task => task.slot)]
    .filter(([, slot]) => slot.every(isOffNode) && slot.some(wasRefused))
    .map(([slot]) => slot)
    .slice(0, Math.max(0, count - Math.max(settings.min, increase.from)))
  return {
    service: { ...service, scaling: { ...scaling, replicas: count - unplaced.length } },
    tasks: tasks.filter(task => task.serviceId !== id || !unplaced.includes(task.slot)),
  }
}

function wasRefused(task: Task): boolean {
  return (
    isDesired(task) &&
    task.nodeId === '' &&
    (task.explanation !== null || Boolean(task.status?.error))
  )
}
