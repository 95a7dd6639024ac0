// Warnings about a new backup destination.
import type { Node } from '../../../../proto/index.ts'
import { hasOwnPassword } from '../../../../services/backup/password.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { probeStorage } from '../../../data/volumes/backup/probe.ts'
import type { ControlDeps } from '../../deps.ts'
import { isEngineUp } from '../../../../services/node/node.ts'

/** Maximum number of nodes to probe. A sample is enough for a warning. */
const PROBED_MAX = 16

/** Describes the data that is backed up to a destination. */
export interface BackedUpData {
  readonly nodeId: string
  /** The volume name or host path, or an empty string for the node's state directory. */
  readonly volume: string
}

export function passwordWarnings(environment: Readonly<Record<string, string>>): string[] {
  if (hasOwnPassword(environment)) return []
  return [
    'the backups use the default password, so anyone with access to the destination can read them; use --secret with a secret that sets RESTIC_PASSWORD',
  ]
}

/**
 * Warns if the destination is on the same disk as the data. Nodes that do not respond are skipped.
 */
export async function diskWarnings(
  { store, clock, random, openStream }: ControlDeps,
  directory: string,
  data: readonly BackedUpData[],
): Promise<string[]> {
  if (!openStream || !directory.startsWith('/')) return []
  const nodeOf = (id: string): Node | undefined => store.view(tx => tx.get('node', id))
  const probed = data
    .filter(({ nodeId }) => isEngineUp(nodeOf(nodeId)))
    .slice(0, PROBED_MAX)
    .map(async ({ nodeId, volume }) => {
      const found = await probeStorage({ clock, random, openStream }, nodeId, { volume, directory })
      return found?.sameFilesystem === true ? [nodeName(nodeOf(nodeId) ?? { id: nodeId })] : []
    })
  const names = (await Promise.all(probed)).flat()
  if (names.length === 0) return []
  return [
    `on ${names.join(', ')}, the backup destination is on the same disk as the data, so a disk failure would destroy both; if the destination is a network share, check that it is mounted`,
  ]
}
