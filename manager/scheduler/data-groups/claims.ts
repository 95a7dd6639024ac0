// Claims reserve capacity for data group members that have no node yet, such as services waiting
// for `depends_on`. Claims exist only in the leader's memory and never prevent a task from running.
import type { Task } from '../../../proto/index.ts'
import { demandOf } from '../../../services/resource/demand.ts'
import { boundPorts } from '../../../services/net/host-ports.ts'
import type { DataGroupMember } from './member.ts'

/**
 * How long capacity stays reserved for a data group member. Equal to the default `depends_on`
 * timeout.
 */
const CLAIM_MS = 600_000

interface Claim {
  readonly member: DataGroupMember
  readonly nodeId: string
  readonly untilMs: number
}

export class GroupClaims {
  /** Capacity claims, keyed by service ID, oldest first. */
  readonly #claims = new Map<string, Claim>()
  /**
   * The capacity claims that include resource reservations or host ports. Jobs are excluded because
   * they may never run again.
   */
  readonly #occupying = new Map<string, Claim>()

  clear(): void {
    this.#claims.clear()
    this.#occupying.clear()
  }

  add(member: DataGroupMember, nodeId: string, nowMs: number): void {
    const claim = { member, nodeId, untilMs: nowMs + CLAIM_MS }
    this.remove(member.id)
    this.#claims.set(member.id, claim)
    if (!member.isJob && occupies(member.model)) this.#occupying.set(member.id, claim)
  }

  remove(serviceId: string): void {
    this.#claims.delete(serviceId)
    this.#occupying.delete(serviceId)
  }

  /** Returns the node that was chosen for the service's data group. */
  nodeOf(serviceId: string): string | undefined {
    return this.#claims.get(serviceId)?.nodeId
  }

  occupies(serviceId: string): boolean {
    return this.#occupying.has(serviceId)
  }

  /**
   * Removes expired claims, which are temporary reservations of a node for a data group.
   * @returns the remaining claims that occupy capacity
   */
  current(nowMs: number): readonly Claim[] {
    for (const { member, untilMs } of this.#claims.values()) {
      if (untilMs > nowMs) break
      this.remove(member.id)
    }
    return [...this.#occupying.values()]
  }
}

function occupies(model: Task): boolean {
  const { nanoCpus, memoryBytes, generic } = demandOf(model.spec)
  return nanoCpus + memoryBytes + generic.length + boundPorts(model).length > 0
}
