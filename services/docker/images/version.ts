// Identifies a specific version of an image, even if its tag has since moved to another image.
// @see docs/design/images.md
import { type ContainerSpec, type ImageVersion, MountType } from '../../../proto/index.ts'
import { StatusError, hasCode, messageOf } from '../../../runtime/errors.ts'
import { isSameRegistry } from '../../spec/credentials.ts'
import { repositoryOf } from '../../spec/image.ts'
import {
  type InspectedImage,
  builtContentOf,
  exactContentOf,
  isImage,
  mayMatchContent,
} from './content.ts'
import { stepImagesOf } from '../../release/pre-start.ts'

const LIST_ATTEMPTS = 3

export const NO_VERSION: ImageVersion = { id: '', content: '', digest: '' }

/**
 * Returns the image version that a spec requires: the version recorded for its revision, or the
 * digest in its image name.
 */
export function versionOf(container: ContainerSpec | null | undefined): ImageVersion {
  if (!container) return NO_VERSION
  const { image, imageId: id, imageContent: content, imageDigest } = container
  return { id, content, digest: image.split('@')[1] ?? imageDigest }
}

export function isKnownVersion({ id, digest }: ImageVersion): boolean {
  return id !== '' || digest !== ''
}

/** Returns the spec with which to fetch an image that the container mounts, or that a step uses. */
export function mountedImageSpec(container: ContainerSpec, image: string): ContainerSpec {
  if (image === container.image) return container
  const step = stepImagesOf(container).find(({ name }) => name === image)
  const { id, content, digest } = otherImagePin(container, image) ?? NO_VERSION
  const { policy = '', registryAuth = '' } = container.pull ?? {}
  const shared = isSameRegistry(image, container.image) ? registryAuth : ''
  const pull = { policy, registryAuth: step?.registryAuth || shared }
  const pin = { imageId: id, imageContent: content, imageDigest: digest }
  return { ...container, image, ...pin, imagePlatforms: [], pull }
}

/** Returns the pin of an image that is mounted or used by a step, or undefined for any other. */
export function otherImagePin(
  container: ContainerSpec | null | undefined,
  image: string,
): ImageVersion | undefined {
  const step = stepImagesOf(container).find(({ name }) => name === image)
  if (step) return step.version ?? NO_VERSION
  const mount = container?.mounts.find(
    ({ type, source }) => type === MountType.IMAGE && source === image,
  )
  const { imageId: id = '', imageContent: content = '', imageDigest: digest = '' } = mount ?? {}
  return mount && { id, content, digest }
}

/** Returns a spec for each image that the container mounts, or that its steps use. */
export function mountedImageSpecs(
  container: ContainerSpec | null | undefined,
): readonly ContainerSpec[] {
  if (!container) return []
  const mounted = container.mounts.filter(({ type }) => type === MountType.IMAGE)
  return [
    ...mounted.map(({ source }) => source),
    ...stepImagesOf(container).map(({ name }) => name),
  ].map(image => mountedImageSpec(container, image))
}

/**
 * Whether two versions identify the same image. IDs are also compared with digests, because an
 * image's ID equals its digest in the containerd store.
 */
export function isSameVersion(a: ImageVersion, b: ImageVersion): boolean {
  const isShared = (key: string): boolean => key !== '' && (key === b.id || key === b.digest)
  return isShared(a.id) || isShared(a.digest) || (a.content !== '' && a.content === b.content)
}

/**
 * Returns the digests that an engine reports for the repository of `name`. The containerd store
 * reports every image ID as a digest, so a digest does not prove that a registry has the image.
 */
export function digestsOf(name: string, image: InspectedImage): readonly string[] {
  const prefix = `${repositoryOf(name)}@`
  return (image.RepoDigests ?? [])
    .filter(each => each.startsWith(prefix))
    .map(each => each.slice(prefix.length))
}

/**
 * Returns the version of an inspected image. The digest is set only if it is known to come from a
 * registry.
 * @param known the image's registry digest, if it is known from another source
 */
export function inspectedVersion(name: string, image: InspectedImage, known = ''): ImageVersion {
  const { Id: id = '' } = image
  const digest = known || (digestsOf(name, image).find(each => each !== id) ?? '')
  return { id, content: digest === '' ? builtContentOf(image) : exactContentOf(image), digest }
}

export function hasVersion(name: string, image: InspectedImage, version: ImageVersion): boolean {
  const { id, content, digest } = version
  if (image.Id === undefined) return false
  return isImage(image, id, content) || [image.Id, ...digestsOf(name, image)].includes(digest)
}

/** Read access to the images of one engine. */
export interface ImageReader {
  /** Returns undefined if the engine has no image with this name or ID. */
  inspect(reference: string): Promise<InspectedImage | undefined>
  list(): Promise<readonly { readonly Id: string; readonly Created: number }[]>
}

export interface LocalImage {
  /**
   * The most readable reference to the image on its engine: the name if possible, otherwise the ID.
   */
  readonly reference: string
  readonly image: InspectedImage
}

/**
 * Finds an image version on an engine, searching by name, then by digest, then by ID, and finally
 * by content.
 */
export async function findVersion(
  engine: ImageReader,
  name: string,
  version: ImageVersion,
): Promise<LocalImage | undefined> {
  const { id, content, digest } = version
  const byDigest = digest === '' ? '' : `${name.split('@')[0]}@${digest}`
  for (const reference of new Set([name, byDigest, digest, id])) {
    const image = reference === '' ? undefined : await engine.inspect(reference)
    if (!image || (reference !== byDigest && !hasVersion(name, image, version))) continue
    // Two builds that differ only in their health check can match the same fingerprint.
    const own = digest === '' && id !== '' && image.Id !== id ? await engine.inspect(id) : undefined
    const isOther = own && exactContentOf(own) !== exactContentOf(image)
    return isOther ? { reference: id, image: own } : { reference, image }
  }
  for (const { Id, Created } of content === '' ? [] : await listImages(engine)) {
    const image = mayMatchContent(Created, content) ? await engine.inspect(Id) : undefined
    if (image && hasVersion(name, image, version)) return { reference: Id, image }
  }
  return undefined
}

/**
 * With the containerd image store, a listing fails if any image is removed while it runs.
 * @throws StatusError Aborted if that happens repeatedly
 * @see https://github.com/moby/moby/issues/52688
 */
async function listImages(engine: ImageReader): ReturnType<ImageReader['list']> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await engine.list()
    } catch (error) {
      if (!hasCode(error, 'NotFound', 'Internal')) throw error
      if (attempt === LIST_ATTEMPTS)
        throw new StatusError('Aborted', `failed to list images: ${messageOf(error)}`, {
          cause: error,
        })
    }
  }
}
