import assert from 'node:assert'
import type { RaftNode } from 'raft-ts'
import type { StoreAction } from '../../../proto/index.ts'
import type { TransactionOutcome } from '../store/memory-store.ts'
import type { Proposer } from '../store/types.ts'
import { encodeTransaction } from '../store/wire.ts'
import { leaderUnavailable } from '../../../runtime/errors.ts'
import { fromRaftError } from './errors.ts'

/**
 * Timeout for a ReadIndex request. An isolated leader will have stepped down within this time, so
 * the caller should then try another manager.
 */
const CONFIRM_MS = 3_000

export type ProposalResult = 'committed' | 'failed' | 'dropped' | 'timeout'

/** Hooks for the proposal metrics. */
export interface ProposalObserver {
  proposed?(result: ProposalResult, seconds: number): void
}

/** Makes transactions durable through the Raft log. Only the leader's proposals succeed. */
export class RaftProposer implements Proposer {
  readonly #nowMs: () => number
  readonly #observer: ProposalObserver
  #node: RaftNode | undefined

  constructor(nowMs: () => number, observer: ProposalObserver = {}) {
    this.#nowMs = nowMs
    this.#observer = observer
  }

  /**
   * Sets the Raft node that receives the proposals. Call this once, after the node has been opened.
   */
  attach(node: RaftNode): void {
    assert(this.#node === undefined, 'the raft proposer is already attached to a node')
    this.#node = node
  }

  async propose(
    actions: readonly StoreAction[],
    options: { readonly author: string; readonly timeoutMs: number },
  ): Promise<TransactionOutcome> {
    const node = this.#attached()
    const bytes = encodeTransaction(actions, options.author)
    const startMs = this.#nowMs()
    try {
      const { timeoutMs } = options
      const { result } = await node.propose(bytes, { timeoutMs, handedOver: true })
      this.#observe('committed', startMs)
      return result as TransactionOutcome
    } catch (error) {
      const status = node.status().removed
        ? leaderUnavailable(
            'this manager was removed from the cluster; retry the request on another manager',
            { cause: error },
          )
        : fromRaftError(error, id => addressOf(node, id))
      const dropped = status.code === 'Unavailable' || status.code === 'ResourceExhausted'
      const failed = status.code === 'DeadlineExceeded' ? 'timeout' : 'failed'
      this.#observe(dropped ? 'dropped' : failed, startMs)
      throw status
    }
  }

  /** Performs a ReadIndex (Raft thesis §6.4). Concurrent calls share one round of heartbeats. */
  async confirm(timeoutMs: number): Promise<void> {
    const node = this.#attached()
    try {
      await node.readIndex({ timeoutMs: Math.min(timeoutMs, CONFIRM_MS) })
    } catch (error) {
      throw leaderUnavailable(
        "a quorum of managers did not confirm that this manager's state is current; nothing was written, try again",
        { cause: error },
      )
    }
  }

  #attached(): RaftNode {
    if (this.#node) return this.#node
    throw leaderUnavailable('this manager is starting; try again')
  }

  #observe(result: ProposalResult, startMs: number): void {
    this.#observer.proposed?.(result, (this.#nowMs() - startMs) / 1000)
  }
}

/** Returns the member's address, or undefined if the ID is unknown. */
export function addressOf(node: RaftNode, id: number): string | undefined {
  return node.status().members.find(member => member.id === id)?.address
}
