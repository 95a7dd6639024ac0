// Describes anonymous volumes that a change leaves behind.
import type { SlotVolumes } from '../../proto/index.ts'
import { namesText } from '../../services/format/counted.ts'
import { nodeNameOf } from '../../services/kinds/object-names.ts'
import type { ReadTx } from '../state/store/types.ts'
import { dataMounts } from './mount-changes.ts'

const LISTED_MAX = 10

export const REMOUNT_ADVICE =
  'To use an old volume, declare a volume with that "name:" in the compose file, mount it, and constrain the service to its node; otherwise remove it with: skein volume rm VOLUME'

export const SET_ASIDE_ADVICE =
  "To copy one into another service's volume, run: skein volume restore --set-aside VOLUME --into SERVICE.SLOT:PATH; to delete it, run: skein volume rm VOLUME"

/** Lists the volumes that no service mounts by name, or returns '' if there are none. */
export function leftVolumesText(
  tx: ReadTx,
  slots: readonly SlotVolumes[],
  advice: string = REMOUNT_ADVICE,
): string {
  if (slots.length === 0) return ''
  const mounts = tx.list('service').flatMap(({ spec }) => dataMounts(spec))
  const mounted = new Set(mounts.map(({ mount }) => mount.source))
  const left = slots.flatMap(({ nodeId, volumes }) =>
    Object.entries(volumes)
      .filter(([, name]) => !mounted.has(name))
      .map(([target, name]) => `${name} (${target}) on ${nodeNameOf(tx, nodeId)}`),
  )
  if (left.length === 0) return ''
  return `Left behind: ${namesText(left, LISTED_MAX)}. ${advice}`
}
