// Warns about changes to a service that separate its tasks from existing data.
import {
  type Mount,
  MountType,
  type Node,
  type Service,
  type ServiceSpec,
  v1,
} from '../../proto/index.ts'
import { STACK_LABEL } from '../../services/compose/stack.ts'
import { claimsOfSpec } from '../../services/data/claims.ts'
import { serviceVolumes } from '../../services/data/selections.ts'
import { volumeOfMount } from '../../services/data/bound-volume.ts'
import { isSystemPath, normalPath, pathsOverlap } from '../../services/data/host-path.ts'
import { coversAnonymousVolume, hasKeptVolumes } from '../../services/data/kept-volumes.ts'
import { nodeNameOf } from '../../services/kinds/object-names.ts'
import { isScratchMount } from '../../services/data/scratch-mount.ts'
import { desiredReplicas } from '../../services/service/service.ts'
import { satisfies } from '../../services/task/constraints.ts'
import type { ReadTx } from '../state/store/types.ts'
import { volumeOfBind } from './volumes/directories/mounts.ts'
import { slotHome } from './volumes/slot-home.ts'

/** A mount of a named volume, or of a host path that can hold application data. */
export interface DataMount {
  readonly mount: Mount
  /** The host path, or the volume's name followed by any subpath. */
  readonly location: string
}

export function dataMounts(spec: ServiceSpec | null): readonly DataMount[] {
  return claimsOfSpec(spec?.task).flatMap(({ kind, subpath, mount }) => {
    const source = mount.source.replace(
      /\{\{\s*\.Service\.Name\s*\}\}/g,
      spec?.annotations?.name ?? '',
    )
    // These templates expand to a source that no other service can have.
    if (source === '' || /\{\{[^}]*\.(?:Service|Task\.(?:ID|Name))/.test(source)) return []
    if (kind === 'named')
      return { mount, location: subpath ? source + normalPath(subpath) : source }
    const location = normalPath(source)
    return isSystemPath(location) ? [] : { mount, location }
  })
}

/** Like dataMounts(), but without the mounts of temporary files. */
export function nonScratchMounts(tx: ReadTx, spec: ServiceSpec | null): readonly DataMount[] {
  const stack = spec?.annotations?.labels[STACK_LABEL]
  return dataMounts(spec).filter(({ mount }) => !isScratchMount(tx, stack, mount))
}

/** Call this after all services of the change have been written to `tx`. */
export function mountChangeWarnings(
  tx: ReadTx,
  before: Service,
  options?: AbandonedDataOptions,
): readonly string[] {
  const after = tx.get('service', before.id)
  if (!after || after.spec === before.spec) return []
  return [
    ...abandonedData(tx, before, after, options),
    ...emptyCopies(tx, before, after),
    ...emptyKeptVolumes(before, after),
  ]
}

interface AbandonedDataOptions {
  /** The locations that the same change gives to another service. */
  readonly passed?: readonly string[] | undefined
  /** The sources that become project files without hiding what a container wrote. */
  readonly converted?: ReadonlySet<string> | undefined
  /** Selects the locations to leave out. */
  readonly ignores?: (location: string) => boolean
}

/** Describes the data that the service had before a change, and no longer finds in its place. */
export function abandonedData(
  tx: ReadTx,
  before: Service,
  after: Service,
  { passed = [], converted, ignores }: AbandonedDataOptions = {},
): readonly string[] {
  const had = nonScratchMounts(tx, before.spec).filter(
    ({ mount, location }) => !converted?.has(mount.source) && !ignores?.(location),
  )
  // After a change of mode, the records of both modes name the same anonymous volume.
  const covered = new Set(coveredVolumes(tx, before, after))
  return [...dataLeftBehind(tx, before.id, had, passed), ...movedMounts(tx, had, after), ...covered]
}

/**
 * Describes the data that the service used to write, and the volumes that it used to read and that
 * no service still mounts. A writer that loses its mount writes into its container instead.
 */
function dataLeftBehind(
  tx: ReadTx,
  id: string,
  had: readonly DataMount[],
  passed: readonly string[],
): readonly string[] {
  const own = dataMounts(tx.get('service', id)?.spec ?? null)
  return had.flatMap(({ mount, location }) => {
    if ((mount.readOnly && !volumeOfMount(mount)) || passed.includes(location)) return []
    if (own.some(each => each.location === location)) return []
    const mountsIt = (other: Service): boolean =>
      other.id !== id && dataMounts(other.spec).some(each => pathsOverlap(each.location, location))
    const nodes = holdersOf(tx, mount)
    if (nodes.length === 0 || (mount.readOnly && tx.list('service').some(mountsIt))) return []
    return leftBehind(tx, dataName({ mount, location }), mount.target, nodes)
  })
}

/** Describes the data that the service used to write, and now mounts only at other targets. */
function movedMounts(tx: ReadTx, had: readonly DataMount[], after: Service): readonly string[] {
  const own = dataMounts(after.spec)
  return had.flatMap(data => {
    const { mount, location } = data
    const from = normalPath(mount.target)
    const to = own.flatMap(each =>
      each.location === location ? normalPath(each.mount.target) : [],
    )
    if (mount.readOnly || to.length === 0 || to.includes(from)) return []
    if (holdersOf(tx, mount).length === 0) return []
    return `${dataName(data)} is mounted at ${to.join(', ')} instead of ${from}, so a program that still uses ${from} starts without its data`
  })
}

export function dataName({ mount, location }: DataMount): string {
  return mount.type === MountType.VOLUME ? `volume ${location}` : location
}

export function holdersOf(tx: ReadTx, mount: Mount): readonly string[] {
  const volume = volumeOfMount(mount)
  const { path = '', nodeId: home } = volumeOfBind(tx, mount)?.directory ?? {}
  const bound = tx.get('path', path)?.copies.find(copy => copy.nodeId === home)
  if (bound?.state === v1.PathCopy.State.MISSING) return []
  const copies = volume
    ? tx.byName('volume', volume.name)[0]?.copies
    : tx
        .get('path', normalPath(mount.source))
        ?.copies.filter(
          ({ users, state }) => users.length > 0 && state !== v1.PathCopy.State.SPECIAL,
        )
  return copies?.map(({ nodeId }) => nodeId) ?? []
}

/** Describes the anonymous volumes at whose targets the service now mounts something else. */
function coveredVolumes(tx: ReadTx, before: Service, after: Service): readonly string[] {
  return (before.keptVolumes?.slots ?? []).flatMap(({ nodeId, volumes }) =>
    Object.entries(volumes)
      .filter(([at]) => coversAnonymousVolume(before.spec?.task, after.spec?.task, at))
      .filter(([, name]) => !dataMounts(after.spec).some(({ location }) => location === name))
      .map(([target, name]) => leftBehind(tx, `anonymous volume ${name}`, target, [nodeId])),
  )
}

function leftBehind(tx: ReadTx, what: string, target: string, nodeIds: readonly string[]): string {
  const nodes = [...new Set(nodeIds)].map(id => nodeNameOf(tx, id)).toSorted()
  return `${what} is no longer mounted at ${target}; its data is left behind on ${nodes.join(', ')} and is not copied`
}

/** Returns the new number of replicas if it has grown, and otherwise 0. */
export function grownReplicas(before: Service, after: Service): number {
  const [had = 0, slots = 0] = [before, after].map(({ spec, scaling }) =>
    spec ? desiredReplicas(spec, scaling) : 0,
  )
  return slots > had ? slots : 0
}

/** Describes the named volumes of which an added replica may get an empty copy. */
export function emptyCopies(tx: ReadTx, before: Service, after: Service): readonly string[] {
  const slots = grownReplicas(before, after)
  if (slots === 0) return []
  const constraints = after.spec?.task?.placement?.constraints ?? []
  return [...new Set(serviceVolumes(after.spec))].flatMap(name => {
    const [volume] = tx.byName('volume', name)
    if (!volume?.copies.length) return []
    const isEmptyOn = (node: Node): boolean =>
      satisfies(constraints, node) && !volume.copies.some(({ nodeId }) => nodeId === node.id)
    if (!tx.list('node').some(isEmptyOn)) return []
    const home = slotHome(tx, after, name, { slots })
    if (home.nodeIds.length > 0 || home.owner === undefined) return []
    const nodes = [...new Set(volume.copies.map(({ nodeId }) => nodeNameOf(tx, nodeId)))].toSorted()
    return `volume ${name} has data on ${nodes.join(', ')}, so new replicas on other nodes start with an empty copy`
  })
}

function emptyKeptVolumes(before: Service, after: Service): readonly string[] {
  const slots = grownReplicas(before, after)
  if (slots === 0 || !hasKeptVolumes(after)) return []
  if (after.keptVolumes?.slots.some(({ slot }) => slot === slots)) return []
  return ['each new replica starts with its own, empty anonymous volumes']
}
