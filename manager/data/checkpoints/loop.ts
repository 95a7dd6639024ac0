// Takes and expires the checkpoints of all stacks.
// @see docs/design/checkpoints.md
import { type Stack, v1 } from '../../../proto/index.ts'
import type { NodeLoopDeps } from '../volumes/node-orders.ts'
import type { LeaderLoop } from '../../controller/loop.ts'
import { type LeaderOperation, OperationRunner } from '../../controller/operations.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import type { StoreChange } from '../../state/store/types.ts'
import { CopySpace } from './copy-space.ts'
import { deleteCheckpoint, type StoredCheckpoint } from './records.ts'
import { expiredCheckpoints } from './retention.ts'
import { CopySweeper } from './sweeper.ts'
import { takeOperation } from './take.ts'

/** Set-aside volumes are removed, and disk pressure outlasts its grace, without a change of a stack. */
const RESYNC_MS = 60_000

export interface CheckpointLoop {
  readonly loop: LeaderLoop
  /** Receives the names of all volumes in a node's engine. */
  readonly onListed: (nodeId: string, volumes: readonly string[]) => void
}

export function checkpointLoop(deps: NodeLoopDeps): CheckpointLoop {
  const { store, clock } = deps
  const sweeper = new CopySweeper(deps)
  const copySpace = new CopySpace(clock)
  /** The operations count their attempts, so they are kept between passes. By checkpoint ID. */
  let takes = new Map<string, LeaderOperation<unknown>>()

  const notice = ({ kind, before, after }: StoreChange): boolean => {
    if (kind === 'stack') {
      sweeper.changed(before, after)
      return Boolean(before?.checkpoints.length || after?.checkpoints.length || before?.clone)
    }
    if (kind !== 'node') return false
    const [was, is] = [before?.description, after?.description]
    return was?.diskPressure !== is?.diskPressure || was?.diskExhausted !== is?.diskExhausted
  }

  const stacks = (): readonly Stack[] =>
    store.view(tx => tx.list('stack')).filter(({ checkpoints }) => checkpoints.length > 0)

  const expire = async (writer: LoopWriter): Promise<void> => {
    const held = store.view(tx => copySpace.heldNodes(tx))
    const due = stacks().filter(
      each => store.view(tx => expiredCheckpoints(tx, each, clock.now(), held))[0],
    )
    for (const { id } of due)
      await writer.one({ kind: 'stack', id }, tx => {
        const stack = tx.get('stack', id)
        for (const each of stack
          ? expiredCheckpoints(tx, stack, clock.now(), copySpace.heldNodes(tx))
          : [])
          deleteCheckpoint(tx, id, each.id)
      })
  }

  /** A new checkpoint waits for the space of those that it has displaced. */
  const planTakes = (all: readonly StoredCheckpoint[]): readonly LeaderOperation<unknown>[] => {
    const earlier = takes
    takes = new Map()
    for (const stored of all) {
      const { id, state, data } = stored.checkpoint
      if (state !== v1.Checkpoint.State.TAKING) continue
      if (earlier.has(id) || !data.some(({ nodeId }) => sweeper.isPending(nodeId)))
        takes.set(id, earlier.get(id) ?? takeOperation(deps, stored))
    }
    return [...takes.values()]
  }

  const loop = new OperationRunner<unknown>(deps, {
    name: 'checkpoints',
    resyncMs: RESYNC_MS,
    notice,
    async plan(writer) {
      await expire(writer)
      const all = stacks().flatMap(stack =>
        stack.checkpoints.map(checkpoint => ({ stack, checkpoint })),
      )
      return { operations: [...sweeper.operations(), ...planTakes(all)] }
    },
    stopped() {
      sweeper.reset()
      takes.clear()
    },
  })
  return {
    loop,
    onListed(nodeId, volumes) {
      if (sweeper.found(nodeId, volumes)) loop.trigger()
    },
  }
}
