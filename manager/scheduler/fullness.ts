/**
 * The usage assumed for each task in addition to its reservations while no node reports its usage,
 * in nano-CPUs and bytes. The Kubernetes scheduler assumes the same amounts for pods without
 * requests.
 */
export const TASK_CPUS = 1e8
export const TASK_MEMORY = 200 * 2 ** 20

/**
 * Returns a node's utilization: the higher of its CPU and memory utilization. The value can exceed
 * 1. Resources that the node does not report are ignored.
 */
export function fullness(
  hasCpus: number,
  usedCpus: number,
  hasMemory: number,
  usedMemory: number,
): number {
  const ofCpus = hasCpus > 0 ? usedCpus / hasCpus : 0
  const ofMemory = hasMemory > 0 ? usedMemory / hasMemory : 0
  return ofCpus > ofMemory ? ofCpus : ofMemory
}
