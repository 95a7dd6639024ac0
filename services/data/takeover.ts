// A host that takes over a node's identity must have that node's data. Otherwise, tasks would start
// with empty volumes, and scheduled backups of those empty volumes would eventually replace the
// good backups.
import type { Volume } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { specName } from '../kinds/object-names.ts'
import { lastSuccessMs } from '../backup/destinations.ts'
import { boundDirectory } from './bound-volume.ts'

const MAX_LISTED = 5

/**
 * Checks that the host has the node's volumes. Only volumes that have a backup are checked, because
 * the other volumes could not be recovered anyway. A directory is not an engine volume, and is
 * checked by its mark.
 * @param present names of the volumes on the host, or undefined if unknown
 * @throws StatusError FailedPrecondition if one of the node's volumes is missing on the host
 */
export function requireDataOfNode(
  volumes: readonly Volume[],
  nodeId: string,
  present: readonly string[] | undefined,
): void {
  if (!present) return
  const names = new Set(present)
  const missing = volumes
    .filter(volume => lastSuccessMs(volume) > 0 && !boundDirectory(volume))
    .filter(({ copies }) => copies.some(copy => copy.nodeId === nodeId && !copy.unclaimed))
    .map(({ spec }) => specName(spec))
    .filter(name => !names.has(name))
  if (missing.length === 0) return
  throw new StatusError(
    'FailedPrecondition',
    `this host cannot take over node ${nodeId}, because it does not have volume ${missing.slice(0, MAX_LISTED).join(', ')}; add it as a new node (without --node), then run: skein volume restore ${missing[0]} --force`,
  )
}
