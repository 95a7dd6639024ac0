// @see docs/design/volumes.md#replicas-and-copies
import type { Mount, Volume } from '../../proto/index.ts'

/**
 * Whether the replicas of a service share one copy of a mount's data. Copies that replicas already
 * have on separate nodes remain separate until the user settles the volume.
 * @param volume the record of the mount's volume. Without it, only the declaration is considered.
 */
export function sharesOneCopy(
  { volumeShared }: Pick<Mount, 'volumeShared'>,
  volume?: Pick<Volume, 'copies'>,
): boolean {
  const claimed = volume?.copies.filter(({ unclaimed }) => !unclaimed) ?? []
  if (new Set(claimed.map(({ nodeId }) => nodeId)).size > 1) return false
  return volumeShared ?? claimed.some(({ owner }) => owner === '')
}
