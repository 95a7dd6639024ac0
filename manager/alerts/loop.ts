// The leader's loop that evaluates the problems and queues messages for the channels.
import type { AlertChannel, Problem, RouteStatus } from '../../proto/index.ts'
import { newId } from '../../runtime/random.ts'
import type { LeaderLoop, LoopDeps } from '../controller/loop.ts'
import { Reconciler } from '../controller/reconciler.ts'
import type { LoopWriter } from '../controller/writer.ts'
import type { ReadTx, StoreChange } from '../state/store/types.ts'
import { changesAfter } from './changes.ts'
import { type Condition, conditionsOf, isUnknown, withCauses } from './conditions.ts'
import { type AlertFacts, decide, isOpen } from './decide.ts'
import { dueAt, observe, type Sightings } from './sightings.ts'

const EVALUATE_MS = 5_000
const BATCH_MS = 5_000
/** Limits how often state changes of nodes cause an evaluation. */
const DEBOUNCE_MS = 500

export interface CurrentProblems {
  readonly problems: readonly Problem[]
  readonly routes: readonly RouteStatus[]
}

export class AlertLoop implements LeaderLoop {
  readonly name = 'alerts'
  readonly #deps: LoopDeps
  readonly #problems: () => Promise<CurrentProblems>
  readonly #loop: Reconciler
  #sightings: Sightings = new Map()
  /** For each channel with news, the monotonic time at which they are queued if still true. */
  #batches = new Map<string, number>()

  constructor(deps: LoopDeps, problems: () => Promise<CurrentProblems>) {
    this.#deps = deps
    this.#problems = problems
    this.#loop = new Reconciler(deps, {
      name: this.name,
      debounceMs: DEBOUNCE_MS,
      notice: change => this.#notice(change),
      pass: writer => this.#pass(writer),
    })
  }

  start(): void {
    this.#loop.start()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** Groups problems as the next evaluation would. */
  conditions(tx: ReadTx, { problems, routes }: CurrentProblems): readonly Condition[] {
    const nowMs = this.#deps.clock.monotonic()
    const startOf = (key: string): number =>
      Math.min(nowMs, this.#sightings.get(key)?.presentMs ?? Infinity)
    return withCauses(tx, conditionsOf(problems, routes), startOf)
  }

  #notice({ kind, before, after }: StoreChange): boolean {
    if (kind === 'channel') return before?.meta?.specVersion !== after?.meta?.specVersion
    // The delay of a lost node starts at once, because its message has the tightest deadline.
    if (kind !== 'node' || before?.status?.state === after?.status?.state) return false
    return this.#deps.store.view(receivers).length > 0
  }

  async #pass(writer: LoopWriter): Promise<number | undefined> {
    const { store, clock, random } = this.#deps
    if (store.view(receivers).length === 0) {
      this.#sightings = new Map()
      return undefined
    }
    // A proxy that does not respond slows each evaluation, which must not add up to a late alert.
    const startMs = clock.monotonic()
    const current = await this.#loop.untilStopped(this.#problems())
    const facts = store.view(tx => this.#observe(tx, current, startMs))
    const batches = new Map<string, number>()
    for (const channel of store.view(receivers)) {
      if (!decide(channel, facts, '')) continue
      const { id } = channel
      const endMs = this.#batches.get(id) ?? facts.monotonicMs + BATCH_MS
      if (endMs > facts.monotonicMs) {
        batches.set(id, endMs)
        continue
      }
      const messageId = newId(random)
      await writer.one({ kind: 'channel', id }, tx => {
        const stored = tx.get('channel', id)
        const next = stored && decide(stored, facts, messageId)
        if (next) tx.update('channel', next)
      })
    }
    this.#batches = batches
    const nextMs = facts.conditions
      .map(each => dueAt(facts.sightings, each))
      .concat([...batches.values()])
      .filter(atMs => atMs > facts.monotonicMs)
      .reduce((a, b) => Math.min(a, b), clock.monotonic() + EVALUATE_MS)
    return clock.now() + Math.max(DEBOUNCE_MS, Math.ceil(nextMs - clock.monotonic()))
  }

  #observe(tx: ReadTx, current: CurrentProblems, monotonicMs: number): AlertFacts {
    const { store, clock } = this.#deps
    const channels = receivers(tx)
    const conditions = this.conditions(tx, current)
    const watched = channels
      .flatMap(({ open }) => open.filter(isOpen).map(({ key }) => key))
      .filter(key => !isUnknown(tx, key))
    this.#sightings = observe(this.#sightings, { conditions, watched, monotonicMs })
    const cursor = Math.min(...channels.map(({ eventVersion }) => eventVersion))
    return {
      conditions,
      sightings: this.#sightings,
      changes: changesAfter(tx, store.events, cursor),
      silences: tx.cluster().alertSilences,
      nowMs: clock.now(),
      monotonicMs,
    }
  }
}

/** The channels that receive messages. */
export function receivers(tx: ReadTx): readonly AlertChannel[] {
  return tx.list('channel').filter(({ spec }) => spec?.type !== 'heartbeat')
}
