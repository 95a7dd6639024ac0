import type { ImageVersion, Task } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import {
  type InspectedImage,
  exactContentOf,
  hasContainerdStore,
  inspectedPlatform,
  isCopyOf,
  isImage,
  isLooseMatch,
  oldEngineContentOf,
} from '../../../services/docker/images/content.ts'
import {
  type ImageReader,
  type LocalImage,
  findVersion,
  versionOf,
} from '../../../services/docker/images/version.ts'
import {
  type ImagePlatform,
  emulates,
  needsEmulation,
  platformText,
  runsNatively,
} from '../../../services/image/platform.ts'
import { recordedContents } from '../../../services/image/recorded-images.ts'
import { retainedSpecs } from '../../../services/release/working-revision.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import { queryEngine, nodesWithEngine } from './engine-query.ts'
import { platformFor, runningImages } from './running-images.ts'
import type { AgentStreamDeps } from '../dispatcher/streams.ts'

const INSPECTED_NODES = 3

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
  /** For a hook, the service that it belongs to. Empty for a standalone container. */
  readonly serviceId: string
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
  const serviceId = tx.get('service', task.serviceId)?.rollout?.hookOf || task.serviceId
  return { nodeId, serviceId, platform, canRun }
}

/**
 * Searches all ready nodes for an image version. Unresponsive nodes are treated as not having it.
 * @throws StatusError Unavailable if every match may be another build
 */
export async function locateVersion(
  deps: AgentStreamDeps & { readonly store: Store },
  name: string,
  version: ImageVersion,
  receiver: ImageReceiver,
): Promise<LocatedImage> {
  const { id, content, digest } = version
  let { copies } = await findCopies(deps, name, version)
  const exact = copies
    .filter(({ image }) => image.Id === id)
    .flatMap(({ image }) => [exactContentOf(image), oldEngineContentOf(image)])
    .concat(deps.store.view(tx => recordedContents(tx.get('service', receiver.serviceId), id)))
  const isDoubtful = exact.length === 0 && digest === ''
  const others = isDoubtful
    ? deps.store.view(tx => otherBuilds(tx, receiver.serviceId, version))
    : []
  const isOther = (image: InspectedImage): boolean =>
    others.some(other => isImage(image, other.id, other.content))
  const mayBeCopy =
    isDoubtful && receiver.serviceId && copies.some(({ image }) => isLooseMatch(image, id, content))
      ? await copyFilter(deps, receiver.serviceId, name, version, isOther)
      : () => true
  const isTwin = (image: InspectedImage): boolean =>
    isLooseMatch(image, id, content) &&
    (exact.length > 0
      ? !exact.includes(exactContentOf(image))
      : !mayBeCopy(image) || isOther(image))
  if (copies.some(({ image }) => isTwin(image))) {
    // A node can have a true copy as well.
    copies = (await findCopies(deps, name, version, image => !isTwin(image))).copies
    if (copies.length === 0)
      throw new StatusError(
        'Unavailable',
        `no ready node has version ${id.slice(0, 'sha256:'.length + 12)} of image ${name}, and a similar build may have a different health check; restore the node that built it, or deploy again with --build`,
      )
  }
  const isUsable = ({ image }: ImageCopy): boolean => receiver.canRun(image)
  return { usable: copies.filter(isUsable), foreign: copies.filter(copy => !isUsable(copy)) }
}

/**
 * Identifies copies of a build that the leader has never seen by the image of its containers. If it
 * has none, only the containerd store explains why a copy has another ID. Matches must agree.
 * @param isOther whether an image is known to be another revision's build
 */
async function copyFilter(
  deps: AgentStreamDeps & { readonly store: Store },
  serviceId: string,
  name: string,
  version: ImageVersion,
  isOther: (image: InspectedImage) => boolean,
): Promise<(image: InspectedImage) => boolean> {
  const buildId = version.id
  const records = deps.store.view(tx => tx.get('service', serviceId))?.images ?? []
  const isUnpinned = records.some(each => each.reference === name && each.version?.id === buildId)
  const reference = isUnpinned ? name : `${name}@${buildId}`
  const { images, isComplete } = await runningImages(deps, serviceId, reference, INSPECTED_NODES)
  const used = images.flatMap(({ version }) => (version?.content ? version : []))
  if (used.length > 0)
    return image =>
      used.some(({ id, content }) => id === image.Id || content === exactContentOf(image))
  const isPlausible =
    isComplete &&
    deps.store.view(tx => tx.list('node')).some(hasContainerdStore) &&
    !(await hasDifferingMatches(deps, name, version, isOther))
  return () => isPlausible
}

/** Whether the ready nodes have matches with different health checks. At most one is a copy. */
async function hasDifferingMatches(
  deps: AgentStreamDeps & { readonly store: Store },
  name: string,
  version: ImageVersion,
  isOther: (image: InspectedImage) => boolean,
): Promise<boolean> {
  const [first] = (await findCopies(deps, name, version, image => !isOther(image))).copies
  if (!first) return false
  const differs = (image: InspectedImage): boolean =>
    !isOther(image) && !isCopyOf(image, first.image) && !isCopyOf(first.image, image)
  return (await findCopies(deps, name, version, differs)).copies.length > 0
}

/**
 * Returns the versions of the service's other revisions. An earlier one with the same fingerprint
 * is omitted, because a deploy gives a build that differs from it an exact fingerprint.
 */
export function otherBuilds(
  tx: ReadTx,
  serviceId: string,
  { id, content }: ImageVersion,
): readonly ImageVersion[] {
  const service = tx.get('service', serviceId)
  if (!service) return []
  const revisions = tx
    .list('revision')
    .filter(each => each.serviceId === serviceId)
    .toSorted((a, b) => a.number - b.number)
  const specs = [...revisions.map(({ spec }) => spec), ...retainedSpecs(service).toReversed()]
  const versions = specs.map(spec => versionOf(spec?.task?.container))
  const ids = versions.map(each => each.id)
  return versions.filter(
    other =>
      other.id !== id && (other.content !== content || ids.indexOf(other.id) > ids.indexOf(id)),
  )
}

/** Returns one accepted match from each ready node, and whether all nodes have responded. */
export async function findCopies(
  deps: AgentStreamDeps & { readonly store: Store },
  name: string,
  version: ImageVersion,
  accepts: (image: InspectedImage) => boolean = () => true,
): Promise<{ readonly copies: readonly ImageCopy[]; readonly isComplete: boolean }> {
  const results = await Promise.allSettled(
    deps.store.view(nodesWithEngine).map(async ({ id: nodeId }) => {
      const reader = readerOf(deps, nodeId)
      const inspect: ImageReader['inspect'] = async reference => {
        const image = await reader.inspect(reference)
        return image && accepts(image) ? image : undefined
      }
      const local = await findVersion({ ...reader, inspect }, name, version)
      return local ? [{ nodeId, ...local }] : []
    }),
  )
  const responses = results.flatMap(each => (each.status === 'fulfilled' ? [each.value] : []))
  const isComplete = responses.length === deps.store.view(tx => tx.list('node').length)
  return { copies: responses.flat(), isComplete }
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
