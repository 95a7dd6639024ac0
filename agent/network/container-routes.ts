import pLimit from 'p-limit'
import { messageOf } from '../../runtime/errors.ts'
import type { Clock } from '../../runtime/clock.ts'
import { hasTicked } from '../../runtime/tick.ts'
import type { Commands } from '../tools/commands.ts'
import { inNamespace } from './containers/namespace.ts'
import type { NetworkEngine } from './engine-network.ts'
import { parseRoutes, ROUTE_PROTOCOL } from './kernel/kernel.ts'
import type { NetworkPlan } from './plan/plan.ts'
import { subnetOf, subnetsOn } from './plan/subnets.ts'
import type { NetworkState } from './types.ts'

// The engine gives a container a route to only one subnet. The agent adds routes to the network's
// other subnets inside the container's network namespace. Without these routes, the traffic is
// forwarded through the gateway.

/**
 * Interval at which routes that were found to be correct are checked again. Each check spawns one
 * process and makes two engine calls.
 */
const RECHECK_INTERVAL_MS = 60_000
const TIMEOUT_MS = 5_000
const CONCURRENCY = 4

export interface ContainerRoutesDeps {
  readonly clock: Clock
  readonly commands: Commands
  readonly engine: NetworkEngine
}

export interface RoutesResult {
  /** The network IDs of routes that had disappeared and were restored, one entry per route. */
  readonly repaired: readonly string[]
  readonly problems: readonly string[]
}

interface Job {
  readonly key: string
  readonly network: NetworkPlan
  readonly taskId: string
  readonly address: string
}

/** Maintains the routes of this node's containers on networks that have several subnets. */
export class ContainerRoutes {
  readonly #deps: ContainerRoutesDeps
  /** Monotonic time of the last successful check, keyed by task ID, network ID and subnet count. */
  readonly #verifiedAt = new Map<string, number>()

  constructor(deps: ContainerRoutesDeps) {
    this.#deps = deps
  }

  /**
   * Discards the cached route checks for a task whose container has just started, because a new
   * container has only the routes that the engine added.
   */
  started(taskId: string): void {
    for (const key of this.#verifiedAt.keys())
      if (key.startsWith(`${taskId} `)) this.#verifiedAt.delete(key)
  }

  /** Adds missing routes. Never throws. */
  async ensure(state: NetworkState, networks: readonly NetworkPlan[]): Promise<RoutesResult> {
    const jobs = networks
      .filter(({ added }) => added.length > 0)
      .flatMap(network => jobsOf(state, network))
    const keys = new Set(jobs.map(({ key }) => key))
    for (const key of this.#verifiedAt.keys()) if (!keys.has(key)) this.#verifiedAt.delete(key)
    const { clock } = this.#deps
    const nowMs = clock.monotonic()
    const due = jobs.filter(({ key }) =>
      hasTicked(clock, RECHECK_INTERVAL_MS, this.#verifiedAt.get(key) ?? -Infinity),
    )
    const repaired: string[] = []
    const problems: string[] = []
    const work = due.map(job => async () => {
      try {
        const missing = await this.#set(job)
        if (missing === undefined) return
        if (missing > 0 && this.#verifiedAt.has(job.key)) repaired.push(job.network.id)
        this.#verifiedAt.set(job.key, nowMs)
      } catch (error) {
        problems.push(
          `network ${job.network.name}: failed to add routes from ${job.address} to the network's other subnets: ${messageOf(error)}`,
        )
      }
    })
    await pLimit(CONCURRENCY).map(work, job => job())
    return { repaired, problems }
  }

  /**
   * @returns the number of routes that were missing, or undefined if the container is not running
   */
  async #set({ network, taskId, address }: Job): Promise<number | undefined> {
    const { commands, engine } = this.#deps
    const own = subnetOf(network, address)?.subnet
    const pid = await engine.processOf(taskId)
    if (pid === undefined || own === undefined) return undefined
    const inside = inNamespace(pid, 'ip')
    const read = await commands.run([...inside, '-j', '-4', 'route', 'show'], undefined, TIMEOUT_MS)
    // The container exited between the PID lookup and the `nsenter` call.
    if (read.stderr.includes('No such file or directory')) return undefined
    if (read.code !== 0) throw new Error(read.stderr.trim().slice(0, 200))
    const routes = parseRoutes(read.stdout)
    const device = routes.find(route => route.destination === own)?.device
    // The engine has not connected the container to this network yet.
    if (device === undefined) return undefined
    const missing = subnetsOn(network).filter(
      subnet =>
        subnet !== own &&
        !routes.some(route => route.destination === subnet && route.device === device),
    )
    if (missing.length === 0) return 0
    const lines = missing.map(
      subnet => `route replace ${subnet} dev ${device} proto ${ROUTE_PROTOCOL} src ${address}\n`,
    )
    const argv = [...inside, '-batch', '-']
    const { code, stderr } = await commands.run(argv, lines.join(''), TIMEOUT_MS)
    if (code !== 0) throw new Error(stderr.trim().slice(0, 200))
    return missing.length
  }
}

function jobsOf({ networks, nodeId }: NetworkState, network: NetworkPlan): Job[] {
  const entries = networks.get(network.id)?.endpoints ?? []
  return entries
    .filter(entry => entry.nodeId === nodeId)
    .map(({ taskId, address }) => {
      const key = `${taskId} ${network.id} ${subnetsOn(network).length}`
      return { key, network, taskId, address }
    })
}
