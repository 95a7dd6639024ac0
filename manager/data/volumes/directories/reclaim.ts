// A host that was removed and has joined as a new node still has the directories of its old node.
import { type Node, v1, type Volume } from '../../../../proto/index.ts'
import { isWithin } from '../../../../services/data/host-path.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { findMark } from '../marks.ts'
import { tasksUsing } from '../users.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'

const { CONTENT, EMPTY } = v1.PathCopy.State

/** Returns the volume's directory if its node was removed, or has neither the data nor a task. */
export function lostDirectory(tx: ReadTx, volume: Volume): string | undefined {
  const { path, nodeId } = volume.directory ?? {}
  if (!nodeId) return undefined
  if (!tx.get('node', nodeId)) return path
  const { missing, moved } = findMark(volume, nodeId) ?? {}
  return missing && !moved && tasksUsing(tx, nameOf(volume), nodeId).length === 0 ? path : undefined
}

/**
 * Assigns a lost directory to a node that has its path. The marks are kept, so that the node
 * reports a stand-in, such as a fresh checkout, as missing data.
 * @returns false if the directory is not lost, or the node has no such path that is unused
 * @throws StatusError FailedPrecondition if the node is too old
 */
export function reclaimDirectory(tx: Tx, volume: Volume, node: Node): boolean {
  const { directory } = volume
  if (!directory || !lostDirectory(tx, volume)) return false
  const found = tx.get('path', directory.path)?.copies.find(({ nodeId }) => nodeId === node.id)
  const isPresent = found?.state === CONTENT || (found?.state === EMPTY && volume.marks.length > 0)
  if (!isPresent || found.users.length > 0) return false
  const reassigned = <T extends { readonly nodeId: string }>(all: readonly T[]): readonly T[] =>
    all.some(({ nodeId }) => nodeId === directory.nodeId)
      ? all
          .filter(({ nodeId }) => nodeId !== node.id)
          .map(each => (each.nodeId === directory.nodeId ? { ...each, nodeId: node.id } : each))
      : all
  tx.update('volume', {
    ...volume,
    directory: { ...directory, nodeId: node.id },
    copies: reassigned(volume.copies),
    marks: reassigned(volume.marks),
  })
  for (const path of tx.list('path').filter(({ id }) => isWithin(id, directory.path)))
    tx.update('path', { ...path, copies: reassigned(path.copies), marks: reassigned(path.marks) })
  return true
}
