// Finds the steps of an operation by watching it once, and then injects a fault at each in turn.
import type { StoreChange } from '../../../manager/state/store/types.ts'
import { type Checkpoint, v1 } from '../../../proto/index.ts'
import type { World } from '../cluster.ts'
import type { Host } from '../host.ts'

/** @param host where the step happened, unless it is a change of the store */
type StepListener = (step: string, host?: Host) => void

/** Until these steps, an operation is like one of the others. */
const FIRST_STEPS: Readonly<Record<string, string>> = {
  cancel: 'REVERTING is stored',
}

export class Steps {
  readonly #listeners = new Set<StepListener>()
  /** For each operation, the steps that have not had a fault yet, and how often each occurs. */
  readonly #left = new Map<string, Map<string, number>>()
  readonly #world: World

  constructor(world: World) {
    this.#world = world
    world.observers.push(this)
    for (const host of world.hosts) host.storage.onStep = step => this.#reached(step, host)
  }

  changed(change: StoreChange): void {
    if (change.kind !== 'stack') return
    const before = new Map(change.before?.checkpoints.map(each => [each.id, stateOf(each)]))
    for (const checkpoint of change.after?.checkpoints ?? [])
      if (before.get(checkpoint.id) !== stateOf(checkpoint)) this.#reached(stateOf(checkpoint))
  }

  committed(): void {}

  hasLeft(operation: string): boolean {
    return this.#left.get(operation)?.size !== 0
  }

  /** Runs `work`, and calls `act` right after the step has occurred for the first time. */
  async at<T>(step: string, act: (host?: Host) => void, work: () => Promise<T>): Promise<T> {
    let count = 0
    return this.#listening(work, (reached, host) => {
      if (reached === step && count++ === 0) this.#world.timeline.after(0, () => act(host))
    })
  }

  /** Runs an operation, first without a fault, and then each time with one at the next step. */
  async run<T>(operation: string, strike: StepListener, work: () => Promise<T>): Promise<T> {
    const left = this.#left.get(operation)
    if (!left) {
      const found = new Map<string, number>()
      this.#left.set(operation, found)
      return this.#listening(work, step => {
        if (found.size > 0 || step === (FIRST_STEPS[operation] ?? step))
          found.set(step, (found.get(step) ?? 0) + 1)
      })
    }
    const [[step, times] = ['', 1]] = left
    let skipped = this.#world.below(times)
    // The step may occur less often in this run. In that case, the next run takes its first time.
    if (step !== '') left.set(step, 1)
    return this.#listening(work, (reached, host) => {
      if (reached !== step || skipped-- !== 0) return
      left.delete(step)
      this.#world.timeline.after(0, () => strike(`${operation}: ${step}`, host))
    })
  }

  async #listening<T>(work: () => Promise<T>, listener: StepListener): Promise<T> {
    this.#listeners.add(listener)
    return work().finally(() => this.#listeners.delete(listener))
  }

  #reached(step: string, host?: Host): void {
    this.#world.trace(`${host?.id ?? 'store'}: ${step}`)
    for (const listener of this.#listeners) listener(step, host)
  }
}

function stateOf({ state, cause, restore }: Checkpoint): string {
  if (restore) return `${nameIn(v1.CheckpointRestore.Phase, restore.phase)} is stored`
  return `${nameIn(v1.Checkpoint.Cause, cause)} is ${nameIn(v1.Checkpoint.State, state)}`
}

export function nameIn(names: object, value: number): string {
  return Object.entries(names).find(([, each]) => each === value)?.[0] ?? ''
}
