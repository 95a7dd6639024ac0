// Finds the data that a slot has on a node that is down or was removed.
import type { PathCopy, Task, Volume, VolumeCopy } from '../../../proto/index.ts'
import { claimedPaths, mountedVolumes } from '../../../services/data/selections.ts'
import { boundDirectory } from '../../../services/data/bound-volume.ts'
import { type BoundPath, isWithin } from '../../../services/data/host-path.ts'
import { keptVolumesOf } from '../../../services/data/kept-volumes.ts'
import { replaceAdvice } from '../../../services/data/missing-data.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isDesired, taskName } from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isPortable, ownCopy } from '../paths/home.ts'
import { volumeUses } from '../volumes/users.ts'

export interface LostSlotData {
  readonly task: Task
  readonly nodeId: string
  readonly volumes: readonly Volume[]
  readonly paths: readonly BoundPath[]
  /** The mount targets of its anonymous volumes. */
  readonly anonymous: readonly string[]
}

export function lostDataOf(tx: ReadTx, task: Task): LostSlotData | undefined {
  const names = new Set(mountedVolumes(task).map(({ name }) => name))
  const volumes = [...names].flatMap(name => tx.byName('volume', name))
  const paths = claimedPaths(task)
  const kept = keptVolumesOf(tx.get('service', task.serviceId), task)
  const { nodeId } =
    [
      ...volumes.map(volume => slotCopy(volume, task)),
      ...paths.map(({ path }) => pathCopy(tx, path, task)),
      kept,
    ].find(copy => copy && isLostNode(tx.get('node', copy.nodeId))) ?? {}
  if (nodeId === undefined) return undefined
  return {
    task,
    nodeId,
    volumes: volumes.filter(volume => slotCopy(volume, task)?.nodeId === nodeId),
    paths: paths.filter(({ path }) => pathCopy(tx, path, task)?.nodeId === nodeId),
    anonymous: kept?.nodeId === nodeId ? Object.keys(kept.volumes) : [],
  }
}

export function slotCopy({ copies }: Volume, task: Task): VolumeCopy | undefined {
  const claimed = copies.filter(copy => !copy.unclaimed)
  return claimed.find(({ owner }) => owner === taskName(task)) ?? claimed.find(each => !each.owner)
}

function pathCopy(tx: ReadTx, path: string, task: Task): PathCopy | undefined {
  const copy = ownCopy(tx.get('path', path)?.copies ?? [], taskName(task))
  return copy && !isPortable(copy) ? copy : undefined
}

/** Describes a part of the data that does not belong to the slot alone, if there is one. */
export function sharedPart(tx: ReadTx, lost: LostSlotData): string | undefined {
  const { task, nodeId, volumes, paths } = lost
  const replicas = tx
    .tasksOfService(task.serviceId)
    .filter(other => isDesired(other) && other.slot !== task.slot)
  const uses = volumeUses(tx)
  const isCommon = (copy?: VolumeCopy): boolean => copy?.owner === '' && copy.nodeId === nodeId
  for (const volume of volumes) {
    const name = nameOf(volume)
    const { services = [], containers = [] } = uses.get(name) ?? {}
    const usesCopy = (other: Task): boolean =>
      mountedVolumes(other).some(mounted => mounted.name === name) &&
      (slotCopy(volume, other) === slotCopy(volume, task) || isCommon(slotCopy(volume, other)))
    const hasOthers = [...services, ...containers].some(user => user !== task.serviceName)
    if (hasOthers || replicas.some(usesCopy)) return `volume ${name}`
  }
  const own = [taskName(task), ...(replicas.length === 0 ? [task.serviceName] : [])]
  const isShared = (copy: PathCopy): boolean =>
    copy.nodeId === nodeId && copy.users.some(user => !own.includes(user))
  const directories = [
    ...paths.map(({ path }) => path),
    ...volumes.flatMap(volume => boundDirectory(volume) ?? []),
  ]
  const shared = tx
    .list('path')
    .find(({ id, copies }) => directories.some(each => isWithin(id, each)) && copies.some(isShared))
  return shared && `path ${shared.id}`
}

/**
 * Returns the clause that ends a rejection if a slot is waiting for the data on a lost node, or ''.
 * @param id a volume's ID, or a host path
 */
export function lostSlotHint(tx: ReadTx, id: string): string {
  for (const task of tx.list('task')) {
    const lost = task.slot > 0 && task.nodeId === '' && isDesired(task) && lostDataOf(tx, task)
    if (!lost) continue
    const isAffected =
      lost.volumes.some(volume => volume.id === id || boundDirectory(volume) === id) ||
      lost.paths.some(({ path }) => path === id)
    if (isAffected) return sharedPart(tx, lost) ? '' : `; ${replaceAdvice(taskName(task))}`
  }
  return ''
}
