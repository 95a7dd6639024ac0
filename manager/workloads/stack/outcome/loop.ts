import {
  type DeployOutcome,
  DeployState,
  type Revision,
  RollbackObstacle,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { newId } from '../../../../runtime/random.ts'
import {
  isProvisional,
  isUndecided,
  isUnfinished,
} from '../../../../services/release/deploy-outcome.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { transactionFor } from '../../../access/caller-store.ts'
import type { CallerIdentity } from '../../../access/principal.ts'
import type { LeaderLoop, LoopDeps } from '../../../controller/loop.ts'
import { Reconciler } from '../../../controller/reconciler.ts'
import type { LoopWriter } from '../../../controller/writer.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { deployInto } from '../deploy.ts'
import { declaredAt } from '../history/revisions.ts'
import { outcomeNow, withVerdict } from './state.ts'
import type { ApplyBackupSettings } from '../data/backup-settings.ts'
import { revisionsOf } from '../../../revisions/stacks.ts'

const NAME = 'deploys'
const DEBOUNCE_MS = 100
/** A deploy in progress is polled, because some failures are detected only by a timeout. */
const RECHECK_MS = 5_000

/** Records the outcomes of deploys, and rolls a stack back when an atomic deploy fails. */
export function deployOutcomes(
  deps: LoopDeps,
  settingsFor: (caller: CallerIdentity, nowMs: number) => ApplyBackupSettings,
): LeaderLoop {
  const { store, clock, random } = deps
  /** The names of the services whose outcome is open. Changes to other services are ignored. */
  let watched = new Set<string>()
  /** The watched services whose tasks matter too, such as those that are not deployed yet. */
  let unfinished = new Set<string>()

  /** Uses the current permissions of the user who ran the deploy, as `stack rollback` would. */
  const rollBack = (tx: Tx, failed: Revision, outcome: DeployOutcome): void => {
    const { credentialId, restoredRevision } = outcome
    const caller = credentialId === '' ? {} : { person: { credentialId } }
    const about = {
      nowMs: clock.now(),
      author: `loop:${NAME}`,
      message: `rollback to revision ${restoredRevision}, because revision ${failed.number} failed`,
    }
    const name = failed.stack?.name ?? ''
    const declared = {
      ...declaredAt(tx, name, restoredRevision, () => newId(random), about),
      rollbackCause: `revision ${failed.number} of the stack failed`,
    }
    deployInto(transactionFor(tx, clock, caller), declared, settingsFor(caller, about.nowMs))
  }

  const settle = async (writer: LoopWriter, { id, stackId }: Revision): Promise<void> => {
    let rejection: string | undefined
    const change = (tx: Tx): void => {
      const revision = tx.get('revision', id)
      if (!revision?.outcome) return
      let outcome = outcomeNow(tx, revision, revision.outcome, clock.now())
      if (!isWorthWriting(revision.outcome, outcome)) return
      if (outcome.restoredRevision > 0 && rejection !== undefined)
        outcome = rejected(outcome, rejection)
      tx.update('revision', { ...revision, outcome })
      try {
        if (outcome.restoredRevision > 0) rollBack(tx, revision, outcome)
      } catch (error) {
        if (error instanceof StatusError) rejection = error.message
        throw error
      }
    }
    await writer.one({ kind: 'revision', id }, change)
    // The writer has discarded the partial rollback and deferred further writes to the revision, so
    // record the rejection in a write keyed by the stack instead.
    if (rejection !== undefined) await writer.one({ kind: 'stack', id: stackId }, change)
  }

  return new Reconciler(deps, {
    name: NAME,
    debounceMs: DEBOUNCE_MS,
    notice: change => {
      if (change.kind === 'revision') return Boolean(change.after?.outcome)
      if (watched.size === 0) return false
      if (change.kind === 'volume') return !equal(change.before?.seed, change.after?.seed)
      if (change.kind === 'task') return unfinished.has(change.after?.serviceName ?? '')
      return change.kind === 'service' && watched.has(specName(change.before?.spec))
    },
    pass: async writer => {
      const open = store.view(openRevisions)
      const results = open.flatMap(({ outcome }) => outcome?.services ?? [])
      unfinished = new Set([
        ...results.filter(isUnfinished).map(({ name }) => name),
        ...open.flatMap(({ outcome }) => outcome?.awaitedMigration ?? []),
        ...open.flatMap(({ outcome }) => outcome?.unchanged?.services ?? []),
      ])
      watched = new Set([
        ...unfinished,
        ...results.flatMap(each => (each.watched ? each.name : [])),
      ])
      for (const revision of open) await settle(writer, revision)
      return open.length > 0 ? clock.now() + RECHECK_MS : undefined
    },
  })
}

/**
 * Records a success or a late failure that the loop has not processed yet, before a new deploy
 * replaces the evidence.
 */
export function recordOutcomes(tx: Tx, name: string, nowMs: number): void {
  const [stack] = tx.byName('stack', name)
  const revisions = stack ? revisionsOf(tx, stack.id) : []
  for (const each of revisions) {
    const next = withVerdict(tx, each, nowMs)
    if (next.outcome?.state !== each.outcome?.state) tx.update('revision', next)
  }
  const revision = revisions.at(-1)
  if (!revision?.outcome || !isUndecided(revision.outcome)) return
  const outcome = outcomeNow(tx, revision, revision.outcome, nowMs)
  if (outcome.state === DeployState.DEPLOY_SUCCEEDED)
    tx.update('revision', { ...revision, outcome })
}

/**
 * Returns the revisions whose outcome can still change, plus a stack's newest revision if it has
 * failed but some services are still updating.
 */
function openRevisions(tx: ReadTx): readonly Revision[] {
  const all = tx.list('revision')
  return all.filter(({ outcome, stackId, number }) => {
    if (!outcome) return false
    if (outcome.state !== DeployState.DEPLOY_FAILED)
      return isUndecided(outcome) || isProvisional(outcome)
    return outcome.services.some(isUnfinished) && revisionsOf(tx, stackId).at(-1)?.number === number
  })
}

/** A revision may be large, so it is not rewritten each time that a service finishes updating. */
function isWorthWriting(before: DeployOutcome, after: DeployOutcome): boolean {
  const isRoutine = [before, after].every(({ state }) => state === DeployState.DEPLOY_IN_PROGRESS)
  return isRoutine ? before.awaitedMigration !== after.awaitedMigration : !equal(before, after)
}

function rejected(outcome: DeployOutcome, error: string): DeployOutcome {
  return {
    ...outcome,
    state: DeployState.DEPLOY_FAILED,
    restoredRevision: 0,
    obstacle: RollbackObstacle.OBSTACLE_REJECTED,
    obstacleDetail: error,
  }
}
