import type { Node, Volume, VolumeUsers } from '../../proto/index.ts'
import { naturalCompare } from '../../services/format/natural.ts'
import { referenceTo } from '../../services/node/node.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { NodeNameLookup } from '../model/lookup.ts'

/** A volume as listed by `volume ls` and `volume inspect`. */
export interface VolumeRow {
  readonly volume: Volume
  readonly name: string
  /** The nodes that store the volume's active data. */
  readonly nodes: readonly string[]
  /**
   * The nodes that store unused data under the same volume name. Each is given as a reference that
   * CLI commands accept.
   */
  readonly unusedNodes: readonly string[]
  readonly services: readonly string[]
  readonly containers: readonly string[]
}

export function volumeRows(
  volumes: readonly Volume[],
  users: readonly VolumeUsers[],
  nodes: readonly Node[],
): readonly VolumeRow[] {
  const names = new NodeNameLookup(nodes)
  const byId = new Map(users.map(each => [each.volumeId, each]))
  const hosts = (copies: Volume['copies']): readonly string[] =>
    [...new Set(copies.map(({ nodeId }) => names.of(nodeId)))].toSorted(naturalCompare)
  const references = (copies: Volume['copies']): readonly string[] =>
    copies.map(({ nodeId }) => referenceTo(nodeId, nodes)).toSorted(naturalCompare)
  // The copies that a global service mounts have no owner.
  const isUsed = ({ id }: Volume, { nodeId, unclaimed }: Volume['copies'][number]): boolean =>
    !unclaimed || (byId.get(id)?.nodeIds.includes(nodeId) ?? false)
  return volumes
    .map(volume => ({
      volume,
      name: nameOf(volume),
      nodes: hosts(volume.copies.filter(copy => isUsed(volume, copy))),
      unusedNodes: references(volume.copies.filter(copy => !isUsed(volume, copy))),
      services: byId.get(volume.id)?.services ?? [],
      containers: byId.get(volume.id)?.containers ?? [],
    }))
    .toSorted((a, b) => naturalCompare(a.name, b.name))
}
