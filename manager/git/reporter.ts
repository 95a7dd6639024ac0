// Sends each link's queued commit statuses in order, and retries them like alerts.
import type { GitLink, GitReport } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { messageOf } from '../../runtime/errors.ts'
import { DeliveryPauses } from '../alerts/pauses.ts'
import { isRefusal } from '../alerts/send.ts'
import type { InternetClient } from '../certificates/internet.ts'
import { ObjectController, type ObjectOperation } from '../controller/controller.ts'
import type { LeaderLoop, LoopDeps } from '../controller/loop.ts'
import type { Tx } from '../state/store/types.ts'
import {
  commitStatusRequest,
  isStatusAccepted,
  movedStatusUrl,
  statusFailure,
} from './commit-status.ts'

const REDIRECTS_MAX = 3

type ReporterDeps = LoopDeps & { readonly internet: InternetClient }

interface Delivery {
  /** Undefined if the server accepted the status. */
  readonly failure?: unknown
}

export function gitReporter(deps: ReporterDeps): LeaderLoop {
  const pauses = new DeliveryPauses(deps.clock)
  const operationOf = (link: GitLink, report: GitReport): ObjectOperation<Delivery> => ({
    key: [link.id, link.meta?.specVersion, report.commit, report.description].join('/'),
    async run({ signal }) {
      try {
        await send(deps, link, report, signal)
        pauses.succeeded(link)
        return {}
      } catch (failure) {
        if (!signal.aborted) pauses.failed(link, failure)
        return { failure }
      }
    },
    store: (tx, outcome) => 'result' in outcome && record(tx, link.id, report, outcome.result),
  })
  return new ObjectController(deps, {
    name: 'git-statuses',
    resource: 'git_statuses',
    kind: 'link',
    decide(_, link, nowMs) {
      const [report] = link.reports
      if (!report) return {}
      const waitMs = pauses.remainingMs(link)
      return waitMs > 0 ? { dueMs: nowMs + waitMs } : { operations: [operationOf(link, report)] }
    },
    forget: id => pauses.forget(id),
  })
}

async function send(
  { internet, clock }: ReporterDeps,
  link: GitLink,
  report: GitReport,
  signal: AbortSignal,
): Promise<void> {
  const request = commitStatusRequest(link, report)
  const rootPem = link.spec?.caPem ?? ''
  let { url } = request
  for (let redirects = 0; ; redirects++) {
    const response = await internet.request({ ...request, url, method: 'POST', rootPem, signal })
    if (isStatusAccepted(link, response)) return
    const moved = redirects < REDIRECTS_MAX ? movedStatusUrl(url, response) : undefined
    if (moved === undefined) throw statusFailure(response, clock.now())
    url = moved
  }
}

/** A rejected status is kept until it would block that of another commit. */
function record(tx: Tx, id: string, report: GitReport, { failure }: Delivery): boolean {
  const link = tx.get('link', id)
  if (!link) return false
  const isDone = failure === undefined || (isRefusal(failure) && link.reports.length > 1)
  const reports = link.reports.filter(each => !isDone || !equal(each, report))
  const next = { ...link, reports, reportError: failure === undefined ? '' : messageOf(failure) }
  if (!equal(next, link)) tx.update('link', next)
  return true
}
