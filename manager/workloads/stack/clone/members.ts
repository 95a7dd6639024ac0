// The requests that a sealed copy's preparation sends to the nodes. Each can be repeated.
import { make } from '../../../../proto/codec.ts'
import {
  type CloneData,
  type ClonePreparation,
  type Stack,
  type StackClone,
  v1,
} from '../../../../proto/index.ts'
import { failedPrecondition, toStatusError } from '../../../../runtime/errors.ts'
import { stagingIdOf } from '../../../../services/data/checkpoint.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { CLONE_LABEL, originsOf } from '../../../../services/stack/clone.ts'
import type { OperationContext } from '../../../controller/operations.ts'
import { checkpointOrder, onNodeError } from '../../../data/checkpoints/orders.ts'
import { mayTakeAgain, takeCopies, type TakenCopies } from '../../../data/checkpoints/take.ts'
import type { NodeWork, OperationMember } from '../../../data/operation/operation.ts'
import { isTransient, type NodeLoopDeps, orderNode } from '../../../data/volumes/node-orders.ts'
import { withBackup } from '../../../data/volumes/restore/order.ts'
import { copyBundles } from '../../../images/bundles.ts'
import type { Tx } from '../../../state/store/types.ts'

import { restoreTarget } from './backup.ts'
import { declaredClone } from './finish.ts'

export interface Preparing {
  readonly stack: Stack
  readonly clone: StackClone
  readonly preparation: ClonePreparation
}

/** What this leader has observed of the copying of live data. */
export interface TakeState {
  pauses: number
  result?: TakenCopies
}

type Work = (context: OperationContext) => Promise<void>

/** All live data is one member, because its nodes have to pause together. */
export function copyingMembers(
  deps: NodeLoopDeps,
  { stack, preparation }: Preparing,
  state: TakeState,
): readonly OperationMember[] {
  const live = preparation.data.filter(({ backup }) => !backup)
  const restores = byNode(preparation.data.filter(({ backup }) => backup)).map(([nodeId, data]) =>
    memberOf(stack, `restore/${nodeId}`, onNode(deps, nodeId, restoring(deps, data))),
  )
  if (live.length === 0) return restores
  return [...restores, memberOf(stack, 'take', taking(deps, stack, live, state))]
}

export function placingMembers(
  deps: NodeLoopDeps,
  { stack, clone, preparation }: Preparing,
): readonly OperationMember[] {
  const placing = byNode(preparation.data).map(([nodeId, data]) => {
    const sources = data.map(({ volume, labels, origin }) => ({
      volume,
      labels: { ...labels, [CLONE_LABEL]: clone.id ?? '' },
      copy: origin?.copy ?? '',
    }))
    const order = checkpointOrder(v1.CheckpointOrder.Step.PLACE, sources)
    const work: Work = ({ signal }) => orderNode(deps, nodeId, order, signal)
    return memberOf(stack, `place/${nodeId}`, onNode(deps, nodeId, work))
  })
  const projectFiles: Work = ({ signal }) => {
    const specs = deps.store.view(tx => declaredClone(tx, stack)).services.map(({ spec }) => spec)
    return copyBundles(deps, { from: clone.source, to: nameOf(stack) }, specs, signal)
  }
  return [...placing, memberOf(stack, 'project files', projectFiles)]
}

function taking(
  deps: NodeLoopDeps,
  { id }: Stack,
  data: readonly CloneData[],
  state: TakeState,
): Work {
  return async context => {
    const onProgress = (copiedBytes: number): void =>
      context.progress(tx => recordProgress(tx, id, { copiedBytes }))
    const options = { yields: true, onPause: () => state.pauses++, onProgress }
    try {
      state.result = await takeCopies(deps, originsOf(data), context.signal, options)
    } catch (cause) {
      const error = toStatusError(cause)
      throw mayTakeAgain(error, state.pauses) ? error : failedPrecondition(error.message)
    }
  }
}

/** Stages each backup in the staging volume that a copy of the live data would have. */
function restoring(deps: NodeLoopDeps, data: readonly CloneData[]): Work {
  return async ({ signal }) => {
    for (const { volume, origin, backup: restore } of data) {
      if (!origin || !restore) continue
      const { nodeId: toNodeId, copy } = origin
      const target = restoreTarget(volume, toNodeId, restore)
      const stage = make(v1.RestoreOrder, { step: v1.RestoreOrder.Step.STAGE, noLock: true })
      await withBackup(deps, target, { toNodeId, restore }, signal, (details, until) => {
        const order = { moveId: stagingIdOf(copy), volume, kind: 'restore' } as const
        return orderNode(deps, toNodeId, { ...order, restore: { ...stage, ...details } }, until)
      })
    }
  }
}

/** A member has work in only one phase, so the runner never asks for the other. */
function memberOf(stack: Stack, part: string, work: Work): OperationMember {
  const run: NodeWork = async context => {
    try {
      await work(context)
      return { isStaged: true }
    } catch (cause) {
      const error = toStatusError(cause)
      if (isTransient(error))
        await context.write(tx => recordProgress(tx, stack.id, { problem: error.message }))
      throw error
    }
  }
  return {
    id: `${stack.id}/${part}`,
    subject: { kind: 'stack', id: stack.id },
    logFields: { stack: nameOf(stack) },
    source: { stage: run, swap: run },
    users: [],
  }
}

function onNode({ store }: NodeLoopDeps, nodeId: string, work: Work): Work {
  return context =>
    work(context).catch((cause: unknown) => {
      throw store.view(tx => onNodeError(tx, nodeId, cause))
    })
}

function recordProgress(
  tx: Tx,
  id: string,
  { problem = '', copiedBytes }: { readonly problem?: string; readonly copiedBytes?: number },
): void {
  const stack = tx.get('stack', id)
  const { clone } = stack ?? {}
  if (!stack || !clone?.preparation) return
  if (copiedBytes === undefined && problem === clone.problem) return
  const preparation = { ...clone.preparation, ...(copiedBytes && { copiedBytes }) }
  tx.update('stack', { ...stack, clone: { ...clone, preparation, problem } })
}

function byNode(data: readonly CloneData[]): readonly (readonly [string, readonly CloneData[]])[] {
  return [...Map.groupBy(data, ({ origin }) => origin?.nodeId ?? '')]
}
