import { type Node, NodeRole } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'

/**
 * Previews `skein upgrade --finish`. Returns the log's current format version and the newest
 * version that all current and pending managers can read.
 */
export function formatsOf(tx: ReadTx): { readonly logFormat: number; readonly common: number } {
  const formats = tx
    .list('node')
    .filter(isManager)
    .map(({ description }) => description?.logFormat ?? 0)
  const [cluster] = tx.list('cluster')
  return { logFormat: cluster?.logFormat ?? 0, common: Math.min(LOG_FORMAT, ...formats) }
}

/**
 * Raises the log's format version to that of this release. This enables the release's features, and
 * earlier releases can no longer read the state.
 *
 * @param author the node ID of this manager
 * @throws StatusError FailedPrecondition listing the managers that cannot read the new format yet
 */
export function finishUpgrade(store: Store, author: string): Promise<{ readonly before: number }> {
  return store.update(
    tx => {
      const cluster = tx.cluster()
      const nodes = tx.list('node')
      const earlier = nodes.filter(
        node => isManager(node) && (node.description?.logFormat ?? 0) < LOG_FORMAT,
      )
      if (earlier.length > 0)
        throw new StatusError(
          'FailedPrecondition',
          `cannot finish the upgrade because these managers run an older release: ${earlier.map(nameAndVersion).join(', ')}; upgrade or demote them first`,
        )
      const logRelease = tx.get('node', author)?.description?.skeinVersion ?? ''
      if (cluster.logFormat < LOG_FORMAT)
        tx.update('cluster', { ...cluster, logFormat: LOG_FORMAT, logRelease })
      return { before: cluster.logFormat }
    },
    { author },
  )
}

const isManager = ({ manager, spec }: Node): boolean =>
  manager !== null || spec?.role === NodeRole.MANAGER

const nameAndVersion = ({ id, description }: Node): string =>
  `${nodeName({ id, description })} (${description?.skeinVersion || 'unknown'})`
