// Pure functions that decide which image a name resolves to, based on what the nodes and the
// registry report.
// @see docs/design/images.md
import type { ImageVersion } from '../../../proto/index.ts'
import {
  type InspectedImage,
  contentOf,
  exactContentOf,
  inspectedPlatform,
} from '../../../services/docker/images/content.ts'
import {
  type FoundImage,
  type ImageHolder,
  namedAtMs,
  newestImage,
} from '../../../services/docker/images/holders.ts'
import {
  NO_VERSION,
  digestsOf,
  hasVersion,
  inspectedVersion,
} from '../../../services/docker/images/version.ts'
import {
  type ImagePlatform,
  platformOf,
  platformText,
  runsNatively,
} from '../../../services/image/platform.ts'
import type { ImagePin } from './image-id.ts'

/** The image that was most recently tagged with a given name, across all nodes. */
export interface NodeImage {
  readonly pin: ImagePin
  /**
   * The origin can be 'unknown' because the containerd image store does not record whether an image
   * was built or pulled.
   */
  readonly origin: 'built' | 'registry' | 'unknown'
  readonly namedAtMs: number
  /** All digests reported for this image by the nodes that have it. */
  readonly digests: readonly string[]
  /** The image's fingerprint, for use if the registry confirms one of the digests. */
  readonly exactContent: string
}

export interface ImageFacts {
  readonly local: NodeImage | undefined
  /**
   * The tag's digest in the registry. Empty if the registry was not queried or the query failed.
   */
  readonly digest: string
  /** The platforms that the registry lists for that digest. */
  readonly platforms: readonly string[]
  /** Whether the registry takes precedence over locally built images (`pull_policy: always`). */
  readonly prefersRegistry: boolean
  /**
   * The image version that the service currently uses for this name. Undefined for a new service or
   * a new image name.
   */
  readonly current: ImageVersion | undefined
  /**
   * An image that a node has pulled replaces the current image only if it was tagged after this
   * time.
   */
  readonly sinceMs: number
  /** Whether `local` was built for this request. */
  readonly isBuilt?: boolean
}

/** @returns undefined if the service keeps its current image or no image is found */
export function chooseImage(facts: ImageFacts): ImagePin | undefined {
  const { local, digest, platforms, prefersRegistry, current, sinceMs, isBuilt } = facts
  const isUnpushed = local?.origin === 'built' || (isBuilt && !local?.digests.includes(digest))
  if (isUnpushed && !prefersRegistry) return local?.pin
  if (digest !== '') {
    const known = local?.digests.includes(digest)
      ? { ...local.pin, content: local.exactContent }
      : NO_VERSION
    return { ...known, digest, platforms }
  }
  const runsBuild = current?.id !== '' && current?.digest === ''
  const followsNodes = isBuilt || !current || (runsBuild && local?.origin !== 'registry')
  // Nodes may still have an older image that was pulled under the same tag. That image must not
  // downgrade the service.
  return local && (followsNodes || local.namedAtMs > sinceMs) ? local.pin : undefined
}

/**
 * @param hostOf returns the platform of a node
 * @param current the image version that the service currently uses, whose origin is known
 */
export function nodeImageOf(
  name: string,
  found: readonly FoundImage[],
  hostOf: (nodeId: string) => ImagePlatform = () => platformOf(),
  current: ImageVersion = NO_VERSION,
): NodeImage | undefined {
  const imageOn = (nodeId: string): InspectedImage =>
    found.find(each => each.nodeId === nodeId)?.json as InspectedImage
  const { holders, stale } = newestImage(name, found)
  const copies = holders.map(({ nodeId }) => imageOn(nodeId))
  const [newest] = copies
  if (!newest) return undefined
  const digest =
    copies.map(copy => inspectedVersion(name, copy).digest).find(Boolean) ??
    (hasVersion(name, newest, current) ? current.digest : '')
  const digests = copies.flatMap(copy => digestsOf(name, copy))
  const isNative = ({ nodeId }: ImageHolder): boolean =>
    runsNatively(hostOf(nodeId), inspectedPlatform(imageOn(nodeId)))
  // Nodes of other platforms may have their own builds with this name. A cross-build supersedes
  // those builds, because it has replaced the build on its own node.
  const builds = holders.every(isNative) ? [...holders, ...stale.filter(isNative)] : holders
  const built = builds.map(({ nodeId }) => platformText(inspectedPlatform(imageOn(nodeId))))
  // Only the registry knows all platforms of an image that was pulled.
  const platforms = digest !== '' || built.includes('') ? [] : [...new Set(built)].toSorted()
  return {
    pin: { ...inspectedVersion(name, newest, digest), buildContent: contentOf(newest), platforms },
    origin: digest !== '' ? 'registry' : digests.length === 0 ? 'built' : 'unknown',
    namedAtMs: namedAtMs(newest),
    digests,
    exactContent: exactContentOf(newest),
  }
}
