// The CLI's only check of the leader's release.
// @see docs/design/store.md#managers-of-different-releases
import type { DeployStackResponse } from '../../proto/index.ts'
import { Failure } from '../failure.ts'

/**
 * Rejects a leader that would ignore an option which protects the user's stack. Such commands begin
 * with a dry run, and every supported leader sets `marksSteps` in its response.
 * @throws Failure
 */
export function requireSupportedLeader(preview: DeployStackResponse, option: string): void {
  if (preview.marksSteps) return
  throw new Failure(
    `the leader runs a release older than 0.6, which would ignore ${option}; nothing was changed`,
    { next: ["upgrade the managers one minor version at a time, with each release's own CLI"] },
  )
}
