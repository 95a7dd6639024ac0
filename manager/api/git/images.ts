import type { GitLink } from '../../../proto/index.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import type { ControlDeps } from '../deps.ts'
import type { ImageResolution } from '../service/resolve-images.ts'

/**
 * Makes an attempt wait for its images, because a commit often arrives before CI has pushed them.
 * @throws StatusError FailedPrecondition if an image is missing
 */
export function requireImages(
  deps: ControlDeps,
  link: GitLink,
  { missing }: ImageResolution,
): void {
  if (missing.size === 0) return
  const reason = [...missing]
    .map(([image, error]) => `image ${image} is not available${error && `: ${error}`}`)
    .join('\n')
  deps.gitLinks?.()?.awaitImages(link.attempt?.credentialId ?? '', reason)
  throw failedPrecondition(reason)
}
