import { hash } from 'node:crypto'
import type { HttpChallenge } from '../../proto/index.ts'

/**
 * Returns a challenge that the proxies of this cluster always respond to, and those of no other
 * cluster do. Fetching it shows whether an address leads here through NAT or a load balancer.
 */
export function clusterProbe(clusterId: string): HttpChallenge {
  const digest = (purpose: string): string => hash('sha256', `${purpose} ${clusterId}`, 'base64url')
  const token = digest('probe token')
  return { token, keyAuthorization: `${token}.${digest('probe response')}` }
}
