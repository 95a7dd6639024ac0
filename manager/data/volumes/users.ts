// Finds the tasks that mount a volume. The result is checked before the volume is moved or removed,
// and is shown to users.
import type { Node, Task } from '../../../proto/index.ts'
import { groupByEach, memoized } from '../../../runtime/collections.ts'
import { isDeclaredVolume } from '../../../services/data/claims.ts'
import { mountedVolumes, serviceVolumes } from '../../../services/data/selections.ts'
import { claimsOf } from '../../../services/data/task-claims.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { isStandalone, isTerminal, observedState, taskName } from '../../../services/task/task.ts'
import { hasFallenBack } from '../../../services/release/working-revision.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** Returns the non-terminated tasks that use the node's copy of the volume. */
export function tasksUsing(tx: ReadTx, volume: string, nodeId: string): readonly Task[] {
  return tasksUsingAny(tx, [volume], nodeId)
}

/** Like tasksUsing(), but for several volumes. */
export function tasksUsingAny(
  tx: ReadTx,
  volumes: readonly string[],
  nodeId: string,
): readonly Task[] {
  return tasksThatUsed(tx, volumes, nodeId).filter(isLive)
}

/** Like tasksUsingAny(), but includes tasks that have terminated. */
export function tasksThatUsed(
  tx: ReadTx,
  volumes: readonly string[],
  nodeId: string,
): readonly Task[] {
  const [tasks, node] = [tx.tasksOnNode(nodeId), tx.get('node', nodeId)]
  const byVolume = (node ? usersOnNode(node) : usersWithoutNode)(tasks)
  const groups = volumes.map(name => byVolume.get(name) ?? [])
  if (groups.length === 1) return groups.flat()
  const users = new Set(groups.flat())
  return tasks.filter(task => users.has(task))
}

/** Indexes a node's tasks by volume. The store returns the same list until one of them changes. */
const usersIndex = (node?: Node): ((tasks: readonly Task[]) => ReadonlyMap<string, Task[]>) =>
  memoized(tasks => groupByEach(tasks, task => namesOf(task, node)))
const usersOnNode = memoized<Node, ReturnType<typeof usersIndex>>(usersIndex)
const usersWithoutNode = usersIndex()

/** Whether the node holds data for a volume that the task mounts. */
export function hasDataOn(tx: ReadTx, task: Task, nodeId: string): boolean {
  return mountedVolumes(task).some(({ name }) => {
    const copies = tx.byName('volume', name)[0]?.copies ?? []
    return copies.some(copy => copy.nodeId === nodeId)
  })
}

/** Names of the services, tasks and containers that mount a volume. */
export interface VolumeUse {
  readonly services: Set<string>
  /**
   * Tasks that still mount the volume although their service was removed or no longer mounts it.
   */
  readonly tasks: Set<string>
  readonly containers: Set<string>
  readonly nodeIds: Set<string>
}

/** Returns the services, tasks and containers that use each volume, by volume name. */
export function volumeUses(tx: ReadTx): ReadonlyMap<string, VolumeUse> {
  const uses = new Map<string, VolumeUse>()
  const of = (volume: string): VolumeUse => {
    const known = uses.get(volume)
    if (known) return known
    const use = {
      services: new Set<string>(),
      tasks: new Set<string>(),
      containers: new Set<string>(),
      nodeIds: new Set<string>(),
    }
    uses.set(volume, use)
    return use
  }
  for (const service of tx.list('service'))
    for (const spec of [service.spec, hasFallenBack(service) ? service.workingSpec : null])
      for (const volume of serviceVolumes(spec))
        of(volume).services.add(specName(spec) || service.id)
  for (const task of tx.list('task'))
    if (isLive(task))
      for (const volume of namesOf(task, tx.get('node', task.nodeId))) {
        const use = of(volume)
        if (task.nodeId !== '' && task.awaitsMove === '') use.nodeIds.add(task.nodeId)
        if (isStandalone(task)) use.containers.add(taskName(task))
        else if (!use.services.has(task.serviceName)) use.tasks.add(taskName(task))
      }
    // Only the tasks of a stopped service show the names of its per-slot and per-node volumes.
    else if (task.leaving?.suspended && tx.get('service', task.serviceId)?.stopped)
      for (const volume of namesOf(task, tx.get('node', task.nodeId)))
        of(volume).services.add(task.serviceName)
  // The engine removes a job's output only after the finished task's container.
  for (const task of tx.list('task'))
    for (const volume of Object.values(task.status?.anonymousVolumes?.output?.names ?? {}))
      of(volume).containers.add(taskName(task))
  return uses
}

const isLive = (task: Task): boolean => !isTerminal(observedState(task))

/**
 * Returns the names of the volumes that the task mounts on its node, including sources with node
 * templates and volumes whose data has not arrived yet.
 */
function namesOf(task: Task, node: Node | undefined): readonly string[] {
  // The managers do not track a container's anonymous volumes.
  const claims = task.engine ? claimsOf(task).filter(isDeclaredVolume) : claimsOf(task, node)
  return claims.flatMap(({ name, isFixed }) => (name !== '' && (node || isFixed) ? name : []))
}
