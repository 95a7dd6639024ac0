import type { DeviceRequest, Node, Resources, Task, TaskSpec } from '../../proto/index.ts'
import { NO_RESOURCES } from './resource.ts'

// Computes the resources that a task's spec requires and the resources that the task holds on its
// node.

/**
 * The generic resource kind for GPUs. Agents detect these resources, and `--gpus` requests them.
 */
export const GPU_KIND = 'gpu'
/**
 * The device count for `--gpus all`: every GPU on the node, shared with other tasks that also
 * request all GPUs.
 */
export const ALL_DEVICES = -1

/** Whether a device request asks for a number of GPUs rather than for specific devices. */
export function isGpuRequest(request: DeviceRequest): boolean {
  return (
    request.capabilities.includes(GPU_KIND) &&
    (request.driver === '' || request.driver === 'nvidia') &&
    request.deviceIds.length === 0
  )
}

/**
 * Returns the resources that must be free on a node to run the task: its reservations, plus any
 * GPUs that it requests by count. Those GPUs are treated as resources so that no GPU is assigned to
 * two tasks. A request for `all` reserves no GPUs (see needsSomeGpu()).
 */
export function demandOf(spec: TaskSpec | null): Resources {
  const reserved = spec?.resources?.reservations ?? NO_RESOURCES
  const requests = spec?.container?.deviceRequests ?? []
  if (requests.length === 0) return reserved
  const gpus = requests
    .filter(request => isGpuRequest(request) && request.count > 0)
    .reduce((sum, request) => sum + request.count, 0)
  if (gpus === 0) return reserved
  const before = reserved.generic.find(entry => entry.kind === GPU_KIND)
  // If the spec requests GPUs both as a reservation and as a device request, use the larger count
  // instead of the sum.
  const count = Math.max(gpus, before?.count ?? 0)
  const others = reserved.generic.filter(entry => entry.kind !== GPU_KIND)
  return { ...reserved, generic: [...others, { kind: GPU_KIND, count, names: [] }] }
}

/**
 * Whether the task requests all GPUs on its node, in which case the node must have at least one.
 */
export function needsSomeGpu(spec: TaskSpec | null): boolean {
  return (spec?.container?.deviceRequests ?? []).some(
    request => isGpuRequest(request) && request.count === ALL_DEVICES,
  )
}

/** The resources that a task holds on its node, including the generic resources assigned to it. */
export function heldBy(task: Task): Resources {
  const demand = demandOf(task.spec)
  return task.assignedGeneric ? { ...demand, generic: task.assignedGeneric.generic } : demand
}

/** Whether the node would have the CPUs and memory that a task reserves, if it ran nothing else. */
export function isLargeEnough({ description }: Node, spec: TaskSpec | null): boolean {
  const { nanoCpus, memoryBytes } = demandOf(spec)
  const has = description?.resources ?? NO_RESOURCES
  return nanoCpus <= has.nanoCpus && memoryBytes <= has.memoryBytes
}
