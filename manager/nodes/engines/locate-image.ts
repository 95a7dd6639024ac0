import type { ImageVersion, Task } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import {
  type InspectedImage,
  inspectedPlatform,
  isCopyOf,
  isLooseMatch,
} from '../../../services/docker/images/content.ts'
import {
  type ImageReader,
  type LocalImage,
  findVersion,
} from '../../../services/docker/images/version.ts'
import {
  type ImagePlatform,
  emulates,
  needsEmulation,
  platformText,
  runsNatively,
} from '../../../services/model/platform.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import { queryEngine, nodesWithEngine } from './engine-query.ts'
import { platformFor } from './running-images.ts'
import type { AgentStreamDeps } from '../dispatcher/streams.ts'

export interface ImageCopy extends LocalImage {
  readonly nodeId: string
}

export interface LocatedImage {
  readonly usable: readonly ImageCopy[]
  /**
   * Copies for other architectures. A node stores only its own platform's variant of a
   * multi-platform image.
   */
  readonly foreign: readonly ImageCopy[]
}

/** The node that needs an image for one of its tasks. */
export interface ImageReceiver {
  readonly nodeId: string
  readonly platform: ImagePlatform
  readonly canRun: (image: InspectedImage) => boolean
}

export function receiverOf(tx: ReadTx, task: Task): ImageReceiver {
  const { nodeId, spec } = task
  const platform = platformFor(tx, task)
  const description = tx.get('node', nodeId)?.description
  const nodes = tx.list('node')
  const canRun = (image: InspectedImage): boolean => {
    const built = inspectedPlatform(image)
    if (runsNatively(platform, built)) return true
    if (spec?.container?.platform || !emulates(description, built)) return false
    return spec?.container?.imageEmulated === true || needsEmulation(nodes, [platformText(built)])
  }
  return { nodeId, platform, canRun }
}

/**
 * Searches all ready nodes for an image version. Unresponsive nodes are treated as not having it.
 */
export async function locateVersion(
  deps: AgentStreamDeps & { readonly store: Store },
  name: string,
  version: ImageVersion,
  receiver: ImageReceiver,
): Promise<LocatedImage> {
  const nodes = deps.store.view(nodesWithEngine)
  const results = await Promise.all(
    nodes.map(async ({ id: nodeId }) => {
      const local = await findVersion(readerOf(deps, nodeId), name, version).catch(() => undefined)
      return local ? [{ nodeId, ...local }] : []
    }),
  )
  const isUsable = ({ image }: ImageCopy): boolean => receiver.canRun(image)
  const { id, content } = version
  const originals = results.flat().filter(({ image }) => image.Id === id)
  const isTwin = ({ image }: ImageCopy): boolean =>
    isLooseMatch(image, id, content) &&
    originals.length > 0 &&
    !originals.some(original => isCopyOf(image, original.image))
  const copies = results.flat().filter(copy => !isTwin(copy))
  return { usable: copies.filter(isUsable), foreign: copies.filter(copy => !isUsable(copy)) }
}

export function readerOf(deps: AgentStreamDeps, nodeId: string, limitMs?: number): ImageReader {
  const get = <T>(path: string): Promise<T | undefined> =>
    queryEngine(deps, nodeId, path, limitMs) as Promise<T | undefined>
  return {
    inspect: reference => get<InspectedImage>(`/images/${reference}/json`),
    async list() {
      const images = await get<{ Id: string; Created: number }[]>('/images/json')
      if (!images) throw new StatusError('NotFound', 'the engine returned no list of images')
      return images
    },
  }
}
