// Has the nodes delete the volumes of a sealed copy that is being removed.
// @see docs/design/clones.md#removal
import { type CloneLeftover, type Stack, v1, type Volume } from '../../../../proto/index.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { CLONE_LABEL } from '../../../../services/stack/clone.ts'
import { isTerminal, observedState } from '../../../../services/task/task.ts'
import type { LeaderOperation } from '../../../controller/operations.ts'
import { checkpointOrder } from '../../../data/checkpoints/orders.ts'
import { isOfStack } from '../../../data/checkpoints/targets.ts'
import { recordRemoval } from '../../../data/volumes/holders/removed.ts'
import { type NodeLoopDeps, orderNode } from '../../../data/volumes/node-orders.ts'
import { partsOf } from '../../../revisions/stacks.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { ownVolumes } from '../lifecycle/clone-removal.ts'

/** An agent removes a task's container shortly after the task has stopped. */
const RETRY_MS = 500

export interface DeletionPlan {
  readonly operations: readonly LeaderOperation<void>[]
  /** See StackClone.problem. */
  readonly problem: string
}

/** @param failures the latest error of each operation, by its key. The operations update it. */
export function planDeletion(
  deps: NodeLoopDeps,
  tx: ReadTx,
  stack: Stack,
  failures: Map<string, string>,
): DeletionPlan {
  const name = nameOf(stack)
  if (partsOf(tx, 'service', name).length > 0) return { operations: [], problem: '' }
  const own = ownVolumes(tx, stack)
  const busy = own.filter(volume => isBeingCleanedUp(tx, volume))
  const all = [...own.flatMap(placesOf), ...(stack.clone?.leftovers ?? [])]
  const due = all.filter(({ volume }) => !busy.some(each => nameOf(each) === volume))
  const operations: LeaderOperation<void>[] = []
  const problems: string[] = []
  for (const [nodeId, volumes] of Map.groupBy(due, each => each.nodeId)) {
    const [node, host] = [tx.get('node', nodeId), nodeNameOf(tx, nodeId)]
    const tasks = tx.tasksOnNode(nodeId).filter(task => isOfStack(task, name))
    if (node && !isEngineUp(node)) problems.push(`node ${host} is not available`)
    else if (!node || tasks.every(task => isTerminal(observedState(task)))) {
      const operation = deletion(deps, stack, nodeId, volumes, failures)
      const failure = failures.get(operation.key)
      if (failure) problems.push(`node ${host}: ${failure}`)
      operations.push(operation)
    }
  }
  problems.push(...busy.map(each => `volume ${nameOf(each)} is being cleaned up after a move`))
  return { operations, problem: problems[0] ?? '' }
}

/** The record says what the nodes still have to do. Replaced data has a record of its own. */
function isBeingCleanedUp(tx: ReadTx, { move, leftovers }: Volume): boolean {
  const { REPLACED } = v1.VolumeLeftover.Kind
  return (
    move?.error === '' ||
    leftovers.some(({ kind, nodeId }) => kind !== REPLACED && tx.get('node', nodeId))
  )
}

/** A volume that is on no node has only its record, which the entry without a node deletes. */
function placesOf(volume: Volume): readonly CloneLeftover[] {
  const nodeIds = new Set([...volume.copies, ...volume.marks].map(({ nodeId }) => nodeId))
  return [...(nodeIds.size > 0 ? nodeIds : [''])].map(nodeId => ({
    volume: nameOf(volume),
    nodeId,
    copy: '',
  }))
}

function deletion(
  deps: NodeLoopDeps,
  { id, clone }: Stack,
  nodeId: string,
  volumes: readonly CloneLeftover[],
  failures: Map<string, string>,
): LeaderOperation<void> {
  const key = `${id}/delete/${nodeId}`
  const sources = new Map(volumes.map(each => [each.volume, each])).values().map(each => ({
    volume: each.volume,
    copy: each.copy,
    labels: each.copy ? { [CLONE_LABEL]: clone?.id ?? id } : {},
  }))
  const order = checkpointOrder(v1.CheckpointOrder.Step.DELETE, [...sources])
  return {
    key,
    subject: { kind: 'stack', id },
    async run({ signal }) {
      // The data of a node that has left the cluster is out of reach.
      if (deps.store.view(tx => tx.get('node', nodeId)))
        await orderNode(deps, nodeId, order, signal)
      failures.delete(key)
    },
    retryInMs({ message }) {
      failures.set(key, message)
      return RETRY_MS
    },
    store(tx) {
      const stack = tx.get('stack', id)
      const names = new Set(volumes.map(({ volume }) => volume))
      if (stack) recordDeleted(tx, stack, { nodeId, names }, deps.clock.now())
      return stack !== undefined
    },
  }
}

function recordDeleted(
  tx: Tx,
  stack: Stack,
  { nodeId, names }: { readonly nodeId: string; readonly names: ReadonlySet<string> },
  nowMs: number,
): void {
  const isElsewhere = (each: { readonly nodeId: string }): boolean => each.nodeId !== nodeId
  for (const volume of ownVolumes(tx, stack).filter(each => names.has(nameOf(each)))) {
    const [copies, marks] = [volume.copies.filter(isElsewhere), volume.marks.filter(isElsewhere)]
    if (copies.length + marks.length > 0) tx.update('volume', { ...volume, copies, marks })
    else {
      tx.delete('volume', volume.id)
      recordRemoval(tx, volume, nowMs)
    }
  }
  if (!stack.clone) return
  const leftovers = stack.clone.leftovers.filter(
    each => isElsewhere(each) || !names.has(each.volume),
  )
  tx.update('stack', { ...stack, clone: { ...stack.clone, leftovers } })
}
