import { FixKind, type Task } from '../../../proto/index.ts'
import { dataVolumeNames } from '../../../services/data/selections.ts'
import { fixCommand, fixStep } from '../../../services/status/fix-steps.ts'
import { INVENTORY_WAIT_MS, unconfirmedHome } from '../../../services/data/restored-copy.ts'
import { isPerNode } from '../../../services/task/task.ts'
import type { ClusterView } from '../cluster-view.ts'
import { type Filter, rejecting } from './filter.ts'
import { hasExclusiveVolume } from '../../../services/data/fencing.ts'
import { singleWriterStorage } from '../../data/unfenced.ts'

/**
 * After a cluster restore, holds a task back while another node may have newer data. It rejects
 * every node, because a task that only prefers its data would otherwise start empty elsewhere.
 */
export function restoredCopyFilter(task: Task, view: ClusterView): Filter | undefined {
  if (view.restoredAtMs === 0) return undefined
  const [reason] = dataVolumeNames(task).flatMap(name => reasonToWait(task, name, view) ?? [])
  if (!reason) return undefined
  return rejecting('missing-data', reason)
}

/** After a cluster restore, any surviving node may run a writer that the managers do not have. */
export function restoredWriterFilter(task: Task, view: ClusterView): Filter | undefined {
  const isExclusive = hasExclusiveVolume(task)
  if (view.restoredAtMs === 0 || (isPerNode(task) && !isExclusive)) return undefined
  const other = [...view.nodes.values()].find(({ node }) => node.lostChanges?.mayWrite)
  if (!other) return undefined
  const storage = singleWriterStorage(task, new Set(view.nodes.keys()), {
    hasReplicas: !isExclusive && view.replicated.has(task.serviceId),
    volume: name => view.volumes.volume(name),
    copies: path => view.paths.copies(path),
  })
  if (storage === undefined) return undefined
  const host = view.referenceTo(other.node.id)
  return rejecting(
    'exclusive-volume',
    `a container on ${host} that is newer than the restored backup may be writing to ${storage}; waiting until that node has connected and stopped such containers (see skein status); if its host is off, run: skein node rm ${host}`,
  )
}

function reasonToWait(task: Task, name: string, view: ClusterView): string | undefined {
  const volume = view.volumes.volume(name)
  const home = volume && unconfirmedHome(volume, view.restoredAtMs)
  // Other filters decide about data that is unavailable or missing.
  if (!home || !view.nodes.get(home)?.isReady) return undefined
  if (volume.marks.some(({ nodeId, missing }) => nodeId === home && missing)) return undefined
  if (isPerNode(task) && task.nodeId !== home) return undefined
  const host = view.referenceTo(home)
  const settle = (nodeName: string): string =>
    fixCommand([fixStep(FixKind.FIX_SETTLE_VOLUME, { volume: name, nodeName })])
  const others = volume.copies
    .filter(({ unclaimed, nodeId }) => unclaimed && view.nodes.has(nodeId))
    .map(({ nodeId }) => view.referenceTo(nodeId))
  if (others.length > 0)
    return `volume ${name} was on ${host} when the cluster was backed up, but may have newer data on ${others.join(' or ')}; choose the copy to use: ${settle('NODE')}`
  if (!volume.awaitsInventory) return undefined
  return `waiting up to ${INVENTORY_WAIT_MS / 60_000} minutes for the other nodes (longer if skein status shows a held node), because volume ${name} may have moved since the cluster was backed up; if it has not, run: ${settle(host)}`
}
