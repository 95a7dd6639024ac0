// Deletes the copies that no record refers to. A name is never referred to again once its record
// is gone, so a deletion cannot race with a new checkpoint.
import { type CheckpointData, type Stack, v1 } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { isCopyName } from '../../../services/data/checkpoint.ts'
import { stagedData } from '../../../services/stack/clone.ts'
import { type NodeLoopDeps, orderNode } from '../volumes/node-orders.ts'
import type { LeaderOperation } from '../../controller/operations.ts'
import { checkpointOrder } from './orders.ts'

export class CopySweeper {
  readonly #deps: NodeLoopDeps
  /** The names of the copies to delete, by node ID. */
  readonly #unused = new Map<string, Set<string>>()

  constructor(deps: NodeLoopDeps) {
    this.#deps = deps
  }

  /** Notes which of a node's volumes are unused copies. Returns true if there are any. */
  found(nodeId: string, volumes: readonly string[]): boolean {
    const copies = volumes.filter(isCopyName)
    if (copies.length === 0) return false
    const stacks = this.#deps.store.view(tx => tx.list('stack'))
    const used = new Set([...stacks.flatMap(copiesOf).map(({ copy }) => copy), ...this.#setAside()])
    for (const name of copies.filter(each => !used.has(each))) this.#add(nodeId, name)
    return this.#unused.has(nodeId)
  }

  changed(before: Stack | undefined, after: Stack | undefined): void {
    const used = new Set(copiesOf(after).map(({ copy }) => copy))
    const unused = copiesOf(before).filter(({ copy }) => isCopyName(copy) && !used.has(copy))
    const kept = unused.length > 0 ? this.#setAside() : []
    for (const { nodeId, copy } of unused) if (!kept.includes(copy)) this.#add(nodeId, copy)
  }

  isPending(nodeId: string): boolean {
    return this.#unused.has(nodeId)
  }

  reset(): void {
    this.#unused.clear()
  }

  /** A deletion that fails is not retried until the volume inventory finds the copy again. */
  operations(): readonly LeaderOperation<unknown>[] {
    return [...this.#unused].map(([nodeId, unused]) => ({
      key: `${nodeId}/sweep`,
      subject: { kind: 'node', id: nodeId },
      run: async ({ signal }) => {
        const copies = [...unused].map(copy => ({ copy }))
        const order = checkpointOrder(v1.CheckpointOrder.Step.REMOVE, copies)
        await orderNode(this.#deps, nodeId, order, signal).catch((error: unknown) =>
          this.#deps.log.warn('failed to delete the copies of a checkpoint', {
            nodeId,
            error: messageOf(error),
          }),
        )
        for (const { copy } of copies) unused.delete(copy)
        if (unused.size === 0) this.#unused.delete(nodeId)
      },
    }))
  }

  /** Returns the copies of removed stacks that their nodes have yet to rename. */
  #setAside(): readonly string[] {
    const volumes = this.#deps.store.view(tx => tx.list('volume'))
    return volumes.flatMap(({ setAside }) => Object.values(setAside?.checkpointCopies ?? {}))
  }

  #add(nodeId: string, name: string): void {
    this.#unused.getOrInsertComputed(nodeId, () => new Set()).add(name)
  }
}

function copiesOf(stack: Stack | undefined): readonly Pick<CheckpointData, 'nodeId' | 'copy'>[] {
  const all = stack?.checkpoints.flatMap(({ data }) => data) ?? []
  const moved = all.flatMap(({ transfer, replica }) => [transfer ?? [], replica ?? []].flat())
  const transferred = moved.map(({ nodeId, name }) => ({ nodeId, copy: name }))
  return [...all, ...transferred, ...stagedData(stack)]
}
