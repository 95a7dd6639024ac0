import { make } from '../../../../proto/codec.ts'
import { type BackupOrder, v1 } from '../../../../proto/index.ts'
import type { ListRepository, RepositoryListing } from '../../../../services/backup/lineage.ts'
import type { AgentStreamDeps } from '../../../nodes/dispatcher/streams.ts'
import { orderNode } from '../node-orders.ts'

/** Returns a function that has a node list a repository. It throws as orderNode() does. */
export function nodeLister(
  deps: AgentStreamDeps,
  nodeId: string,
  { volume, environment, link }: Pick<BackupOrder, 'environment' | 'link'> & { volume: string },
  signal: AbortSignal,
): ListRepository {
  return async repository => {
    let listing: RepositoryListing = { backups: [], restoreIds: [] }
    const list = make(v1.BackupOrder, { backup: { repository }, environment, link })
    const order = { moveId: '', volume, kind: 'list', list } as const
    await orderNode(deps, nodeId, order, signal, ({ snapshots: backups, restoreIds }) => {
      if (backups.length + restoreIds.length > 0) listing = { backups, restoreIds }
    })
    return listing
  }
}
