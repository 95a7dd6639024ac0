// The leader's loop for all data operations. A new leader resumes them from their records.
import type { Node, Stack } from '../../../proto/index.ts'
import { newId } from '../../../runtime/random.ts'
import type { LeaderLoop } from '../../controller/loop.ts'
import { type OperationPlan, OperationRunner } from '../../controller/operations.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import { withLeavingServices } from '../volumes/move/drain-order.ts'
import { completeMove, omittedVolumes } from '../volumes/move/members.ts'
import { restartOperations } from './containers.ts'
import type { DataOperation } from './operation.ts'
import { DataOperationRunner } from './runner.ts'
import { type VolumeOperationDeps, volumeOperations } from './volume-record.ts'

const RECHECK_MS = 2_000

/** @param rollbacks returns the operations that are stored on stacks */
export function dataOperationLoop(
  deps: VolumeOperationDeps,
  rollbacks: (tx: ReadTx) => readonly DataOperation[],
): LeaderLoop {
  const { store, clock, random } = deps
  const runner = new DataOperationRunner(deps, key => loop.active(key))
  let isBusy = false

  const notice = ({ kind, before, after }: StoreChange): boolean => {
    if (kind === 'volume') return isBusy || Boolean(before?.move ?? after?.move)
    if (kind === 'stack') return isRolledBack(before) || isRolledBack(after)
    if (kind === 'container') return after?.stoppedForMove === true
    return isBusy && (kind === 'task' || kind === 'node')
  }

  const list = (): readonly DataOperation[] => {
    const operations = store.view(tx => [...rollbacks(tx), ...volumeOperations(deps, tx)])
    runner.keepOnly(operations)
    isBusy = operations.length > 0
    return operations
  }

  const addOmittedVolumes = async (writer: LoopWriter): Promise<void> => {
    for (const volume of store.view(tx => tx.list('volume'))) {
      if (!volume.move || store.view(tx => omittedVolumes(tx, volume).length === 0)) continue
      const [{ id }, added] = [volume, newId(random)]
      await writer.one({ kind: 'volume', id }, tx => completeMove(tx, id, added, clock.now()))
    }
  }

  /** Tells a drain's services to leave once their moves are prepared. */
  const evacuate = async (writer: LoopWriter): Promise<void> => {
    for (const { id, drain } of store.view(tx => tx.list('node'))) {
      const next = (tx: ReadTx): Node | undefined =>
        withLeavingServices(tx, id, moveId => runner.progressOf(moveId), clock.now())
      if (drain?.failed !== false || !store.view(next)) continue
      await writer.one({ kind: 'node', id }, tx => {
        const node = next(tx)
        if (node) tx.update('node', node)
      })
    }
  }

  const plan = async (writer: LoopWriter): Promise<OperationPlan<void>> => {
    await addOmittedVolumes(writer)
    const operations = list()
    let hasWritten = false
    for (const each of operations) hasWritten = (await runner.advance(writer, each)) || hasWritten
    const requests = [
      ...(hasWritten ? list() : operations).flatMap(each => runner.requests(each)),
      ...store.view(tx => restartOperations(deps, tx)),
    ]
    if (operations.length > 0) await evacuate(writer)
    // A group's limit, and the time until its wait is reported, cause no event for this loop.
    return { operations: requests, dueMs: isBusy ? clock.now() + RECHECK_MS : undefined }
  }

  const loop: OperationRunner<void> = new OperationRunner(deps, {
    name: 'volume-mover',
    // Limits the number of concurrent copies, because a node that is being drained may have a
    // hundred volumes.
    resource: 'volume_copies',
    notice,
    plan,
    stopped: () => runner.keepOnly([]),
  })
  return loop
}

function isRolledBack(stack: Stack | undefined): boolean {
  return stack?.checkpoints.some(({ restore }) => restore !== null) ?? false
}
