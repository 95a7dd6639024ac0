// Decides whether the updates of a service may run two versions on its data.
// @see docs/design/delivery.md#two-versions-on-one-volume
import type { ServiceSpec } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { type DataSharing, sharesData, withSharing } from '../../../services/data/shared-data.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { declaresSharedData } from '../../../services/spec/default-order.ts'
import { replacesTasks } from '../../../services/spec/diff.ts'
import { databaseMount } from '../../data/shared-database.ts'
import type { ReadTx } from '../../state/store/types.ts'

export const SHARED_DATA_RISK = 'both versions write at once, which SQLite files may not survive'

const ANNOUNCEMENT = `this update still stops first, but with shared: true and order: start-first, later ones start beside the old task; ${SHARED_DATA_RISK}; to prevent that, set order: stop-first`

interface StoredSpec {
  readonly id: string
  /** Null for a new service. */
  readonly spec: ServiceSpec | null
}

export interface SharingOrigin {
  /** Whether the user is shown sharedDataAnnouncement(). */
  readonly announces?: boolean
  /** Set if the spec is part of a stack's file, or of the revision that a stack returns to. */
  readonly from?: 'file' | 'revision'
}

/**
 * Sets UpdateConfig.shares_data and shares_database, whatever the client has sent.
 * @throws StatusError FailedPrecondition if canary tasks rely on a declaration that has no effect
 */
export function withDataSharing(
  tx: ReadTx,
  stored: StoredSpec,
  spec: ServiceSpec,
  origin: SharingOrigin,
): ServiceSpec {
  if (!declaresSharedData(spec)) return withSharing(spec, {})
  const accepted = withSharing(spec, sharingOf(tx, stored, spec, origin))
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
  { announces, from }: SharingOrigin,
): DataSharing {
  const wasDeclared = before !== null && declaresSharedData(before)
  const earlier: DataSharing = before?.update ?? {}
  if (wasDeclared && !replacesTasks(before, spec)) return earlier
  if (databaseMount(tx, id, spec)) {
    // sharedDatabaseRisks() then requires --force, which a mere restart may have for other reasons.
    const isAsked = from === 'file' || (!from && !wasDeclared)
    return isAsked || earlier.sharesDatabase ? { sharesData: true, sharesDatabase: true } : {}
  }
  if (!wasDeclared || earlier.sharesData !== undefined) return { sharesData: true }
  // The two lines were stored without this effect, so their author may not expect it.
  return announces ? { sharesData: false } : {}
}

/** Returns the notice for the last update that ignores a stored declaration. */
export function sharedDataAnnouncement(
  before: ServiceSpec | null,
  after: ServiceSpec | null | undefined,
): readonly string[] {
  const isAnnounced = (spec: typeof after): boolean => spec?.update?.sharesData === false
  return isAnnounced(after) && !isAnnounced(before) ? [ANNOUNCEMENT] : []
}
