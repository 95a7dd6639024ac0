// The services of a group share the outcome of a release, as the replicas of one service do.
// @see docs/design/groups.md#failed-releases
import { RolloutCode, type Service } from '../../../proto/index.ts'
import { groupOf, mayBeInGroup } from '../../../services/group/group.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { hasFailedRevision } from '../../../services/release/working-revision.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** Returns the name of a service of the same group whose update has failed during this one. */
export function failedPeer(tx: ReadTx, service: Service): string | undefined {
  const [id, startedAtMs] = [service.id, releaseStartMs(service)]
  if (!startedAtMs || !mayBeInGroup(service)) return undefined
  const peers = groupOf(tx.list('service'), id, tx.list('volume'))?.services ?? []
  const failed = peers.find(peer => peer.id !== id && failedAttemptMs(peer) >= startedAtMs)
  return failed && nameOf(failed)
}

/** Returns when the service's failed update or its rollback began, or -1 if it has not failed. */
function failedAttemptMs(service: Service): number {
  const { pause, updateReason, updateStartedAtMs } = rolloutOf(service)
  if (hasFailedRevision(service)) return pause?.name ? -1 : (releaseStartMs(service) ?? -1)
  const isUndone = updateReason?.code === RolloutCode.ROLLED_BACK_BY_FAILURE && !updateReason.name
  return isUndone ? updateStartedAtMs : -1
}

/** An update that only changes files has no watch, so its start is stored separately. */
function releaseStartMs(service: Service): number | undefined {
  return service.watch?.startedAtMs ?? (service.filesChangedAtMs || undefined)
}
