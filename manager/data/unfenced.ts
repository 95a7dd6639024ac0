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
  VolumeLocality,
} from '../../proto/index.ts'
import type { RunVolume } from '../../services/docker/containers/run-volumes.ts'
import { volumeOfMount } from '../../services/model/bound-volume.ts'
import { hasExclusiveVolume } from '../../services/model/fencing.ts'
import { normalPath } from '../../services/model/host-path.ts'
import { maxReplicas } from '../../services/model/service.ts'
import { holdsResources, observedState } from '../../services/model/task.ts'
import { isRemote } from '../../services/model/volume-driver.ts'
import type { ReadTx } from '../state/store/types.ts'
import { isPerNode, pathsOfTask } from './paths/task-paths.ts'
import { containerVolumes, expandedMounts, mayWriteTo } from './volumes/mounted.ts'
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
  return spec?.container?.mounts.some(({ source, readOnly }) => source !== '' && !readOnly) ?? false
}

export function mountsRemoteVolume({ spec }: Task): boolean {
  return (
    spec?.container?.mounts.some(each => isRemote(each.volumeDriver, each.volumeOptions)) ?? false
  )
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
  const volumes = requiredVolumes(task)
  const remote = volumes.filter(({ name, driver, options }) => {
    const spec = facts.volume(name)?.spec
    return isRemote(driver, options) || isRemote(spec?.driver ?? '', spec?.options ?? {})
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
  const perSlot = expandedMounts(task).filter((_, at) =>
    task.spec?.container?.mounts[at]?.source.includes('.Task.Slot'),
  )
  return written.find(
    name =>
      !facts.hasReplicas || perSlot.some(({ source }) => normalPath(source) === normalPath(name)),
  )
}

function mayHaveStarted(task: Task): boolean {
  const isUntried = task.desiredState === TaskState.READY || task.desiredState === TaskState.REMOVE
  return holdsResources(task) && !(isUntried && observedState(task) <= TaskState.READY)
}

function requiredVolumes(task: Task): readonly Omit<RunVolume, 'labels'>[] {
  if (task.engine) return containerVolumes(task.engine.config)
  return expandedMounts(task).flatMap(mount => {
    const name = volumeOfMount(mount)?.name
    if (!name || mount.volumeLocality !== VolumeLocality.REQUIRED) return []
    return { name, driver: mount.volumeDriver, options: mount.volumeOptions }
  })
}
