// An exclusive volume can be used by only one task in the cluster at a time, regardless of where
// its data is.
import { SetMap } from '../../../runtime/collections.ts'
import { type Node, type StandaloneContainerSpec, type Task } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { containerVolumeNames } from '../../../services/data/selections.ts'
import { claimsOf } from '../../../services/data/task-claims.ts'
import {
  EXCLUSIVE_LABEL,
  hasExclusiveVolume,
  labelledExclusive,
} from '../../../services/data/fencing.ts'
import { hasEnforcedLeases, isLostNode } from '../../../services/node/node.ts'
import { isTerminal, observedState } from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isStandbyFor } from '../../../services/task/standby.ts'

/**
 * Tracks which tasks hold each exclusive volume, including placements that the store has not
 * confirmed yet.
 */
export class ExclusiveVolumes {
  readonly #holders = new SetMap<string>()

  clear(): void {
    this.#holders.clear()
  }

  put(task: Task): void {
    for (const name of exclusiveVolumes(task)) this.#holders.add(name, task.id)
  }

  remove(task: Task): void {
    if (this.#holders.size === 0) return
    for (const name of exclusiveVolumes(task)) this.#holders.remove(name, task.id)
  }

  /**
   * Returns the other assigned tasks that use one of this task's exclusive volumes, each with the
   * volume name.
   */
  conflicts(task: Task): readonly { readonly volume: string; readonly taskId: string }[] {
    // During a volume move, the replacement task is prepared while the old task holds the volume,
    // and only starts after the old task has stopped.
    if (task.awaitsMove !== '' || this.#holders.size === 0) return []
    return exclusiveVolumes(task).flatMap(volume =>
      [...(this.#holders.get(volume) ?? [])]
        .filter(taskId => taskId !== task.id)
        .map(taskId => ({ volume, taskId })),
    )
  }
}

/**
 * Whether a task may still be using its volumes. This is true if the task may have started and has
 * not terminated, unless its node has been unreachable for so long that the agent has stopped the
 * task. Tasks on a removed node are assumed to have terminated.
 */
export function mayUseVolumes(task: Task, node: Node | undefined): boolean {
  if (task.awaitsMove !== '') return false
  return node !== undefined && !isTerminal(observedState(task)) && !hasEnforcedLeases(node)
}

/** Whether a task may be prepared while `holder`, which is on `node`, uses its exclusive volume. */
export function mayShareVolumes(task: Task, holder: Task, node: Node | undefined): boolean {
  return isStandbyFor(task, holder) && !isLostNode(node)
}

/** Whether the task's exclusive volumes allow assigning it, according to the store. */
export function exclusiveVolumesFree(tx: ReadTx, task: Task, volumes: ExclusiveVolumes): boolean {
  return volumes.conflicts(task).every(({ taskId }) => {
    const other = tx.get('task', taskId)
    const node = other && tx.get('node', other.nodeId)
    return !other || !mayUseVolumes(other, node) || mayShareVolumes(task, other, node)
  })
}

/**
 * Returns the task's exclusive volume names in lower case, because volume names are
 * case-insensitive.
 */
export function exclusiveVolumes(task: Task): readonly string[] {
  if (!hasExclusiveVolume(task)) return []
  const mounted = claimsOf(task)
    .filter(({ kind, mount }) => kind === 'named' && mount.volumeExclusive)
    .map(({ name }) => name)
  return [...mounted, ...labelledExclusive(task)].map(name => name.toLowerCase())
}

/** @throws StatusError InvalidArgument if the label lists a volume that is not mounted */
export function checkExclusiveLabel({ task, engineConfig }: StandaloneContainerSpec): void {
  const names = labelledExclusive({ spec: task })
  const mounted = new Set(containerVolumeNames(engineConfig))
  for (const name of names)
    if (!mounted.has(name))
      throw new StatusError(
        'InvalidArgument',
        `label ${EXCLUSIVE_LABEL}: the container does not mount volume ${name || '""'}`,
      )
}
