// Says where a service's data is, and marks the steps that leave data behind.
import { make } from '../../../../proto/codec.ts'
import {
  type DataLocation,
  type Mount,
  MountType,
  type Service,
  type SlotVolumes,
  type Task,
  v1,
} from '../../../../proto/index.ts'
import { claimsOfSpec } from '../../../../services/data/claims.ts'
import { normalPath } from '../../../../services/data/host-path.ts'
import { dropsAnonymousMount, keptVolumesOf } from '../../../../services/data/kept-volumes.ts'
import { nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { byAge, isServing } from '../../../../services/task/task.ts'
import { addTo, memoized } from '../../../../runtime/collections.ts'
import {
  type DataMount,
  dataName,
  holdersOf,
  nonScratchMounts,
} from '../../../data/mount-changes.ts'
import { volumeOfBind } from '../../../data/volumes/directories/mounts.ts'
import {
  boundDirectory,
  volumeOfMount,
  PATH_LABEL,
} from '../../../../services/data/bound-volume.ts'
import type { ReadTx } from '../../../state/store/types.ts'

/**
 * Lists the volumes and paths that the service writes to.
 * @param imageTargets the paths that the service's image declares with VOLUME, if they are known
 */
export function dataLocations(
  tx: ReadTx,
  service: Service,
  imageTargets?: readonly string[],
): readonly DataLocation[] {
  const mounted = writtenMounts(tx, service).map(({ mount, location }) => {
    // The host path of a moved directory is outdated, and is not on the volume's node.
    const volume = volumeOfBind(tx, mount)
    const moved = volume && !boundDirectory(volume) ? volume.spec?.annotations?.labels : undefined
    const path = (moved ?? mount.volumeLabels)[PATH_LABEL]
    const kind = mount.type === MountType.VOLUME && path === undefined ? 'volume' : 'path'
    const unlisted = globalCopies(tx.list('task')).get(location) ?? []
    const nodes = nodeNames(tx, [...homesOf(tx, mount), ...unlisted])
    return make(v1.DataLocation, { kind, name: path ?? location, nodes })
  })
  const kept = (service.keptVolumes?.slots ?? []).flatMap(slot =>
    mountedTargets(tx, service, slot, imageTargets).map(target => ({ target, slot })),
  )
  const anonymous = [...Map.groupBy(kept, ({ target }) => target)].map(([name, copies]) => {
    const nodeIds = copies.map(({ slot }) => slot.nodeId)
    return make(v1.DataLocation, { kind: 'anonymous', name, nodes: nodeNames(tx, nodeIds) })
  })
  return [...mounted, ...anonymous]
}

/**
 * Describes the data of a removed service that no other service mounts.
 * @param inUse the locations that the stack's remaining services mount
 */
export function orphanedDataTexts(
  tx: ReadTx,
  removed: Service,
  inUse: ReadonlySet<string>,
): readonly string[] {
  return writtenMounts(tx, removed).flatMap(data => {
    const nodes = nodeNames(tx, holdersOf(tx, data.mount))
    if (nodes.length === 0 || withParents(data.location).some(each => inUse.has(each))) return []
    return `${dataName(data)} stays on ${nodes.join(', ')}, and no service of the stack mounts it`
  })
}

/** A slot also keeps the volumes that only earlier revisions mount, for a rollback. */
function mountedTargets(
  tx: ReadTx,
  service: Service,
  slot: SlotVolumes,
  imageTargets: readonly string[] | undefined,
): readonly string[] {
  const spec = service.spec?.task
  const isOfImage = (target: string): boolean => {
    if (imageTargets) return imageTargets.includes(target)
    const tasks = slot.slot ? tx.tasksOfSlot(service.id, slot.slot) : tx.tasksOnNode(slot.nodeId)
    const last = tasks
      .filter(task => task.serviceId === service.id && task.status?.anonymousVolumes)
      .toSorted(byAge)
      .at(-1)
    if (!last) return true
    const names = last.status?.anonymousVolumes?.names ?? {}
    return target in names && !dropsAnonymousMount(last.spec, spec, target)
  }
  return Object.keys(keptVolumesOf(service, slot)?.volumes ?? {}).filter(
    at => spec?.container?.mounts.some(({ target }) => normalPath(target) === at) || isOfImage(at),
  )
}

/** Omits the copies that `volume settle` has set aside, unless the volume has no others. */
function homesOf(tx: ReadTx, mount: Mount): readonly string[] {
  const [volume] = tx.byName('volume', volumeOfMount(mount)?.name ?? '')
  const claimed = volume?.copies.flatMap(copy => (copy.unclaimed ? [] : copy.nodeId)) ?? []
  return holdersOf(tx, mount).filter(id => claimed.length === 0 || claimed.includes(id))
}

/** A volume does not list the copies of a global service, so this finds their nodes by volume. */
const globalCopies = memoized((tasks: readonly Task[]): ReadonlyMap<string, readonly string[]> => {
  const nodeIds = new Map<string, string[]>()
  for (const { nodeId, spec } of tasks.filter(task => task.slot === 0 && isServing(task)))
    for (const { kind, name, writes, isRemote } of claimsOfSpec(spec))
      if (kind === 'named' && writes && !isRemote) addTo(nodeIds, name, nodeId)
  return nodeIds
})

function writtenMounts(tx: ReadTx, { spec }: Service): readonly DataMount[] {
  return nonScratchMounts(tx, spec).filter(({ mount }) => !mount.readOnly)
}

function withParents(location: string): readonly string[] {
  return location.split('/').map((_, at, parts) => parts.slice(0, at + 1).join('/'))
}

function nodeNames(tx: ReadTx, ids: readonly string[]): readonly string[] {
  return [...new Set(ids)].map(id => nodeNameOf(tx, id)).toSorted()
}
