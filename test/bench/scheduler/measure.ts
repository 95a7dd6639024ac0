// Measures the scheduler's CPU time and counts its placements exactly. Wall-clock time is not used,
// because it is meaningless on a busy machine.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import type { TaskPlacement } from '../../../manager/scheduler/node-info.ts'
import { toAssignedTask, placeGroup } from '../../../manager/scheduler/place.ts'
import type { Task } from '../../../proto/index.ts'

const NOW_MS = 1_700_000_000_000
const SWEEPING_MS = 200

/** Returns the CPU seconds that this process spends on `work`, including garbage collection. */
export function cpuSeconds(work: () => void): number {
  collect()
  // Wait for the garbage collector's threads to finish sweeping (measured at 12 to 17 ms of CPU
  // time), so that this work is not counted.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, SWEEPING_MS)
  const begun = process.cpuUsage()
  work()
  const { user, system } = process.cpuUsage(begun)
  return (user + system) / 1e6
}

export interface Placing {
  readonly placements: readonly TaskPlacement[]
  readonly unplaced: number
  /** Number of nodes that the scheduler examined. */
  readonly looks: number
}

/** Adds pending tasks to the cluster view, as store events do in production. */
export function announce(view: ClusterView, groups: readonly (readonly Task[])[]): void {
  for (const group of groups) for (const task of group) view.putTask(task)
}

/** Places the task groups one after another and adds each placement to the cluster view. */
export function placeAll(view: ClusterView, groups: readonly (readonly Task[])[]): Placing {
  const placements: TaskPlacement[] = []
  let [unplaced, refused] = [0, 0]
  const options = {
    nowMs: NOW_MS,
    // Nodes that a filter rejects regardless of their current tasks are only counted, not examined
    // individually.
    refused: (filter: string, nodes: number): void => {
      if (filter !== 'constraints') refused += nodes
    },
  }
  for (const group of groups) {
    const result = placeGroup(group, view, options)
    for (const placement of result.assigned) placements.push(placement)
    unplaced += result.unplaced.length
  }
  return { placements, unplaced, looks: placements.length + refused }
}

/** Applies the task placements to the cluster view, as store events do in production. */
export function written(view: ClusterView, placements: readonly TaskPlacement[]): void {
  for (const placement of placements)
    view.putTask(toAssignedTask(placement.task, placement, NOW_MS))
}

/** Heap bytes in use after garbage collection. */
export function heapBytes(): number {
  collect()
  return process.memoryUsage().heapUsed
}

function collect(): void {
  setFlagsFromString('--expose_gc')
  ;(runInNewContext('gc') as () => void)()
}
