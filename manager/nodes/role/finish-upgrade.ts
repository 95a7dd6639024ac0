import { CredentialKind, type Node, NodeRole } from '../../../proto/index.ts'
import { LOG_FORMAT, supports } from '../../../proto/log-format.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nodeName } from '../../../services/model/object-names.ts'
import type { ReadTx, Store, Tx } from '../../state/store/types.ts'
import { boundOwners } from '../../state/name-binding.ts'
import { equal } from '../../../runtime/equal.ts'

const WORKLOAD_KINDS = ['service', 'container'] as const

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
export async function finishUpgrade(
  store: Store,
  author: string,
): Promise<{ readonly before: number }> {
  const workloads = store.view(tx =>
    WORKLOAD_KINDS.flatMap(kind => tx.list(kind).map(({ id }) => ({ kind, id }))),
  )
  const result = await store.update(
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
  // These migrations do not require the caller to have permissions on users or stacks.
  const internal = { author, ownUse: true }
  // The previous release stored console sessions in cookies, which other ports received.
  if (!supports({ logFormat: result.before }, 'cookielessSessions'))
    await store.update(closeSessions, internal)
  await store.batch(workloads, (tx, { kind, id }) => bindNames(tx, kind, id), internal)
  return result
}

/** Records the owners of the services that a workload refers to. Its spec does not change. */
function bindNames(tx: Tx, kind: (typeof WORKLOAD_KINDS)[number], id: string): void {
  const workload = tx.get(kind, id)
  if (!workload) return
  const referenceOwners = boundOwners(tx, workload)
  if (!equal(referenceOwners, workload.referenceOwners))
    tx.update(kind, { ...workload, referenceOwners })
}

function closeSessions(tx: Tx): void {
  for (const { id, spec } of tx.list('credential'))
    if (spec?.kind === CredentialKind.SESSION) tx.delete('credential', id)
}

const isManager = ({ manager, spec }: Node): boolean =>
  manager !== null || spec?.role === NodeRole.MANAGER

const nameAndVersion = ({ id, description }: Node): string =>
  `${nodeName({ id, description })} (${description?.skeinVersion || 'unknown'})`
