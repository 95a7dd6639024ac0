import type { ListVolumeBackupsRequest, Volume, VolumeSnapshot } from '../../../../proto/index.ts'
import type { Caller } from '../../../../proto/service.ts'
import { REPOSITORY_TIMEOUT_MS } from '../../../../proto/timeouts.ts'
import { abortAfter } from '../../../../runtime/deadline.ts'
import { StatusError, toStatusError } from '../../../../runtime/errors.ts'
import { listLineage } from '../../../../services/backup/lineage.ts'
import { nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { userOf } from '../../../access/principal.ts'
import { requirePermission } from '../../../access/require.ts'
import { nodeLister } from '../../../data/volumes/backup/node-lister.ts'
import { resolveRepository, restoresOf } from '../../../data/volumes/backup/repository.ts'
import { withRepositoryLink } from '../../../data/volumes/backup/repository-link.ts'
import { backupSources } from '../../../data/volumes/backup/sources.ts'
import { unlistedWarnings } from '../../../data/volumes/holders/unlisted.ts'
import { isTransient } from '../../../data/volumes/node-orders.ts'
import { homeNodeIds } from '../../../data/volumes/restore/state.ts'
import { ownerOf } from '../../../state/owner.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { ControlDeps } from '../../deps.ts'
import { authorizeRestore, authorizeTarget } from '../../../data/volumes/backup/access.ts'
import { withOwnData } from '../../../data/volumes/restore/select/data.ts'
import { defaultReader } from '../../../data/volumes/restore/select/reader.ts'
import { restoreOf } from '../../../data/volumes/restore/select/reference.ts'
import { removedSource } from '../../../data/volumes/restore/select/removed.ts'
import { sourceVolume } from '../../../data/volumes/restore/select/source.ts'
import { backupGapWarnings } from '../../../data/volumes/backup/gaps.ts'
import { backupMode } from '../../../../services/backup/mode.ts'
import { withAcceptedRisks } from '../../../../services/backup/inconsistent.ts'

/**
 * Lists the backups of a volume, newest first.
 * @throws StatusError FailedPrecondition if the volume has no backups or the node reports an error
 */
export async function listVolumeBackups(
  deps: ControlDeps,
  request: ListVolumeBackupsRequest,
  caller: Caller,
): Promise<{ backups: readonly VolumeSnapshot[]; warnings: readonly string[] }> {
  const { clock, random, store, openStream } = deps
  const { source, removed, restore, toNodeId, host, repository, environment } = store.view(tx => {
    const user = userOf(tx, caller, clock.now())
    const source = sourceVolume(tx, request)
    if (source && user)
      requirePermission(user, 'deploy', ownerOf(tx, 'volume', source), `volume ${source.id}`)
    if (source) authorizeTarget(user, source.backup?.repository ?? '')
    else authorizeRestore(tx, user, undefined, request.repository)
    const latest = { ...request, snapshot: '' }
    const removed = source ? undefined : removedSource(tx, user, latest, clock.now())
    const restore = removed?.restore ?? restoreOf(tx, latest, source)
    const toNodeId =
      request.node === ''
        ? restore.holderId || defaultReader(tx, restore, source && homeNodeIds(source)[0], '--node')
        : tx.resolve('node', request.node).id
    const host = nodeNameOf(tx, toNodeId)
    const opened = resolveRepository(tx, restore, restore.volume)
    return { source, removed, restore, toNodeId, host, ...opened }
  })
  if (!openStream)
    throw new StatusError('Unimplemented', 'this manager cannot send requests to nodes')
  const { volume, holderId, volumeId } = restore
  const orders = { clock, random, openStream }
  const listed = await abortAfter(clock, REPOSITORY_TIMEOUT_MS, async limit => {
    try {
      const access = { holderId, volumeId, toNodeId }
      return await withRepositoryLink(orders, access, limit, (link, signal) => {
        const list = nodeLister(orders, toNodeId, { volume, environment, link }, signal)
        return listLineage(store.view(restoresOf), repository, list)
      })
    } catch (thrown) {
      const error = toStatusError(thrown)
      if (!isTransient(error)) throw error
      // Do not report this as Unavailable, because callers would take that to mean that the leader
      // was lost.
      const problem = limit.aborted
        ? `timed out after ${REPOSITORY_TIMEOUT_MS / 1_000} s`
        : error.message
      const message = `${host} cannot list the backups of volume ${volume}: ${problem}`
      throw new StatusError('FailedPrecondition', message, { cause: error })
    }
  })
  const warnings = store.view(tx => [
    ...(removed?.warnings ?? []),
    ...unlistedWarnings(tx, source, holderId),
    ...backupGapWarnings(tx, source),
    ...failoverWarnings(tx, sourceVolume(tx, request), listed.backups),
  ])
  const isLive = source?.backup && backupMode(source.backup) === 'live'
  const backups = withOwnData(listed.backups, source)
  return {
    backups: isLive ? withAcceptedRisks(backups) : backups,
    warnings: [...warnings, ...listed.warnings],
  }
}

/** A run that is interrupted just before its report leaves a snapshot that is not recorded. */
function failoverWarnings(
  tx: ReadTx,
  volume: Volume | undefined,
  backups: readonly VolumeSnapshot[],
): readonly string[] {
  if (!volume?.failover) return []
  const sources = backupSources(tx, volume)
  const recorded = backups.find(({ id }) => sources.some(({ snapshot }) => snapshot === id))
  if (!recorded || recorded === backups[0]) return []
  return [
    `a failover cannot use the backups after ${recorded.id.slice(0, 8)}, because the managers have not recorded them`,
  ]
}
