// A simulated API client. It calls a manager, follows redirects to the leader, and reports an
// unknown outcome if it gets no response.
import type { HandlersOf } from '../../proto/service.ts'
import type { Caller } from '../../proto/service.ts'
import { hasCode, messageOf } from '../../runtime/errors.ts'
import type { World } from './cluster.ts'
import type { Daemon } from './host.ts'

const ANSWER_MS = 4_000
const GIVE_UP_MS = 6_000
const PAUSE_MS = 120

const CALLER: Caller = { nodeId: '', role: 'local', address: '' }

export type Outcome<T> =
  | { readonly is: 'done'; readonly value: T }
  /** The request was definitely not applied. */
  | { readonly is: 'refused'; readonly why: string }
  /** The request may or may not have been applied, or may still be applied later. */
  | { readonly is: 'unknown'; readonly why: string }

export type Request<T> = (control: HandlersOf<'Control'>, caller: Caller) => Promise<T>

export class Client {
  readonly #world: World
  #favourite: string | undefined

  constructor(world: World) {
    this.#world = world
  }

  /** Sends one request, trying managers until it finds the leader. */
  async call<T>(work: Request<T>): Promise<Outcome<T>> {
    const world = this.#world
    const dueMs = world.timeline.monotonic() + GIVE_UP_MS + world.patienceMs
    let why = 'no manager runs'
    while (world.timeline.monotonic() < dueMs) {
      const daemon = this.#choose()
      const outcome = daemon ? await this.#once(daemon, work) : undefined
      if (outcome && outcome.is !== 'later') return outcome
      why = outcome?.why ?? why
      await new Promise<void>(resolve =>
        world.timeline.after(PAUSE_MS * world.random.next(), resolve),
      )
    }
    return { is: 'refused', why }
  }

  #choose(): Daemon | undefined {
    const world = this.#world
    const serving = world.running().filter(({ manager }) => manager !== undefined)
    const favourite = serving.find(({ host }) => host === this.#favourite)
    this.#favourite = undefined
    return favourite ?? (serving.length > 0 ? world.pick(serving) : undefined)
  }

  async #once<T>(
    { life, handlers, manager }: Daemon,
    work: Request<T>,
  ): Promise<Outcome<T> | { readonly is: 'later'; readonly why: string }> {
    if (!handlers || !manager) return { is: 'later', why: 'no manager' }
    if (!manager.isLeader()) {
      this.#favourite = this.#hostAt(manager.leaderAddress())
      return { is: 'later', why: 'not the leader' }
    }
    const { timeline, patienceMs } = this.#world
    try {
      const answer = life.guard(work(handlers.Control, CALLER))
      const late = Symbol('late')
      const value = await Promise.race([
        answer,
        new Promise<typeof late>(resolve =>
          timeline.after(ANSWER_MS + patienceMs, () => resolve(late)),
        ),
      ])
      if (value === late) {
        answer.catch(() => undefined)
        return { is: 'unknown', why: 'no answer in time' }
      }
      return { is: 'done', value: value as T }
    } catch (error) {
      const why = messageOf(error)
      if (hasCode(error, 'Unavailable')) return { is: 'later', why }
      if (hasCode(error, 'Aborted', 'DeadlineExceeded')) return { is: 'unknown', why }
      if (hasCode(error, 'Internal', 'Unknown')) this.#world.fail(`a call failed oddly: ${why}`)
      return { is: 'refused', why }
    }
  }

  #hostAt(address: string | undefined): string | undefined {
    return this.#world.hosts.find(host => host.address === address)?.id
  }
}
