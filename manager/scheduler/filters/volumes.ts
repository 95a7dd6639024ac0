import { FixKind, NodeState, type Task, type Volume } from '../../../proto/index.ts'
import type { DataClaim } from '../../../services/data/claims.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { fixCommand, fixStep } from '../../../services/status/fix-steps.ts'
import { duplicateHostnameHint, isLostNode } from '../../../services/node/node.ts'
import { failoverWait } from '../../../services/backup/failover-wait.ts'
import { dataSlotName } from '../../../services/task/task.ts'
import { waitText } from '../../../services/wait/wait.ts'
import { nodeStateName } from '../../../services/kinds/enum-names.ts'
import { satisfies } from '../../../services/task/constraints.ts'
import {
  type VolumeHome,
  isHeldForBackup,
  isHeldForRollback,
  isOfService,
  blockingMove,
} from '../../data/volumes/home.ts'
import { lastBackupMs, restoreCommand } from '../../data/volumes/restore/lost-home.ts'
import { blocksTasks, hasWrongDataOn, isOutOfService } from '../../data/volumes/restore/state.ts'
import { isDataGivenUp } from '../../data/slot-data.ts'
import { writtenVolumes } from '../../../services/task/shutdown.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { Filter } from './filter.ts'
import { replaceAdvice } from '../../../services/data/missing-data.ts'
import { otherCopyAdvice } from '../../data/volumes/other-copies.ts'

/**
 * Accepts only nodes that hold the data of the task's volumes. If no such node is available, the
 * task stays pending: it never starts with an empty volume unless the user has requested that.
 */
export function volumeFilter(task: Task, view: ClusterView): Filter | undefined {
  const restrictions = mountedVolumes(task).flatMap(mounted => [
    restrictionFor(task, mounted, view),
    siblingRestriction(task, mounted, view),
  ])
  const binding = restrictions.filter(({ rejects }) => rejects !== undefined)
  const [first] = binding
  if (!first) return undefined
  return {
    name: 'volume',
    check(info) {
      for (const { rejects } of binding) {
        const reason = rejects?.(info.node.id)
        if (reason !== undefined) return reason
      }
      return undefined
    },
    explain: () => (binding.find(({ isStuck }) => isStuck) ?? first).summary,
    everywhere: true,
  }
}

/**
 * Returns the nodes to try first, because they hold data that the task prefers but does not
 * require.
 */
export function preferredNodes(task: Task, view: ClusterView): readonly string[] {
  return mountedVolumes(task).flatMap(mounted => {
    const { nodeIds, preferred = [] } = view.volumes.home(task, mounted)
    return [...nodeIds, ...preferred]
  })
}

/** Returns the nodes between whose copies of a volume the user must choose, if there are any. */
export function conflictingCopies(
  task: Task,
  mounted: DataClaim,
  view: ClusterView,
): readonly string[] {
  const home = view.volumes.home(task, mounted)
  const nodeIds = home.isUnsettled ? candidates(task, home, view) : []
  return nodeIds.length > 1 ? nodeIds : []
}

interface VolumeRestriction {
  /**
   * Returns the reason why this volume prevents the task from running on a node. Undefined if the
   * volume does not restrict placement.
   */
  readonly rejects?: (nodeId: string) => string | undefined
  readonly summary: string
  /** Whether this volume currently rules out every node for the task. */
  readonly isStuck?: boolean
}

function restrictionFor(task: Task, mounted: DataClaim, view: ClusterView): VolumeRestriction {
  const volume = view.volumes.volume(mounted.name)
  const home = view.volumes.home(task, mounted, volume)
  const nodeIds = mounted.isRequired ? candidates(task, home, view) : []
  const { move } = volume ?? {}
  if (isHeldForBackup(volume)) {
    const summary = `volume ${mounted.name} is being backed up`
    return { rejects: () => summary, summary, isStuck: true }
  }
  if (isHeldForRollback(volume)) {
    const step = volume?.restoringStack
      ? `restoring a checkpoint of stack ${volume.restoringStack}`
      : volume?.seed?.problem || 'restoring the files'
    const summary = `volume ${mounted.name} is being rolled back (${step})`
    return { rejects: () => summary, summary, isStuck: true }
  }
  if (nodeIds.length === 0 && !move && !volume?.leftovers.some(blocksTasks)) return { summary: '' }
  const moving = (nodeId: string): string | undefined => {
    if (hasWrongDataOn(volume, nodeId))
      return `volume ${mounted.name} is waiting for ${hostname(view, nodeId)} to clean up after a restore`
    const way = blockingMove(move, nodeId)
    const how = move?.restore ? 'restored on' : 'moved to'
    return way && `volume ${mounted.name} is being ${how} ${hostname(view, way.toNodeId)}`
  }
  if (home.isUnsettled && nodeIds.length > 1) {
    const summary = unsettled(mounted.name, nodeIds, view)
    return { rejects: () => summary, summary, isStuck: true }
  }
  const where = nodeIds.length > 0 ? describeLocation(mounted, home, nodeIds, view) : ''
  const held = nodeIds.map(moving)
  const isHeld = held.length > 0 && held.every(reason => reason !== undefined)
  return {
    rejects: nodeId => (nodeIds.length > 0 && !nodeIds.includes(nodeId) ? where : moving(nodeId)),
    summary:
      (isHeld ? held[0] : undefined) ??
      ((where &&
        where + remedy(volume, nodeIds, view) + lastResort(task, mounted, nodeIds, view)) ||
        (move ? (moving(move.toNodeId) ?? '') : '')),
    isStuck: isHeld,
  }
}

/** A replica that gives up a copy of its own must not become the second writer of another's. */
function siblingRestriction(
  task: Task,
  { name, isRequired }: DataClaim,
  view: ClusterView,
): VolumeRestriction {
  const copies = isRequired ? [] : (view.volumes.volume(name)?.copies ?? [])
  const owner = dataSlotName(task)
  const own = copies.find(copy => copy.owner === owner)
  if (!own || !isDataGivenUp(view.nodes.get(own.nodeId)?.node, task)) return { summary: '' }
  const taken = new Set(
    copies.flatMap(copy => (copy !== own && isOfService(copy.owner, owner) ? copy.nodeId : [])),
  )
  if (taken.size === 0 || taken.has(own.nodeId) || writtenVolumes(task).length === 0)
    return { summary: '' }
  const reason = `another replica's copy of volume ${name} is on this node`
  return {
    rejects: nodeId => (taken.has(nodeId) ? reason : undefined),
    summary: `the task needs a node without another replica's copy of volume ${name}`,
  }
}

/**
 * If several nodes have conflicting copies of the data, the task's constraints select the intended
 * copy.
 */
function candidates(task: Task, home: VolumeHome, view: ClusterView): readonly string[] {
  const texts = task.spec?.placement?.constraints ?? []
  if (!home.isUnsettled || texts.length === 0) return home.nodeIds
  const named = home.nodeIds.filter(id => {
    const info = view.nodes.get(id)
    return info !== undefined && satisfies(texts, info.node)
  })
  return named.length === 0 ? home.nodeIds : named
}

function unsettled(name: string, nodeIds: readonly string[], view: ClusterView): string {
  const hosts = nodeIds.map(id => view.referenceTo(id)).toSorted()
  // Only the user knows which copy is current.
  const step = fixStep(FixKind.FIX_SETTLE_VOLUME, { volume: name, nodeName: 'NODE' })
  return `volume ${name} has data on ${hosts.join(' and ')}; choose the copy to use: ${fixCommand([step])}`
}

function describeLocation(
  { name }: DataClaim,
  { owner = '' }: VolumeHome,
  nodeIds: readonly string[],
  view: ClusterView,
): string {
  const [only = ''] = nodeIds
  const what = owner === '' ? `volume ${name}` : `volume ${name} of ${owner}`
  if (nodeIds.length > 1)
    return `${what} is on nodes ${nodeIds.map(id => hostname(view, id)).join(', ')}`
  const info = view.nodes.get(only)
  const state = info?.node.status?.state ?? NodeState.UNKNOWN
  if (!info)
    return `${what} is on node ${only}, which has been removed${failoverNote(view.volumes.volume(name))}`
  if (info.isReady) return `${what} is on node ${info.hostname}`
  const nodes = Array.from(view.nodes.values(), ({ node }) => node)
  const word = state === NodeState.NODE_READY ? 'not available' : nodeStateName(state)
  const note = isOutOfService(info.node) ? failoverNote(view.volumes.volume(name)) : ''
  return `${what} is on node ${info.hostname}, which is ${word}${duplicateHostnameHint(info.node, nodes)}${note}`
}

function failoverNote(volume: Volume | undefined): string {
  const wait = failoverWait(volume)
  return wait ? `; ${waitText(wait)}` : ''
}

/**
 * Suggests how to fix the problem. The message is stored in the task, so it includes the backup's
 * timestamp rather than its age.
 */
function remedy(volume: Volume | undefined, nodeIds: readonly string[], view: ClusterView): string {
  const home = view.nodes.get(nodeIds[0] ?? '')?.node
  if (!volume || nodeIds.length > 1 || !isLostNode(home)) return ''
  if (volume.move?.restore)
    return `; it is being restored on ${hostname(view, volume.move.toNodeId)}`
  const nodes = Array.from(view.nodes.values(), ({ node }) => node)
  const advice = otherCopyAdvice(volume, nodes)
  const other = advice && `; ${advice}`
  // failoverNote() already tells the user how to fix the problem.
  if (volume.failover) return other
  const atMs = lastBackupMs(volume)
  if (atMs === 0) return other
  const time = `${new Date(atMs).toISOString().slice(0, 19)}Z`
  return `${other}; to restore the backup from ${time}, run: ${restoreCommand(volume, home)}`
}

function lastResort(
  task: Task,
  mounted: DataClaim,
  nodeIds: readonly string[],
  view: ClusterView,
): string {
  if (!nodeIds.every(id => isLostNode(view.nodes.get(id)?.node))) return ''
  const { move, failover } = view.volumes.volume(mounted.name) ?? {}
  if (move || failover || !view.volumes.isPrivate(task, mounted)) return ''
  return `; ${replaceAdvice(dataSlotName(task))}`
}

function hostname(view: ClusterView, nodeId: string): string {
  return view.nodes.get(nodeId)?.hostname ?? nodeId
}
