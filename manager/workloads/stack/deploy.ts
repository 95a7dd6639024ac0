// A deploy is a single transaction: all of a stack's resources are validated and written together,
// or not at all. A dry run is the same transaction without its commit.
// @see docs/design/stacks.md#deploy
import type { CheckpointPlan } from '../../../proto/index.ts'
import type { Tx } from '../../state/store/types.ts'
import type { DeclaredStack } from './model/declared.ts'
import { advise } from './pipeline/advise.ts'
import { recordBuilds } from './pipeline/builds.ts'
import { planCheckpoint } from './pipeline/checkpoint.ts'
import { compare } from './pipeline/compare.ts'
import { normalize } from './pipeline/normalize.ts'
import { place } from './pipeline/place.ts'
import { StackPlanBuilder, type StackPlan } from './model/plan.ts'
import { validate } from './pipeline/validate.ts'
import { write } from './pipeline/write.ts'
import { recordRemarks, type StandingRemarks } from './pipeline/remarks.ts'
import type { ApplyBackupSettings } from './data/backup-settings.ts'

export interface StackDeployResult extends StackPlan, StandingRemarks {
  /** The IDs of all declared services, even unchanged ones, for the client to wait for. */
  readonly services: readonly string[]
  /** 0 if no revision was recorded. */
  readonly revision: number
  readonly checkpoint?: CheckpointPlan
}

/**
 * Writes the declared stack to `tx`. Idempotent.
 *
 * @throws StatusError NotFound (an external resource is missing), AlreadyExists (a name belongs to
 * an object outside this stack), FailedPrecondition (a change would be unsafe), InvalidArgument
 * (invalid ports or references), ResourceExhausted (too large for a transaction)
 */
export function deployInto(
  tx: Tx,
  requested: DeclaredStack,
  applySettings: ApplyBackupSettings,
): StackDeployResult {
  const plan = new StackPlanBuilder(requested.revealsValues)
  const declared = normalize(tx, requested)
  plan.remark(declared.sealRemarks ?? [])
  const comparison = compare(tx, declared, plan, applySettings)
  validate(tx, comparison)
  const withNewFiles = place(tx, comparison, plan)
  advise(tx, comparison, plan)
  const standing = recordRemarks(tx, declared, plan.remarks())
  const checkpoint = planCheckpoint(tx, comparison)
  const revision = write(tx, comparison, { withNewFiles, checkpoint }, plan)
  const services = [...comparison.before.keys()]
  recordBuilds(tx, declared, services)
  return { ...plan.build(), ...standing, ...(checkpoint && { checkpoint }), services, revision }
}
