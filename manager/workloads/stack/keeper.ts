import type { LoopDeps, LeaderLoop } from '../../loops/loop.ts'
import type { WriteWork } from '../../loops/writer.ts'
import { Reconciler } from '../../loops/reconciler.ts'
import type { StoreChange } from '../../state/store/types.ts'
import type { Service, Stack } from '../../../proto/index.ts'
import { isActive } from '../../../services/model/task.ts'
import { type InUse, inUse, removeUnused, waitingStacks } from './leaving.ts'
import { advanceNetworkMoves, networkMoves } from './network-moves.ts'
import { advanceRemoval } from './removal.ts'
import { removeRetired } from './retiring.ts'
import { trafficHandovers } from '../../nodes/routes/retiring.ts'
import { releasePredecessors } from './takeover.ts'
import { advanceMovedRoutes } from './moved-routes.ts'

const DEBOUNCE_MS = 50
/** A successor that has crashed becomes ready by running for long enough, and names expire. */
const RECHECK_MS = 10_000
/** A network is left step by step, as tasks start and nodes fail or return. */
const MOVE_RECHECK_MS = 500

/**
 * Deletes resources that a stack no longer declares, once the last task that uses them has stopped.
 */
export function stackReconciler(deps: LoopDeps): LeaderLoop {
  const { store, clock } = deps
  /** Whether any stack has resources pending removal. If not, task changes are ignored. */
  let isWaiting = false
  /** The services that a retiring service is waiting for, and both sides of a moving route. */
  let successors: ReadonlySet<string> = new Set()
  return new Reconciler(deps, {
    name: 'stacks',
    debounceMs: DEBOUNCE_MS,
    notice: change =>
      change.kind === 'stack' ||
      (change.kind === 'service' && (successors.size > 0 || !!change.after?.movingRoutes.length)) ||
      (isWaiting && mayFree(change)) ||
      (change.kind === 'task' && successors.has(change.after?.serviceId ?? '')),
    reset: () => {
      isWaiting = true
    },
    pass: async writer => {
      const heirs = store.view(tx =>
        tx
          .list('service')
          .filter(hasPredecessors)
          .map(({ id }) => id),
      )
      const moving = store.view(tx => tx.list('service').filter(it => it.movingRoutes.length > 0))
      successors = new Set([
        ...heirs,
        ...moving.flatMap(({ id, movingRoutes }) => [
          id,
          ...movingRoutes.map(it => it.splitFromId || it.successorId),
        ]),
        ...store.view(trafficHandovers).map(({ to }) => to.id),
      ])
      await writer.all(moving, {
        subject: ({ id }) => ({ kind: 'service', id }),
        change: (tx, { id }) => advanceMovedRoutes(tx, id, clock.now()),
      })
      await advanceNetworkMoves(store, writer, clock.now())
      let used: InUse | undefined
      const work: WriteWork<Stack, void> = {
        subject: ({ id }) => ({ kind: 'stack', id }),
        begin: tx => {
          used = inUse(tx)
        },
        change: (tx, { id, leaving }) => {
          removeRetired(
            tx,
            leaving.map(part => part.id),
            clock.now(),
          )
          advanceRemoval(tx, tx.get('stack', id))
          removeUnused(tx, used, [id])
        },
      }
      await writer.all(store.view(waitingStacks), work)
      isWaiting = store.view(waitingStacks).length > 0
      await writer.all(heirs, {
        subject: id => ({ kind: 'service', id }),
        change: (tx, id) => releasePredecessors(tx, id, clock.now()),
      })
      if (store.view(networkMoves).length > 0) return clock.now() + MOVE_RECHECK_MS
      const isRetiring = store.view(tx => tx.list('service').some(({ retiring }) => retiring))
      return successors.size > 0 || isRetiring ? clock.now() + RECHECK_MS : undefined
    },
  })
}

const hasPredecessors = ({ predecessors }: Service): boolean => predecessors.length > 0

function mayFree(change: StoreChange): boolean {
  if (change.kind === 'service') return true
  if (change.kind === 'revision') return !change.after
  return change.kind === 'task' && (!change.after || !isActive(change.after))
}
