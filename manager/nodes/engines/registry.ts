// Queries registries through the nodes' engines, because the engines have the certificates, proxy
// settings and insecure registry list that pulls use.
import { withTimeout } from '../../../runtime/deadline.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { listedPlatforms } from '../../../services/docker/images/distribution.ts'
import type { RegistryRateLimits } from '../../../services/docker/images/rate-limits.ts'
import { requestEngine } from './engine-query.ts'
import type { AgentStreamDeps } from '../dispatcher/streams.ts'

/** Timeout for one engine's response. */
const ENGINE_LIMIT_MS = 4_000
/** Lets an engine's timeout, which has a more specific message, expire first. */
const DEADLINE_SLACK_MS = 10

export interface RegistryQuery {
  /** Registry credentials, encoded as for the X-Registry-Auth header. */
  readonly auth: string
  /** The nodes to query, in order. The registry credentials are sent to these nodes. */
  readonly nodeIds: readonly string[]
  /** Deadline for the whole query (monotonic ms). */
  readonly deadlineMs: number
}

export interface RegistryResult {
  /** The image's digest. Empty if the registry does not have the image or the query failed. */
  readonly digest: string
  /** The platforms that the image supports. Empty if unknown. */
  readonly platforms: readonly string[]
  /** Why the query failed. Empty if the registry responded, even if it does not have the image. */
  readonly error: string
}

export const NOT_IN_REGISTRY: RegistryResult = { digest: '', platforms: [], error: '' }

interface Distribution {
  readonly Descriptor?: { readonly digest?: unknown }
  readonly message?: unknown
}

/**
 * Looks up a tag or digest in its registry. Failures are returned in the result; the promise never
 * rejects.
 */
export async function queryRegistry(
  deps: AgentStreamDeps & { readonly rateLimits?: RegistryRateLimits | undefined },
  reference: string,
  query: RegistryQuery,
): Promise<RegistryResult> {
  const { clock, rateLimits } = deps
  if (!rateLimits) return queryEngines(deps, reference, query)
  const result = rateLimits.lookUp({ image: reference, auth: query.auth }, async () => {
    const found = await queryEngines(deps, reference, query)
    if (found.error !== '') throw new Error(found.error)
    return found
  })
  const limitMs = Math.max(0, query.deadlineMs - clock.monotonic()) + DEADLINE_SLACK_MS
  return withTimeout(clock, limitMs, 'the registry query', result).then(
    found => ({ ...found, error: '' }),
    (error: unknown) => ({ ...NOT_IN_REGISTRY, error: messageOf(error) }),
  )
}

async function queryEngines(
  deps: AgentStreamDeps,
  reference: string,
  { auth, nodeIds, deadlineMs }: RegistryQuery,
): Promise<RegistryResult> {
  const request = {
    path: `/distribution/${reference}/json`,
    headers: auth === '' ? {} : { 'x-registry-auth': auth },
  }
  let error = ''
  for (const nodeId of nodeIds) {
    const limitMs = Math.min(ENGINE_LIMIT_MS, deadlineMs - deps.clock.monotonic())
    if (limitMs <= 0) break
    try {
      const { status, json } = await requestEngine(deps, nodeId, request, limitMs)
      const { Descriptor: descriptor, message = `status ${status}` } = (json ?? {}) as Distribution
      const digest = String(descriptor?.digest)
      if (/^sha256:[0-9a-f]{64}$/.test(digest))
        return { digest, platforms: listedPlatforms(json), error: '' }
      if (status === 404 || /manifest unknown/.test(String(message))) return NOT_IN_REGISTRY
      error ||= String(message)
    } catch (thrown) {
      error ||= messageOf(thrown)
    }
  }
  return { ...NOT_IN_REGISTRY, error: error || 'no node was available to query the registry' }
}
