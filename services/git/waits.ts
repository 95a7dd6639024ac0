// The waits of a Git link that a client can derive.
import {
  type GitLink,
  type GitLinkStatus,
  GitState,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { nameOf } from '../kinds/object-names.ts'
import { waitOf } from '../wait/wait.ts'

/** Returns why the link's attempt repeats its command. */
export function retryWait(link: GitLink): Wait | undefined {
  const { state, message: detail, retriesUntilMs: deadlineMs = 0 } = link.attempt ?? {}
  if (!detail) return undefined
  const facts = { subject: nameOf(link), detail, deadlineMs }
  if (state === GitState.GIT_AWAITING_IMAGE) return waitOf(WaitReason.WAIT_GIT_IMAGE, facts)
  return state === GitState.GIT_DEPLOYING ? waitOf(WaitReason.WAIT_GIT_RETRY, facts) : undefined
}

/** Returns why the newest commit has not been tried yet. */
export function queueWait({ link, queuedUntilMs }: GitLinkStatus): Wait | undefined {
  if (!link) return undefined
  const { attempt, head, skippedCommit } = link
  if (['', attempt?.commit, skippedCommit].includes(head)) return undefined
  const isBuilding = attempt?.state === GitState.GIT_DEPLOYING
  if (!isBuilding && attempt?.state !== GitState.GIT_ROLLING_OUT) return undefined
  const detail = isBuilding ? 'build' : 'deploy'
  return waitOf(WaitReason.WAIT_GIT_QUEUE, {
    subject: nameOf(link),
    detail,
    deadlineMs: queuedUntilMs ?? 0,
  })
}
