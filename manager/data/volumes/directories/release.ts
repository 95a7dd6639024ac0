// Ends the use of a directory, once a move or restore has put its data in an engine volume.
import type { PathCopy } from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { isWithin } from '../../../../services/model/host-path.ts'
import { projectKey } from '../../../../services/model/project-path.ts'
import type { Tx } from '../../../state/store/types.ts'

/**
 * Unbinds the volume, in the transaction that commits its move or restore. The host path records
 * stop referring to the stack, so that a deploy cannot find the outdated files even after the
 * volume has been removed.
 */
export function releaseDirectory(tx: Tx, volumeId: string): void {
  const volume = tx.get('volume', volumeId)
  const directory = volume?.directory
  if (!volume || !directory?.nodeId) return
  tx.update('volume', { ...volume, directory: { ...directory, nodeId: '' } })
  const prefix = projectKey(volume.spec?.annotations?.labels[STACK_LABEL] ?? '', '')
  const released = (copy: PathCopy): PathCopy => ({
    ...copy,
    projectPaths: copy.projectPaths.filter(key => !key.startsWith(prefix)),
  })
  for (const record of tx.list('path'))
    if (isWithin(record.id, directory.path))
      tx.update('path', { ...record, copies: record.copies.map(released) })
}
