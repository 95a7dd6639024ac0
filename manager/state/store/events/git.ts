// The events of a Git link, other than its creation, update and removal.
import { type GitLink, GitState } from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { type EventSink, subjectOf } from './sink.ts'

const ACTIONS: Partial<Record<GitState, string>> = {
  [GitState.GIT_DEPLOYING]: 'deploy-begin',
  [GitState.GIT_SUCCEEDED]: 'deploy-complete',
  [GitState.GIT_REJECTED]: 'deploy-rejected',
  [GitState.GIT_FAILED]: 'deploy-failed',
  [GitState.GIT_ROLLED_BACK]: 'deploy-rolled-back',
  [GitState.GIT_CANCELLED]: 'deploy-cancelled',
}

export function emitLinkEvents(
  before: GitLink | undefined,
  after: GitLink | undefined,
  to: EventSink,
): void {
  if (!before || !after) return
  const subject = subjectOf('link', after.id, nameOf(after))
  const { paused, checkError, attempt } = after
  if (paused !== before.paused) to.tell(subject, paused ? 'pause' : 'resume', { detail: paused })
  if ((checkError === '') !== (before.checkError === ''))
    to.tell(subject, checkError ? 'check-failed' : 'check-recovered', { detail: checkError })
  const action = attempt && ACTIONS[attempt.state]
  if (
    action &&
    (attempt.number !== before.attempt?.number || attempt.state !== before.attempt.state)
  )
    to.tell(subject, action, { detail: `commit ${attempt.commit.slice(0, 7)}` })
}
