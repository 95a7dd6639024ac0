// Faults of the simulated nodes and of the leader. Requests to nodes take time, so that a fault can
// occur between any two steps of an operation, or after a step whose response is then lost.
import { sleep } from '../../../runtime/clock.ts'
import { type Random, randomBelow } from '../../../runtime/random.ts'
import type { SimulatedCluster } from '../../histories/cluster.ts'
import type { SimulatedNode } from '../../histories/node.ts'
import type { Containers } from './containers.ts'

export const FAULTS = ['partition', 'power cut', 'election', 'crash', 'failed step'] as const
export type Fault = (typeof FAULTS)[number]

const REQUEST_MS_MAX = 600
/** From less than the time after which a node is down, to more than the delay of a failover. */
const OUTAGES_MS = [2_000, 10_000, 20_000, 90_000]
const ELECTION_MS = 1_500
/** A node reports once its session has begun. */
const REPORT_MS = 100

export interface FaultDeps {
  readonly cluster: SimulatedCluster
  readonly containers: Containers
  readonly random: Random
  readonly record: (fault: Fault, detail: string) => void
}

export class Faults {
  readonly #deps: FaultDeps
  /** The requests that each node has yet to serve. They are lost with its connection. */
  readonly #queues = new Map<SimulatedNode, (() => void)[]>()
  readonly #failing = new Set<SimulatedNode>()
  #armed: { readonly fault: Fault; requests: number } | undefined
  #isElecting = false

  constructor(deps: FaultDeps) {
    this.#deps = deps
    for (const node of deps.cluster.nodes) {
      this.#delayRequests(node)
      node.backups.onStep = node.checkpoints.onStep = () => {
        if (this.#failing.delete(node)) throw new Error('input/output error')
      }
    }
  }

  get isActive(): boolean {
    return this.#isElecting || this.#deps.cluster.nodes.some(({ silent }) => silent)
  }

  /** Injects the fault into the node that serves one of the next requests for volumes. */
  arm(fault: Fault): void {
    this.#armed = { fault, requests: 1 + randomBelow(this.#deps.random, 6) }
  }

  disarm(): void {
    this.#armed = undefined
    this.#failing.clear()
  }

  inject(fault: Fault, node: SimulatedNode, fixedOutageMs?: number): void {
    const { cluster, containers, random, record } = this.#deps
    if (fault === 'election') return void this.#elect()
    if (node.silent) return
    if (fault === 'failed step' || fault === 'crash') {
      record(fault, node.id)
      return fault === 'crash' ? containers.kill(node) : void this.#failing.add(node)
    }
    const outageMs = fixedOutageMs ?? OUTAGES_MS[randomBelow(random, OUTAGES_MS.length)] ?? 0
    record(fault, `${node.id} for ${outageMs} ms`)
    node.silent = true
    node.cut()
    this.#queues.delete(node)
    if (fault === 'power cut') containers.kill(node)
    cluster.clock.after(outageMs, () => {
      node.silent = false
      if (!this.#isElecting) reconnect(node)
    })
  }

  async #elect(): Promise<void> {
    const { cluster, record } = this.#deps
    if (this.#isElecting) return
    record('election', '')
    this.#isElecting = true
    this.#queues.clear()
    await cluster.stop()
    await sleep(cluster.clock, ELECTION_MS)
    for (const loop of cluster.parts.loops) loop.start()
    await sleep(cluster.clock, 100)
    this.#isElecting = false
    for (const node of cluster.nodes) if (!node.silent) reconnect(node)
  }

  #delayRequests(node: SimulatedNode): void {
    const { cluster, random } = this.#deps
    const serve = node.onStream
    node.onStream = request => {
      if (node.silent || this.#isElecting) return
      if (request.kind !== 'volume') return serve(request)
      const queue = this.#queues.getOrInsert(node, [])
      queue.push(() => serve(request))
      cluster.clock.after(randomBelow(random, REQUEST_MS_MAX), () => {
        if (this.#queues.get(node) !== queue) return
        const armed = this.#armed && --this.#armed.requests === 0 ? this.#armed : undefined
        queue.shift()?.()
        if (armed) this.inject(armed.fault, node)
      })
    }
  }
}

function reconnect(node: SimulatedNode): void {
  node.connect()
  node.world.clock.after(REPORT_MS, () => node.repeatReports())
}
