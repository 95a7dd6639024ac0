import {
  v1,
  type Task,
  type Volume,
  type VolumeCopy,
  type VolumeSpec,
} from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import type { DataClaim } from '../../../services/data/claims.ts'
import { anonymousVolumes, mountedVolumes } from '../../../services/data/selections.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { ownerOf, ownerOfMounted } from '../../state/owner.ts'
import { boundDirectory } from '../../../services/data/bound-volume.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import {
  copiesAfter,
  isHeldForBackup,
  isHeldForRollback,
  blockingMove,
  isSlotDataHeld,
  ownerOn,
} from './home.ts'
import { hasWrongDataOn } from './restore/state.ts'
import type { VolumeIndex } from './volume-index.ts'
import { withCopiesReplaced } from './identity.ts'
import { dataSlotName, isDesired, taskName } from '../../../services/task/task.ts'
import { withSupersededCopy } from './superseded.ts'
import { tasksUsing } from './users.ts'

export interface RecordDeps {
  readonly volumes: VolumeIndex
  newId(): string
  /** Wall-clock time in Unix milliseconds. */
  readonly nowMs: number
}

/**
 * Whether the task's volumes still allow it to run on the node. Their data may have moved since the
 * scheduler chose the node.
 */
export function volumesAllow(
  tx: ReadTx,
  task: Task,
  nodeId: string,
  volumes: VolumeIndex,
): boolean {
  const anonymous = anonymousVolumes(task).flatMap(({ name }) => tx.byName('volume', name))
  if (task.awaitsMove === '' && anonymous.some(each => isSlotDataHeld(each, nodeId))) return false
  return mountedVolumes(task).every(mounted => {
    const [volume] = tx.byName('volume', mounted.name)
    const { nodeIds } = volumes.home(task, mounted, volume)
    const isThere = !mounted.isRequired || nodeIds.length === 0 || nodeIds.includes(nodeId)
    if (hasWrongDataOn(volume, nodeId)) return false
    if (isHeldForRollback(volume)) return false
    return isThere && !blockingMove(volume?.move, nodeId) && !isHeldForBackup(volume)
  })
}

/**
 * Returns the specs that the task's volumes were created with, for mounts that specify no settings
 * of their own. The node uses these specs to create the volumes.
 */
export function createdVolumes(tx: ReadTx, task: Task): VolumeSpec[] {
  return mountedVolumes(task)
    .filter(mounted => !isDescribed(specOf(mounted)))
    .flatMap(({ name }) => {
      const [volume] = tx.byName('volume', name)
      const spec = boundDirectory(volume) ? undefined : volume?.spec
      return spec && isDescribed(spec) ? [spec] : []
    })
}

function specOf({ name, mount }: DataClaim): VolumeSpec {
  const annotations = { name, labels: mount.volumeLabels }
  return { annotations, driver: mount.volumeDriver, options: mount.volumeOptions }
}

function isDescribed({ annotations, driver, options }: VolumeSpec): boolean {
  const labels = annotations?.labels ?? {}
  return driver !== '' || Object.keys(options).length > 0 || Object.keys(labels).length > 0
}

/**
 * Records the locations of the task's volumes, in the transaction that assigns the task to its
 * node.
 */
export function recordVolumes(tx: Tx, task: Task, deps: RecordDeps): void {
  const { volumes, nowMs } = deps
  for (const mounted of mountedVolumes(task)) {
    const [volume] = tx.byName('volume', mounted.name)
    const owner = ownerOn(task.nodeId, volumes.home(task, mounted, volume), dataSlotName(task))
    const before = volume?.copies ?? []
    const copies = copiesAfter(before, { owner }, task.nodeId, nowMs)
    if (copies === before) continue
    const firstUsedAtMs = volume?.firstUsedAtMs || nowMs
    if (volume) {
      let after = { ...withCopiesReplaced(volume, copies, deps), firstUsedAtMs }
      for (const nodeId of abandonedNodeIds(tx, task, volume, copies))
        after = withSupersededCopy(tx, after, { nodeId, moveId: deps.newId(), sinceMs: nowMs })
      tx.update('volume', after)
    } else
      tx.create(
        'volume',
        withOwner(tx, task, newVolume(mounted, deps.newId(), copies, firstUsedAtMs)),
      )
  }
}

/** Returns the nodes whose copy nothing uses once the task has left it, as `preferred` allows. */
function abandonedNodeIds(
  tx: ReadTx,
  task: Task,
  volume: Volume,
  copies: readonly VolumeCopy[],
): readonly string[] {
  const isOtherUser = (other: Task): boolean =>
    isDesired(other) && taskName(other) !== taskName(task)
  return volume.copies
    .map(({ nodeId }) => nodeId)
    .filter(id => tx.get('node', id) && !copies.some(({ nodeId }) => nodeId === id))
    .filter(id => !tasksUsing(tx, specName(volume.spec), id).some(isOtherUser))
}

/**
 * Assigns an empty volume to a node before any task mounts it. All tasks share this copy. A volume
 * that already has a node is left unchanged.
 * @returns the ID of the node that has the volume's data
 */
export function homeVolume(
  tx: Tx,
  spec: VolumeSpec,
  nodeId: string,
  { id, nowMs }: { readonly id: string; readonly nowMs: number },
): string {
  const [volume] = tx.byName('volume', specName(spec))
  const known = volume?.copies.find(copy => !copy.unclaimed) ?? volume?.copies[0]
  if (known) return known.nodeId
  const home = { copies: [{ nodeId, owner: '', usedAtMs: nowMs, unclaimed: false }] }
  if (volume) tx.update('volume', { ...volume, ...home, firstUsedAtMs: nowMs })
  else tx.create('volume', { ...make(v1.Volume, { id, spec }), ...home, firstUsedAtMs: nowMs })
  return nodeId
}

/** Builds the record of a global service's volume, whose copies on the nodes are not listed. */
export function volumeWithoutCopies(
  tx: ReadTx,
  task: Task,
  mounted: DataClaim,
  id: string,
): Volume {
  return withOwner(tx, task, newVolume(mounted, id, [], 0))
}

function newVolume(
  mounted: DataClaim,
  id: string,
  copies: readonly VolumeCopy[],
  firstUsedAtMs: number,
): Volume {
  const spec = specOf(mounted)
  return { ...make(v1.Volume, { id, spec }), copies: [...copies], firstUsedAtMs }
}

function withOwner(tx: ReadTx, task: Task, volume: Volume): Volume {
  const owner = ownerOfMounted(volume.spec?.annotations ?? null, ownerOf(tx, 'task', task))
  return { ...volume, owner }
}
