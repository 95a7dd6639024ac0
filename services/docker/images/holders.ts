// Finds the nodes that have an image, based on each engine's inspect response for the image name.
// This module performs no I/O.
import { withTag } from '../../spec/image.ts'
import { type InspectedImage, contentOf, isImage } from './content.ts'
import { inspectedVersion } from './version.ts'

/** A node and the ID that the image has on that node. */
export interface ImageHolder {
  readonly nodeId: string
  readonly id: string
}

/**
 * A node's response to GET /images/{name}/json. If the node does not have the image, `json` is not
 * an image object.
 */
export interface FoundImage {
  readonly nodeId: string
  readonly json: unknown
}

export interface ImageLocations {
  /** Nodes that have the most recently tagged image, starting with the node where it was tagged. */
  readonly holders: readonly ImageHolder[]
  /** Nodes on which the name refers to a different image. */
  readonly stale: readonly ImageHolder[]
  /**
   * Whether the image was pulled or pushed under this name, which means that it can be pulled from
   * a registry.
   */
  readonly isFromRegistry: boolean
  /**
   * The image's fingerprint from contentOf(), or an empty string if no node has an image with this
   * name.
   */
  readonly content: string
}

/**
 * Finds the image that a name refers to across the cluster. If a build on one node assigns the name
 * to a new image, the name refers to that image on every node.
 */
export function newestImage(name: string, found: readonly FoundImage[]): ImageLocations {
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
 * Returns the earliest time at which the image could have been tagged. The exact time may be
 * unknown, because graph drivers do not record when an image is pulled or loaded.
 */
export function namedAtMs({ Metadata: metadata, Created: created }: InspectedImage): number {
  return Math.max(0, Date.parse(metadata?.LastTagTime ?? '') || 0, Date.parse(created ?? '') || 0)
}

/** Returns the path of the request that gives a name to an image, and so records its tag time. */
export function tagPath(image: string, name: string): string {
  const full = withTag(name)
  const at = full.lastIndexOf(':')
  const query = new URLSearchParams({ repo: full.slice(0, at), tag: full.slice(at + 1) })
  return `/images/${image}/tag?${query.toString()}`
}

/**
 * The containerd store discards an image when a build or a load takes its last tag, which would
 * leave nothing to roll back to. It keeps one whose last tag is moved by a tag request
 * (moby#48907), so a needed image also gets this name.
 */
export function retainingName(name: string): string {
  return withTag(name).replace(/:([^:]{1,120})[^:]*$/, ':$1-skein')
}

export const isRetainingName = (name: string): boolean => name.endsWith('-skein')
