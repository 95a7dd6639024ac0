import { v1, type VolumeLeftover, type VolumeOrder, type VolumeReport } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { setAsideName } from '../../services/model/set-aside.ts'
import { Replacement } from './replacement.ts'
import { Workspace, type WorkspaceDeps } from './workspace.ts'

const { Kind } = v1.VolumeLeftover

/**
 * Returns the name of the volume that a request modifies. For a request to remove replaced data,
 * this is the volume that stores the saved copy.
 */
export function changedVolume(order: VolumeOrder): string {
  const isReplaced = order.kind === 'remove' && order.remove.kind === Kind.REPLACED
  return isReplaced ? setAsideName(order.volume, order.moveId) : order.volume
}

/** Cleans up the data that a move or restore left behind on this node. */
export async function cleanUpLeftover(
  deps: WorkspaceDeps,
  volume: string,
  { moveId, kind }: Pick<VolumeLeftover, 'moveId' | 'kind'>,
): Promise<Partial<VolumeReport>> {
  const workspace = new Workspace(deps, volume, moveId)
  const replacement = new Replacement(deps, volume, moveId)
  const acts: Partial<Record<number, () => Promise<boolean | void>>> = {
    [Kind.PARTIAL]: () => workspace.undo(),
    [Kind.WORKSPACE]: () => workspace.finish(),
    [Kind.SOURCE]: () => workspace.removeSource(),
    [Kind.KEPT_SOURCE]: () => replacement.setAside(),
    [Kind.SUPERSEDED]: () => replacement.setAside(),
    [Kind.ROLLBACK]: () => replacement.rollBack(),
    [Kind.REPLACED]: () => replacement.discardReplaced(),
  }
  const act = acts[kind]
  if (!act)
    throw new StatusError('Unimplemented', 'this node does not support this type of volume cleanup')
  return { setAside: (await act()) === true }
}
