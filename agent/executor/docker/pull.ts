import type { ContainerSpec, ImageOrder } from '../../../proto/index.ts'
import { abortable } from '../../../runtime/abort.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import type { AgentMetrics, PullResult } from '../../metrics.ts'
import { type InspectedImage, isImage, mayHold } from '../../../services/docker/images/content.ts'
import { type ProgressLine, errorOf } from '../../../services/docker/images/progress.ts'
import { withTag } from '../../../services/spec/image.ts'
import { readJsonLines } from './json-lines.ts'
import type { Engine } from './engine.ts'
import { pullFailure } from './failure.ts'

/** A pull without any progress for this long is aborted. */
const STALL_MS = 120_000

interface Progress extends ProgressLine {
  readonly progressDetail?: { readonly current?: number; readonly total?: number }
}

/** Copies an image from another node. @throws StatusError NotFound when no node has it */
export type BringImage = (order: ImageOrder) => Promise<void>

/**
 * Provides images on the node. Tasks that wait for the same image share one pull, which continues
 * when a task is removed.
 */
export class Puller {
  readonly #engine: Engine
  readonly #clock: Clock
  readonly #log: Log
  readonly #metrics: AgentMetrics
  readonly #bring: BringImage | undefined
  readonly #running = new Map<string, Promise<void>>()
  /** Inspections under way, by image. */
  readonly #inspecting = new Map<string, Promise<InspectedImage | undefined>>()

  constructor(deps: {
    readonly engine: Engine
    readonly clock: Clock
    readonly log: Log
    readonly metrics: AgentMetrics
    /** Undefined: images come from registries only. */
    readonly bringImage?: BringImage
  }) {
    this.#engine = deps.engine
    this.#clock = deps.clock
    this.#log = deps.log
    this.#metrics = deps.metrics
    this.#bring = deps.bringImage
  }

  /**
   * Ensures that the image is on the node, according to the pull policy. A failed pull is an error
   * only when there is no local image (Swarm row EX-04). Images built on a node are copied from
   * there, and so are images that their registry does not provide.
   * @returns the image to create the container from: its name, or its id when the name refers to
   * another image by now
   * @throws StatusError NotFound, PermissionDenied, InvalidArgument; Unavailable when a retry may
   * succeed
   */
  async ensure(spec: ContainerSpec, signal: AbortSignal): Promise<string> {
    const { image } = spec
    const built = spec.imageId === '' ? undefined : await this.#built(spec, signal)
    if (built !== undefined) return built
    const policy = spec.pull?.policy || 'missing'
    const present = (await this.#inspect(image)) !== undefined
    const pinned = image.includes('@sha256:')
    if (present && (policy !== 'always' || pinned)) {
      this.#metrics.pullSaved()
      return image
    }
    if (policy === 'never') {
      throw new StatusError(
        'NotFound',
        `image ${image} not found on this node and its pull policy is never`,
      )
    }
    try {
      await abortable(this.#shared(spec, present), signal, unwanted)
    } catch (error) {
      if (signal.aborted || !present) throw error
      this.#log.warn('pull failed, the local image is used', {
        image,
        error: toStatusError(error).message,
      })
    }
    return image
  }

  /**
   * Provides an image that was built on a node, in the version that the service requested.
   * Undefined when no node has it any more.
   */
  async #built(spec: ContainerSpec, signal: AbortSignal): Promise<string | undefined> {
    const { image, imageId, imageContent } = spec
    const here = (): Promise<string | undefined> => this.#imageHere(spec)
    const found = await here()
    if (found !== undefined) {
      this.#metrics.pullSaved()
      return found
    }
    const order = { image, imageId, imageContent, onlyBuilt: false }
    await abortable(
      this.#once(`${image}\n${imageId}`, async () => void (await this.#notBrought(order))),
      signal,
      unwanted,
    )
    const brought = await here()
    if (brought === undefined)
      this.#log.warn('no node has the image that its service asked for; its name is asked for', {
        image,
        imageId,
      })
    return brought
  }

  /**
   * The local name of the service's image: its name, or its id when the name refers to another
   * image. An engine with a different kind of image store has the image under another id; then its
   * content identifies it.
   */
  async #imageHere({ image, imageId, imageContent }: ContainerSpec): Promise<string | undefined> {
    const named = await this.#inspect(image)
    if (named && isImage(named, imageId, imageContent)) return image
    const id = (await this.#inspect(imageId))?.Id
    if (id !== undefined || imageContent === '') return id
    const asked = { operation: 'list images', method: 'GET', path: '/images/json' } as const
    const images = await this.#engine.call<readonly { Id: string; Created: number }[]>(asked)
    for (const { Id, Created } of images)
      if (mayHold(Created, imageContent)) {
        const other = await this.#inspect(Id)
        if (other && isImage(other, imageId, imageContent)) return Id
      }
    return undefined
  }

  /**
   * Tasks of a service are assigned together, so they share one answer.
   * @returns undefined when the engine has no image of that name or id
   */
  #inspect(image: string): Promise<InspectedImage | undefined> {
    const asked = this.#inspecting.get(image)
    if (asked) return asked
    const path = `/images/${image.split('/').map(encodeURIComponent).join('/')}/json`
    const answer = this.#engine
      .find<InspectedImage>({ operation: 'inspect image', method: 'GET', path })
      .finally(() => this.#inspecting.delete(image))
    this.#inspecting.set(image, answer)
    return answer
  }

  #shared(spec: ContainerSpec, isPresent: boolean): Promise<void> {
    const key = [spec.image, spec.platform, spec.pull?.registryAuth ?? ''].join('\n')
    return this.#once(key, () => this.#get(spec, isPresent))
  }

  #once(key: string, get: () => Promise<void>): Promise<void> {
    const running = this.#running.get(key)
    if (running) return running
    const pull = get().finally(() => this.#running.delete(key))
    this.#running.set(key, pull)
    return pull
  }

  async #get(spec: ContainerSpec, isPresent: boolean): Promise<void> {
    // An engine knows a digest only if it pulled the image from a registry.
    if (isPresent || !this.#bring || spec.image.includes('@')) return this.#pull(spec)
    const order = { image: spec.image, imageId: '', imageContent: '' }
    if ((await this.#notBrought({ ...order, onlyBuilt: true })) === undefined) return
    try {
      await this.#pull(spec)
    } catch (thrown) {
      const why = await this.#notBrought({ ...order, onlyBuilt: false })
      if (why === undefined) return
      const error = toStatusError(thrown)
      throw new StatusError(error.code, `${error.message}; ${why}`, { cause: thrown })
    }
  }

  /** Copies the image from another node. @returns undefined on success, else the reason */
  async #notBrought(order: ImageOrder): Promise<string | undefined> {
    const { image } = order
    if (!this.#bring) return 'no other node is asked'
    try {
      await this.#bring(order)
      this.#log.info('the image came from another node', { image })
      return undefined
    } catch (thrown) {
      const { code, message: error } = toStatusError(thrown)
      if (code === 'NotFound') return 'no other node has it'
      this.#log.warn('no node could send the image', { image, error })
      return `no node could send it: ${error}`
    }
  }

  async #pull(spec: ContainerSpec): Promise<void> {
    const sinceMs = this.#clock.monotonic()
    const bytes = new Map<string, number>()
    let result: PullResult = 'error'
    this.#metrics.pullStarted()
    try {
      await this.#read(spec, bytes)
      result = 'pulled'
    } catch (thrown) {
      const error = pullFailure(spec.image, toStatusError(thrown))
      result = resultOf(error, thrown)
      throw error
    } finally {
      const seconds = (this.#clock.monotonic() - sinceMs) / 1_000
      const total = [...bytes.values()].reduce((sum, layer) => sum + layer, 0)
      this.#metrics.pullEnded(result, seconds, total)
    }
  }

  async #read(spec: ContainerSpec, bytes: Map<string, number>): Promise<void> {
    const stream = await this.#engine.stream({
      operation: 'pull image',
      method: 'POST',
      path: '/images/create',
      query: { fromImage: withTag(spec.image), ...(spec.platform && { platform: spec.platform }) },
      timeoutMs: STALL_MS,
      ...(spec.pull?.registryAuth && { registryAuth: spec.pull.registryAuth }),
    })
    const giveUp = (): void =>
      void stream.destroy(
        new StatusError('DeadlineExceeded', `no progress for ${STALL_MS / 1_000} s`),
      )
    let cancel = this.#clock.after(STALL_MS, giveUp)
    try {
      for await (const line of readJsonLines<Progress>(stream)) {
        cancel()
        cancel = this.#clock.after(STALL_MS, giveUp)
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

function resultOf(error: StatusError, thrown: unknown): PullResult {
  if (error.code === 'NotFound') return 'not_found'
  if (error.code === 'PermissionDenied') return 'denied'
  return toStatusError(thrown).code === 'DeadlineExceeded' ? 'timeout' : 'error'
}

const unwanted = (): StatusError => new StatusError('Cancelled', 'the task is no longer wanted')
