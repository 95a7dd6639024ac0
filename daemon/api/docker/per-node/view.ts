// The sources of the per-node socket's responses: the local engine, the agent's networks and, on a
// manager, the cluster-wide routes.
import { make } from '../../../../proto/codec.ts'
import { type Network, type NetworkTable, type Node, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { asObject, tryParseJson } from '../../../../runtime/json.ts'
import { engineFilterValues } from '../../../../services/docker/containers/labels.ts'
import type { DockerFilters } from '../../../../services/docker/filters.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { forward } from '../engines/forward.ts'
import { localEngine } from '../engines/local-engine.ts'
import { errorOfResponse, requestNode, withQuery } from '../engines/request.ts'
import type { DockerRoute } from '../router.ts'
import { isManager } from '../swarm/state.ts'
import { NETWORK_ID_LABEL } from '../../../../services/net/label.ts'

/** Measuring the size of containers can take minutes. */
const LIMIT_MS = 600_000

/** A network of the local engine. */
export interface LocalEngineNetwork {
  readonly id: string
  readonly name: string
  /** Set if the agent created the network as this node's part of a cluster network. */
  readonly partOf: Network | undefined
}

interface NetworkRow {
  readonly Id: string
  readonly Name: string
  readonly Created: string
  readonly Labels?: Readonly<Record<string, string>> | null
}

export class NodeView {
  readonly backend: Backend
  readonly #cluster: readonly DockerRoute[]
  readonly #tables: () => readonly NetworkTable[]
  readonly #node: () => Promise<Node>

  constructor(
    backend: Backend,
    cluster: readonly DockerRoute[],
    tables: () => readonly NetworkTable[],
  ) {
    this.backend = backend
    this.#cluster = cluster
    this.#tables = tables
    this.#node = localEngine(backend)
  }

  async isManager(): Promise<boolean> {
    return isManager(await this.backend.local.info({}))
  }

  /** Forwards a request to the local engine. */
  async forward(call: DockerApiCall, path = call.path, query = call.query): Promise<HttpResponse> {
    return forward(this.backend, call, await this.#node(), path, query)
  }

  /** Reads from the local engine. @throws StatusError with the engine's message */
  async read<T>(call: DockerApiCall, path: string, query = new URLSearchParams()): Promise<T> {
    const [node, target] = [await this.#node(), withQuery(path, query)]
    const response = await requestNode(this.backend, call, node, target, { limitMs: LIMIT_MS })
    if (response.status !== 200) throw errorOfResponse(response)
    return response.json as T
  }

  /** Passes a request to the cluster-wide route with the given path pattern. */
  handleInCluster(call: DockerApiCall, pattern: string): Promise<HttpResponse> {
    const found = this.#cluster.find(each => each.method === call.method && each.path === pattern)
    if (!found) throw new StatusError('NotFound', 'page not found')
    return found.handle(call)
  }

  async readCluster<T>(call: DockerApiCall, pattern: string): Promise<T> {
    const response = await this.handleInCluster(call, pattern)
    return ('json' in response ? response.json : {}) as T
  }

  async networks(call: DockerApiCall): Promise<readonly LocalEngineNetwork[]> {
    const rows = await this.read<readonly NetworkRow[]>(call, '/networks')
    const tables = new Map(this.#tables().map(table => [table.networkId, table]))
    return rows.map(({ Id: id, Name: name, Created: created, Labels: labels }) => {
      const table = tables.get(labels?.[NETWORK_ID_LABEL] ?? '')
      return { id, name, partOf: table && networkOf(table, Date.parse(created)) }
    })
  }
}

/** Describes a cluster network as far as an agent has information about it. */
function networkOf(table: NetworkTable, createdAtMs: number): Network {
  const { networkId: id, name, subnet, sharedGateway: gateway, ipv6Subnet, ipv6Gateway } = table
  const { internal, ingress, encrypted, addedSubnets } = table
  const ipam = [subnet, ...addedSubnets].map(each => ({ subnet: each }))
  const spec = { annotations: { name }, internal, ingress, ipam, ipv6: ipv6Subnet !== '' }
  const addresses = { subnet, gateway, ipv6Subnet, ipv6Gateway }
  return make(v1.Network, { id, meta: { createdAtMs }, spec, encrypted, ...addresses })
}

/**
 * Parses a request's filters, and returns its query without those that the engine cannot apply,
 * which are Swarm's labels and `own`. The engine rejects unknown filters.
 */
export function splitFilters(
  call: DockerApiCall,
  own: readonly string[],
): { readonly filters: DockerFilters; readonly query: URLSearchParams } {
  const keys = Object.keys(asObject(tryParseJson(call.text('filters'))))
  const filters = call.filters(keys)
  const passed = keys
    .filter(key => !own.includes(key))
    .map(key => [key, engineFilterValues(filters, key)] as const)
    .filter(([, values]) => values.length > 0)
  const query = new URLSearchParams(call.query)
  query.set('filters', JSON.stringify(Object.fromEntries(passed)))
  return { filters, query }
}
