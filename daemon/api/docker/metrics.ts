import type { Registry } from 'prom-client'
import { instruments } from '../../../runtime/instruments.ts'
import { METHODS } from './router.ts'

/** Counts a response. @param route the route's path pattern, or 'other' for an unknown path */
export type CountRequest = (method: string, route: string, status: number) => void

const REQUESTS = 'skein_docker_requests_total'

/**
 * Creates the request counter. There is one counter per metrics registry, and all listeners share
 * it.
 */
export function dockerMetrics(registry: Registry): CountRequest {
  const help =
    'Docker API requests handled; streaming requests are counted when the response starts'
  const requests = instruments(registry).counter(REQUESTS, help, ['method', 'route', 'code'])
  return (method, route, status) =>
    requests.inc({
      method: METHODS.includes(method) ? method : 'other',
      route,
      code: String(status),
    })
}
