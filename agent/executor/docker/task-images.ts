// Provides the exact image version that a service's task requires, and never a different version
// with the same name.
// @see docs/design/images.md
import type { ContainerSpec, ImageClaim, ImageVersion } from '../../../proto/index.ts'
import { abortable } from '../../../runtime/abort.ts'
import { StatusError, hasCode, toStatusError } from '../../../runtime/errors.ts'
import {
  type LocalImage,
  digestsOf,
  findVersion,
  inspectedVersion,
  isKnownVersion,
  versionOf,
} from '../../../services/docker/images/version.ts'
import { inspectedPlatform, isLooseMatch } from '../../../services/docker/images/content.ts'
import type { ImagePlatform } from '../../../services/image/platform.ts'
import { repositoryOf } from '../../../services/spec/image.ts'
import type { AgentMetrics } from '../../metrics.ts'
import { type Puller, taskCancelledError } from './pull.ts'

/** Queries the leader for a task's image version, or proposes a version. */
export type ClaimImage = (claim: ImageClaim) => Promise<ImageVersion>

export interface TaskImagesDeps {
  readonly puller: Puller
  readonly metrics: AgentMetrics
  /**
   * Agrees on an image version with the leader. If undefined, a task whose spec has no image
   * version runs whichever image its name refers to.
   */
  readonly claimImage?: ClaimImage | undefined
}

export interface TaskImage {
  /** The image reference to pass to the engine's create call. */
  readonly reference: string
  /** The image ID that the container must use, or undefined if any version is acceptable. */
  readonly id: string | undefined
  /** The image's platform, if the image was inspected. */
  readonly platform?: ImagePlatform | undefined
}

interface ImageRequest {
  readonly taskId: string
  readonly spec: ContainerSpec
  readonly signal: AbortSignal
  /** Whether the task mounts the image instead of running it. */
  readonly isMounted?: boolean
}

export class TaskImages {
  readonly #deps: TaskImagesDeps

  constructor(deps: TaskImagesDeps) {
    this.#deps = deps
  }

  /**
   * @throws StatusError in the same cases as Puller.ensure(); the message includes the errors from
   * the registry and from other nodes
   */
  async provide(taskId: string, spec: ContainerSpec, signal: AbortSignal): Promise<TaskImage> {
    const local = await abortable(
      this.#provide({ taskId, spec, signal }),
      signal,
      taskCancelledError,
    )
    const platform = local && inspectedPlatform(local.image)
    return { reference: local?.reference ?? spec.image, id: local?.image.Id, platform }
  }

  /**
   * Provides an image for a standalone container or a mount. Its version is pinned only by a digest
   * in its name, or by the mount.
   * @returns the image reference to pass to the engine
   */
  async provideByName(request: ImageRequest): Promise<string> {
    const { spec, signal } = request
    const isPinnedMount = request.isMounted && (spec.imageId || spec.imageDigest) !== ''
    if (!isPinnedMount && !spec.image.includes('@')) {
      await this.#deps.puller.ensure(spec, signal)
      return spec.image
    }
    const local = await abortable(this.#provide(request), signal, taskCancelledError)
    // The name can still move. The ID is shortened, because engines make a file name from it.
    if (isPinnedMount && local?.image.Id) return local.image.Id.slice(0, 'sha256:'.length + 12)
    return local?.reference ?? spec.image
  }

  async #provide(request: ImageRequest): Promise<LocalImage | undefined> {
    const pinned = versionOf(request.spec)
    const isPinned = isKnownVersion(pinned)
    const local = isPinned ? await this.#find(request, pinned) : undefined
    if (local) {
      this.#deps.metrics.pullSaved()
      return local
    }
    // A task with a pinned image version can proceed without the leader. The leader's record only
    // contributes an image ID, which allows the image to be copied from another node.
    const recorded = await this.#claim(request).catch((error: unknown) => {
      if (isPinned) return undefined
      throw error
    })
    const version = recorded ?? (isPinned ? pinned : await this.#propose(request))
    return version && this.#obtain(request, version)
  }

  /**
   * Fetches an image by name and proposes the resolved image version to the leader.
   * @returns the version that the leader recorded
   */
  async #propose(request: ImageRequest): Promise<ImageVersion | undefined> {
    const { puller, claimImage } = this.#deps
    const { spec, signal } = request
    const wasPulled = await puller.ensure(spec, signal)
    if (!claimImage) return undefined
    const image = await puller.inspect(spec.image)
    if (!image) throw new StatusError('Aborted', `image ${spec.image} was removed from the node`)
    const [digest = ''] = wasPulled ? digestsOf(spec.image, image) : []
    return this.#claim(request, { proposed: inspectedVersion(spec.image, image, digest) })
  }

  async #obtain(request: ImageRequest, version: ImageVersion): Promise<LocalImage | undefined> {
    const { spec } = request
    const local = await this.#find(request, version)
    if (local) return local
    const pull = (): Promise<LocalImage> => this.#pull(request, version)
    const copy = (): Promise<LocalImage> => this.#copy(request, version)
    // An image that has no recorded digest may have been pushed to a registry since the service
    // revision was created, so also try pulling it.
    const sources = version.digest === '' ? [copy, pull] : [pull, copy]
    const errors: StatusError[] = []
    for (const source of spec.pull?.policy === 'never' ? [copy] : sources) {
      request.signal.throwIfAborted()
      try {
        return await source()
      } catch (error) {
        errors.push(toStatusError(error))
      }
    }
    const isForeign = errors.some(({ code }) => code === 'Unimplemented')
    // The image was built separately for each architecture under the same name, so each
    // architecture has its own version.
    if (
      isForeign &&
      version.digest === '' &&
      version.id === spec.imageId &&
      spec.imagePlatforms.length !== 1
    ) {
      const own = await this.#propose(request)
      if (own?.id !== version.id) return own && this.#obtain(request, own)
    }
    const { code = 'NotFound' } =
      errors.find(error => hasCode(error, 'Unavailable')) ?? errors[0] ?? {}
    const limited = errors.find(({ reason }) => reason === 'rate-limited')
    // A registry that has never had the build would ask the user to log in.
    const isLost = version.digest === '' && errors[0]?.code === 'NotFound' && !limited
    const reasons = (isLost ? errors.slice(0, 1) : errors).map(({ message }) => message).join('; ')
    const short = (version.digest || version.id).slice(0, 'sha256:'.length + 12)
    const advice = isLost ? '; restore a node that has it, or deploy to build it again' : ''
    const message = `${reasons} (this revision requires version ${short})${advice}`
    throw limited ? limited.withMessage(message) : new StatusError(code, message)
  }

  async #pull(request: ImageRequest, version: ImageVersion): Promise<LocalImage> {
    const { puller } = this.#deps
    const { spec } = request
    // Prefer pulling by tag, which also tags the local image, so that `docker ps` and `docker
    // images` show its name.
    const tagDigest = spec.image.includes('@') ? '' : await this.#pullableTag(spec)
    if (tagDigest !== '' && (version.digest === '' || tagDigest === version.digest)) {
      await puller.pull(spec)
      const local = await this.#find(request, version)
      if (local) return local
    }
    const digest = version.digest || version.id
    const image = spec.image.includes('@') ? spec.image : `${repositoryOf(spec.image)}@${digest}`
    await puller.pull({ ...spec, image }, spec.image)
    const local = await this.#find(request, { ...version, digest })
    if (local) return local
    throw new StatusError(
      'Unavailable',
      `image ${spec.image} was removed from the node after it was pulled`,
    )
  }

  /**
   * Returns the digest that the tag has in the registry. Returns an empty string if the digest is
   * unknown, or if a pull would move the tag away from a locally built image.
   */
  async #pullableTag(spec: ContainerSpec): Promise<string> {
    const { puller } = this.#deps
    const named = await puller.inspect(spec.image)
    // Pulling or loading an image leaves LastTagTime unset, except with the containerd image store.
    if (named && Date.parse(named.Metadata?.LastTagTime ?? '') > 0) {
      const [digest] = digestsOf(spec.image, named)
      if (digest === undefined) return ''
      const own = `${repositoryOf(spec.image)}@${digest}`
      if (digest === named.Id && (await puller.digestOf({ ...spec, image: own })) === '') return ''
    }
    return puller.digestOf(spec)
  }

  async #copy(request: ImageRequest, wanted: ImageVersion): Promise<LocalImage> {
    const { puller } = this.#deps
    const { image } = request.spec
    const found = wanted.digest === '' ? undefined : await this.#claim(request, { search: true })
    const version = found ?? wanted
    const local = found && (await this.#find(request, found))
    if (local) return local
    const { id: imageId, content: imageContent, digest: imageDigest } = version
    const loadedId = await puller.copy({
      image,
      imageId,
      imageContent,
      imageDigest,
      onlyBuilt: false,
    })
    const copy = await this.#find(request, { ...version, id: loadedId || version.id })
    if (copy) return copy
    throw new StatusError('Unavailable', `another node sent a different version of image ${image}`)
  }

  async #find(request: ImageRequest, version: ImageVersion): Promise<LocalImage | undefined> {
    const { puller } = this.#deps
    const { spec, isMounted } = request
    const local = await findVersion(puller, spec.image, version)
    if (!local || isMounted || version.digest !== '') return local
    if (!isLooseMatch(local.image, version.id, version.content)) return local
    // Only the leader can tell a copy from a build that differs in its health check.
    const exact = await this.#claim(request, { search: true })
    return exact ? findVersion(puller, spec.image, exact) : local
  }

  /** @returns undefined if the leader has not recorded an image version */
  async #claim(
    { taskId, spec, isMounted }: ImageRequest,
    more: Partial<ImageClaim> = {},
  ): Promise<ImageVersion | undefined> {
    const version = await this.#deps.claimImage?.({
      taskId,
      proposed: null,
      search: false,
      mountedImage: isMounted ? spec.image : '',
      ...more,
    })
    return version && isKnownVersion(version) ? version : undefined
  }
}
