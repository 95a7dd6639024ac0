import { unary } from '../../proto/call.ts'
import { type StatusError, messageOf, toStatusError } from '../../runtime/errors.ts'
import { Loop, type LoopContext } from '../../runtime/loop.ts'
import type { Dialer } from './dialer.ts'
import type { ManagerRuntime } from './manager-runtime.ts'

export interface RaftJoinerDeps extends LoopContext {
  readonly dialer: Dialer
  /** Returns the running manager, or undefined while the node is a worker. */
  readonly managing: () => ManagerRuntime | undefined
  /** Whether the node should be a manager, according to the last node object it received. */
  readonly shouldBeManager: () => boolean
  /** Returns the address (host:port) that this manager listens on. */
  readonly ownAddress: () => string
  /** Returns this manager's address according to the last node object that it received. */
  readonly listedAddress: () => string | undefined
  /** Returns the addresses (host:port) of the managers that join requests are sent to. */
  readonly managers: () => readonly string[]
  /** Restarts a removed manager as a new Raft member, because Raft IDs are never reused. */
  readonly rejoinAsNewMember: (managing: ManagerRuntime) => Promise<void>
}

/**
 * Intervals between Raft membership checks. CHECK_MS applies until this manager is listed as a
 * member at its current address, and SETTLED_MS applies after that.
 */
const CHECK_MS = 500
const SETTLED_MS = 5_000
const CALL_MS = 40_000

/**
 * Keeps a manager in the Raft group by sending join requests until it is a member with its current
 * address.
 */
export class RaftJoiner {
  readonly #deps: RaftJoinerDeps
  readonly #loop: Loop
  readonly #ended = new AbortController()
  #joinError: StatusError | undefined

  constructor(deps: RaftJoinerDeps) {
    this.#deps = deps
    const pass = (): Promise<void> => this.#pass()
    this.#loop = new Loop({ ...deps, name: 'raft group', pass })
  }

  /** The error from this manager's last failed join request, or undefined if none has failed. */
  get joinError(): StatusError | undefined {
    return this.#joinError
  }

  /** Checks Raft membership now, and then periodically for as long as the node is a manager. */
  check(): void {
    this.#loop.trigger()
  }

  /** Stops checking. Resolves when any check in progress has finished. */
  stop(): Promise<void> {
    this.#ended.abort()
    return this.#loop.stop()
  }

  async #pass(): Promise<void> {
    const current = this.#deps.managing()
    if (!current) return
    if (await this.#ensure(current)) this.#loop.triggerOnTick(SETTLED_MS)
    else this.#loop.triggerIn(CHECK_MS)
  }

  /** @returns whether this manager is listed as a Raft member at its current address */
  async #ensure(current: ManagerRuntime): Promise<boolean> {
    const { shouldBeManager, ownAddress, rejoinAsNewMember } = this.#deps
    const { id: raftId, members, removed } = current.manager.member.status()
    if (removed) {
      if (shouldBeManager()) await rejoinAsNewMember(current)
      return false
    }
    const address = ownAddress()
    const self = members.find(member => member.id === raftId)
    // If a clone has registered its own address, the leader no longer sends this manager its log.
    const isListed = (this.#deps.listedAddress() ?? address) === address
    if (self?.address === address && !self.learner && isListed) return true
    if (shouldBeManager()) await this.#requestJoin(raftId, address)
    return false
  }

  async #requestJoin(raftId: number, address: string): Promise<void> {
    const { dialer, managers, log } = this.#deps
    const { signal } = this.#ended
    for (const manager of managers().filter(other => other !== address)) {
      const client = dialer.raft(manager)
      try {
        await unary(client, client.join, { raftId, address }, { timeoutMs: CALL_MS, signal })
        return
      } catch (error) {
        if (signal.aborted) return
        this.#joinError = toStatusError(error)
        log.warn('failed to join the Raft group', { manager, error: messageOf(error) })
      }
    }
  }
}
