import type { SurveyDeps } from '../../../data/paths/survey.ts'
import type { LoopDeps, LeaderLoop } from '../../../controller/loop.ts'
import type { WriteWork } from '../../../controller/writer.ts'
import { Reconciler } from '../../../controller/reconciler.ts'
import type { StoreChange } from '../../../state/store/types.ts'
import type { Stack } from '../../../../proto/index.ts'
import { isActive } from '../../../../services/task/task.ts'
import { type InUse, inUse, removeUnused, waitingStacks } from './leaving.ts'
import { advanceNetworkMoves, networkMoves } from '../../networks/moves.ts'
import { advanceRemoval } from './removal.ts'
import { advanceHandovers, handoverParties, hasHandover } from '../handover/advance.ts'
import { advanceJointStops } from '../../joint-stop/advance.ts'
import { hasRecreatedVolumes } from '../../joint-stop/find.ts'
import { storedOwner } from '../../../state/owner.ts'
import { mayStopCopy, stopYielding, yieldingServices } from './yielding.ts'

const DEBOUNCE_MS = 50
/** Handovers are polled, because a successor can become ready or a name expire by time alone. */
const RECHECK_MS = 10_000
/** A network move or a joint stop has many short steps, so it is polled more often. */
const MOVE_RECHECK_MS = 500

/**
 * Advances the handovers between services, and deletes resources that a stack no longer declares
 * once the last task that uses them has stopped. Also stops the sealed copies that have to yield.
 */
export function stackReconciler(deps: LoopDeps & SurveyDeps): LeaderLoop {
  const { store, clock } = deps
  /** Whether any stack has resources pending removal. If not, task changes are ignored. */
  let isWaiting = false
  /** The IDs of the services on either side of a handover. */
  let parties: ReadonlySet<string> = new Set()
  /** Whether a change of a service's spec may make a volume's users stop together. */
  let mayRecreate = false
  return new Reconciler(deps, {
    name: 'stacks',
    debounceMs: DEBOUNCE_MS,
    notice: change =>
      change.kind === 'stack' ||
      mayStopCopy(change) ||
      (change.kind === 'volume' && !mayRecreate && change.after?.isRecreated === true) ||
      (change.kind === 'service' &&
        (mayRecreate || parties.size > 0 || (!!change.after && hasHandover(change.after)))) ||
      (isWaiting && mayFree(change)) ||
      (change.kind === 'task' && parties.has((change.after ?? change.before)?.serviceId ?? '')),
    reset: () => {
      isWaiting = true
    },
    pass: async writer => {
      await writer.all(store.view(yieldingServices), {
        subject: ({ id }) => ({ kind: 'service', id }),
        change: stopYielding,
      })
      const involved = store.view(tx => tx.list('service').filter(hasHandover))
      parties = new Set(store.view(tx => involved.flatMap(each => handoverParties(tx, each))))
      await writer.all([...new Map(involved.map(each => [storedOwner(each), each.id]))], {
        subject: ([, id]) => ({ kind: 'service', id }),
        change: (tx, [owner]) => advanceHandovers(tx, owner, clock.now()),
      })
      const isStopping = await advanceJointStops(deps, writer)
      mayRecreate = store.view(tx => hasRecreatedVolumes(tx.list('volume')))
      await advanceNetworkMoves(store, writer)
      let used: InUse | undefined
      const work: WriteWork<Stack, void> = {
        subject: ({ id }) => ({ kind: 'stack', id }),
        begin: tx => {
          used = inUse(tx)
        },
        change: (tx, { id }) => {
          advanceRemoval(tx, tx.get('stack', id), clock.now())
          removeUnused(tx, used, [id])
        },
      }
      await writer.all(store.view(waitingStacks), work)
      isWaiting = store.view(waitingStacks).length > 0
      if (isStopping || store.view(networkMoves).length > 0) return clock.now() + MOVE_RECHECK_MS
      return parties.size > 0 ? clock.now() + RECHECK_MS : undefined
    },
  })
}

function mayFree(change: StoreChange): boolean {
  if (change.kind === 'service') return true
  if (change.kind === 'revision' || change.kind === 'volume') return !change.after
  return change.kind === 'task' && (!change.after || !isActive(change.after))
}
