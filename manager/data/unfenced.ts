// A node that is DOWN may still reach network storage, and no fence stops an ordinary task there.
// @see docs/design/volumes.md#location
import {
  type Node,
  NodeState,
  type PathCopy,
  type Service,
  type Task,
  TaskState,
  v1,
  type Volume,
} from '../../proto/index.ts'
import { claimsOfSpec, isDeclaredVolume, variesWith } from '../../services/data/claims.ts'
import { mayWriteTo, pathsOfTask } from '../../services/data/selections.ts'
import { claimsOf } from '../../services/data/task-claims.ts'
import { hasExclusiveVolume } from '../../services/data/fencing.ts'
import { maxReplicas } from '../../services/service/service.ts'
import { holdsResources, isPerNode, observedState } from '../../services/task/task.ts'
import { isRemote } from '../../services/data/volume-driver.ts'
import type { ReadTx } from '../state/store/types.ts'
import { firstTask } from './paths/advice.ts'
import { mayUseVolumes } from './volumes/exclusive.ts'

export const UNFENCED_REMEDY =
  'for automatic replacement, use a volume with exclusive: true, or set locality: preferred if two writers are safe'

export interface StorageFacts {
  /** Whether the task's service declares several replicas, and thereby several writers. */
  readonly hasReplicas: boolean
  volume(name: string): Volume | undefined
  copies(path: string): readonly PathCopy[]
}

export function isUnfencedWriter(tx: ReadTx, task: Task): boolean {
  const facts = storedFacts(tx, tx.get('service', task.serviceId))
  return unfencedStorage(task, tx.get('node', task.nodeId), facts) !== undefined
}

/** Whether giving up a task on a DOWN node could let a second writer start. */
export function mayStillWrite(tx: ReadTx, task: Task): boolean {
  if (hasExclusiveVolume(task)) return mayUseVolumes(task, tx.get('node', task.nodeId))
  return tx.get('service', task.serviceId) !== undefined && isUnfencedWriter(tx, task)
}

/** @param nodes those that may run the service */
export function unfencedWarnings(
  tx: ReadTx,
  service: Service,
  nodes: readonly Node[],
): readonly string[] {
  if (service.spec?.mode !== 'replicated' || nodes.length < 2) return []
  const nodeIds = new Set(nodes.map(({ id }) => id))
  const storage = solelyWritten(firstTask(service.spec), nodeIds, storedFacts(tx, service))
  if (storage === undefined) return []
  return [
    `a task is not replaced if its node is lost, because it may still be writing to ${storage}; ${UNFENCED_REMEDY}`,
  ]
}

function storedFacts(tx: ReadTx, service: Service | undefined): StorageFacts {
  return {
    hasReplicas: hasReplicas(service),
    volume: name => tx.byName('volume', name)[0],
    copies: path => tx.get('path', path)?.copies ?? [],
  }
}

export function hasReplicas(service: Service | undefined): boolean {
  return ((service?.spec && maxReplicas(service.spec)) ?? 1) > 1
}

export function hasWritableMount({ spec }: Task): boolean {
  return claimsOfSpec(spec).some(({ kind, writes }) => kind !== 'anonymous' && writes)
}

export function mountsRemoteVolume({ spec }: Task): boolean {
  return claimsOfSpec(spec).some(claim => claim.isRemote)
}

/** Returns the network storage that a replacement would share with this task on a DOWN node. */
export function unfencedStorage(
  task: Task,
  node: Node | undefined,
  facts: StorageFacts,
): string | undefined {
  if (node?.status?.state !== NodeState.DOWN || !mayHaveStarted(task)) return undefined
  return solelyWritten(task, new Set([node.id]), facts)
}

function solelyWritten(
  task: Task,
  nodeIds: ReadonlySet<string>,
  facts: StorageFacts,
): string | undefined {
  if (hasExclusiveVolume(task) || isPerNode(task)) return undefined
  return singleWriterStorage(task, nodeIds, facts)
}

/** Returns network storage that the task writes to, and does not share with other replicas. */
export function singleWriterStorage(
  task: Task,
  nodeIds: ReadonlySet<string>,
  facts: StorageFacts,
): string | undefined {
  const volumes = claimsOf(task).filter(claim => isDeclaredVolume(claim) && claim.isRequired)
  const remote = volumes.filter(claim => {
    const spec = facts.volume(claim.name)?.spec
    return claim.isRemote || isRemote(spec?.driver ?? '', spec?.options ?? {})
  })
  // A local volume leaves the node only after a fence, or a confirmation that the host is off.
  if (remote.length < volumes.length) return undefined
  // A copy with an identity is a directory that several nodes on one machine share.
  const isShare = ({ nodeId, state, identity }: PathCopy): boolean =>
    nodeIds.has(nodeId) && state === v1.PathCopy.State.NETWORK && identity === ''
  const written = [
    ...remote.map(({ name }) => name).filter(name => mayWriteTo(task, name)),
    ...pathsOfTask(task)
      .filter(
        ({ path, writes, isOptional }) => writes && !isOptional && facts.copies(path).some(isShare),
      )
      .map(({ path }) => path),
  ]
  const perSlot = claimsOf(task).filter(claim => variesWith(claim, '.Task.Slot'))
  return written.find(
    source => !facts.hasReplicas || perSlot.some(({ name, path }) => source === (name || path)),
  )
}

function mayHaveStarted(task: Task): boolean {
  const isUntried = task.desiredState === TaskState.READY || task.desiredState === TaskState.REMOVE
  return holdsResources(task) && !(isUntried && observedState(task) <= TaskState.READY)
}
