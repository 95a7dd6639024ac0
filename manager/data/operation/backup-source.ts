// A backup, or a set-aside volume on the same node, as the source of a data operation. It does not
// change, so it is staged once.
import { type RestoreOrder, v1 } from '../../../proto/index.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { Tx } from '../../state/store/types.ts'
import type { NodeLoopDeps } from '../volumes/node-orders.ts'
import { orderRestore } from '../volumes/restore/order.ts'
import type { DataSource } from './operation.ts'
import { kindOf, type VolumeMember } from './volume-members.ts'

const { Step } = v1.RestoreOrder

export function backupSource(deps: NodeLoopDeps, member: VolumeMember): DataSource {
  const { volume, move } = member
  const send = (step: RestoreOrder['step'], signal: AbortSignal) =>
    orderRestore(deps, volume, move, step, signal).catch((cause: unknown) => {
      if (move.together.length === 0) throw cause
      // All members store the error, so it has to say which one has failed.
      const { code, message } = toStatusError(cause)
      throw new StatusError(code, `${nameOf(volume)}: ${message}`, { cause })
    })
  return {
    async stage(context) {
      const { snapshot } = await send(Step.STAGE, context.signal)
      await context.write(tx => recordSnapshot(tx, member, snapshot))
      return { isStaged: true }
    },
    async swap({ signal }) {
      // A new volume has no users, so one request stages it and puts it in place.
      const { setAside } = await send(kindOf(move) === 'restore' ? Step.SWAP : Step.CREATE, signal)
      return { hasSetAside: setAside }
    },
  }
}

function recordSnapshot(tx: Tx, member: VolumeMember, snapshot: string): void {
  const volume = tx.get('volume', member.volume.id)
  const move = volume?.move
  if (!volume || move?.id !== member.move.id || !move.restore || snapshot === '') return
  tx.update('volume', { ...volume, move: { ...move, restore: { ...move.restore, snapshot } } })
}
