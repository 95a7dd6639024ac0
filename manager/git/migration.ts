// Finds the work of a rollout that a Git deploy must not interrupt.
import {
  DeployState,
  type GitLink,
  type Service,
  TaskState,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isJobTask, isRunnable, observedState } from '../../services/task/task.ts'
import { migrationFinding } from '../../services/status/git.ts'
import { type Finding, REPORT_AFTER_MS } from '../../services/status/problem.ts'
import { phaseWait } from '../../services/status/waits.ts'
import type { ReadTx } from '../state/store/types.ts'
import { partsOf } from '../workloads/stack/model/labels.ts'
import { migrationDeadlineMs, migrationNames } from '../../services/release/migrations.ts'
import { isDeployDue } from './decide.ts'
import { waitCause, waitOf } from '../../services/wait/wait.ts'
import { revisionsOf } from '../revisions/stacks.ts'

/**
 * Returns the name of a service that may be migrating data for the stack's rollout, or ''. That is
 * a running hook, job or awaited service, or a container that has started and is not healthy yet.
 * A hook counts until its own timeout, and any other task for ten minutes.
 */
export function migratingService(tx: ReadTx, name: string, nowMs: number): string {
  return runningMigration(tx, name, nowMs)?.subject ?? ''
}

/** Returns the wait for migratingService(). */
export function runningMigration(tx: ReadTx, name: string, nowMs: number): Wait | undefined {
  const [stack] = tx.byName('stack', name)
  const [latest, before] = stack ? revisionsOf(tx, stack.id).toReversed() : []
  if (latest?.outcome?.state !== DeployState.DEPLOY_IN_PROGRESS) return undefined
  // An automatic rollback only returns to code that has already run.
  if (before?.outcome?.state === DeployState.DEPLOY_ROLLED_BACK) return undefined
  const names = migrationNames(latest.stack?.services ?? [])
  for (const service of partsOf(tx, 'service', name)) {
    const { id, spec, oneOff, rollout } = service
    if (spec?.schedule || oneOff) continue
    const migrating = tx.tasksOfService(id).filter(task => {
      if (!isRunnable(task) || (task.meta?.createdAtMs ?? 0) < latest.atMs) return false
      if (!rollout?.hookOf && nowMs >= migrationDeadlineMs(task)) return false
      const state = observedState(task)
      const runsOnce = isJobTask(task) || names.has(task.serviceName)
      return state === TaskState.STARTING || (state === TaskState.RUNNING && runsOnce)
    })
    if (migrating.length === 0) continue
    const deadlineMs = rollout?.hookOf
      ? hookDeadlineMs(tx, service)
      : Math.max(...migrating.map(migrationDeadlineMs))
    const facts = { subject: nameOf(service), service: name, deadlineMs }
    return waitOf(WaitReason.WAIT_GIT_MIGRATION, facts)
  }
  return undefined
}

/** Returns 0 for the hook of an earlier revision, whose timeout is no longer stored. */
function hookDeadlineMs(tx: ReadTx, hook: Service): number {
  const owner = tx.get('service', hook.rollout?.hookOf ?? '')
  const wait = owner && phaseWait(owner)
  return wait?.reason === WaitReason.WAIT_HOOK ? wait.deadlineMs : 0
}

/**
 * A migration may start while the next attempt is building. That attempt then repeats its command.
 * @throws StatusError Aborted
 */
export function requireNoMigration(tx: ReadTx, stack: string, nowMs: number): void {
  const wait = runningMigration(tx, stack, nowMs)
  if (wait) throw new StatusError('Aborted', waitCause(wait))
}

/** Reports a deploy that is due but must wait. */
export function migrationWait(tx: ReadTx, link: GitLink, nowMs: number): Finding | undefined {
  const name = nameOf(link)
  const service = migratingService(tx, name, nowMs)
  const latest = service && revisionsOf(tx, tx.byName('stack', name)[0]?.id ?? '').at(-1)
  if (!latest || nowMs - latest.atMs < REPORT_AFTER_MS) return undefined
  const isWaiting = latest.outcome?.awaitedMigration || isDeployDue(link, latest, nowMs)
  return isWaiting ? migrationFinding(name, service, latest.atMs) : undefined
}
