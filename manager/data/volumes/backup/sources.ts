// Determines where the latest good backup of a volume can be restored from, and which nodes can
// read it.
import type { BackupHolder, Volume } from '../../../../proto/index.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { CLUSTER_REPOSITORY, parseTargetReference } from '../../../../services/backup/repository.ts'
import { isAgentUp } from '../../../../services/node/node.ts'

export interface BackupSource {
  /**
   * The node that serves the repository (see withRepositoryLink). Empty unless the repository is
   * `cluster`.
   */
  readonly holderId: string
  readonly snapshot: string
  /** An ID shared by all volume backups that were captured at the same point in time. */
  readonly setId: string
  /** The capture time. All data written before this time is included in the backup. */
  readonly capturedAtMs: number
  /** See VolumeReport.torn. */
  readonly torn?: boolean
}

/**
 * Returns the backup sources whose node is connected, newest first. A node that stores backups may
 * not have the volume's latest one, so the volumes in a set must be restored from sources with the
 * same `setId`.
 */
export function backupSources(tx: ReadTx, { backup, copies }: Volume): readonly BackupSource[] {
  if (!backup) return []
  const isServed = (id: string): boolean => isAgentUp(tx.get('node', id))
  if (backup.repository === CLUSTER_REPOSITORY)
    return backup.holders
      .filter(({ nodeId }) => isServed(nodeId))
      .toSorted((a, b) => b.capturedAtMs - a.capturedAtMs)
      .map(sourceOf)
  if (backup.snapshot === '') return []
  // A directory can only be read by the node that has the volume.
  const onlyOnNodeId = isDirectory(tx, backup.repository) ? (copies[0]?.nodeId ?? '') : ''
  if (onlyOnNodeId !== '' && !isServed(onlyOnNodeId)) return []
  const { snapshot, setId, torn } = backup
  const capturedAtMs = backup.capturedAtMs || backup.succeededAtMs
  return [{ holderId: '', snapshot, setId, capturedAtMs, ...(torn && { torn }) }]
}

function sourceOf({ nodeId, snapshot, setId, capturedAtMs, torn }: BackupHolder): BackupSource {
  return { holderId: nodeId, snapshot, setId, capturedAtMs, ...(torn && { torn }) }
}

/** Whether the repository, or its backup target, is a local directory on a node. */
export function isDirectory(tx: ReadTx, repository: string): boolean {
  const name = parseTargetReference(repository)?.target
  const target = tx.cluster().backupTargets.find(each => each.name === name)
  return (target?.repository ?? repository).startsWith('/')
}
