import { join } from 'node:path'
import { type Identity, removeIdentity, saveIdentity } from '../../agent/identity/identity.ts'
import { removeMetricsTokenHash } from '../../agent/identity/metrics-token.ts'
import { StatusError } from '../../runtime/errors.ts'
import { removeMemberState } from '../member/member-state.ts'
import { Membership } from '../member/membership.ts'
import type { MembershipOptions, NodeDeps } from '../member/options.ts'
import { agentDir } from '../member/agent-runtime.ts'
import { type StoredAddresses, removeAddresses, writeAddresses } from '../host/stored-addresses.ts'

/**
 * The node's current cluster membership, if any, and its state on disk. Only one command may change
 * it at a time.
 */
export class CurrentMembership {
  readonly deps: NodeDeps
  /** The node's cluster membership, or undefined while the node is not part of a cluster. */
  membership: Membership | undefined
  /**
   * The reason why the node cannot participate in its cluster, or undefined if there is no problem.
   */
  error: string | undefined
  /** Whether this is a locked manager that is waiting for its unlock key. */
  isLocked = false
  readonly #exclusive: MembershipOptions['exclusive']

  constructor(deps: NodeDeps, exclusive: MembershipOptions['exclusive']) {
    this.deps = deps
    this.#exclusive = exclusive
  }

  /**
   * Starts cluster membership with a new node identity, and saves that identity. Cleans up all
   * state on failure.
   */
  async enterCluster(
    identity: Identity,
    addresses: StoredAddresses,
    enter: (membership: Membership) => Promise<void>,
  ): Promise<void> {
    const { fs, config } = this.deps
    try {
      const membership = this.begin(identity, addresses)
      await enter(membership)
      await writeAddresses(fs, config.dataDir, membership.place)
      await saveIdentity(fs, this.identityDir(), identity)
    } catch (error) {
      await this.end()
      await this.clearState()
      throw error
    }
  }

  /** Creates the Membership object without starting it. Call its `enter` method to start it. */
  begin(identity: Identity, addresses: StoredAddresses, kek?: Uint8Array): Membership {
    const membership = new Membership({
      ...this.deps,
      identity,
      place: addresses,
      kek,
      identityDir: this.identityDir(),
      exclusive: this.#exclusive,
    })
    this.membership = membership
    this.error = undefined
    return membership
  }

  /**
   * Stops all of the node's components, but leaves containers running. If this node is the leader,
   * it transfers leadership first.
   */
  async end(): Promise<void> {
    const membership = this.membership
    this.membership = undefined
    await membership?.exit()
  }

  /** @throws StatusError FailedPrecondition if the node is already part of a cluster */
  requireNoCluster(remedy = 'leave it first with: skein swarm leave'): void {
    if (!this.membership && this.error === undefined) return
    throw new StatusError(
      'FailedPrecondition',
      this.error ?? `this node is already part of a cluster; ${remedy}`,
    )
  }

  /**
   * Removes the state left by a previous cluster or a failed join from the data directory. The key
   * that lets this host rejoin as the same node (the return key) is kept.
   * @param keepTasks keep the agent's state, because running containers mount files from it
   */
  async clearState({ keepTasks = false } = {}): Promise<void> {
    const { fs, config } = this.deps
    this.error = undefined
    this.isLocked = false
    await removeMetricsTokenHash(fs, this.identityDir())
    await removeIdentity(fs, this.identityDir())
    await removeMemberState(fs, config.dataDir)
    await fs.remove(join(agentDir(config.dataDir), keepTasks ? 'managers' : ''))
    await removeAddresses(fs, config.dataDir)
  }

  identityDir(): string {
    return join(this.deps.config.dataDir, 'identity')
  }
}

/** The error returned when a command requires a cluster and the node is not part of one. */
export function notInCluster(): StatusError {
  return new StatusError(
    'FailedPrecondition',
    'this node is not part of a cluster; create one with: skein swarm init, or join one with: skein swarm join ADDRESS',
  )
}
