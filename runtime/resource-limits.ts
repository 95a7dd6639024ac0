// Lists every daemon resource that has a limit. `npm run docs` writes this table to
// docs/reference/limits.md.

const MIB = 1024 * 1024

export interface ResourceLimit {
  readonly limit: number
  /** Describes the resource as a plural noun, for error messages. */
  readonly what: string
  /** The scope of the limit, such as `node` or `leader`. */
  readonly per: string
  /** What happens to new work when the limit is reached. */
  readonly whenFull: 'rejected' | 'waits' | 'dropped' | 'session closed'
}

/**
 * Limits keyed by the value of the `resource` metric label. Names that end in `_bytes` are measured
 * in bytes.
 */
export const RESOURCE_LIMITS = {
  engine_relays: {
    limit: 4_096,
    what: 'open requests to Docker Engines on nodes',
    per: 'leader',
    whenFull: 'rejected',
  },
  pending_streams: {
    limit: 1_000,
    what: 'pending streams requested from agents',
    per: 'leader',
    whenFull: 'rejected',
  },
  image_transfers: {
    limit: 1_000,
    what: 'queued or running image transfers between nodes',
    per: 'leader',
    whenFull: 'rejected',
  },
  log_subscriptions: {
    limit: 10_000,
    what: 'open log requests',
    per: 'leader',
    whenFull: 'rejected',
  },
  password_checks: {
    limit: 20,
    what: 'queued or running password checks',
    per: 'leader',
    whenFull: 'rejected',
  },
  backup_copies: {
    limit: 8,
    what: 'running copies and removals of backups on other nodes',
    per: 'leader',
    whenFull: 'waits',
  },
  set_aside_checks: {
    limit: 4,
    what: 'set-aside volumes that are being renamed or measured',
    per: 'leader',
    whenFull: 'waits',
  },
  data_checks: {
    limit: 32,
    what: 'running checks of data on nodes',
    per: 'leader',
    whenFull: 'waits',
  },
  certificate_orders: {
    limit: 8,
    what: 'running steps of ACME orders',
    per: 'leader',
    whenFull: 'waits',
  },
  git_polls: { limit: 16, what: 'running polls of repositories', per: 'leader', whenFull: 'waits' },
  git_deploys: {
    limit: 16,
    what: 'Git deploys that are fetching, building or waiting for an image',
    per: 'leader',
    whenFull: 'waits',
  },
  git_statuses: { limit: 8, what: 'commit statuses being sent', per: 'leader', whenFull: 'waits' },
  volume_backups: { limit: 8, what: 'running volume backups', per: 'leader', whenFull: 'waits' },
  volume_copies: { limit: 4, what: 'running volume copies', per: 'leader', whenFull: 'waits' },
  checkpoint_transfers: {
    limit: 2,
    what: "running transfers of checkpoints' copies",
    per: 'leader',
    whenFull: 'waits',
  },
  old_copy_removals: {
    limit: 16,
    what: "running removals of moved volumes' old copies",
    per: 'leader',
    whenFull: 'waits',
  },
  volume_removals: {
    limit: 16,
    what: 'running removals of old volume data',
    per: 'leader',
    whenFull: 'waits',
  },
  // An agent waits for acknowledgements once its unacknowledged reports reach a fifth of this
  // limit, so that a busy leader throttles its agents instead of closing their sessions.
  status_reports: {
    limit: 10_000,
    what: 'task status reports waiting to be stored',
    per: 'agent, on the leader',
    whenFull: 'session closed',
  },
  credentials: {
    limit: 10_000,
    what: 'stored tokens, user certificates and login sessions',
    per: 'cluster',
    whenFull: 'rejected',
  },
  watches: { limit: 10_000, what: 'open watches', per: 'manager', whenFull: 'rejected' },
  forwarded_calls: {
    limit: 20_000,
    what: 'open calls forwarded to the leader',
    per: 'manager',
    whenFull: 'rejected',
  },
  https_connections: {
    limit: 1_024,
    what: 'console and remote client connections',
    per: 'manager',
    whenFull: 'dropped',
  },
  console_sockets: {
    limit: 1_024,
    what: 'open console WebSockets for logs and shells',
    per: 'manager',
    whenFull: 'rejected',
  },
  console_documents: {
    limit: 128,
    what: 'queued or running deploys, exports and histories in the console',
    per: 'manager (a quarter for each user)',
    whenFull: 'rejected',
  },
  console_launches: {
    limit: 128,
    what: 'containers that the console is creating or replacing',
    per: 'manager',
    whenFull: 'rejected',
  },
  // Parsing a request body takes several times the body's size in memory. The limit allows four
  // bodies of the maximum size.
  console_request_bytes: {
    limit: 16 * MIB,
    what: 'console request bodies over 64 KiB',
    per: 'manager',
    whenFull: 'waits',
  },
  grpc_request_bytes: {
    limit: 16 * MIB,
    what: 'gRPC requests over 64 KiB',
    per: 'listener',
    whenFull: 'waits',
  },
  docker_request_bytes: {
    limit: 16 * MIB,
    what: 'Docker API request bodies over 64 KiB',
    per: 'listener',
    whenFull: 'waits',
  },
  docker_connections: {
    limit: 1_024,
    what: 'Docker API connections',
    per: 'listener',
    whenFull: 'dropped',
  },
  engine_calls: {
    limit: 512,
    what: "open requests to this node's engine",
    per: 'node',
    whenFull: 'rejected',
  },
  agent_streams: {
    limit: 256,
    what: 'in-flight requests to this node for logs, volumes, resource usage and networks',
    per: 'node',
    whenFull: 'rejected',
  },
  port_forward_helpers: {
    limit: 16,
    what: 'containers that received a new forwarded connection in the last 5 seconds',
    per: 'node, for each API that serves port-forward',
    whenFull: 'rejected',
  },
  volume_seeds: { limit: 4, what: 'volumes being seeded', per: 'node', whenFull: 'waits' },
  // The agent raises this limit on hosts with more CPU cores.
  container_starts: {
    limit: 2,
    what: 'containers being created or started (the limit is higher on hosts with more cores)',
    per: 'node',
    whenFull: 'waits',
  },
  dns_forwards: {
    limit: 256,
    what: 'DNS queries forwarded to other servers',
    per: 'node',
    whenFull: 'rejected',
  },
  dns_connections: {
    limit: 128,
    what: 'TCP connections to the DNS server',
    per: 'network of a node',
    whenFull: 'dropped',
  },
  port_connections: {
    limit: 10_000,
    what: 'TCP connections that a node relays (PROXY protocol, IPv6)',
    per: 'node',
    whenFull: 'dropped',
  },
  port_flows: {
    limit: 10_000,
    what: 'UDP clients that a node relays (IPv6)',
    per: 'node',
    whenFull: 'dropped',
  },
} as const satisfies Readonly<Record<string, ResourceLimit>>

export type ResourceName = keyof typeof RESOURCE_LIMITS

/**
 * The resources whose limits can be configured. The other limits are fixed because they depend on
 * request sizes, the host or the agent protocol.
 */
export const ADJUSTABLE_RESOURCES: readonly ResourceName[] = (
  Object.keys(RESOURCE_LIMITS) as ResourceName[]
).filter(name => ['rejected', 'dropped'].includes(RESOURCE_LIMITS[name].whenFull))

/**
 * Parses the daemon's option: `watches=20000,engine_relays=512`.
 * @throws Error for an unknown or fixed resource, or a limit that is not a positive integer
 */
export function parseResourceLimits(text: string): ReadonlyMap<ResourceName, number> {
  const entries = text.split(',').filter(entry => entry.trim() !== '')
  return new Map(
    entries.map(entry => {
      const [, given, limit] = /^\s*(\w+)=([1-9]\d{0,8})\s*$/.exec(entry) ?? []
      if (given === undefined)
        throw new Error(`expected resource=limit with a positive integer, got "${entry}"`)
      const name = ADJUSTABLE_RESOURCES.find(known => known === given)
      if (name) return [name, Number(limit)]
      throw new Error(
        `"${given}" is not an adjustable resource (${ADJUSTABLE_RESOURCES.join(', ')})`,
      )
    }),
  )
}
