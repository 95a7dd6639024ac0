// Runs at most one attempt for each link, follows its rollout, and removes unused tokens.
import {
  type DeployOutcome,
  DeployState,
  type GitLink,
  GitState,
  type Revision,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { isUndecided } from '../../services/release/deploy-outcome.ts'
import { dataRollbackAdvice } from '../../services/format/checkpoint.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import {
  type LeaderOperation,
  type OperationPlan,
  OperationRunner,
} from '../controller/operations.ts'
import type { LoopWriter } from '../controller/writer.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { defaultCheckpoint } from '../data/checkpoints/retention.ts'
import { revisionId } from '../revisions/history.ts'
import { repeatedOutcome } from '../workloads/stack/outcome/state.ts'
import { hasFailedRollout, isHalted } from './attempt.ts'
import { isDeployDue, withOutcome, withRollback, withWatch } from './decide.ts'
import { migratingService } from './migration.ts'
import { OutputTail } from './output.ts'
import { keptVariablesLines } from './reverted-variables.ts'
import { type AttemptDeps, AttemptRun } from './run-attempt.ts'
import { hasOrphanedTokens, unusedRoles, unusedTokens } from './tokens.ts'
import { migrationErrorLines } from './migration-errors.ts'
import { stacksOfLabels } from '../../services/project/compose-project.ts'
import { crashText, hasCrashed } from '../../services/task/crash.ts'
import { byAge, taskLabel } from '../../services/task/task.ts'

const RECHECK_MS = 5_000
const FETCH_RETRY_MAX_MS = 30_000
const STORED_CHARACTERS_MAX = 16 * 1024

const SERVICES_MAX = 5

export function gitDeployer(deps: AttemptDeps): OperationRunner<void> {
  const { store, clock } = deps
  /** The key of each link's latest operation, by link ID and spec version. */
  let keys = new Map<string, string>()
  let hasWork = false
  const runs = new Set<AttemptRun>()

  const operationOf = (link: GitLink): LeaderOperation<void> => ({
    key: `${link.id}/${link.generation}/${link.head}`,
    subject: { kind: 'link', id: link.id },
    run: context => {
      const run = new AttemptRun(deps, context, link)
      runs.add(run)
      return run.run().finally(() => runs.delete(run))
    },
    retryInMs: () => Math.min(link.spec?.everyMs ?? Infinity, FETCH_RETRY_MAX_MS),
  })

  const tidy = async (writer: LoopWriter): Promise<void> => {
    for (const link of store.view(followedLinks)) {
      const { id } = link
      const isRunning = [...runs].some(run => run.isOwn(link))
      await writer.one({ kind: 'link', id }, tx => followRollout(tx, id, isRunning, clock.now()))
    }
    for (const { id } of store.view(unusedTokens))
      await writer.one({ kind: 'credential', id }, tx => {
        if (unusedTokens(tx).some(each => each.id === id)) tx.delete('credential', id)
      })
    for (const { id } of store.view(unusedRoles))
      await writer.one({ kind: 'role', id }, tx => {
        if (unusedRoles(tx).some(each => each.id === id)) tx.delete('role', id)
      })
  }

  const plan = async (writer: LoopWriter): Promise<OperationPlan<void>> => {
    await tidy(writer)
    const links = store.view(tx => tx.list('link'))
    const before = keys
    keys = new Map()
    let isWaiting = false
    const operations = links.flatMap(link => {
      if ([...runs].some(run => run.isObsolete(link))) return []
      const settings = `${link.id}/${link.meta?.specVersion}`
      // A new commit does not interrupt a build, or frequent pushes would never be deployed.
      const running = !isHalted(link) ? runner.active(before.get(settings) ?? '') : undefined
      const isDue = store.view(tx => isDeployDue(link, revisionOf(tx, link), clock.now()))
      const isHeld =
        isDue && store.view(tx => migratingService(tx, nameOf(link), clock.now())) !== ''
      isWaiting ||= isHeld
      const operation = running ?? (isDue && !isHeld ? operationOf(link) : undefined)
      if (operation) keys.set(settings, operation.key)
      return operation ?? []
    })
    hasWork = isWaiting || store.view(followedLinks).length > 0 || store.view(hasOrphanedTokens)
    return { operations, dueMs: hasWork ? clock.now() + RECHECK_MS : undefined }
  }

  const runner: OperationRunner<void> = new OperationRunner(deps, {
    name: 'git-deploys',
    resource: 'git_deploys',
    notice: ({ kind }) => kind === 'link' || (hasWork && kind === 'revision'),
    plan,
  })
  return runner
}

/** Returns the links whose rollout or rollback has yet to be recorded in their attempt. */
function followedLinks(tx: ReadTx): readonly GitLink[] {
  return tx.list('link').filter(link => {
    const rollback = rollbackOf(tx, link)
    if (rollback) return isUndecided(rollback) || rollback.state === DeployState.DEPLOY_FAILED
    return link.attempt?.state === GitState.GIT_ROLLING_OUT || link.attempt?.watched === true
  })
}

/** An automatic rollback is the revision after the one that failed. */
function rollbackOf(tx: ReadTx, link: GitLink): DeployOutcome | undefined {
  if (link.attempt?.state !== GitState.GIT_ROLLED_BACK) return undefined
  return revisionOf(tx, link, link.attempt.revision + 1)?.outcome ?? undefined
}

export function revisionOf(
  tx: ReadTx,
  link: GitLink,
  number = link.attempt?.revision ?? 0,
): Revision | undefined {
  const [stack] = tx.byName('stack', nameOf(link))
  return stack && tx.get('revision', revisionId(stack.id, number))
}

/** @param isRunning whether the attempt's deploy command is still running */
function followRollout(tx: Tx, id: string, isRunning: boolean, nowMs: number): void {
  const link = tx.get('link', id)
  if (!link) return
  const outcome = outcomeOf(tx, link, nowMs)
  // The command still needs its token, and has not stored the end of its output.
  if (isRunning && outcome?.state === DeployState.DEPLOY_SUCCEEDED) return
  const stored = revisionOf(tx, link)?.outcome ?? undefined
  const followed = withWatch(withOutcome(link, outcome, nowMs), stored, nowMs)
  const next = withRollback(followed, outcome, rollbackOf(tx, link), nowMs)
  if (!equal(next, link)) tx.update('link', withFailureLines(tx, next))
}

function withFailureLines(tx: ReadTx, link: GitLink): GitLink {
  const { attempt } = link
  const revision = revisionOf(tx, link)
  if (!attempt || !revision || !hasFailedRollout(attempt)) return link
  const output = new OutputTail(STORED_CHARACTERS_MAX)
  for (const line of [...attempt.output, ...failureLines(tx, revision)]) output.add(line)
  const droppedLines = attempt.droppedLines + output.count - output.lines.length
  const previous = revisionOf(tx, link, revision.number - 1)
  const { checkpointId, stackId } = revision
  const stack = tx.get('stack', stackId)
  const preferred = stack && defaultCheckpoint(tx, stack)
  const message = [
    attempt.message,
    ...(checkpointId ? [dataRollbackAdvice(nameOf(link), Boolean(preferred), checkpointId)] : []),
    ...migrationErrorLines(link, revision),
    ...keptVariablesLines(tx, link, revision, previous),
  ].join('\n')
  return { ...link, attempt: { ...attempt, message, output: output.lines, droppedLines } }
}

function outcomeOf(tx: ReadTx, link: GitLink, nowMs: number): DeployOutcome | undefined {
  const revision = revisionOf(tx, link)
  if (!link.attempt?.unchanged) return revision?.outcome ?? undefined
  return repeatedOutcome(tx, nameOf(link), revision, nowMs)
}

/**
 * A deploy's outcome names the services that failed. Their tasks know why.
 * Describes the latest task of each service or hook that has failed since a stack's revision.
 */
function failureLines(tx: ReadTx, { stack, atMs }: Revision): readonly string[] {
  const failed = tx
    .list('task')
    .filter(task => hasCrashed(task) && (task.meta?.createdAtMs ?? 0) >= atMs)
    .filter(({ serviceLabels }) => stacksOfLabels(serviceLabels)[0] === stack?.name)
  const latest = new Map(failed.toSorted(byAge).map(task => [task.serviceId, task]))
  return [...latest.values()]
    .slice(0, SERVICES_MAX)
    .flatMap(task => [
      `Task ${taskLabel(task, tx.get('node', task.nodeId))} failed: ${crashText(task)}`,
      ...(task.status?.container?.lastLogLines ?? []).map(line => `  ${line}`),
    ])
}
