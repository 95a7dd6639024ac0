// A service's spec pins the image that its image name resolved to, so that all tasks of a revision
// run the same image and a rollback restores that image.
// @see docs/design/images.md
import {
  type ImageVersion,
  MountType,
  type RecordedImage,
  type Service,
  type ServiceSpec,
} from '../../../proto/index.ts'
import {
  NO_VERSION,
  isKnownVersion,
  isSameVersion,
  mountedImageSpecs,
  versionOf,
  otherImagePin,
} from '../../../services/docker/images/version.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { withRecordedImages } from '../../../services/image/recorded-images.ts'
import { replacesTasks } from '../../../services/spec/diff.ts'
import { shortName } from '../../../services/spec/image.ts'
import { withStepImages } from '../../../services/release/pre-start.ts'

export interface ImagePin extends ImageVersion {
  /** The fingerprint by which the image was identified while it had no digest. */
  readonly buildContent?: string
  /** The platforms that the image supports. Empty if unknown. */
  readonly platforms: readonly string[]
  /** Whether tasks may run on nodes that only emulate one of the platforms. */
  readonly isEmulated?: boolean
}

export interface ResolvedImage {
  /** The image that the name resolves to. Undefined if the service keeps its current image. */
  readonly pin: ImagePin | undefined
  /**
   * The images that the service's containers are running. Set only if its current spec does not pin
   * an image.
   */
  readonly running: readonly RecordedImage[]
  /**
   * True if the spec comes from a stored revision and keeps the image version pinned in that
   * revision.
   */
  readonly isRestored?: boolean
  /** See DeployStackRequest.declared_images. */
  readonly declaredNames?: ReadonlyMap<string, string>
  /** Exact versions of earlier builds that this image could be mistaken for. */
  readonly twins?: readonly RecordedImage[]
  /** New versions of mounted images, by name. */
  readonly mounted?: ReadonlyMap<string, ImageVersion>
  /** The paths that the image declares with VOLUME, if a node has the image. */
  readonly volumeTargets?: readonly string[]
  /** The same for exactly the version that the tasks will run. Unset if no node has that one. */
  readonly pinnedVolumeTargets?: readonly string[]
}

/** Resolved images by service name. */
export type ResolvedImages = ReadonlyMap<string, ResolvedImage>

export const NO_PIN: ImagePin = { ...NO_VERSION, platforms: [] }

/** The version that a dry run gives to an image which the deploy would build first. */
export const UNBUILT: ImageVersion = { id: 'unbuilt', content: '', digest: '' }

export function hasUnbuiltImage({ task }: ServiceSpec): boolean {
  const containers = [task?.container, ...mountedImageSpecs(task?.container)]
  return containers.some(each => each?.imageId === UNBUILT.id)
}

/**
 * Sets the image pin of a requested spec. Any pin that the client sent is ignored.
 * @param service undefined if the service is being created
 */
export function withImageId(
  requested: ServiceSpec,
  service: Service | undefined,
  images: ResolvedImages,
): ServiceSpec {
  const { pin, running = [], isRestored, mounted } = images.get(specName(requested)) ?? {}
  if (isRestored) return requested
  const spec = withMountPins(requested, service?.spec, mounted)
  const next = withPin(spec, pin ?? NO_PIN)
  const before = service?.spec
  if (!before || imageOf(before) !== imageOf(spec)) return next
  const kept = withMountPins(withPinOf(before, spec), spec)
  if (!pin) return kept
  const current = versionOf(before.task?.container)
  if (isKnownVersion(current))
    return isPinned(current, pin) ? withPlatforms(kept, pin, replacesTasks(before, kept)) : next
  // Pinning an image changes the spec, so pin one only if the tasks have to be replaced anyway.
  const isOutdated = [...service.images, ...running].some(
    ({ reference, version }) =>
      reference === imageOf(spec) && !isPinned(version ?? NO_VERSION, pin),
  )
  return isOutdated || pin.id === UNBUILT.id || replacesTasks(before, kept) ? next : kept
}

export function isPinned(version: ImageVersion, pin: ImagePin): boolean {
  return (
    isSameVersion(version, pin) || (version.content !== '' && version.content === pin.buildContent)
  )
}

/**
 * If a service's spec does not pin an image, records the image that its tasks were running, so that
 * a later rollback can restore it. The record of a twin replaces its less exact one.
 */
export function withRunningImages(service: Service, images: ResolvedImages): Service {
  const { running = [], twins = [] } = images.get(nameOf(service)) ?? {}
  const refined = service.images.map(record => {
    const twin = twins.find(
      ({ reference, version }) =>
        reference === record.reference && version?.id === record.version?.id,
    )
    return twin ? { ...record, version: twin.version } : record
  })
  return withRecordedImages({ ...service, images: refined }, [...twins, ...running])
}

/**
 * Returns an image resolution that makes a deploy keep the image pinned in a stored revision's
 * spec.
 */
export function restoredImages(spec: ServiceSpec): ResolvedImages {
  return new Map([[specName(spec), { pin: undefined, running: [], isRestored: true }]])
}

/** Returns `spec` with the image pin copied from `source`. */
export function withPinOf(source: ServiceSpec, spec: ServiceSpec): ServiceSpec {
  const container = source.task?.container
  if (!container) return spec
  const { imageId: id, imageContent: content, imageDigest: digest } = container
  const { imagePlatforms: platforms, imageEmulated: isEmulated } = container
  return withPin(withMountPins(spec, source), { id, content, digest, platforms, isEmulated })
}

/**
 * Keeps the stored spelling of the image's name, which Docker's client normalizes in every update.
 * As a new name, it would be resolved again, possibly to another stack's build.
 */
export function withStoredImageName(spec: ServiceSpec, stored: ServiceSpec | null): ServiceSpec {
  const image = imageOf(stored)
  if (!spec.task?.container || shortName(imageOf(spec)) !== shortName(image)) return spec
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, image } } }
}

/** Mounts and steps without a new version get the one in `before`. */
function withMountPins(
  spec: ServiceSpec,
  before: ServiceSpec | null | undefined,
  versions?: ResolvedImage['mounted'],
): ServiceSpec {
  if (!spec.task?.container) return spec
  const versionFor = (name: string): ImageVersion =>
    versions?.get(name) ?? otherImagePin(before?.task?.container, name) ?? NO_VERSION
  const container = withStepImages(spec.task.container, image => {
    const { id, content, digest } =
      image.name === imageOf(spec) ? NO_VERSION : versionFor(image.name)
    return { ...image, version: id || digest ? { id, content, digest } : null }
  })
  const mounts = container.mounts.map(given => {
    const { imageId: _id, imageContent: _content, imageDigest: _digest, ...mount } = given
    if (mount.type !== MountType.IMAGE || mount.source === imageOf(spec)) return mount
    const { id, content, digest } = versionFor(mount.source)
    return {
      ...mount,
      ...(id && { imageId: id }),
      ...(content && { imageContent: content }),
      ...(digest && { imageDigest: digest }),
    }
  })
  return { ...spec, task: { ...spec.task, container: { ...container, mounts } } }
}

export function imageOf(spec: ServiceSpec | null | undefined): string {
  return spec?.task?.container?.image ?? ''
}

/**
 * Updates the platforms of a spec whose image version has not changed. Platforms are never removed,
 * because the node that has the build for a platform may be down. A spec without platforms receives
 * them only if its tasks are updated anyway, so that an upgrade does not change any service.
 */
function withPlatforms(spec: ServiceSpec, pin: ImagePin, isUpdated: boolean): ServiceSpec {
  const container = spec.task?.container
  if (!spec.task || !container || pin.platforms.length === 0) return spec
  if (container.imagePlatforms.length === 0 && !isUpdated) return spec
  const imagePlatforms = [...new Set([...container.imagePlatforms, ...pin.platforms])].toSorted()
  const imageEmulated = pin.isEmulated === true || (container.imageEmulated && !isUpdated)
  const task = { ...spec.task, container: { ...container, imagePlatforms, imageEmulated } }
  return { ...spec, task }
}

function withPin(spec: ServiceSpec, pin: ImagePin): ServiceSpec {
  if (!spec.task?.container) return spec
  const container = {
    ...spec.task.container,
    imageId: pin.id,
    imageContent: pin.content,
    // A digest in the image name is not repeated.
    imageDigest: imageOf(spec).includes('@') ? '' : pin.digest,
    imagePlatforms: pin.platforms,
    imageEmulated: pin.isEmulated === true,
  }
  return { ...spec, task: { ...spec.task, container } }
}
