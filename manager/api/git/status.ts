// Describes a link for users, without its credentials and the values of its variables.
import { DeployState, type GitLink, type GitLinkStatus, GitState } from '../../../proto/index.ts'
import { NO_GIT_SECRETS } from '../../../services/git/secrets.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { publicAttempt } from '../../git/attempt.ts'
import { ROLLOUT_WAIT_MS, willFetch } from '../../git/decide.ts'
import { runningMigration } from '../../git/migration.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { changedServices } from '../../workloads/stack/outcome/state.ts'
import type { ControlDeps } from '../deps.ts'
import { updateWait } from '../../../services/wait/stored.ts'
import { waitText } from '../../../services/wait/wait.ts'
import { linkWait } from './wait.ts'
import { revisionsOf, servicesOf } from '../../revisions/stacks.ts'

export function linkStatus(
  { gitLinks, clock }: ControlDeps,
  tx: ReadTx,
  link: GitLink,
  { withOutput } = { withOutput: false },
): GitLinkStatus {
  const [stack] = tx.byName('stack', nameOf(link))
  const revisions = stack ? revisionsOf(tx, stack.id) : []
  const running = revisions.findLast(
    ({ number, outcome }) =>
      !outcome || outcome.state === DeployState.DEPLOY_SUCCEEDED || isDeployed(link, number),
  )
  const { token, sshKey, ageKey, registryAuth, variables } = link.secrets ?? NO_GIT_SECRETS
  const stored = { token, 'ssh-key': sshKey, 'age-key': ageKey, 'registry-auth': registryAuth }
  const attempt = link.attempt && {
    ...publicAttempt(link.attempt),
    message: link.attempt.message || rolloutObstacle(tx, link),
    ...(!withOutput && { output: [] }),
  }
  const migration = willFetch(link) && runningMigration(tx, nameOf(link), clock.now())
  const wait = migration || linkWait(tx, link, clock.now())
  const rollout = revisions.find(({ number }) => number === link.attempt?.revision)
  const isQueued = willFetch(link) && rollout?.outcome?.state === DeployState.DEPLOY_IN_PROGRESS
  return {
    ...(isQueued && { queuedUntilMs: rollout.atMs + ROLLOUT_WAIT_MS }),
    ...(migration && { migrating: migration.subject }),
    ...(wait && { wait }),
    link: redact('link', { ...link, attempt }),
    checkedAtMs: gitLinks?.()?.poller.checkedAtMs(link.id) ?? 0,
    commit: isDeployed(link, running?.number) ? link.deployedCommit : (running?.commit ?? ''),
    changed: running && running === revisions.at(-1) ? changedServices(tx, running) : [],
    variables: Object.keys(variables).toSorted(),
    credentials: Object.entries(stored).flatMap(([name, value]) => (value === '' ? [] : name)),
    syncsCommits: true,
    webhookPath: `/api/git/${link.id}/webhook`,
  }
}

/** A commit that changes nothing in the stack has no revision of its own. */
function isDeployed({ deployedRevision }: GitLink, revision: number | undefined): boolean {
  return deployedRevision > 0 && revision === deployedRevision
}

/** Returns why the attempt's rollout is waiting, if it is. */
function rolloutObstacle(tx: ReadTx, link: GitLink): string {
  if (link.attempt?.state !== GitState.GIT_ROLLING_OUT) return ''
  for (const service of servicesOf(tx, nameOf(link))) {
    const wait = updateWait(service)
    if (wait) return `is in progress; ${nameOf(service)} is ${waitText(wait)}`
  }
  return ''
}
