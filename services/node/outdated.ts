import type { Node } from '../../proto/index.ts'

const OUTDATED_VERSION = /^0\.[0-6]\./

/** Whether the node has not been upgraded to this release yet. See manager/state/peer-release.ts. */
export function isOutdated({ description }: Pick<Node, 'description'>): boolean {
  return OUTDATED_VERSION.test(description?.skeinVersion ?? '')
}
