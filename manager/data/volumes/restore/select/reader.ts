// Selects a node that can read a backup repository.
import type { VolumeRestore } from '../../../../../proto/index.ts'
import { failedPrecondition } from '../../../../../runtime/errors.ts'
import { nodeName } from '../../../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../../../state/store/types.ts'
import { isDirectory } from '../../backup/sources.ts'
import { isReady, isLostNode } from '../../../../../services/node/node.ts'

/**
 * Chooses the node that reads a backup repository if the user does not specify one: the volume's
 * node, the node that stores the backups or, for a remote repository, any ready node.
 * @param homeId the volume's node, or undefined if the volume does not exist in the cluster
 * @param option the command's flag for specifying a node
 * @throws StatusError FailedPrecondition
 */
export function defaultReader(
  tx: ReadTx,
  restore: VolumeRestore,
  homeId: string | undefined,
  option: string,
): string {
  if (homeId !== undefined && !isLostNode(tx.get('node', homeId))) return homeId
  if (restore.holderId !== '') return restore.holderId
  requireReachable(tx, restore, homeId, option)
  const ready = tx.list('node').filter(isReady)
  // Managers are the most likely to have restic installed, because cluster backups need it.
  const node = ready.find(({ manager }) => manager !== null) ?? ready[0]
  if (node) return node.id
  throw failedPrecondition('no node is ready to read the backups')
}

/**
 * @throws StatusError FailedPrecondition if the repository is a directory and the volume's node is
 * down, or is unknown in a cluster of several nodes
 */
export function requireReachable(
  tx: ReadTx,
  { repository, volume }: VolumeRestore,
  homeId: string | undefined,
  option: string,
): void {
  const home = tx.get('node', homeId ?? '')
  if (!isLostNode(home) || !isDirectory(tx, repository)) return
  if (homeId === undefined && tx.list('node').length === 1) return
  const host = home ? `${nodeName(home)}, which is down` : 'a removed node'
  const message =
    homeId === undefined
      ? `${repository} is a directory; specify the node that has it with ${option}`
      : `the backups of volume ${volume} are in a directory (${repository}) on ${host}; if another node has access to that directory, for example through a network share or a copy, specify that node with ${option}`
  throw failedPrecondition(message)
}
