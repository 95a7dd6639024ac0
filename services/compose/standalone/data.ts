// Finds the nodes that have the exported services' data.
import type { Volume } from '../../../proto/index.ts'
import { claimsOfMounts, type DataClaim } from '../../data/claims.ts'
import { boundDirectory } from '../../data/bound-volume.ts'
import { nameOf, specName } from '../../kinds/object-names.ts'
import { isRemote } from '../../data/volume-driver.ts'
import type { ComposeMapping } from '../write/values.ts'
import { type ExportedReplica, isDataPath, type StackSnapshot } from './replicas.ts'

export interface DataItem {
  /** The volume's name on the engine, or the host path. */
  readonly name: string
  readonly kind: 'volume' | 'anonymous volume' | 'path' | 'remote volume'
  /** Empty if there is no data yet, or if every node can reach it. */
  readonly nodeIds: readonly string[]
  /** Each place where it is mounted, as SERVICE:TARGET. */
  readonly uses: readonly string[]
  /** The name in the cluster of the first service that mounts it. */
  readonly service: string
  /** The name that `skein volume move` accepts, if there is one. */
  readonly movable?: string | undefined
}

export function dataItems(
  replicas: readonly ExportedReplica[],
  { volumes }: StackSnapshot,
): readonly DataItem[] {
  const byName = new Map(volumes.map(volume => [nameOf(volume), volume]))
  const items = new Map<string, DataItem>()
  for (const replica of replicas)
    for (const claim of claimsOfMounts(replica.container.mounts)) {
      const { mount } = claim
      const found = locate(claim, replica, byName.get(claim.name))
      if (!found) continue
      const known = items.get(mount.source)
      items.set(mount.source, {
        ...found,
        name: mount.source,
        service: known?.service ?? specName(replica.spec),
        nodeIds: [...new Set([...(known?.nodeIds ?? []), ...found.nodeIds])].filter(Boolean),
        uses: [...(known?.uses ?? []), `${replica.key}:${mount.target}`],
      })
    }
  return [...items.values()]
}

function locate(
  claim: DataClaim,
  { task, anonymous }: ExportedReplica,
  volume: Volume | undefined,
): Pick<DataItem, 'kind' | 'nodeIds' | 'movable'> | undefined {
  if (isDataPath(claim)) {
    const directory = boundDirectory(volume) ? volume?.directory : undefined
    const movable = directory && !directory.backupOnly ? nameOf(volume) : undefined
    return { kind: 'path', nodeIds: [directory?.nodeId ?? task.nodeId], movable }
  }
  if (claim.kind !== 'named') return undefined
  const keptOn = anonymous.get(claim.name)
  if (keptOn !== undefined) return { kind: 'anonymous volume', nodeIds: [keptOn] }
  const { driver = '', options = {} } = volume?.spec ?? {}
  if (claim.isRemote || isRemote(driver, options)) return { kind: 'remote volume', nodeIds: [] }
  const copies = volume?.copies ?? []
  const used = copies.filter(({ unclaimed }) => !unclaimed)
  // The copies of a global service are not claimed.
  if (used.length === 0 && task.nodeId !== '') return { kind: 'volume', nodeIds: [task.nodeId] }
  const nodeIds = (used.length > 0 ? used : copies).map(({ nodeId }) => nodeId)
  return { kind: 'volume', nodeIds, movable: claim.name }
}

/** Returns the node that has the most volumes and paths, or '' if there are none. */
export function busiestNode(items: readonly DataItem[]): string {
  const counts = new Map<string, number>()
  for (const id of items.flatMap(({ nodeIds }) => nodeIds))
    counts.set(id, (counts.get(id) ?? 0) + 1)
  return [...counts].toSorted(([, a], [, b]) => b - a)[0]?.[0] ?? ''
}

/**
 * A volume that has data is external, so that Compose fails on another node instead of starting
 * with an empty one, and `docker compose down -v` does not delete it.
 */
export function volumeDeclaration(
  name: string,
  declared: ComposeMapping,
  items: readonly DataItem[],
): ComposeMapping {
  const item = items.find(each => each.name === name)
  if (item?.nodeIds.length) return { external: true, name }
  return item?.kind === 'volume' ? { ...declared, external: false, name } : { ...declared, name }
}
