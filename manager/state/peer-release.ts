// The previous release has the same log format as this one, so only a node's version tells them
// apart. Its managers drop the fields that they do not know, and its agents ignore them.
// @see docs/design/store.md#managers-of-different-releases
import type { Node } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { nodeName } from '../../services/model/object-names.ts'

/** Whether the node has not been upgraded to this release yet. */
export function isOutdated({ description }: Pick<Node, 'description'>): boolean {
  return /^0\.[0-6]\./.test(description?.skeinVersion ?? '')
}

/**
 * @param feature what needs this release, as the subject of a sentence
 * @throws StatusError FailedPrecondition if one of the nodes has not been upgraded yet
 */
export function requireUpgraded(nodes: readonly Node[], feature: string): void {
  const names = nodes.filter(isOutdated).map(nodeName)
  if (names.length === 0) return
  throw new StatusError(
    'FailedPrecondition',
    `${feature} is not available while these nodes run an earlier release: ${names.join(', ')}; run: skein upgrade`,
  )
}
