// Replicas on one node share its volumes and paths. That suits uploads, but corrupts a database.
import type { Task } from '../../../../proto/index.ts'
import { volumeOfMount } from '../../../../services/model/bound-volume.ts'
import { commonDatabaseMount } from '../../../../services/model/databases.ts'
import { dataSlotName, isActive, isJobTask } from '../../../../services/model/task.ts'
import { isOfService } from '../../../data/volumes/home.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { Filter } from './filter.ts'

/** Rejects the nodes that another slot uses, unless the task's slot already uses them too. */
export function databaseReplicaFilter(task: Task, view: ClusterView): Filter | undefined {
  const mount = commonDatabaseMount(task)
  if (!mount || isJobTask(task) || task.slot === 0 || task.awaitsMove !== '') return undefined
  const own = dataSlotName(task)
  const copies = view.volumes.volume(volumeOfMount(mount)?.name ?? '')?.copies ?? []
  return {
    name: 'database-replica',
    check({ node, occupants }) {
      const slots = [
        ...copies.filter(copy => copy.nodeId === node.id && !copy.unclaimed).map(it => it.owner),
        ...occupants
          .filter(other => other.task.serviceId === task.serviceId && isActive(other.task))
          .map(other => dataSlotName(other.task)),
      ].filter(slot => isOfService(slot, own))
      if (slots.length === 0 || slots.includes(own)) return undefined
      return `${slots[0]} has its database in ${mount.source} on this node`
    },
    explain: () =>
      `two replicas would write to one database in ${mount.source}; scale down, add a node, or give each replica its own volume with per_slot`,
  }
}
