import type { UnusedImage } from '../../../services/docker/images/unused.ts'

export interface PrunedImage {
  readonly id: string
  readonly name: string
  readonly nodes: readonly string[]
  /** Summed over the nodes. */
  readonly bytes: number
}

export const shortImageId = (id: string): string => id.replace('sha256:', '').slice(0, 12)

/** Groups the copies that a prune would remove by image, largest first. */
export function prunedImages(
  unused: readonly UnusedImage[],
  includesTagged: boolean,
): readonly PrunedImage[] {
  const removed = unused.filter(({ tags }) => includesTagged || tags.length === 0)
  return [...Map.groupBy(removed, ({ id }) => id)]
    .map(([id, copies]) => ({
      id,
      name: [...new Set(copies.flatMap(({ tags }) => tags))].join(', ') || shortImageId(id),
      nodes: copies.map(({ node }) => node),
      bytes: copies.reduce((sum, { bytes }) => sum + bytes, 0),
    }))
    .toSorted((a, b) => b.bytes - a.bytes)
}
