// Decides whether a deploy needs a checkpoint, and says what that covers.
// @see docs/design/checkpoints.md#taking-a-checkpoint
import { make } from '../../../../proto/codec.ts'
import { type CheckpointPlan, type Service, type Stack, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { migrationNames } from '../../../../services/release/migrations.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { hasHookBefore } from '../../../../services/release/pre-start.ts'
import { hasSameImage, hasSameTasks } from '../../../../services/release/same-tasks.ts'
import { isJob } from '../../../../services/service/service.ts'
import { hasFailedRevision } from '../../../../services/release/working-revision.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { stackData } from '../../../data/checkpoints/coverage.ts'
import { newestRevision, withNodeNames } from '../../../data/checkpoints/records.ts'
import { runningTasks } from '../effects/order.ts'
import { type StackComparison, stagedServices } from '../model/comparison.ts'
import type { DeclaredStack } from '../model/declared.ts'

const { Action } = v1.CheckpointPlan

/** A service that runs new code in this deploy. */
interface NewCode {
  readonly before: Service | undefined
  readonly after: Service
  readonly runsMigration: boolean
}

/**
 * @returns undefined if the stack has no data that new code could change
 * @throws StatusError FailedPrecondition if the deploy needs a checkpoint that it does not have
 */
export function planCheckpoint(
  tx: ReadTx,
  comparison: StackComparison,
): CheckpointPlan | undefined {
  const { declared, stored, before } = comparison
  const { name, checkpoint: request } = declared
  if (!request || stored.length === 0) return undefined
  const { settings, isForced } = request
  const changes = newCode(tx, comparison)
  const isDeclared = settings?.enabled === true && changes.length > 0
  const isWanted = isForced ?? isDeclared
  if (!isWanted && !isDeclared && (settings || isForced === false || changes.length === 0)) return
  const services = [...stored, ...stagedServices(tx, before)]
  const data = stackData(tx, name, {
    services,
    storedServices: stored,
    exclude: settings?.exclude ?? [],
  })
  const plan = make(v1.CheckpointPlan, { ...data, covered: withNodeNames(tx, data.covered) })
  if (isWanted) return { ...plan, ...takenCheckpoint(tx, comparison, plan), action: Action.TAKE }
  if (plan.covered.length === 0) return undefined
  if (isDeclared) return { ...plan, action: Action.SKIP }
  return runsOnData(tx, name, changes) ? { ...plan, action: Action.SUGGEST } : undefined
}

export function withCheckpointSettings(stack: Stack, { checkpoint }: DeclaredStack): Stack {
  if (!checkpoint) return stack
  const { checkpointSettings: _earlier, ...rest } = stack
  return checkpoint.settings ? { ...rest, checkpointSettings: checkpoint.settings } : rest
}

/** Returns the services that run a new image, a hook or a migration. */
function newCode(tx: ReadTx, { before, specs }: StackComparison): readonly NewCode[] {
  const migrations = migrationNames(specs)
  return [...before].flatMap(([id, old]) => {
    const after = tx.get('service', id)
    if (!after?.spec) return []
    const { spec } = after
    const hasNewImage =
      !hasSameImage(old?.spec?.task, spec.task) ||
      (old !== undefined && retriesImage(tx, old, after))
    const isOneShot = migrations.has(nameOf(after)) || (isJob(spec) && !spec.schedule)
    const mayMigrate = isOneShot || hasHookBefore(spec) || Boolean(spec.rollout?.after)
    const runsMigration = mayMigrate && (hasNewImage || !hasSameTasks(old?.spec, spec))
    return hasNewImage || runsMigration ? { before: old, after, runsMigration } : []
  })
}

/** After a fallback, the spec still has the failed image, but another one runs on the data. */
function retriesImage(tx: ReadTx, old: Service, { spec }: Service): boolean {
  if (!hasFailedRevision(old)) return false
  return runningTasks(tx, old).some(task => !hasSameImage(task.spec, spec?.task))
}

/** Any new image may migrate a database over the network, but saying so in every plan is noise. */
function runsOnData(tx: ReadTx, stack: string, changes: readonly NewCode[]): boolean {
  if (changes.some(({ runsMigration }) => runsMigration)) return true
  const services = changes.flatMap(({ before }) => before ?? [])
  return stackData(tx, stack, { services }).covered.length > 0
}

function takenCheckpoint(
  tx: ReadTx,
  { declared }: StackComparison,
  { covered }: CheckpointPlan,
): Partial<CheckpointPlan> {
  const { name, checkpoint: request } = declared
  if (request?.isDryRun || covered.length === 0) return {}
  const [stack] = tx.byName('stack', name)
  const taken = stack?.checkpoints.find(({ id }) => id === request?.id)
  if (stack && taken?.state === v1.Checkpoint.State.READY)
    if (taken.revision === newestRevision(tx, stack))
      return { checkpointId: taken.id, takenAtMs: taken.takenAtMs }
  const problem = request?.id
    ? 'has changed since its checkpoint was taken'
    : 'needs a checkpoint before this deploy'
  throw new StatusError(
    'FailedPrecondition',
    `stack ${name} ${problem}; deploy again, or add --no-checkpoint to deploy without one`,
  )
}
