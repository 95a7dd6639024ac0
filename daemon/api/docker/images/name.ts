// An image name refers to a single image across the cluster: the one most recently built,
// committed, loaded or imported under that name.
import { StatusError } from '../../../../runtime/errors.ts'
import type { InspectedImage } from '../../../../services/docker/images/content.ts'
import { newestImage, type FoundImage } from '../../../../services/docker/images/holders.ts'
import { withTag } from '../../../../services/spec/image.ts'
import { NODE_LIMIT_MS, requestNode, type NodeResponse, findOnNodes } from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { isImageId } from './ids.ts'

interface ImageObject extends Omit<InspectedImage, 'Config'> {
  readonly Config?: {
    readonly Env?: readonly string[] | null
    /** The ports that the image exposes, for example `{"80/tcp": {}}`. */
    readonly ExposedPorts?: Readonly<Record<string, unknown>> | null
  } | null
}

/** An image on one node, as reported by that node's engine. */
export type ImageOnNode = NodeResponse & FoundImage

/** Returns the image with this name or ID from every node that has it. */
export async function imageOnNodes(
  backend: Backend,
  call: DockerApiCall,
  image: string,
  limitMs = NODE_LIMIT_MS,
): Promise<readonly ImageOnNode[]> {
  const found = await findOnNodes(backend, call, `/images/${image}/json`, { limitMs })
  return found.map(response => ({ ...response, nodeId: response.node.id }))
}

/**
 * Untags older images with this name on other nodes, so that those nodes receive the newest image
 * when they need it. Images from a registry are not untagged, because the registry determines what
 * the tag refers to.
 * @returns the images that keep the name, in the engine's format, starting with the newest
 * @throws StatusError NotFound "No such image: x" if no node has the image
 */
export async function untagStaleImages(
  backend: Backend,
  call: DockerApiCall,
  image: string,
): Promise<readonly ImageObject[]> {
  const found = await imageOnNodes(backend, call, image)
  if (found.length === 0) throw new StatusError('NotFound', `No such image: ${withTag(image)}`)
  const { holders, stale, isFromRegistry } = newestImage(image, found)
  const kept = (isFromRegistry ? [...holders, ...stale] : holders).map(
    holder => found.find(({ nodeId }) => nodeId === holder.nodeId)?.json as ImageObject,
  )
  // Skip untagging if the image was specified by ID. An ID prefix may match different images on
  // different nodes, and unlike a stale tag, an ID cannot be removed from an image.
  if (isFromRegistry || stale.length === 0 || isImageId(image)) return kept
  const old = found.filter(({ node }) => stale.some(({ nodeId }) => nodeId === node.id))
  // With force, the tag is also removed from images that running containers use. The containers are
  // not affected.
  const path = `/images/${image}?force=1&noprune=1`
  const request = { method: 'DELETE', limitMs: 30_000 }
  await Promise.all(old.map(({ node }) => requestNode(backend, call, node, path, request)))
  return kept
}
