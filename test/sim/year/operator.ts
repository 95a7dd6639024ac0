// Calls the control API of a healthy cluster, and runs the simulation until the changes have taken
// effect.
import type { Manager } from '../../../manager/manager.ts'
import type { ReadTx, Synchronous } from '../../../manager/state/store/types.ts'
import type { Caller, HandlersOf } from '../../../proto/service.ts'
import { astray } from '../promises/astray.ts'
import { unsettled } from '../calm.ts'
import { Client } from '../client.ts'
import type { World } from '../cluster.ts'

const LOOK_MS = 200
const SETTLE_MS = 120_000

export class Operator {
  readonly world: World
  readonly #client: Client
  /** Number of API calls. */
  calls = 0

  constructor(world: World) {
    this.world = world
    this.#client = new Client(world)
  }

  /** @throws Error unless the call succeeds */
  async call<T>(work: (control: HandlersOf<'Control'>, caller: Caller) => Promise<T>): Promise<T> {
    this.calls += 1
    const outcome = await this.world.finished(this.#client.call(work))
    if (outcome.is !== 'done') throw new Error(`a call was ${outcome.is}: ${outcome.why}`)
    return outcome.value
  }

  get leader(): Manager {
    const manager = this.world.leader()?.daemon?.manager
    if (!manager) throw new Error('there is no leader')
    return manager
  }

  view<T>(read: (tx: ReadTx) => Synchronous<T>): T {
    return this.leader.store.view(read)
  }

  /**
   * Runs the simulation until `problem` returns undefined.
   * @throws Error with the last problem if the wait times out
   */
  async until(problem: () => string | undefined): Promise<void> {
    const { world } = this
    const dueMs = world.timeline.monotonic() + SETTLE_MS
    for (;;) {
      await world.run(LOOK_MS)
      const found = problem()
      if (found === undefined) return
      if (world.timeline.monotonic() >= dueMs)
        throw new Error(`after ${SETTLE_MS / 1000} s: ${found}`)
    }
  }

  /** Waits until the cluster passes the convergence checks and the store has stopped changing. */
  async settle(): Promise<void> {
    const { world } = this
    let version = -1
    await this.until(() => {
      const isQuiet = version === world.history.version
      version = world.history.version
      return isQuiet ? (unsettled(world) ?? astray(world)) : 'the store keeps changing'
    })
  }
}
