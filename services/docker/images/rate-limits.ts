// Avoids tag lookups that count as pulls, and pauses a node's requests to a registry that has
// responded with 429 Too Many Requests.
// @see docs/design/images.md#rate-limits
import { hash } from 'node:crypto'
import { Backoff } from '../../../runtime/backoff.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { BoundedMap } from '../../../runtime/collections.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { StatusError, messageOf } from '../../../runtime/errors.ts'
import type { Random } from '../../../runtime/random.ts'
import { registryHost } from '../../spec/image.ts'

/** The shortest pause. A random, exponentially growing delay is added to it. */
const MIN_PAUSE_MS = 10_000
const MAX_BACKOFF_MS = 600_000
/** The longest Retry-After that is honored. Docker Hub's limit has a window of this length. */
const MAX_RETRY_AFTER_MS = 6 * 3_600_000
/** How long other requests wait for the result of the first request after a pause. */
const TRIAL_MS = 5_000
/** Maximum number of registry and account pairs. The least recently limited pair is dropped. */
const LIMITS_MAX = 1_000
const MANIFESTS_MAX = 1_000

/**
 * How engines report a 429 response. The containerd image store omits the status if the response
 * has a body. With a graph driver, the message ends at the colon if it has none. No alternative can
 * match an image name: each contains a space, or a colon that no tag or port follows.
 */
const RATE_LIMITED =
  /toomanyrequests:(?!\w)|too many requests|HTTP 429 |rate (?:limit|exceeded)|retry-after: |error from registry: .*quota exceeded/i

export const isRateLimitMessage = (message: string): boolean => RATE_LIMITED.test(message)

export interface RegistryRequest {
  readonly image: string
  /** Registry credentials, encoded as for the X-Registry-Auth header. */
  readonly auth: string
  /** Only a successful pull ends the backoff, because a registry may limit only downloads. */
  readonly isPull?: boolean
}

export interface RateLimitsDeps {
  readonly clock: Clock
  readonly random: Random
  /**
   * Reads the registry's Retry-After header, which engines do not pass on.
   * @returns the delay in milliseconds, or undefined if the registry does not specify one
   */
  readonly retryAfter?: (request: RegistryRequest) => Promise<number | undefined>
  /** Looks up the image's digest with a HEAD request. The result is empty if that is not possible. */
  readonly headDigest?: (request: RegistryRequest) => Promise<string>
}

export interface ManifestSummary {
  /** Empty if the registry does not have the image. */
  readonly digest: string
  readonly platforms: readonly string[]
}

interface RateLimit {
  readonly backoff: Backoff
  /** The end of the pause (monotonic ms). */
  untilMs: number
  message: string
  /** Resolves when the pause has been determined, or the first request after it has a result. */
  pending: Promise<unknown> | undefined
}

/** Tracks rate limits by registry and account, because each account has its own limit. */
export class RegistryRateLimits {
  readonly #deps: RateLimitsDeps
  readonly #limits = new BoundedMap<string, RateLimit>(LIMITS_MAX)
  /** The result of the last lookup, by image reference. */
  readonly #manifests = new BoundedMap<string, ManifestSummary>(MANIFESTS_MAX)

  constructor(deps: RateLimitsDeps) {
    this.#deps = deps
  }

  /**
   * Runs an engine call that contacts the image's registry, unless requests to it are paused.
   * @throws StatusError Unavailable with the reason `rate-limited`, or the error from `call`
   */
  async run<T>(request: RegistryRequest, call: () => Promise<T>): Promise<T> {
    const { clock } = this.#deps
    const account = hash('sha256', request.auth)
    const key = `${registryName(request.image)} ${account}`
    for (let limit = this.#limits.get(key); limit?.pending; limit = this.#limits.get(key))
      await limit.pending
    const known = this.#limits.get(key)
    if (known && clock.monotonic() < known.untilMs) throw this.#error(known)
    if (known && clock.monotonic() > known.untilMs + 2 * MAX_BACKOFF_MS) this.#limits.delete(key)
    const result = this.#call(key, request, call)
    const limit = this.#limits.get(key)
    if (limit) hold(limit, withTimeout(clock, TRIAL_MS, 'the registry request', result))
    return result
  }

  /**
   * Looks up an image. `inspect` makes an engine download the manifest, which counts as a pull. It
   * is skipped if a HEAD request with the caller's credentials confirms its previous result.
   * @throws the same errors as run()
   */
  lookUp(
    request: RegistryRequest,
    inspect: () => Promise<ManifestSummary>,
  ): Promise<ManifestSummary> {
    return this.run(request, async () => {
      const known = this.#manifests.get(request.image)
      const digest = known && (await this.#deps.headDigest?.(request).catch(() => ''))
      if (known && digest === known.digest) return known
      this.#manifests.delete(request.image)
      const found = await inspect()
      if (found.digest !== '') this.#manifests.set(request.image, found)
      return found
    })
  }

  async #call<T>(key: string, request: RegistryRequest, call: () => Promise<T>): Promise<T> {
    const { clock, random } = this.#deps
    try {
      const result = await call()
      const isPaused = (this.#limits.get(key)?.untilMs ?? 0) > clock.monotonic()
      if (request.isPull && !isPaused) this.#limits.delete(key)
      return result
    } catch (error) {
      if (!isRateLimitMessage(messageOf(error))) throw error
      const backoff = new Backoff(random, { firstMs: MIN_PAUSE_MS, maxMs: MAX_BACKOFF_MS })
      const limit = this.#limits.get(key) ?? {
        backoff,
        untilMs: 0,
        message: '',
        pending: undefined,
      }
      this.#limits.set(key, limit)
      // Concurrent requests that fail together cause only one pause.
      if (limit.untilMs <= clock.monotonic()) hold(limit, this.#pause(limit, request, error))
      await limit.pending
      throw this.#error(limit)
    }
  }

  async #pause(limit: RateLimit, request: RegistryRequest, error: unknown): Promise<void> {
    const { clock, random, retryAfter } = this.#deps
    const backoffMs = MIN_PAUSE_MS + limit.backoff.nextMs()
    limit.untilMs = Infinity
    const requestedMs = (await retryAfter?.(request).catch(() => undefined)) ?? 0
    // The jitter keeps the nodes from all retrying at the requested time.
    const jitterMs = random.next() * MIN_PAUSE_MS
    const pauseMs = Math.max(backoffMs, Math.min(requestedMs, MAX_RETRY_AFTER_MS) + jitterMs)
    limit.untilMs = clock.monotonic() + pauseMs
    const until = new Date(clock.now() + pauseMs).toISOString().replace(/\.\d+/, '')
    const cause = messageOf(error)
      .slice(0, 500)
      .replace(/[.:]?\s*$/, '')
    limit.message = `registry ${registryName(request.image)} is rate-limited until ${until}: ${cause}`
  }

  #error({ message, untilMs }: RateLimit): StatusError {
    const retryInMs = untilMs - this.#deps.clock.monotonic()
    return new StatusError('Unavailable', message, { reason: 'rate-limited', retryInMs })
  }
}

/** Makes other requests wait until `work` has settled. */
function hold(limit: RateLimit, work: Promise<unknown>): void {
  const release = (): void => {
    if (limit.pending === pending) limit.pending = undefined
  }
  const pending = work.then(release, release)
  limit.pending = pending
}

const registryName = (image: string): string => registryHost(image).toLowerCase() || 'docker.io'
