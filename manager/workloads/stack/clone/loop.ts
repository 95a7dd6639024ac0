// Prepares sealed copies, and deletes the data of those that are being removed. It is separate from
// the loop of the other data operations, so that a copy never takes the turn of a move or restore.
// @see docs/design/clones.md#the-operation
import type { Stack } from '../../../../proto/index.ts'
import type { LeaderLoop } from '../../../controller/loop.ts'
import { type LeaderOperation, OperationRunner } from '../../../controller/operations.ts'
import type { LoopWriter } from '../../../controller/writer.ts'
import type { DataOperation } from '../../../data/operation/operation.ts'
import { DataOperationRunner } from '../../../data/operation/runner.ts'
import type { StoreChange } from '../../../state/store/types.ts'
import { planDeletion } from './deletion.ts'
import type { TakeState } from './members.ts'
import { type CloneDeps, cloneOperation } from './operation.ts'

/** Timeouts and rejected commits cause no event. */
const RECHECK_MS = 1_000
/** The kinds whose changes can end a preparation, or let a deletion begin. */
const WATCHED: ReadonlySet<string> = new Set(['stack', 'revision', 'service', 'volume'])

type Operations = readonly LeaderOperation<void>[]

export function cloneLoop(deps: CloneDeps): LeaderLoop {
  const { store, clock } = deps
  const runner = new DataOperationRunner(deps, key => loop.active(key))
  /** By stack ID. */
  const takes = new Map<string, TakeState>()
  const failures = new Map<string, string>()
  let isBusy = false

  const notice = ({ kind, after }: StoreChange): boolean =>
    (kind === 'stack' && isInTransit(after)) || (isBusy && WATCHED.has(kind))

  const stacks = (): readonly Stack[] => store.view(tx => tx.list('stack')).filter(isInTransit)

  const preparations = (): readonly DataOperation[] => {
    const operations = stacks().flatMap(stack => {
      const take = takes.getOrInsert(stack.id, { pauses: 0 })
      return store.view(tx => cloneOperation(deps, tx, stack, take)) ?? []
    })
    for (const id of takes.keys()) if (!operations.some(each => each.id === id)) takes.delete(id)
    runner.keepOnly(operations)
    return operations
  }

  const prepare = async (writer: LoopWriter): Promise<Operations> => {
    for (const operation of preparations()) await runner.advance(writer, operation)
    return preparations().flatMap(operation => runner.requests(operation))
  }

  const deleteData = async (writer: LoopWriter, stack: Stack): Promise<Operations> => {
    const { operations, problem } = store.view(tx => planDeletion(deps, tx, stack, failures))
    if (problem !== (stack.clone?.problem ?? ''))
      await writer.one({ kind: 'stack', id: stack.id }, tx => {
        const now = tx.get('stack', stack.id)
        if (now?.clone) tx.update('stack', { ...now, clone: { ...now.clone, problem } })
      })
    return operations
  }

  const loop: OperationRunner<void> = new OperationRunner(deps, {
    name: 'clones',
    notice,
    async plan(writer) {
      const operations = [...(await prepare(writer))]
      for (const stack of stacks().filter(({ removing }) => removing))
        operations.push(...(await deleteData(writer, stack)))
      isBusy = stacks().length > 0
      if (!isBusy) failures.clear()
      return { operations, dueMs: isBusy ? clock.now() + RECHECK_MS : undefined }
    },
    stopped() {
      runner.keepOnly([])
      takes.clear()
      failures.clear()
    },
  })
  return loop
}

function isInTransit(stack: Stack | undefined): boolean {
  return Boolean(stack?.clone && (stack.clone.preparation || stack.removing))
}
