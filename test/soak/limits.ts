// Defines how often the soak test must call each endpoint and use each bounded resource. The limits
// come from the daemons' skein_resource_limit gauge.
import {
  ADJUSTABLE_RESOURCES,
  RESOURCE_LIMITS,
  type ResourceName,
} from '../../runtime/resource-limits.ts'

export type Limits = Readonly<Partial<Record<ResourceName, number>>>

/**
 * Classifies what each bounded resource counts.
 * - `calls`: the resource counts requests or their connections. The number of calls to every
 * endpoint must exceed the highest of these limits.
 * - `work`: the resource counts work that drills and scenarios declare in `uses`.
 * - `no request`: no route or RPC acquires the resource.
 */
export const COUNTS: Readonly<Record<ResourceName, 'calls' | 'no request' | 'work'>> = {
  engine_relays: 'calls',
  pending_streams: 'calls',
  image_transfers: 'calls',
  log_subscriptions: 'calls',
  credentials: 'calls',
  watches: 'calls',
  forwarded_calls: 'calls',
  https_connections: 'calls',
  console_sockets: 'calls',
  console_documents: 'calls',
  console_launches: 'calls',
  docker_connections: 'calls',
  engine_calls: 'calls',
  agent_streams: 'calls',
  password_checks: 'work',
  backup_copies: 'work',
  volume_backups: 'work',
  volume_copies: 'work',
  volume_removals: 'work',
  volume_seeds: 'work',
  port_forward_helpers: 'work',
  container_starts: 'work',
  console_request_bytes: 'work',
  grpc_request_bytes: 'work',
  docker_request_bytes: 'work',
  git_polls: 'no request',
  git_deploys: 'no request',
  git_statuses: 'no request',
  certificate_orders: 'no request',
  checkpoint_transfers: 'no request',
  old_copy_removals: 'no request',
  data_checks: 'no request',
  set_aside_checks: 'no request',
  status_reports: 'no request',
  dns_forwards: 'no request',
  dns_connections: 'no request',
  port_connections: 'no request',
  port_flows: 'no request',
}

export const resourcesCounting = (what: 'calls' | 'work'): readonly ResourceName[] =>
  (Object.keys(COUNTS) as ResourceName[]).filter(name => COUNTS[name] === what)

/**
 * Returns a value for the daemon's resource-limits option that lowers every call limit to `cap`.
 */
export function cappedLimits(cap: number): string {
  return resourcesCounting('calls')
    .filter(name => ADJUSTABLE_RESOURCES.includes(name))
    .map(name => `${name}=${Math.min(cap, RESOURCE_LIMITS[name].limit)}`)
    .join(',')
}

/** @throws when the daemons do not report the limit */
export function limitOf(limits: Limits, name: ResourceName): number {
  const limit = limits[name]
  if (limit === undefined) throw new Error(`skein_resource_limit has no series for ${name}`)
  return limit
}

export const callLimit = (limits: Limits): number =>
  Math.max(...resourcesCounting('calls').map(name => limitOf(limits, name)))
