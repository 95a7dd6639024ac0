// Decides which data goes with a sealed copy. Its stack stays until the nodes have deleted that.
// @see docs/design/clones.md#removal
import {
  type CloneLeftover,
  type Stack,
  type StackClone,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import { failedPrecondition } from '../../../../runtime/errors.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { claimsOf } from '../../../../services/data/task-claims.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { CLONE_LABEL } from '../../../../services/stack/clone.ts'
import { abortOperation } from '../../../data/operation/volume-record.ts'
import { partsOf } from '../../../revisions/stacks.ts'
import { hasPrefix } from '../../../state/owner.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'

/**
 * Ends the preparation, and records the volumes that only services and tasks refer to. Call it
 * before those are deleted.
 * @param error why the preparation has failed, unless a user removes the stack
 * @returns the names of the volumes that are deleted
 */
export function beginCloneRemoval(
  tx: Tx,
  stack: Stack,
  nowMs: number,
  error?: string,
): readonly string[] {
  if (!stack.clone) return []
  const { preparation: _preparation, problem: _problem, ...clone } = stack.clone
  const all = [...usedVolumes(tx, stack), ...clone.leftovers, ...preparedVolumes(tx, stack.clone)]
  const leftovers = [...new Map(all.map(each => [`${each.volume} ${each.nodeId}`, each])).values()]
  const ended = { ...clone, leftovers, ...(error && { error }) }
  tx.update('stack', { ...stack, removing: true, clone: ended })
  const own = ownVolumes(tx, stack)
  for (const volume of own) if (volume.move?.error === '') abortOperation(tx, volume, nowMs)
  return [...new Set([...own.map(nameOf), ...leftovers.map(({ volume }) => volume)])].toSorted()
}

export function hasDataToDelete(tx: ReadTx, stack: Stack): boolean {
  if (!stack.removing || !stack.clone) return false
  return stack.clone.leftovers.length > 0 || ownVolumes(tx, stack).length > 0
}

/** Returns the records of a copy's engine volumes, including those that were set aside. */
export function ownVolumes(tx: ReadTx, stack: Stack): readonly Volume[] {
  return tx.list('volume').filter(volume => isOwn(stack, volume))
}

/** @throws StatusError FailedPrecondition if the stack is a copy that lacks some of its data */
export function requireUsableClone(tx: ReadTx, name: string): void {
  const [stack] = tx.byName('stack', name)
  if (stack?.clone?.preparation)
    throw failedPrecondition(
      `stack ${name} is still being copied from ${stack.clone.source}; wait for that, or cancel it with: skein stack rm ${shellQuote(name)}`,
    )
  if (stack?.clone && stack.removing) {
    const problem = stack.clone.problem ? ` (${stack.clone.problem})` : ''
    throw failedPrecondition(
      `stack ${name} is being removed with its data${problem}; wait for that, or choose another name`,
    )
  }
}

/**
 * Labels alone prove nothing, because the inventory also finds the volumes of a Compose project
 * that has the stack's name. A volume outside any stack has its own name as its owner.
 */
function isOwn(stack: Stack, { owner, spec, directory, setAside }: Volume): boolean {
  const { name, labels = {} } = spec?.annotations ?? {}
  if (directory || setAside?.path || setAside?.containerId) return false
  if (stack.clone?.id && labels[CLONE_LABEL] === stack.clone.id) return true
  return owner === nameOf(stack) && (name !== owner || labels[STACK_LABEL] === owner)
}

/**
 * A node that has only staging volumes is not waited for, because the inventory has those deleted
 * when it returns. On the others, the deletion follows the requests that are being cancelled.
 */
function preparedVolumes(tx: ReadTx, { preparation }: StackClone): readonly CloneLeftover[] {
  const isPlacing = preparation?.phase === v1.ClonePreparation.Phase.PLACING
  return (preparation?.data ?? []).flatMap(({ volume, origin }) =>
    origin && (isPlacing || isEngineUp(tx.get('node', origin.nodeId)))
      ? { volume, nodeId: origin.nodeId, copy: origin.copy }
      : [],
  )
}

/** Anonymous volumes usually have no record, and that of a global service's volume has no nodes. */
function usedVolumes(tx: ReadTx, stack: Stack): readonly CloneLeftover[] {
  const mayDelete = (name: string, isAnonymous: boolean): boolean => {
    const [stored] = tx.byName('volume', name)
    return stored ? isOwn(stack, stored) : isAnonymous || hasPrefix(name, nameOf(stack))
  }
  return partsOf(tx, 'service', nameOf(stack)).flatMap(({ id, keptVolumes }) => {
    const kept = (keptVolumes?.slots ?? []).flatMap(({ nodeId, volumes }) =>
      Object.values(volumes).map(name => ({ name, nodeId, kind: 'anonymous' })),
    )
    const mounted = tx.tasksOfService(id).flatMap(task => {
      const node = tx.get('node', task.nodeId)
      const claims = node ? claimsOf(task, node).filter(({ isRemote }) => !isRemote) : []
      return claims.map(({ name, kind }) => ({ name, kind, nodeId: task.nodeId }))
    })
    return [...kept, ...mounted]
      .filter(({ name, kind }) => name !== '' && mayDelete(name, kind === 'anonymous'))
      .map(({ name, nodeId }) => ({ volume: name, nodeId, copy: '' }))
  })
}
