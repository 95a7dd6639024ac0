import { allEndpoints } from '../endpoints.ts'
import { CONSOLE_DRILLS } from './console.ts'
import { CLUSTER_CALLS, CLUSTER_DRILLS } from './docker-cluster.ts'
import { dockerDrill } from './docker-drill.ts'
import { ENGINE_CALLS } from './docker-engines.ts'
import { SHADOWED, wildcardDrills } from './docker-wildcards.ts'
import type { Drill } from './drill.ts'
import { LARGE_BODIES } from './large-bodies.ts'
import { PROXY_DRILLS } from './proxy.ts'
import { RPC_CALLS } from './rpc-calls.ts'
import { RPC_CYCLES } from './rpc-cycles.ts'

export function allDrills(): readonly Drill[] {
  return [
    ...[...ENGINE_CALLS, ...CLUSTER_CALLS].map(dockerDrill),
    ...CLUSTER_DRILLS,
    ...wildcardDrills(),
    ...RPC_CALLS,
    ...RPC_CYCLES,
    ...CONSOLE_DRILLS,
    ...LARGE_BODIES,
    ...PROXY_DRILLS,
  ]
}

/**
 * Returns the Skein endpoints that a request can reach. Each must be covered by a drill (a short,
 * repeatable endpoint test).
 */
export const drilledEndpoints = (): readonly string[] =>
  allEndpoints().filter(endpoint => !SHADOWED.includes(endpoint))
