import { messageOf } from '../../runtime/errors.ts'
import { RegistryRateLimits } from '../../services/docker/images/rate-limits.ts'
import { queryEngine } from '../engine/http.ts'
import { type EngineRegistrySettings, headDigest, readRetryAfter } from '../engine/registry.ts'
import type { NodeDeps } from './options.ts'

/** Creates the record of registry rate limits that the node's agent and manager share. */
export function nodeRateLimits({ config, clock, random, log }: NodeDeps): RegistryRateLimits {
  const settings = async (): Promise<EngineRegistrySettings> =>
    (await queryEngine(config.engineSocket, clock, '/info')) as EngineRegistrySettings
  const deps = { clock, settings, certsDir: '/etc/docker/certs.d' }
  return new RegistryRateLimits({
    clock,
    random,
    headDigest: request => headDigest(deps, request),
    retryAfter: async request => {
      const { image } = request
      log.warn('pausing requests to a rate-limited registry', { image })
      return readRetryAfter(deps, request).catch((error: unknown) => {
        log.warn('failed to read the Retry-After header', { image, error: messageOf(error) })
        return undefined
      })
    },
  })
}
