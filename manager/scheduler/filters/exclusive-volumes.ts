import type { Task } from '../../../proto/index.ts'
import { outlivesLease } from '../../../services/data/fencing.ts'
import { engineProblem } from '../../../services/node/node.ts'
import { taskName } from '../../../services/task/task.ts'
import { NodeState } from '../../../proto/index.ts'
import { mayShareVolumes, mayUseVolumes } from '../../data/volumes/exclusive.ts'
import type { ClusterView } from '../cluster-view.ts'
import { type Filter, rejecting } from './filter.ts'
import { unfencedStorage, hasWritableMount } from '../../data/unfenced.ts'

/** Keeps a task pending while a task that it does not replace uses one of its exclusive volumes. */
export function exclusiveVolumeFilter(task: Task, view: ClusterView): Filter | undefined {
  for (const { volume, taskId } of view.exclusiveVolumes.conflicts(task)) {
    const rival = view.task(taskId)
    const node = view.nodeOf(taskId) ?? view.nodes.get(rival?.nodeId ?? '')?.node
    if (!rival || !mayUseVolumes(rival, node)) continue
    const reason = `exclusive volume ${volume} ${useOf(taskName(rival), node, view)}`
    if (!mayShareVolumes(task, rival, node)) return rejecting('exclusive-volume', reason)
  }
  return undefined
}

/** Keeps a task pending while its predecessor on a DOWN node may write to network storage. */
export function unfencedWriterFilter(task: Task, view: ClusterView): Filter | undefined {
  if (!hasWritableMount(task)) return undefined
  for (const { task: other } of view.slots.others(task)) {
    const storage = unfencedStorage(other, view.nodes.get(other.nodeId)?.node, {
      hasReplicas: view.replicated.has(task.serviceId),
      volume: name => view.volumes.volume(name),
      copies: path => view.paths.copies(path),
    })
    if (storage === undefined) continue
    const host = view.referenceTo(other.nodeId)
    return rejecting(
      'exclusive-volume',
      `${taskName(other)} may still be writing to ${storage} on ${host}, which is down, and only the writer of an exclusive volume is replaced automatically; make sure that the host is off, and remove the node: skein node rm ${host}`,
    )
  }
  return undefined
}

function useOf(task: string, node: ReturnType<ClusterView['nodeOf']>, view: ClusterView): string {
  const host = node?.description?.hostname || (node?.id ?? '')
  if (node?.status?.state !== NodeState.DOWN) return `is in use by ${task} on ${host}`
  if (outlivesLease(node))
    return `may still be in use by ${task} on ${host}, where the Skein daemon has stopped or has no fencing watchdog; start the daemon, or remove the node: skein node rm ${view.referenceTo(node.id)}`
  if (engineProblem(node) !== undefined)
    return `may still be in use by ${task} on ${host}, whose engine was not responding when the node was lost; make sure that the host is off, and remove the node: skein node rm ${view.referenceTo(node.id)}`
  return `may still be in use by ${task} on ${host}, which is down; that task will stop within a minute`
}
