// A removed stack has no revisions to roll back to, so its checkpoints become set-aside volumes.
// @see docs/design/checkpoints.md#retention
import { type CheckpointData, NodeRole } from '../../../proto/index.ts'
import { timestamp } from '../../../services/docker/json.ts'
import { shortCheckpointId, takenCheckpoints } from '../../../services/data/checkpoint.ts'
import { setAsideName, slotVolumeName } from '../../../services/data/set-aside.ts'
import { dataIdOf } from '../volumes/identity.ts'
import { requireUpgraded } from '../../state/peer-release.ts'
import { setAside } from '../../state/set-aside.ts'
import type { Tx } from '../../state/store/types.ts'

/**
 * Call this in the transaction that deletes the checkpoints' records.
 * @returns a note for the user, if the stack had any checkpoints
 * @throws StatusError FailedPrecondition if a manager would delete the copies
 */
export function setCheckpointsAside(
  tx: Tx,
  name: string,
  { nowMs, newId }: { readonly nowMs: number; readonly newId: () => string },
): readonly string[] {
  const [stack] = tx.byName('stack', name)
  const taken = stack ? takenCheckpoints(stack) : []
  if (taken.length > 0) {
    const managers = tx.list('node').filter(({ role }) => role === NodeRole.MANAGER)
    requireUpgraded(managers, `removing stack ${name}, which has checkpoints,`)
  }
  for (const { id, takenAtMs, data } of taken) {
    const reason = `checkpoint ${shortCheckpointId(id)} of stack ${name}, taken at ${timestamp(takenAtMs - (takenAtMs % 1_000))}`
    for (const each of data.filter(({ nodeId }) => tx.get('node', nodeId))) {
      const [volume] = tx.byName('volume', each.volume)
      const isSameData = volume && (volume.dataChangedAtMs ?? 0) <= takenAtMs
      setAside(tx, {
        id: newId(),
        name: setAsideName(each.volume, id),
        nodeId: each.nodeId,
        from: originOf(each),
        owner: name,
        reason,
        atMs: nowMs,
        dataId: isSameData ? dataIdOf(volume) : '',
        partial: Boolean(each.scope),
        checkpointCopies: { [each.nodeId]: each.copy },
      })
    }
  }
  if (taken.length === 0 && !stack?.checkpoints.some(({ data }) => data.length > 0)) return []
  return [
    `the checkpoints of stack ${name} are kept as volumes until you remove them; to list them, run: skein volume ls --set-aside`,
  ]
}

/** A new stack's slot gets an anonymous volume with another name. */
function originOf({ volume, service, slot, target }: CheckpointData): string {
  return service === '' ? volume : slotVolumeName(service, slot, target)
}
