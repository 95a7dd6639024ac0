// Sends each link's queued commit statuses, in order.
import type { GitLink, GitReport } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { messageOf, StatusError } from '../../runtime/errors.ts'
import type { InternetClient } from '../certificates/internet.ts'
import type { LoopDeps } from '../loops/loop.ts'
import { type LeaderOperation, OperationRunner } from '../loops/operations.ts'
import type { Tx } from '../state/store/types.ts'
import { commitStatusRequest, isStatusAccepted } from './commit-status.ts'

const RETRY_MS = 15_000

type ReporterDeps = LoopDeps & { readonly internet: InternetClient }

export function gitReporter(deps: ReporterDeps): OperationRunner<string> {
  return new OperationRunner(deps, {
    name: 'git-statuses',
    resource: 'git_statuses',
    notice: ({ kind }) => kind === 'link',
    plan: async () => ({
      operations: deps.store
        .view(tx => tx.list('link'))
        .flatMap(link => link.reports.slice(0, 1).map(report => operationOf(deps, link, report))),
    }),
  })
}

/** The result is why the server will never accept the status, or ''. */
function operationOf(
  deps: ReporterDeps,
  link: GitLink,
  report: GitReport,
): LeaderOperation<string> {
  const update = (tx: Tx, reportError: string, isDone: boolean): boolean => {
    const stored = tx.get('link', link.id)
    if (!stored) return false
    const reports = stored.reports.filter(each => !isDone || !equal(each, report))
    const next = { ...stored, reports, reportError }
    if (!equal(next, stored)) tx.update('link', next)
    return true
  }
  return {
    key: [link.id, link.meta?.specVersion, report.commit, report.description].join('/'),
    subject: { kind: 'link', id: link.id },
    run: context =>
      send(deps, link, report, context.signal).catch(async (error: unknown) => {
        await context.write(tx => update(tx, messageOf(error), false))
        throw error
      }),
    retryInMs: () => RETRY_MS,
    store: (tx, outcome) => 'result' in outcome && update(tx, outcome.result, true),
  }
}

async function send(
  { internet }: ReporterDeps,
  link: GitLink,
  report: GitReport,
  signal: AbortSignal,
): Promise<string> {
  const request = commitStatusRequest(link, report)
  const rootPem = link.spec?.caPem ?? ''
  const response = await internet.request({ ...request, method: 'POST', rootPem, signal })
  if (isStatusAccepted(link, response)) return ''
  const problem = `the server responded with status ${response.status}`
  if (response.status >= 500 || response.status === 429)
    throw new StatusError('Unavailable', problem)
  return `${problem}; check --status, and that the token may write commit statuses`
}
