import { type Node, NodeRole } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { Loop } from '../../../runtime/loop.ts'
import type { LoopDeps, LeaderLoop } from '../../controller/loop.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { reconcileRoles, type MemberView, type RoleChange } from './reconcile.ts'

/** The Raft group operations that the role loop needs. */
export interface RaftGroup {
  members(): readonly MemberView[]
  remove(memberId: number): Promise<void>
  transferLeadership(): Promise<void>
}

const UNREACHABLE_AFTER_MS = 3_000
/**
 * Intervals between periodic reconciliations. The shorter interval applies if the group has other
 * members, because their reachability has to be polled.
 */
const PERIOD_MS = 1_000
const ALONE_PERIOD_MS = 10_000

/**
 * Keeps the Raft group and each node's manager status consistent with the node roles set by
 * promotion and demotion. A manager must be demoted before its node can be removed from the
 * cluster.
 */
export class RoleLoop implements LeaderLoop {
  readonly name = 'role'
  readonly #deps: LoopDeps
  readonly #group: RaftGroup
  readonly #loop: Loop
  readonly #writer: LoopWriter
  #unwatch: (() => void) | undefined
  /**
   * Cache of the nodes that have a manager status, cleared when any node changes. In most
   * iterations of the loop, no node has changed.
   */
  #managers: readonly Node[] | undefined

  constructor(deps: LoopDeps, group: RaftGroup) {
    this.#deps = deps
    this.#group = group
    this.#writer = deps.writer(this.name)
    this.#loop = new Loop({
      ...deps,
      name: this.name,
      pass: () => this.#pass(),
    })
  }

  start(): void {
    this.#managers = undefined
    this.#unwatch = this.#deps.store.watch(batch => {
      if (!batch.reset && !batch.changes.some(change => change.kind === 'node')) return
      this.#managers = undefined
      this.#loop.trigger()
    })
    this.#loop.trigger()
  }

  /** Must be called after the group's membership or leader changes. */
  groupChanged(): void {
    if (this.#unwatch) this.#loop.trigger()
  }

  async stop(): Promise<void> {
    this.#unwatch?.()
    await this.#loop.stop()
  }

  async #pass(): Promise<void> {
    this.#writer.release()
    const changes = this.#deps.store.view(tx => this.#decide(tx))
    for (const change of changes) await this.#apply(change)
    this.#loop.triggerOnTick(this.#group.members().length > 1 ? PERIOD_MS : ALONE_PERIOD_MS)
  }

  #decide(tx: ReadTx): readonly RoleChange[] {
    const nodes = (this.#managers ??= tx.list('node').filter(node => node.manager))
    const members = this.#group.members()
    return reconcileRoles({ nodes, members, unreachableAfterMs: UNREACHABLE_AFTER_MS })
  }

  async #apply(change: RoleChange): Promise<void> {
    const { log } = this.#deps
    switch (change.kind) {
      case 'remove':
        log.info('removing a member from the Raft group', { member: change.memberId })
        return this.#group.remove(change.memberId)
      case 'transfer':
        log.info('transferring leadership because this node is being demoted')
        return this.#group
          .transferLeadership()
          .catch(error => log.warn('failed to transfer leadership', { error: messageOf(error) }))
      case 'status':
        await this.#writer.one({ kind: 'node', id: change.nodeId }, tx => {
          const node = tx.get('node', change.nodeId)
          if (!node) return
          const role = change.manager ? NodeRole.MANAGER : node.role
          tx.update('node', { ...node, manager: change.manager, role })
        })
    }
  }
}
