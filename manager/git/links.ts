// The leader's loops for Git links, and what the API needs from them.
import type { InternetClient } from '../certificates/internet.ts'
import type { LeaderLoop, LoopDeps } from '../controller/loop.ts'
import { gitDeployer } from './deployer.ts'
import { GitPoller } from './poller.ts'
import { gitReporter } from './reporter.ts'
import type { AttemptDeps } from './run-attempt.ts'
import type { GitRunner } from './runner.ts'

export interface GitLinks {
  readonly loops: readonly LeaderLoop[]
  readonly poller: Pick<GitPoller, 'request' | 'checkedAtMs'>
  /** Makes the attempt that has this token wait and try again. */
  awaitImages(credentialId: string, reason: string): void
}

export function gitLinks(
  deps: LoopDeps & Pick<AttemptDeps, 'gitHistory'>,
  git: GitRunner,
  internet?: InternetClient,
): GitLinks {
  const missingImages = new Map<string, string>()
  const poller = new GitPoller({ ...deps, git })
  const reporters = internet ? [gitReporter({ ...deps, internet })] : []
  return {
    loops: [poller.loop, gitDeployer({ ...deps, git, missingImages }), ...reporters],
    poller,
    awaitImages: (credentialId, reason) => void missingImages.set(credentialId, reason),
  }
}
