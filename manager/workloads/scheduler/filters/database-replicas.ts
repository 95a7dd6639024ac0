// Replicas on one node share its volumes and paths. That suits uploads, but corrupts a database,
// and contradicts `shared: false`.
import type { Task } from '../../../../proto/index.ts'
import { volumeOfMount } from '../../../../services/model/bound-volume.ts'
import {
  commonDatabaseMount,
  type DataRecords,
  isPerTask,
} from '../../../../services/model/databases.ts'
import { normalPath } from '../../../../services/model/host-path.ts'
import { dataSlotName, isActive, isJobTask } from '../../../../services/model/task.ts'
import { isOfService } from '../../../data/volumes/home.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { Filter } from './filter.ts'

/** Rejects the nodes that another slot uses, unless the task's slot already uses them too. */
export function databaseReplicaFilter(task: Task, view: ClusterView): Filter | undefined {
  const mounts = task.spec?.container?.mounts ?? []
  if (mounts.length === 0 || isJobTask(task) || task.slot === 0 || task.awaitsMove !== '')
    return undefined
  const declared = mounts.find(each => each.volumeShared === false && !isPerTask(each))
  const mount = declared ?? commonDatabaseMount(task.spec, recordsOf(task, view))
  if (!mount) return undefined
  const own = dataSlotName(task)
  const copies = view.volumes.volume(volumeOfMount(mount)?.name ?? '')?.copies ?? []
  return {
    name: 'database-replica',
    check({ node, occupants }) {
      const owners = copies
        .filter(copy => copy.nodeId === node.id && !copy.unclaimed && isOfService(copy.owner, own))
        .map(({ owner }) => owner)
      const running = occupants
        .filter(other => other.task.serviceId === task.serviceId && isActive(other.task))
        .map(other => dataSlotName(other.task))
      // A replica that shared this copy before the declaration must leave it to its owner.
      const slots = declared && owners.length > 0 ? owners : [...owners, ...running]
      if (slots.length === 0 || slots.includes(own)) return undefined
      return `${slots[0]} has its ${declared ? 'copy of' : 'database in'} ${mount.source} on this node`
    },
    explain: () =>
      declared
        ? `volume ${mount.source} is not shared, so each replica needs a node of its own; scale down, add a node, or give each replica its own volume with per_slot`
        : `two replicas would write to one database in ${mount.source}; scale down, give each replica its own data with per_slot or shared: false and another node, or set shared: true if they can share the files`,
  }
}

function recordsOf({ serviceId }: Task, { volumes, paths }: ClusterView): DataRecords {
  return {
    marksOf(mount) {
      const name = volumeOfMount(mount)?.name
      return name ? (volumes.volume(name)?.marks ?? []) : paths.marks(normalPath(mount.source))
    },
    hasOtherUsers: name => volumes.hasOtherUsers(name, serviceId),
  }
}
