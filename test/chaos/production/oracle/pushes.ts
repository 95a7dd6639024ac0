// Status is true for a stack that is deployed from Git: a good commit is deployed, a crashing one
// is rolled back with one alert, and both the link and the Git server say so.
import type { App } from '../plan.ts'
import type { Alert } from './alerts.ts'
import type { Violation } from './episode.ts'

export interface Push {
  readonly app: App
  readonly commit: string
  readonly crashes: boolean
  /** The newest commit that does not crash, which may be this one. */
  readonly goodCommit: string
  readonly atMs: number
}

/** A row of `skein git ls`. */
export type LinkRow = Readonly<
  Record<'Stack' | 'Deployed' | 'Newest' | 'Attempted' | 'Outcome' | 'Message', string>
> & { readonly ChangedByHand: boolean }

export interface PushReports {
  readonly link: LinkRow | undefined
  /** The commit's latest status on the Git server. */
  readonly status: string | undefined
  /** Everything that has arrived since the start of the run. */
  readonly alerts: readonly Alert[]
}

export const expectedOutcome = ({ crashes }: Push): string =>
  crashes ? 'rolled back' : 'succeeded'

/** Whether the commit really runs is checked after the step, like any other version. */
export function checkPush(push: Push, { link, status, alerts }: PushReports): readonly Violation[] {
  const { app, commit, crashes, goodCommit, atMs } = push
  const shown = `skein git ls shows ${JSON.stringify(link)}`
  if (link?.Attempted !== commit || link.Outcome !== expectedOutcome(push)) {
    const evidence = `commit ${commit} has not ${crashes ? 'been ' : ''}${expectedOutcome(push)}; ${shown}`
    return [{ check: 'wrong-commit-outcome', app, evidence }]
  }
  const rollbacks = alerts.filter(
    alert => alert.code === 'rolled-back' && alert.stack === app.stack && alert.atMs >= atMs,
  )
  // Delivery is at least once.
  const messages = new Set(rollbacks.map(({ messageId }) => messageId)).size
  const problems = [
    (link.Deployed !== goodCommit || link.Newest !== commit) &&
      `${goodCommit} should be deployed and ${commit} the newest, but ${shown}`,
    status !== (crashes ? 'failure' : 'success') &&
      `commit ${commit} ${link.Outcome}, but its status on the Git server is ${status}`,
    crashes && messages !== 1 && `the rollback of commit ${commit} sent ${messages} alerts`,
  ]
  return problems.flatMap(evidence =>
    evidence ? { check: 'false-link-status', app, evidence } : [],
  )
}
