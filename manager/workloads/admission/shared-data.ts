// Decides whether the updates of a service may run two versions on its data.
// @see docs/design/delivery.md#two-versions-on-one-volume
import type { Mount, ServiceSpec } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { holdsDatabase, storedRecords } from '../../../services/data/databases.ts'
import { sharesData, withSharesData } from '../../../services/data/shared-data.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { declaresSharedData } from '../../../services/spec/default-order.ts'
import { replacesTasks } from '../../../services/spec/diff.ts'
import type { ReadTx } from '../../state/store/types.ts'

export const SHARED_DATA_RISK = 'both versions write at once, which SQLite files may not survive'

const ANNOUNCEMENT = `this update still stops first, but with shared: true and order: start-first, later ones start beside the old task; ${SHARED_DATA_RISK}; to prevent that, set order: stop-first`

interface StoredSpec {
  readonly id: string
  /** Null for a new service. */
  readonly spec: ServiceSpec | null
}

/**
 * Sets UpdateConfig.shares_data, whatever the client has sent.
 * @param announces whether the user is shown sharedDataAnnouncement()
 * @throws StatusError FailedPrecondition if canary tasks rely on a declaration that has no effect
 */
export function withDataSharing(
  tx: ReadTx,
  stored: StoredSpec,
  spec: ServiceSpec,
  announces = false,
): ServiceSpec {
  if (!declaresSharedData(spec)) return withSharesData(spec, undefined)
  const accepted = withSharesData(spec, sharingOf(tx, stored, spec, announces))
  if (sharesData(accepted) || !spec.rollout?.canary) return accepted
  const database = databaseMount(tx, stored.id, spec)
  const reason = database
    ? `${database.source} holds a database`
    : 'its updates do not overlap yet; update it once without a canary'
  throw objectError(
    'FailedPrecondition',
    `service ${specName(spec)}`,
    `canary tasks cannot run alongside the existing tasks: ${reason}`,
  )
}

function sharingOf(
  tx: ReadTx,
  { id, spec: before }: StoredSpec,
  spec: ServiceSpec,
  announces: boolean,
): boolean | undefined {
  const wasDeclared = before !== null && declaresSharedData(before)
  const earlier = before?.update?.sharesData
  if (wasDeclared && !replacesTasks(before, spec)) return earlier
  if (databaseMount(tx, id, spec)) return undefined
  if (!wasDeclared || earlier !== undefined) return true
  // The two lines were stored without this effect, so their author may not expect it.
  return announces ? false : undefined
}

/** Returns a mount with a recognized database, which two servers would corrupt. */
export function databaseMount(tx: ReadTx, id: string, { task }: ServiceSpec): Mount | undefined {
  const records = storedRecords(tx, id)
  return task?.container?.mounts.find(mount => holdsDatabase(task, mount, records))
}

/** Returns the notice for the last update that ignores a stored declaration. */
export function sharedDataAnnouncement(
  before: ServiceSpec | null,
  after: ServiceSpec | null | undefined,
): readonly string[] {
  const isAnnounced = (spec: typeof after): boolean => spec?.update?.sharesData === false
  return isAnnounced(after) && !isAnnounced(before) ? [ANNOUNCEMENT] : []
}
