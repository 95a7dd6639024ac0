// Finds the nodes that have an image, from their engines' answers for its name. Pure.
import { type InspectedImage, contentOf, isImage } from './content.ts'
import { inspectedVersion } from './version.ts'

/** A node, and the image's id on it. */
export interface ImageHolder {
  readonly nodeId: string
  readonly id: string
}

/**
 * A node's answer to GET /images/{name}/json. `json` is something else when the node has no such
 * image.
 */
export interface FoundImage {
  readonly nodeId: string
  readonly json: unknown
}

export interface Holders {
  /** Nodes with the image that was tagged last, the node of that tag first. */
  readonly holders: readonly ImageHolder[]
  /** Nodes on which the name means another image. */
  readonly stale: readonly ImageHolder[]
  /** The image was pulled or pushed under this name, so it can be pulled. */
  readonly isFromRegistry: boolean
  /** The image's content as contentOf() identifies it; empty when no node has the name. */
  readonly content: string
}

/**
 * Finds the image that a name means. A name that was given to a new image on one node, by a build
 * there, means the new image on every node.
 */
export function newestImage(name: string, found: readonly FoundImage[]): Holders {
  const images = found.flatMap(({ nodeId, json }) => {
    const image = (json ?? {}) as InspectedImage
    const { Id: id } = image
    return id === undefined ? [] : [{ nodeId, id, image }]
  })
  const [newest] = images.toSorted((a, b) => namedAtMs(b.image) - namedAtMs(a.image))
  if (!newest) return { holders: [], stale: [], isFromRegistry: false, content: '' }
  const content = contentOf(newest.image)
  const same = images.filter(({ image }) => isImage(image, newest.id, content))
  const holder = ({ nodeId, id }: ImageHolder): ImageHolder => ({ nodeId, id })
  return {
    holders: [newest, ...same.filter(each => each !== newest)].map(holder),
    stale: images.filter(each => !same.includes(each)).map(holder),
    isFromRegistry: same.some(({ image }) => inspectedVersion(name, image).digest !== ''),
    content,
  }
}

/**
 * The earliest time at which the image can have received its name. Graph drivers record no time
 * for a pull or a load.
 */
export function namedAtMs({ Metadata: metadata, Created: created }: InspectedImage): number {
  return Math.max(0, Date.parse(metadata?.LastTagTime ?? '') || 0, Date.parse(created ?? '') || 0)
}
