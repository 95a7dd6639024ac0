// Ends the use of a directory, once a move or restore has put its data in an engine volume.
import {
  type LeftDirectory,
  type PathCopy,
  type ServiceSpec,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { pathsOfService } from '../../../../services/data/selections.ts'
import { isWithin } from '../../../../services/data/host-path.ts'
import { projectKey } from '../../../../services/project/project-path.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { volumeWritability, withDirectoryVolumes } from './mounts.ts'
import { make } from '../../../../proto/codec.ts'

/** The clock of the volume's new node may be behind the leader's. */
const CLOCK_MARGIN_MS = 60_000

/**
 * Unbinds the volume, in the transaction that commits its move or restore. The host path records
 * flag the files as outdated, so that no deploy uses them even after the volume has been removed.
 * Unless they are read-only, the node records it too, in case older cluster state is restored.
 */
export function releaseDirectory(tx: Tx, volumeId: string, nowMs: number): void {
  const volume = tx.get('volume', volumeId)
  const directory = volume?.directory
  if (!volume || !directory?.nodeId) return
  const kind = v1.VolumeLeftover.Kind.WORKSPACE
  const notice = make(v1.VolumeLeftover, { nodeId: directory.nodeId, moveId: volumeId, kind })
  const isReadOnly = volumeWritability(tx).get(nameOf(volume)) === false
  const leftovers = isReadOnly ? volume.leftovers : [...volume.leftovers, notice]
  tx.update('volume', {
    ...volume,
    leftovers,
    directory: { ...directory, nodeId: '', leftAtMs: nowMs },
  })
  const stack = volume.spec?.annotations?.labels[STACK_LABEL] ?? ''
  const prefix = projectKey(stack, '')
  const released = (copy: PathCopy): PathCopy => ({
    ...copy,
    ...(copy.nodeId === directory.nodeId && { outdatedFor: stack }),
    projectPaths: copy.projectPaths.filter(key => !key.startsWith(prefix)),
  })
  for (const record of tx.list('path'))
    if (isWithin(record.id, directory.path))
      tx.update('path', { ...record, copies: record.copies.map(released) })
}

/** Returns when the directory was released, or null unless the node has its outdated files. */
export function leftDirectoryOn(tx: ReadTx, volume: Volume, nodeId: string): LeftDirectory | null {
  const { directory, lastMove, meta, spec } = volume
  const copy = tx.get('path', directory?.path ?? '')?.copies.find(each => each.nodeId === nodeId)
  if (!copy?.outdatedFor || copy.outdatedFor !== spec?.annotations?.labels[STACK_LABEL]) return null
  const atMs = directory?.leftAtMs
  if (atMs) return { atMs, unchangedUntilMs: atMs - CLOCK_MARGIN_MS }
  // Release 0.5 recorded only the latest move, and containers may have changed files since an
  // earlier one. `leftAtMs` cannot express both bounds, and a 0.6 leader would drop another field.
  return lastMove && meta && { atMs: lastMove.endedAtMs, unchangedUntilMs: meta.createdAtMs }
}

/**
 * @param nodeId the node whose files the stack would use, or undefined if it may be any node
 * @throws StatusError FailedPrecondition if a move or restore has left outdated files at the path
 */
export function requireCurrentFiles(
  tx: ReadTx,
  stack: string,
  path: string,
  nodeId: string | undefined,
): void {
  const copy = tx
    .get('path', path)
    ?.copies.find(each => each.outdatedFor === stack && each.nodeId === (nodeId ?? each.nodeId))
  if (!copy) return
  throw new StatusError(
    'FailedPrecondition',
    `stack ${stack}: ${path} on node ${nodeNameOf(tx, copy.nodeId)} is outdated, because its data was moved to a volume that has since been removed; rename the path to start empty, or to use its files, run: skein volume accept ${path}`,
  )
}

/** Like requireCurrentFiles(), for the host paths that a stack's service mounts. */
export function requireCurrentMounts(tx: ReadTx, spec: ServiceSpec): void {
  const stack = spec.annotations?.labels[STACK_LABEL]
  if (!stack) return
  const isPinned = ({ projectPaths }: PathCopy): boolean =>
    projectPaths.some(key => key.startsWith(projectKey(stack, '')))
  for (const { path } of pathsOfService(withDirectoryVolumes(tx, spec)))
    requireCurrentFiles(tx, stack, path, tx.get('path', path)?.copies.find(isPinned)?.nodeId)
}
