// Replicas on one node share its volumes and paths. That suits uploads, but corrupts a database,
// and contradicts `shared: false`.
import type { Mount, Task } from '../../../proto/index.ts'
import { volumeOfMount } from '../../../services/data/bound-volume.ts'
import { hasCrashed } from '../../../services/task/crash.ts'
import {
  commonDatabaseMount,
  type DataRecords,
  hasSoleDatabase,
  isPerTask,
} from '../../../services/data/databases.ts'
import { normalPath } from '../../../services/data/host-path.ts'
import {
  appliedAtMs,
  dataSlotName,
  isActive,
  isJobTask,
  isTerminal,
  observedState,
} from '../../../services/task/task.ts'
import { isOfService } from '../../data/volumes/home.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { Filter } from './filter.ts'

/** A task that stopped this soon after another one's start may only have made way for it. */
const HANDOVER_MS = 60_000

/**
 * Rejects the nodes that another slot uses, unless the task's slot uses them too. A slot that has
 * run beside the others may have a directory of its own, so it returns unless the files show a
 * single database.
 */
export function databaseReplicaFilter(task: Task, view: ClusterView): Filter | undefined {
  const mounts = task.spec?.container?.mounts ?? []
  if (mounts.length === 0 || isJobTask(task) || task.slot === 0 || task.awaitsMove !== '')
    return undefined
  const declared = mounts.find(each => each.volumeShared === false && !isPerTask(each))
  const records = recordsOf(task, view)
  const mount = declared ?? commonDatabaseMount(task.spec, records)
  if (!mount) return undefined
  const mayReturn = !declared && !hasSoleDatabase(mount, records)
  const own = dataSlotName(task)
  const copies = view.volumes.volume(volumeOfMount(mount)?.name ?? '')?.copies ?? []
  return {
    name: 'database-replica',
    check({ node, occupants }) {
      const owners = copies
        .filter(copy => copy.nodeId === node.id && !copy.unclaimed && isOfService(copy.owner, own))
        .map(({ owner }) => owner)
      const siblings = occupants.flatMap(it =>
        it.task.serviceId === task.serviceId ? it.task : [],
      )
      const running = siblings.filter(isActive).map(dataSlotName)
      // A replica that shared this copy before the declaration must leave it to its owner.
      const slots = declared && owners.length > 0 ? owners : [...owners, ...running]
      if (slots.length === 0 || slots.includes(own)) return undefined
      if (mayReturn && hasRunBeside(own, siblings, mount)) return undefined
      return `${slots[0]} has its ${declared ? 'copy of' : 'database in'} ${mount.source} on this node`
    },
    explain: () =>
      declared
        ? `volume ${mount.source} is not shared, so each replica needs a node of its own; scale down, add a node, or give each replica its own volume with per_slot`
        : `two replicas would write to one database in ${mount.source}; scale down, give each replica its own data with per_slot or shared: false and another node, or set shared: true if they can share the files`,
  }
}

/** @param siblings the service's tasks on one node, including those that have ended */
function hasRunBeside(slot: string, siblings: readonly Task[], { source }: Mount): boolean {
  const users = siblings.filter(({ spec }) =>
    spec?.container?.mounts.some(each => each.source === source && !each.readOnly),
  )
  const others = users.filter(each => dataSlotName(each) !== slot)
  return users
    .filter(each => dataSlotName(each) === slot)
    .some(own => others.some(other => hasJoined(own, other) || hasJoined(other, own)))
}

/** Whether `later` started while `earlier` was running, and `earlier` then kept running. */
function hasJoined(later: Task, earlier: Task): boolean {
  const startMs = later.status?.runningAtMs || (hasCrashed(later) ? appliedAtMs(later) : 0)
  const sinceMs = earlier.status?.runningAtMs ?? 0
  if (sinceMs === 0 || startMs < sinceMs) return false
  if (!isTerminal(observedState(earlier))) return isActive(earlier)
  return appliedAtMs(earlier) >= startMs + HANDOVER_MS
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
