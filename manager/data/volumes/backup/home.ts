import type { Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import { homeNodeIds, settleAdvice } from '../restore/state.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { serviceWithCopies } from '../replica-copies.ts'

/**
 * Returns the node whose copy of the volume is backed up. An unclaimed copy (one that was found on
 * an engine and that no task uses) is chosen only if there is no claimed copy.
 * @throws StatusError FailedPrecondition unless exactly one node stores the volume's data
 */
export function backupHome(tx: ReadTx, volume: Volume): string {
  if (volume.spec?.options['device'] !== undefined)
    throw new StatusError(
      'FailedPrecondition',
      `volume ${nameOf('volume', volume)} is a mount of a host path or a share; only volumes stored in the Docker Engine's data directory can be backed up`,
    )
  const [home, other] = homeNodeIds(volume)
  if (home !== undefined && other === undefined) return home
  const advice = serviceWithCopies(tx, volume)
    ? "each replica needs its copy, so use the application's own backup tool. Volumes with per_slot can be backed up, but start empty"
    : settleAdvice(volume)
  const problem =
    home === undefined
      ? 'has no data yet'
      : `has data on several nodes, but only one copy can be backed up; ${advice}`
  throw new StatusError('FailedPrecondition', `volume ${nameOf('volume', volume)} ${problem}`)
}
