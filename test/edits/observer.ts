// Watches a cluster from its nodes: which containers run, and where requests would go. It reads
// only the messages that the nodes receive, and never the managers' store.
import { meshPorts } from '../../agent/network/plan/balance.ts'
import { isStartingEndpoint } from '../../agent/proxy/haproxy/plan/servers.ts'
import { applyNetworks, NO_TABLES } from '../../agent/tables/tables.ts'
import { EndpointState, PublishMode, type RouteEntry } from '../../proto/index.ts'
import { addTo } from '../../runtime/collections.ts'
import { meshMembers } from '../../services/net/ingress.ts'
import { serverPort } from '../../services/routes/servers.ts'
import type { SimulatedCluster } from '../histories/cluster.ts'
import type { SimulatedNode } from '../histories/node.ts'
import { SECOND } from '../manager/world.ts'
import { type Container, Containers, imageOf, isReadyAt } from './containers.ts'
import { listeningPort } from './model.ts'

/** The containers that answer at each working route and port, such as `port 8080`. */
export type Served = ReadonlyMap<string, readonly Container[]>

export interface Sample {
  readonly atMs: number
  readonly served: Served
  /** The routes for which every node's proxy has a ready task, or holds requests for one. */
  readonly expected: ReadonlySet<string>
}

/** What happened from just before a command until the cluster had settled. */
export interface Observation {
  readonly startMs: number
  readonly endMs: number
  readonly containers: readonly Container[]
  /** One sample at the start, and one after every change. */
  readonly samples: readonly Sample[]
  /** The nodes on which a container had written to each volume at the start. */
  readonly copies: ReadonlyMap<string, readonly string[]>
}

export class Observer {
  readonly #cluster: SimulatedCluster
  readonly #containers: Containers
  readonly #tables: readonly NodeTables[]
  #samples: Sample[] = []
  #isDue = false

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    this.#containers = new Containers(cluster, () => this.#sampleSoon())
    this.#tables = cluster.nodes.map(node => new NodeTables(node))
    for (const node of cluster.nodes) node.onAssignments = () => this.#sampleSoon()
  }

  /** Returns a function that ends the observation. */
  begin(): () => Observation {
    const { clock, nodes } = this.#cluster
    const startMs = clock.now()
    const samples = [this.#sample()]
    this.#samples = samples
    const copies = new Map<string, string[]>()
    for (const { id, disk } of nodes)
      for (const name of disk.volumes.keys()) if (disk.hasData(name)) addTo(copies, name, id)
    return () => {
      this.#samples = []
      const containers = [...this.#containers.all.values()].filter(it => it.endedMs > startMs)
      return { startMs, endMs: clock.now(), containers, samples, copies }
    }
  }

  /** Some replacements begin only when the watch has ended, such as those that leave a network. */
  async awaitQuiet(): Promise<void> {
    const { clock } = this.#cluster
    const limitMs = clock.now() + 120 * SECOND
    do await this.#cluster.run(2 * SECOND)
    while (clock.now() < Math.min(limitMs, (this.#samples.at(-1)?.atMs ?? 0) + 8 * SECOND))
  }

  /** The delay lets all messages of one instant arrive. */
  #sampleSoon(): void {
    if (this.#isDue) return
    this.#isDue = true
    const { clock } = this.#cluster
    clock.after(1, () => {
      this.#isDue = false
      this.#samples.push(this.#sample())
    })
  }

  #sample(): Sample {
    const served = this.#served()
    const expected = this.#tables.map(it => it.expectedRoutes()).reduce((a, b) => a.intersection(b))
    return { atMs: this.#cluster.clock.now(), served, expected }
  }

  /** A route or a mesh port must work on every node, and a host port on at least one. */
  #served(): Served {
    const nowMs = this.#cluster.clock.now()
    const answering = ({ taskId, port }: Backend): Container | [] => {
      const container = this.#containers.all.get(taskId)
      const isUp = container && isReadyAt(container, nowMs)
      return isUp && listeningPort(imageOf(container)) === port ? container : []
    }
    const perNode = this.#tables.map(tables => tables.backends())
    const served = new Map<string, Container[]>()
    for (const key of perNode[0]?.keys() ?? []) {
      const lists = perNode.map(backends => (backends.get(key) ?? []).flatMap(answering))
      if (lists.every(list => list.length > 0)) served.set(key, lists.flat())
    }
    for (const container of this.#containers.all.values())
      for (const { mode, published } of container.task.endpoint?.ports ?? [])
        if (mode === PublishMode.HOST && isReadyAt(container, nowMs))
          addTo(served, `port ${published}`, container)
    return served
  }
}

interface Backend {
  readonly taskId: string
  readonly port: number | undefined
}

/** The routes and endpoint tables that one node has received. */
class NodeTables {
  readonly #node: SimulatedNode
  readonly #routes = new Map<string, RouteEntry>()
  #tables = NO_TABLES
  #read = 0

  constructor(node: SimulatedNode) {
    this.#node = node
  }

  backends(): ReadonlyMap<string, readonly Backend[]> {
    this.#readMessages()
    const members = meshMembers(this.#tables.networks, this.#node.id)
    const ready = members.endpoints.filter(({ state }) => state === EndpointState.ENDPOINT_READY)
    const found = new Map<string, Backend[]>()
    for (const { ownerId, route } of this.#routes.values())
      for (const each of ready)
        if (route && each.serviceId === ownerId)
          addTo(found, `route ${route.host}`, {
            taskId: each.taskId,
            port: serverPort(route, each),
          })
    for (const { published, backends } of meshPorts(members, this.#node.id))
      for (const { address, target } of backends) {
        const taskId = members.endpoints.find(each => each.address === address)?.taskId ?? ''
        addTo(found, `port ${published}`, { taskId, port: target })
      }
    return found
  }

  expectedRoutes(): ReadonlySet<string> {
    const { ENDPOINT_READY, ENDPOINT_UNREPLACED } = EndpointState
    const owners = meshMembers(this.#tables.networks, this.#node.id)
      .endpoints.filter(
        it => isStartingEndpoint(it) || [ENDPOINT_READY, ENDPOINT_UNREPLACED].includes(it.state),
      )
      .map(({ serviceId }) => serviceId)
    const routes = [...this.#routes.values()].filter(({ ownerId }) => owners.includes(ownerId))
    return new Set(routes.map(({ route }) => `route ${route?.host}`))
  }

  #readMessages(): void {
    for (const message of this.#node.messages.slice(this.#read)) {
      if (message.message !== 'assignments') continue
      const { complete, proxy } = message.assignments
      this.#tables = applyNetworks(this.#tables, message.assignments)
      if (complete && !proxy?.keepsEntries) this.#routes.clear()
      for (const id of proxy?.removedRoutes ?? []) this.#routes.delete(id)
      for (const entry of proxy?.routes ?? []) this.#routes.set(entry.id, entry)
    }
    this.#read = this.#node.messages.length
  }
}
