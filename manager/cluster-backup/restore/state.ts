// Turns a backup into the initial state of a new cluster. All objects are retained, but the manager
// and the addresses are new.
import {
  type Cluster,
  type GitLink,
  GitState,
  type Node,
  NodeRole,
  NodeState,
  type RestoreRecord,
  type Task,
  TaskState,
  v1,
  type Volume,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { withDelayedBackup, withLatestSnapshots, withRestoreRecord } from './backups.ts'
import {
  type StoreState,
  encodeSnapshot,
  capture,
  decodeSnapshot,
} from '../../state/store/snapshot.ts'
import { withoutRestoreHold } from '../../../services/node/restore-hold.ts'
import {
  holdsResources,
  isJobTask,
  isStandalone,
  observedState,
} from '../../../services/task/task.ts'
import { writesData } from '../../../services/data/written-data.ts'
import { stopTask } from '../../gate/stop.ts'

/** Why the Git links of a restored cluster are paused. */
export const RESTORED = 'the cluster was restored from a backup'

/** A backup's decoded state with its cluster object. */
export interface RestorableState extends StoreState {
  readonly cluster: Cluster
}

/**
 * @throws StatusError DataLoss if the backup is unreadable or does not contain a cluster object
 * with a CA
 */
export function readRestorable(body: Uint8Array): RestorableState {
  const { tables, version, events } = decodeSnapshot(body)
  const [cluster] = tables.of('cluster').list()
  if (!cluster?.rootCa) {
    throw new StatusError(
      'DataLoss',
      'the backup does not contain a cluster CA because it was taken before the cluster was initialized',
    )
  }
  return { cluster, tables, version, events }
}

/**
 * Builds the restored state with `self` as the only manager. All other nodes are DOWN until they
 * connect. Former managers become workers and must be promoted again, because their Raft group no
 * longer exists.
 * @returns a snapshot for the store
 */
export function restoredState(
  { tables, version, events }: RestorableState,
  self: Node,
  record: RestoreRecord,
): Promise<Uint8Array> {
  const nowMs = record.atMs
  for (const node of tables.of('node').list())
    tables.put('node', leftBehind(withoutRestoreHold(node), version, nowMs))
  for (const volume of tables.of('volume').list())
    tables.put('volume', awaitingInventory(withSourcesKept(withLatestSnapshots(volume))))
  for (const task of tables.of('task').list().filter(isStartingWriter))
    tables.put('task', stopTask(task, { cause: 'restore' }, { nowMs }))
  for (const cluster of tables.of('cluster').list())
    tables.put('cluster', withRestoreRecord(withDelayedBackup(cluster, nowMs), record))
  for (const link of tables.of('link').list()) tables.put('link', pausedLink(link, nowMs))
  const meta = { version, specVersion: version, createdAtMs: nowMs, updatedAtMs: nowMs }
  const former = tables.of('node').get(self.id)
  tables.put('node', former ? returned(former, { ...self, meta }) : { ...self, meta })
  return encodeSnapshot(capture(tables, version, events))
}

/**
 * If the host performing the restore already exists as a node in the backup, keeps that node's
 * labels and description.
 */
function returned({ spec, description, meta }: Node, self: Node): Node {
  return {
    ...self,
    meta: self.meta && { ...self.meta, createdAtMs: meta?.createdAtMs ?? self.meta.createdAtMs },
    spec: self.spec && { ...self.spec, annotations: spec?.annotations ?? self.spec.annotations },
    description,
  }
}

/**
 * A link must not deploy before the nodes and volumes are back, or report an attempt that the
 * former cluster may have finished. A resumed link repeats that attempt.
 */
function pausedLink(link: GitLink, nowMs: number): GitLink {
  const message = RESTORED
  const cancelled = { state: GitState.GIT_CANCELLED, revision: 0, message, endedAtMs: nowMs }
  const attempt = link.attempt?.endedAtMs === 0 ? { ...link.attempt, ...cancelled } : link.attempt
  const pin = link.pin && { pin: { ...link.pin, ignoresPause: false } }
  return { ...link, ...pin, attempt, reports: [], paused: link.paused || message }
}

/**
 * Such a task has passed the scheduler, so its node would start it even if the data has another
 * writer or a newer copy by now. Its replacement waits until that is known.
 */
function isStartingWriter(task: Task): boolean {
  const isStarting = holdsResources(task) && observedState(task) < TaskState.RUNNING
  return isStarting && writesData(task) && !isStandalone(task) && !isJobTask(task)
}

/** The data may have moved back to a former home since the backup. The inventory finds it. */
function withSourcesKept(volume: Volume): Volume {
  const { SOURCE, KEPT_SOURCE, SUPERSEDED } = v1.VolumeLeftover.Kind
  // Without a home, the volume would adopt a superseded copy instead of reporting it.
  const hasHome = volume.copies.some(({ unclaimed }) => !unclaimed)
  const leftovers = volume.leftovers.filter(
    ({ kind }) => kind !== SOURCE && kind !== KEPT_SOURCE && !(kind === SUPERSEDED && hasHome),
  )
  return { ...volume, leftovers }
}

/** An absolute path never moves. */
function awaitingInventory(volume: Volume): Volume {
  const mayHaveMoved = volume.copies.length > 0 && !volume.directory?.backupOnly
  return mayHaveMoved ? { ...volume, awaitsInventory: true } : volume
}

function leftBehind(node: Node, version: number, nowMs: number): Node {
  const wasManager = node.spec?.role === NodeRole.MANAGER
  return {
    ...node,
    meta: node.meta && {
      ...node.meta,
      version,
      specVersion: wasManager ? version : node.meta.specVersion,
      updatedAtMs: nowMs,
    },
    spec: node.spec && { ...node.spec, role: NodeRole.WORKER },
    manager: null,
    lostChanges: { afterVersion: version, untilMs: nowMs, mayWrite: true },
    // The daemon may have stopped since the backup, or the former managers may renew its lease.
    description: node.description && { ...node.description, leaseSuspended: true },
    status: {
      state: NodeState.DOWN,
      message: 'has not connected since the cluster was restored from a backup',
      address: node.status?.address ?? '',
      sinceMs: nowMs,
      observedAtMs: node.status?.observedAtMs ?? 0,
      unattended: true,
      fenced: false,
      leftBehind: true,
    },
  }
}
