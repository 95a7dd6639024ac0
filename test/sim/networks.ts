// A node's networking component, with a simulated load balancer in place of the kernel. Like the
// real component, it accepts endpoint tables and programs them asynchronously, one network at a
// time. It uses the production code to compute changes and select backends.
import { gatewayOf } from '../../agent/network/plan/plan.ts'
import { touched } from '../../agent/network/plan/touched.ts'
import type { NodeNetworks, NetworkState, TaskNetworking } from '../../agent/network/types.ts'
import type { NetworkTable, Task } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Random } from '../../runtime/random.ts'
import { type Balancer, type Ways, waysOf } from './balancer.ts'

/** Maximum time that a simulated host takes to configure one network. */
const LAG_MS = 60
/** Interval between retries while the simulated kernel is not applying network changes. */
const RETRY_MS = 200
const NO_WAYS: Ways = new Map()

export interface NetworksDeps {
  readonly clock: Clock
  readonly random: Random
  readonly balancer: Balancer
  /** Returns true while the simulated kernel is not accepting network changes. */
  isStuck(): boolean
}

interface Piece {
  readonly before: Ways
  readonly after: Ways
}

export class SimNetworks implements NodeNetworks {
  readonly #deps: NetworksDeps
  /** The latest network state received from the managers. */
  state: NetworkState | undefined
  #programmed: NetworkState | undefined
  #isBusy = false
  #waiting: (() => void)[] = []

  constructor(deps: NetworksDeps) {
    this.#deps = deps
  }

  update(state: NetworkState): void {
    this.state = state
    if (!this.#isBusy) this.#pass(state)
  }

  async prepare(task: Task, timeoutMs: number): Promise<TaskNetworking> {
    const { clock } = this.#deps
    const untilMs = clock.monotonic() + timeoutMs
    const sinceRevision = this.state?.revision ?? 0
    while (!this.#has(task, sinceRevision)) {
      const leftMs = untilMs - clock.monotonic()
      if (leftMs <= 0)
        throw new StatusError('DeadlineExceeded', `networks of task ${task.id} were not ready`)
      await new Promise<void>(resolve => {
        this.#waiting.push(resolve)
        clock.after(leftMs, resolve)
      })
    }
    const attachments = task.networks.map(({ networkId, address, mac }) => {
      const engineNetwork = this.state?.networks.get(networkId)?.name ?? networkId
      return { networkId, engineNetwork, address, mac }
    })
    return { attachments, dns: [], resolvConf: undefined }
  }

  async started(): Promise<void> {}

  observed(): void {}

  async settled(): Promise<void> {}

  applied(): { readonly revision: number; readonly problems: readonly string[] } {
    return { revision: this.#programmed?.revision ?? 0, problems: [] }
  }

  lastingProblems(): readonly never[] {
    return []
  }

  encryptionSteps(): Record<string, never> {
    return {}
  }

  async answer(): ReturnType<NodeNetworks['answer']> {
    throw new StatusError('Unavailable', 'this network half has no kernel to look at')
  }

  async stop(): Promise<void> {}

  #has(task: Task, sinceRevision: number): boolean {
    const { revision, networks, nodeId } = this.#programmed ?? { revision: -1 }
    if (revision < sinceRevision) return false
    return task.networks.every(({ networkId }) => {
      const table = networks?.get(networkId)
      return table !== undefined && gatewayOf(table, nodeId ?? '') !== undefined
    })
  }

  #pass(state: NetworkState): void {
    this.#isBusy = true
    this.#program(this.#pieces(state), () => {
      this.#isBusy = false
      this.#programmed = state
      for (const wake of this.#waiting.splice(0)) wake()
      if (this.state !== undefined && this.state !== state) this.#pass(this.state)
    })
  }

  /**
   * As in the real agent, the first reconciliation reads the kernel's state, and later
   * reconciliations process only the changes.
   */
  #pieces(state: NetworkState): readonly Piece[] {
    const parts = this.#programmed && touched(this.#programmed, state)
    if (parts === undefined) {
      const after = new Map([...state.networks.values()].flatMap(t => [...waysOf(t, state.nodeId)]))
      return [{ before: this.#deps.balancer.read(), after }]
    }
    const [before, after] = parts
    const ways = (table: NetworkTable | undefined): Ways =>
      table === undefined ? NO_WAYS : waysOf(table, state.nodeId)
    return [...after.networks].map(([id, table]) => ({
      before: ways(before.networks.get(id)),
      after: ways(table),
    }))
  }

  #program(pieces: readonly Piece[], done: () => void): void {
    const { clock, random, balancer } = this.#deps
    const lagMs = this.#deps.isStuck() ? RETRY_MS : random.next() * LAG_MS
    clock.after(lagMs, () => {
      if (this.#deps.isStuck()) return this.#program(pieces, done)
      const [piece, ...others] = pieces
      if (piece !== undefined) balancer.change(piece.before, piece.after)
      if (others.length > 0) this.#program(others, done)
      else done()
    })
  }
}
