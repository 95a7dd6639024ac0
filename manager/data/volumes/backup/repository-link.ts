// Provides access to a repository on a node that stores another node's backups. The storing node
// serves the repository to a single peer, and only while the leader's request is active. No other
// node can read or write the repository.
import type { RepositoryDamage, RepositoryLink } from '../../../../proto/index.ts'
import { StatusError, toStatusError } from '../../../../runtime/errors.ts'
import type { AgentStreamDeps } from '../../../nodes/dispatcher/streams.ts'
import { orderNode } from '../node-orders.ts'

/**
 * An error from the node that stores the backup repository, as opposed to the node that accesses
 * it.
 */
export class HolderError extends StatusError {}

export interface RepositoryAccess {
  /** The node that holds the repository. Empty unless the repository is `cluster`. */
  readonly holderId: string
  readonly volumeId: string
  /** The node that runs restic. */
  readonly toNodeId: string
  readonly write?: boolean
  /** See ServeRepository.check_all. */
  readonly checkAll?: boolean
  /** Called before the repository is used, if the holder has recently repaired it. */
  readonly onRepairs?: (repairs: readonly RepositoryDamage[]) => Promise<void>
}

/**
 * Calls `use` with the `link` to include in a backup, list or restore request, or with null if the
 * repository is not stored on another node. The signal passed to `use` also aborts when that node
 * stops serving the repository.
 * @throws HolderError, or any error from `use`
 */
export async function withRepositoryLink<T>(
  deps: AgentStreamDeps,
  { holderId, volumeId, toNodeId, write = false, checkAll, onRepairs }: RepositoryAccess,
  signal: AbortSignal,
  use: (link: RepositoryLink | null, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  if (holderId === '') return use(null, signal)
  if (holderId === toNodeId && !write)
    return use({ nodeId: holderId, volumeId, address: '', token: '' }, signal)
  const ended = new AbortController()
  const either = AbortSignal.any([signal, ended.signal])
  const serve = { volumeId, toNodeId, write, ...(checkAll && { checkAll }) }
  const order = { moveId: '', volume: '', kind: 'serve', serve } as const
  let repairs: readonly RepositoryDamage[] = []
  const offered = Promise.withResolvers<RepositoryLink>()
  const lost = orderNode(deps, holderId, order, either, report => {
    if (!report.link) return
    repairs = report.repairs
    offered.resolve(report.link)
  }).then(
    () => {
      throw new HolderError('Unavailable', 'the node that holds the backups closed its repository')
    },
    (cause: unknown) => {
      const { code, message } = toStatusError(cause)
      throw new HolderError(code, message, { cause })
    },
  )
  try {
    const link = await Promise.race([offered.promise, lost])
    if (repairs.length > 0) await onRepairs?.(repairs)
    return await Promise.race([use(link, either), lost])
  } finally {
    ended.abort()
  }
}
