import type { Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import { homeNodeIds, settleAdvice } from '../restore/state.ts'

/**
 * Returns the node whose copy of the volume is backed up. An unclaimed copy (one that was found on
 * an engine and that no task uses) is chosen only if there is no claimed copy.
 * @throws StatusError FailedPrecondition if the volume has no data, or has data on several nodes
 */
export function backupHome(volume: Volume): string {
  const [home, other] = homeNodeIds(volume)
  if (home !== undefined && other === undefined) return home
  const problem =
    home === undefined
      ? 'has no data yet'
      : `has data on several nodes, but only one copy can be backed up; ${settleAdvice(volume)}`
  throw new StatusError('FailedPrecondition', `volume ${nameOf('volume', volume)} ${problem}`)
}
