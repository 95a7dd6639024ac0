// A backup is first written to one of the nodes that store backups. The other nodes then copy it
// from that node (see loop.ts).
import { type BackupOrder, type RepositoryLink, type Volume } from '../../../../proto/index.ts'
import { messageOf, StatusError, toStatusError } from '../../../../runtime/errors.ts'
import { nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { OperationContext } from '../../../controller/operations.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { backupHome } from '../backup/home.ts'
import { NodeError, type NodeLoopDeps } from '../node-orders.ts'
import { CLUSTER_REPOSITORY } from '../../../../services/backup/repository.ts'
import { HolderError, withRepositoryLink } from '../backup/repository-link.ts'
import { copyBackups, missingOn, recordCopies } from './copy.ts'
import { isSuspected, writeAccess } from './damage.ts'
import { firstHolder, holderOn, NO_HOLDER, placementOf } from './placement.ts'
import { isHolderFailure, recordFailure } from './records.ts'

/** The destination of one backup run. */
export interface BackupDestination {
  /** The node that receives the backup. Empty unless the repository is `cluster`. */
  readonly holderId: string
  readonly signal: AbortSignal
  /**
   * Returns a volume's backup request, extended with a link to the repository on the receiving
   * node.
   */
  linked(volumeId: string, order: BackupOrder): BackupOrder
}

/**
 * Returns the nodes that a backup can currently be written to, in order of preference.
 * @throws StatusError FailedPrecondition if there are none
 */
export function requireHolders(tx: ReadTx, volume: Volume): readonly string[] {
  const placement = placementOf(tx, volume)
  const first = firstHolder(tx, placement)
  if (first !== undefined) return [first, ...placement.ranking.filter(id => id !== first)]
  throw new StatusError(
    'FailedPrecondition',
    `${NO_HOLDER}; add a node, or choose another destination with --to`,
  )
}

/**
 * Runs a backup of volumes that are on the same node. For the `cluster` repository, the backup is
 * written to the highest-ranked node that accepts it.
 * @throws StatusError FailedPrecondition with each node's error if no node accepts the backup
 */
export async function withDestination<T>(
  deps: NodeLoopDeps,
  volumes: readonly [Volume, ...Volume[]],
  repository: string,
  context: OperationContext,
  run: (destination: BackupDestination) => Promise<T>,
): Promise<T> {
  if (repository !== CLUSTER_REPOSITORY)
    return run({ holderId: '', signal: context.signal, linked: (_, order) => order })
  const { store, clock } = deps
  const homeId = store.view(tx => backupHome(tx, volumes[0]))
  const reasons: string[] = []
  for (const holderId of store.view(tx =>
    requireHolders(tx, tx.get('volume', volumes[0].id) ?? volumes[0]),
  )) {
    let hasBegun = false
    try {
      await copyHistory(deps, volumes, holderId, context)
      return await withLinks(deps, volumes, { holderId, homeId }, context, (links, signal) => {
        hasBegun = true
        const linked = (id: string, order: BackupOrder): BackupOrder =>
          store.view(tx => linkedOrder(tx, order, links.get(id)))
        return run({ holderId, signal, linked })
      })
    } catch (thrown) {
      const error = toStatusError(thrown)
      const isOfOtherNode = error instanceof NodeError && error.nodeId !== homeId
      if (isOfOtherNode || !isHolderFailure(error)) throw error
      await context.write(tx => recordFailure(tx, volumes, holderId, error, clock.now()))
      reasons.push(`${store.view(tx => nodeNameOf(tx, holderId))}: ${error.message}`)
      // Do not try another node. Tasks may have been stopped for this backup, and they must not be
      // kept waiting while the upload is repeated.
      if (hasBegun && error instanceof HolderError) break
    }
  }
  const message = `cannot store the backup on ${reasons.slice(0, 5).join('; on ')}`
  throw new StatusError('FailedPrecondition', message)
}

/** First copies the existing backups to their new node, so that the backup sends only changes. */
async function copyHistory(
  deps: NodeLoopDeps,
  volumes: readonly Volume[],
  holderId: string,
  context: OperationContext,
): Promise<void> {
  const missing = deps.store.view(tx => {
    const current = volumes.flatMap(({ id }) => tx.get('volume', id) ?? [])
    return missingOn(tx, current, holderId)
  })
  if (missing.every(({ volume }) => holderOn(volume, holderId))) return
  try {
    const copied = await copyBackups(deps, missing, holderId, context)
    await context.write(tx => recordCopies(tx, copied))
  } catch (error) {
    if (context.signal.aborted || error instanceof HolderError) throw error
    // A damaged or unreachable old copy must not prevent new backups.
    deps.log.warn('failed to copy earlier backups', { node: holderId, error: messageOf(error) })
  }
}

function withLinks<T>(
  deps: NodeLoopDeps,
  [volume, ...rest]: readonly Volume[],
  nodes: { readonly holderId: string; readonly homeId: string },
  context: OperationContext,
  use: (links: ReadonlyMap<string, RepositoryLink | null>, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  if (!volume) return use(new Map(), context.signal)
  const { holderId, homeId: toNodeId } = nodes
  const access = { holderId, volumeId: volume.id, toNodeId, checkAll: isSuspected(volume.backup) }
  return withRepositoryLink(deps, writeAccess(context, access), context.signal, (link, signal) =>
    withLinks(deps, rest, nodes, { ...context, signal }, (links, all) =>
      use(new Map(links).set(volume.id, link), all),
    ),
  )
}

/**
 * Each node that holds backups has its own repository, so the ID of the snapshot that the retention
 * policy must keep differs from node to node.
 */
function linkedOrder(tx: ReadTx, order: BackupOrder, link?: RepositoryLink | null): BackupOrder {
  if (!link || !order.backup) return order
  const volume = tx.get('volume', link.volumeId)
  const snapshot = (volume && holderOn(volume, link.nodeId)?.snapshot) ?? ''
  return { ...order, link, backup: { ...order.backup, snapshot, knownRepositories: [] } }
}
