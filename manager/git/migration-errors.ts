// Decides which of a link's deploys ignore migration errors. @see docs/design/git.md
import { DeployState, type GitLink, type Revision, type SyncGitRequest } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { shortCommit } from '../../services/git/link-text.ts'
import { IGNORE_ERRORS_FLAG, isMigrationFailure } from '../../services/release/migrations.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import type { ReadTx } from '../state/store/types.ts'
import { stackRevisions } from './pin.ts'

/**
 * Records whether a sync ignores migration errors. A return to a commit that has worked does,
 * because its migration may reject the schema of newer code.
 * @param link already has the sync's pin
 */
export function withIgnoredErrors(tx: ReadTx, link: GitLink, request: SyncGitRequest): GitLink {
  const { ignoreErrorsCommit: _earlier, ...rest } = link
  const { pin, head } = link
  const isIgnored = request.ignoreMigrationErrors || (pin && hasWorked(tx, link, pin.commit))
  return isIgnored ? { ...rest, ignoreErrorsCommit: pin?.commit ?? head } : rest
}

/** This also holds for later attempts of the sync's commit, which deploy changed variables. */
export function ignoresMigrationErrors({ attempt, ignoreErrorsCommit }: GitLink): boolean {
  return !!ignoreErrorsCommit && !!attempt?.commit.startsWith(ignoreErrorsCommit)
}

/** Returns the command that continues despite the error, if a migration or hook has failed. */
export function migrationErrorLines(
  link: GitLink,
  { stack, outcome }: Revision,
): readonly string[] {
  const hasFailed = outcome?.services.some(each => isMigrationFailure(each, stack?.services ?? []))
  if (!hasFailed || ignoresMigrationErrors(link)) return []
  const sync = `skein git sync ${shellQuote(nameOf(link))} --commit ${shortCommit(link.attempt?.commit ?? '')}`
  return [`to deploy despite this error, run: ${sync} ${IGNORE_ERRORS_FLAG}`]
}

function hasWorked(tx: ReadTx, link: GitLink, prefix: string): boolean {
  const worked = stackRevisions(tx, link)
    .filter(({ outcome }) => outcome?.state === DeployState.DEPLOY_SUCCEEDED)
    .map(({ commit }) => commit)
  return [link.deployedCommit, ...worked].some(commit => commit?.startsWith(prefix))
}
