// Checks the task shutdown sequence from the point of view of connections. A stopping task must
// keep running until no load balancer sends it new connections, and no load balancer may send it
// connections afterwards. The only exceptions are nodes that did not acknowledge the task's removal
// from load balancing within the guaranteed timeout, and a task whose node failed before it was
// stopped or replaced.
import { SLOW_TABLE_LIMIT_MS, TABLE_LIMIT_MS } from '../../../services/task/withdrawal.ts'
import { type Network, type Task, TaskState } from '../../../proto/index.ts'
import {
  isRunnable,
  isStandalone,
  isDesired,
  observedState,
  taskName,
} from '../../../services/task/task.ts'
import { placeOf } from '../balancer.ts'
import { isMigration } from '../hooks.ts'
import type { Host } from '../host.ts'

/** Maximum difference between the clocks of two leaders. */
const SKEW_MS = 400

interface Left {
  readonly task: Task
  /**
   * Hosts that are still allowed to send connections to the task, because the leader could not wait
   * for their acknowledgement.
   */
  readonly excused: ReadonlySet<string>
}

export interface TrafficDeps {
  /** The tasks in the store. */
  readonly tasks: ReadonlyMap<string, Task>
  readonly networks: ReadonlyMap<string, Network>
  /** Whether the node is ready now and was also ready a moment ago. */
  works(nodeId: string): boolean
  /**
   * Returns the ID of a host's session with the leader. Empty if the host has no session or is
   * partitioned from the leader.
   */
  sessionOf(host: Host): string
  fail(what: string): void
}

export class Traffic {
  readonly #deps: TrafficDeps
  /** Tasks that were removed from load balancing, keyed by `network/address`. */
  readonly #left = new Map<string, Left>()
  /** For each stopping task, the agent sessions that existed when the task was asked to stop. */
  readonly #sessions = new Map<string, ReadonlyMap<string, string>>()
  /** IDs of the tasks that were not replaced yet when their node failed. */
  readonly #fallbacks = new Set<string>()
  /** The places of the tasks that were asked to stop before they had a replacement, by task ID. */
  readonly #unreplaced = new Map<string, readonly string[]>()
  /** Number of tasks that were removed from every load balancer before they stopped. */
  withdrawn = 0

  constructor(deps: TrafficDeps) {
    this.#deps = deps
  }

  /** Called when a task has changed in the store. */
  task(before: Task | undefined, after: Task | undefined, hosts: readonly Host[]): void {
    if (!before || !after || after.networks.length === 0) return
    if (isRunning(after) && !isRunning(before))
      for (const place of placesOf(after)) this.#left.delete(place)
    const { leaving } = after
    this.#noteFallback(after)
    if (leaving?.fallback) this.#unreplaced.set(after.id, placesOf(after))
    const isStopped = isRunning(before) && isDesired(before) && !isDesired(after)
    // Migrations and standalone containers are not load balanced, so they are stopped immediately.
    const isBalanced = !isMigration(after) && !isStandalone(after)
    if (isStopped && isBalanced && this.#deps.works(after.nodeId))
      if (leaving?.withdrawnAtMs !== 0)
        this.#deps.fail(`task ${nameOf(after)} is to stop and nobody waits for its withdrawal`)
    if (before.leaving === null && leaving?.withdrawnAtMs === 0)
      this.#sessions.set(after.id, this.#sessionsOf(hosts))
    const isLetGo = before.leaving?.withdrawnAtMs === 0 && (leaving?.withdrawnAtMs ?? 0) > 0
    if (isLetGo && this.#deps.works(after.nodeId)) this.#letGo(after, hosts)
  }

  /** Called when a node has changed in the store. */
  node(): void {
    for (const task of this.#deps.tasks.values()) this.#noteFallback(task)
  }

  #noteFallback(task: Task): void {
    if (task.leaving?.fallback && isRunning(task) && !this.#deps.works(task.nodeId))
      this.#fallbacks.add(task.id)
  }

  /** Called when an agent is about to stop a container. */
  stops(taskId: string, hostId: string): void {
    const task = this.#deps.tasks.get(taskId)
    if (task && isRunning(task) && task.leaving?.withdrawnAtMs === 0 && this.#deps.works(hostId))
      this.#deps.fail(`task ${nameOf(task)} is stopped while nodes may still send to it`)
  }

  /** Called when a host's load balancer has received new rules. */
  sends(host: Host, places: readonly string[]): void {
    for (const place of places) this.#judge(host, place)
  }

  /** Called when a host's proxy has received new servers. */
  proxies(host: Host, addresses: readonly string[]): void {
    for (const { id, spec } of this.#deps.networks.values())
      if (spec?.ingress)
        this.sends(
          host,
          addresses.map(address => placeOf(id, address)),
        )
  }

  /** Called when a container is running on the host and can therefore open connections. */
  runs(host: Host): void {
    for (const place of this.#left.keys())
      if (host.balancer.leadsTo(place)) this.#judge(host, place)
  }

  #letGo(task: Task, hosts: readonly Host[]): void {
    this.withdrawn += 1
    const silent = task.leaving?.unacknowledged.split(', ').filter(name => name !== '') ?? []
    const sessions = this.#sessionsOf(hosts)
    for (const id of silent) this.#awaited(task, id, sessions.get(id) ?? '')
    const down = hosts.filter(({ id }) => !this.#deps.works(id)).map(({ id }) => id)
    const excused = new Set([...silent, ...down])
    for (const place of placesOf(task)) {
      if (this.#hasSuccessor(place)) continue
      this.#left.set(place, { task, excused })
      for (const host of hosts) if (host.balancer.leadsTo(place)) this.#judge(host, place)
    }
    for (const host of hosts) this.proxies(host, host.proxy.servers())
  }

  /**
   * Checks that the leader waited for the full guaranteed time if a node did not acknowledge the
   * task's removal from load balancing.
   */
  #awaited(task: Task, hostId: string, session: string): void {
    const { sinceMs = 0, withdrawnAtMs = 0 } = task.leaving ?? {}
    const wasThere = session !== '' && this.#sessions.get(task.id)?.get(hostId) === session
    const promisedMs = wasThere ? SLOW_TABLE_LIMIT_MS : TABLE_LIMIT_MS
    const waitedMs = withdrawnAtMs - sinceMs
    if (waitedMs < promisedMs - SKEW_MS)
      this.#deps.fail(`task ${nameOf(task)} is let go after ${waitedMs} ms without ${hostId}`)
  }

  #sessionsOf(hosts: readonly Host[]): ReadonlyMap<string, string> {
    return new Map(hosts.map(host => [host.id, this.#deps.sessionOf(host)]))
  }

  #judge(host: Host, place: string): void {
    const left = this.#left.get(place)
    if (!left || left.excused.has(host.id) || !this.#isAsked(host, place)) return
    if (this.#fallbacks.has(left.task.id) || this.#isLastResort(host, left.task, place)) return
    this.#deps.fail(
      `${host.id} sends new connections to task ${nameOf(left.task)} at ${place}, which has left`,
    )
  }

  /** A node may use an unreplaced task only in place of refusing connections. */
  #isLastResort(host: Host, task: Task, place: string): boolean {
    if (!this.#unreplaced.has(task.id)) return false
    const unreplaced = new Set([...this.#unreplaced.values()].flat())
    const [networkId = ''] = place.split('/')
    const routes = [...(host.proxy.state?.table.routes.keys() ?? [])].map(id =>
      host.proxy.servers(id).map(address => placeOf(networkId, address)),
    )
    const isIngress = this.#deps.networks.get(networkId)?.spec?.ingress === true
    return [...host.balancer.read().values(), ...(isIngress ? routes : [])].some(
      places => places.includes(place) && places.every(each => unreplaced.has(each)),
    )
  }

  /** Whether another task in the same slot now has the address. */
  #hasSuccessor(place: string): boolean {
    for (const task of this.#deps.tasks.values())
      if (isRunnable(task) && placesOf(task).includes(place)) return true
    return false
  }

  /**
   * Whether the host has clients for this backend: a container on the same network, or external
   * clients of a published port.
   */
  #isAsked(host: Host, place: string): boolean {
    const [networkId = ''] = place.split('/')
    if (this.#deps.networks.get(networkId)?.spec?.ingress) return true
    for (const { taskId, phase } of host.engine.containers.values()) {
      if (phase !== 'running') continue
      if (this.#deps.tasks.get(taskId)?.networks.some(n => n.networkId === networkId)) return true
    }
    return false
  }
}

function placesOf({ networks }: Task): readonly string[] {
  return networks.map(({ networkId, address }) => placeOf(networkId, address))
}

function isRunning(task: Task): boolean {
  return observedState(task) === TaskState.RUNNING
}

function nameOf(task: Task): string {
  return `${taskName(task)} (${task.id})`
}
