// Runs at most one attempt for each link, follows its rollout, and removes unused tokens.
import { type DeployOutcome, type GitLink, GitState, type Revision } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { nameOf } from '../../services/model/object-names.ts'
import { type LeaderOperation, type OperationPlan, OperationRunner } from '../loops/operations.ts'
import type { LoopWriter } from '../loops/writer.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { revisionId } from '../workloads/revisions/history.ts'
import { repeatedOutcome } from '../workloads/stack/outcome-state.ts'
import { hasFailedRollout } from './attempt.ts'
import { isDeployDue, withOutcome } from './decide.ts'
import { failureLines } from './failures.ts'
import { OutputTail } from './output.ts'
import { type AttemptDeps, AttemptRun } from './run-attempt.ts'
import { unusedTokens } from './tokens.ts'

const RECHECK_MS = 5_000
const FETCH_RETRY_MAX_MS = 30_000

export function gitDeployer(deps: AttemptDeps): OperationRunner<void> {
  const { store, clock } = deps
  /** The key of each link's latest operation, by link ID and spec version. */
  let keys = new Map<string, string>()
  let hasWork = false

  const operationOf = (link: GitLink): LeaderOperation<void> => ({
    key: `${link.id}/${link.generation}/${link.head}`,
    subject: { kind: 'link', id: link.id },
    run: context => new AttemptRun(deps, context, link).run(),
    retryInMs: () => Math.min(link.spec?.everyMs ?? Infinity, FETCH_RETRY_MAX_MS),
  })

  const tidy = async (writer: LoopWriter): Promise<void> => {
    for (const { id, attempt } of store.view(tx => tx.list('link')))
      if (attempt?.state === GitState.GIT_ROLLING_OUT)
        await writer.one({ kind: 'link', id }, tx => followRollout(tx, id, clock.now()))
    for (const { id } of store.view(unusedTokens))
      await writer.one({ kind: 'credential', id }, tx => {
        if (unusedTokens(tx).some(each => each.id === id)) tx.delete('credential', id)
      })
  }

  const plan = async (writer: LoopWriter): Promise<OperationPlan<void>> => {
    await tidy(writer)
    const links = store.view(tx => tx.list('link'))
    const before = keys
    keys = new Map()
    const operations = links.flatMap(link => {
      const settings = `${link.id}/${link.meta?.specVersion}`
      // A new commit does not interrupt a build, or frequent pushes would never be deployed.
      const running = link.paused === '' ? runner.active(before.get(settings) ?? '') : undefined
      const isDue = store.view(tx => isDeployDue(link, revisionOf(tx, link), clock.now()))
      const operation = running ?? (isDue ? operationOf(link) : undefined)
      if (operation) keys.set(settings, operation.key)
      return operation ?? []
    })
    hasWork = links.some(({ attempt }) => attempt?.state === GitState.GIT_ROLLING_OUT)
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

function revisionOf(tx: ReadTx, link: GitLink): Revision | undefined {
  const [stack] = tx.byName('stack', nameOf(link))
  return stack && tx.get('revision', revisionId(stack.id, link.attempt?.revision ?? 0))
}

function followRollout(tx: Tx, id: string, nowMs: number): void {
  const link = tx.get('link', id)
  if (!link) return
  const next = withOutcome(link, outcomeOf(tx, link, nowMs), nowMs)
  if (!equal(next, link)) tx.update('link', withFailureLines(tx, next))
}

function withFailureLines(tx: ReadTx, link: GitLink): GitLink {
  const { attempt } = link
  const revision = revisionOf(tx, link)
  if (!attempt || !revision || !hasFailedRollout(attempt)) return link
  const output = new OutputTail(attempt)
  for (const line of failureLines(tx, revision)) output.add(line)
  return { ...link, attempt: { ...attempt, ...output.fields } }
}

function outcomeOf(tx: ReadTx, link: GitLink, nowMs: number): DeployOutcome | undefined {
  const revision = revisionOf(tx, link)
  if (!link.attempt?.unchanged) return revision?.outcome ?? undefined
  return repeatedOutcome(tx, nameOf(link), revision, nowMs)
}
