import type { ContainerSpec, ImageOrder } from '../../../proto/index.ts'
import { abortable } from '../../../runtime/abort.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { SharedCalls } from '../../../runtime/shared-calls.ts'
import type { Log } from '../../../runtime/log.ts'
import type { ImageTracker } from '../../disk/tracker.ts'
import type { AgentMetrics, PullResult } from '../../metrics.ts'
import type { InspectedImage } from '../../../services/docker/images/content.ts'
import { listedPlatforms } from '../../../services/docker/images/distribution.ts'
import { type ProgressLine, errorOf } from '../../../services/docker/images/progress.ts'
import type { RegistryRateLimits } from '../../../services/docker/images/rate-limits.ts'
import type { ImageReader } from '../../../services/docker/images/version.ts'
import { credentialsOf } from '../../../services/spec/credentials.ts'
import { withTag } from '../../../services/spec/image.ts'
import { readJsonLines } from './json-lines.ts'
import { type Engine, get, post } from './engine.ts'
import { pullFailure } from './failure.ts'

/** A pull without any progress for this long is aborted. */
const STALL_MS = 120_000
const REGISTRY_LIMIT_MS = 10_000

interface Progress extends ProgressLine {
  readonly progressDetail?: { readonly current?: number; readonly total?: number }
}

/**
 * Copies an image from another node.
 * @returns the image's ID on this node, or an empty string if the image was loaded under its name
 * @throws StatusError NotFound if no node has the image
 */
export type CopyImageFromPeer = (order: ImageOrder) => Promise<string>

export interface PullerDeps {
  readonly engine: Engine
  readonly clock: Clock
  readonly log: Log
  readonly metrics: AgentMetrics
  readonly rateLimits: RegistryRateLimits
  /** If undefined, images are only pulled from registries. */
  readonly bringImage?: CopyImageFromPeer
  /** Records pulled images, so that they can be removed when the disk fills up. */
  readonly tracker?: Pick<ImageTracker, 'fetch'> | undefined
}

/**
 * Makes images available on the node. Tasks that need the same image share one pull, which
 * continues even if a task is removed.
 */
export class Puller implements ImageReader {
  readonly #deps: PullerDeps
  readonly #byName = new SharedCalls<boolean>()
  readonly #pulls = new SharedCalls<void>()
  readonly #copies = new SharedCalls<string>()
  readonly #digests = new SharedCalls<string>()
  readonly #inspections = new SharedCalls<InspectedImage | undefined>()

  constructor(deps: PullerDeps) {
    this.#deps = deps
  }

  /**
   * Ensures that the image is on the node, according to the pull policy. A failed pull is an error
   * only if there is no local image. An image that was built on another node, or that the registry
   * does not provide, is copied from another node.
   * @returns whether the image was pulled from its registry
   * @throws StatusError NotFound, PermissionDenied, InvalidArgument; Unavailable if a retry may
   * succeed
   */
  async ensure(spec: ContainerSpec, signal: AbortSignal): Promise<boolean> {
    const { image } = spec
    const policy = spec.pull?.policy || 'missing'
    const present = (await this.inspect(image)) !== undefined
    const pinned = image.includes('@sha256:')
    if (present && (policy !== 'always' || pinned)) {
      this.#deps.metrics.pullSaved()
      return false
    }
    if (policy === 'never') {
      throw new StatusError(
        'NotFound',
        `image ${image} not found on this node, and the pull policy is "never"`,
      )
    }
    try {
      const getting = this.#byName.run(keyOf(spec), () => this.#get(spec, present))
      return await abortable(getting, signal, taskCancelledError)
    } catch (error) {
      if (signal.aborted || !present) throw error
      this.#deps.log.warn('failed to pull image; using the local image', {
        image,
        error: toStatusError(error).message,
      })
      return false
    }
  }

  /**
   * Pulls the image, even if the node already has it.
   * @param name the image name to show in errors
   */
  pull(spec: ContainerSpec, name = spec.image): Promise<void> {
    const request = { image: spec.image, auth: credentialsOf(spec), isPull: true }
    return this.#pulls.run(keyOf(spec), () =>
      this.#deps.rateLimits.run(request, () => this.#pull(spec, name)),
    )
  }

  /**
   * Copies an image from another node.
   * @returns the image's ID on this node, or an empty string if the image was loaded under its name
   */
  copy(order: ImageOrder): Promise<string> {
    const { image, imageId, imageDigest, onlyBuilt } = order
    return this.#copies.run([image, imageId, imageDigest, onlyBuilt].join('\n'), async () => {
      if (!this.#deps.bringImage)
        throw new StatusError('NotFound', `no other node has image ${image}`)
      const id = await this.#deps.bringImage(order)
      this.#deps.log.info('copied image from another node', { image })
      return id
    })
  }

  /** Returns the image's digest in its registry, or an empty string if the lookup fails. */
  digestOf(spec: ContainerSpec): Promise<string> {
    return this.#digests.run(keyOf(spec), async () => {
      const path = `/distribution/${pathOf(withTag(spec.image))}/json`
      const auth = credentialsOf(spec)
      const call = get('inspect distribution', path, {
        timeoutMs: REGISTRY_LIMIT_MS,
        registryAuth: auth,
      })
      const { engine, rateLimits } = this.#deps
      const found = await rateLimits
        .lookUp({ image: withTag(spec.image), auth }, async () => {
          const json = await engine.call<{ readonly Descriptor?: { readonly digest?: string } }>(
            call,
          )
          return { digest: json.Descriptor?.digest ?? '', platforms: listedPlatforms(json) }
        })
        .catch(() => undefined)
      return found?.digest ?? ''
    })
  }

  list(): ReturnType<ImageReader['list']> {
    return this.#deps.engine.call(get('list images', '/images/json'))
  }

  /**
   * Inspects an image. Concurrent calls share one request, because the tasks of a service are
   * usually assigned together.
   * @returns undefined if the engine has no image with that name or ID
   */
  inspect(image: string): Promise<InspectedImage | undefined> {
    const path = `/images/${pathOf(image)}/json`
    return this.#inspections.run(image, () =>
      this.#deps.engine.find<InspectedImage>(get('inspect image', path)),
    )
  }

  /**
   * @returns whether the image was pulled from its registry rather than copied from another node
   */
  async #get(spec: ContainerSpec, isPresent: boolean): Promise<boolean> {
    // A copy cannot be found by its digest, so TaskImages copies such images and returns their ID.
    const mayCopy = !isPresent && this.#deps.bringImage !== undefined && !spec.image.includes('@')
    const order = { image: spec.image, imageId: '', imageContent: '', imageDigest: '' }
    if (mayCopy && (await this.#tryCopy({ ...order, onlyBuilt: true })) === undefined) return false
    try {
      await this.pull(spec)
      return true
    } catch (thrown) {
      if (!mayCopy) throw thrown
      const why = await this.#tryCopy({ ...order, onlyBuilt: false })
      if (why === undefined) return false
      const error = toStatusError(thrown)
      throw error.withMessage(`${error.message}; ${why}`)
    }
  }

  /**
   * Copies the image from another node.
   * @returns undefined on success, otherwise the reason for the failure
   */
  async #tryCopy(order: ImageOrder): Promise<string | undefined> {
    try {
      await this.copy(order)
      return undefined
    } catch (thrown) {
      const { code, message: error } = toStatusError(thrown)
      if (code === 'NotFound') return 'no other node has it'
      this.#deps.log.warn('failed to copy image from another node', { image: order.image, error })
      return `copying it from another node failed: ${error}`
    }
  }

  async #pull(spec: ContainerSpec, name: string): Promise<void> {
    const sinceMs = this.#deps.clock.monotonic()
    const bytes = new Map<string, number>()
    let result: PullResult = 'error'
    this.#deps.metrics.pullStarted()
    try {
      const read = (): Promise<void> => this.#read(spec, bytes)
      await (this.#deps.tracker?.fetch(spec.image, 'registry', read) ?? read())
      result = 'pulled'
    } catch (thrown) {
      const error = pullFailure(name, toStatusError(thrown))
      result = resultOf(error, thrown)
      throw error
    } finally {
      const seconds = (this.#deps.clock.monotonic() - sinceMs) / 1_000
      const total = [...bytes.values()].reduce((sum, layer) => sum + layer, 0)
      this.#deps.metrics.pullEnded(result, seconds, total)
    }
  }

  async #read(spec: ContainerSpec, bytes: Map<string, number>): Promise<void> {
    const query = {
      fromImage: withTag(spec.image),
      ...(spec.platform && { platform: spec.platform }),
    }
    const options = { query, timeoutMs: STALL_MS, registryAuth: credentialsOf(spec) }
    const stream = await this.#deps.engine.stream(post('pull image', '/images/create', options))
    const giveUp = (): void =>
      void stream.destroy(
        new StatusError('DeadlineExceeded', `no progress for ${STALL_MS / 1_000} s`),
      )
    let cancel = this.#deps.clock.after(STALL_MS, giveUp)
    try {
      for await (const line of readJsonLines<Progress>(stream)) {
        cancel()
        cancel = this.#deps.clock.after(STALL_MS, giveUp)
        const error = errorOf(line)
        if (error !== undefined) throw new StatusError('Internal', error)
        if (line.status === 'Downloading' && line.id)
          bytes.set(line.id, line.progressDetail?.current ?? 0)
      }
    } finally {
      cancel()
      stream.destroy()
    }
  }
}

function keyOf({ image, platform, pull }: ContainerSpec): string {
  return [image, platform, pull?.registryAuth ?? ''].join('\n')
}

function pathOf(image: string): string {
  return image.split('/').map(encodeURIComponent).join('/')
}

function resultOf(error: StatusError, thrown: unknown): PullResult {
  if (error.code === 'NotFound') return 'not_found'
  if (error.code === 'PermissionDenied') return 'denied'
  return toStatusError(thrown).code === 'DeadlineExceeded' ? 'timeout' : 'error'
}

export const taskCancelledError = (): StatusError =>
  new StatusError('Cancelled', 'the task was cancelled')
