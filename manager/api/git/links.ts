// Lists Git links, and starts and stops their deploys.
import type {
  GitLink,
  GitLinkRequest,
  GitLinkResponse,
  ListGitLinksResponse,
  SyncGitRequest,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { requireCommitChoice } from '../../access/git-links.ts'
import { userOf } from '../../access/principal.ts'
import { withoutPreparation, withPin } from '../../git/attempt.ts'
import { requestedPin, resumedLink } from '../../git/pin.ts'
import { pauseLink } from '../../git/stack-changes.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { linkStatus } from './status.ts'
import { disabledInDrill, isDrill } from '../../../services/node/drill.ts'
import { withIgnoredErrors } from '../../git/migration-errors.ts'

type Handler<Request = GitLinkRequest> = (
  deps: ControlDeps,
  request: Request,
  caller: Caller,
) => Promise<GitLinkResponse>

export async function listGitLinks(
  deps: ControlDeps,
  { stack }: GitLinkRequest,
): Promise<ListGitLinksResponse> {
  return deps.store.view(tx => {
    const links = stack === '' ? tx.list('link') : [linkOf(tx, stack)]
    return { links: links.map(link => linkStatus(deps, tx, link)) }
  })
}

export const pollGit: Handler = async (deps, { stack }) =>
  deps.store.view(tx => {
    const link = linkOf(tx, stack)
    deps.gitLinks?.()?.poller.request(link.id)
    return { status: linkStatus(deps, tx, link) }
  })

export const syncGit = changing((tx, link, request: SyncGitRequest, nowMs, caller) => {
  const { stack, force } = request
  if (isDrill(tx)) throw disabledInDrill('Git links')
  const pin = requestedPin(link, request)
  if (pin) requireCommitChoice(tx, userOf(tx, caller, nowMs), link)
  if (link.paused !== '' && !pin)
    throw failedPrecondition(
      `the Git link of ${stack} is paused (${link.paused}); first run: skein git resume ${shellQuote(stack)}`,
    )
  // The user has seen the risks of the rejected commit, but not those of a newer one.
  const forcedCommit = force ? (pin?.commit ?? link.attempt?.commit ?? '') : ''
  const base = withoutPreparation(link, 'superseded by a sync', nowMs)
  const { noCheckpointCommit: _earlier, ...next } = withIgnoredErrors(
    tx,
    withPin(base, pin),
    request,
  )
  const skipped = request.noCheckpoint && { noCheckpointCommit: pin?.commit ?? link.head }
  tx.update('link', { ...next, ...skipped, forcedCommit, generation: link.generation + 1 })
})

export const pauseGit = changing((tx, _link, { stack }, nowMs) => {
  pauseLink(tx, stack, 'a user paused it', nowMs)
})

export const resumeGit = changing((tx, link) => {
  if (link.paused !== '') tx.update('link', resumedLink(tx, link))
})

export const unlinkGit = changing((tx, link) => tx.delete('link', link.id))

export function changing<Request extends GitLinkRequest = GitLinkRequest>(
  change: (tx: Tx, link: GitLink, request: Request, nowMs: number, caller: Caller) => void,
): Handler<Request> {
  return async (deps, request, caller) => {
    const link = await deps.store.update(tx => {
      const before = linkOf(tx, request.stack)
      change(tx, before, request, deps.clock.now(), caller)
      return tx.get('link', before.id) ?? before
    })
    deps.gitLinks?.()?.poller.request(link.id)
    return { status: deps.store.view(tx => linkStatus(deps, tx, link)) }
  }
}

export function linkOf(tx: ReadTx, stack: string): GitLink {
  const [link] = tx.byName('link', stack)
  if (link) return link
  throw new StatusError('NotFound', `stack ${stack} has no Git link; see: skein git ls`)
}
