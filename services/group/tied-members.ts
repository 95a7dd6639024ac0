// A volume is on one node, so the tasks that mount it move together. If they are members of a
// group, a move cannot keep the group's limit, and can only say so beforehand.
// @see docs/design/groups.md#members-that-share-a-volume
import { MountType, type PathLocation, type Service, type Volume } from '../../proto/index.ts'
import { claimsOfSpec, type DataClaim } from '../data/claims.ts'
import { namesText } from '../format/counted.ts'
import { PATH_LABEL } from '../data/bound-volume.ts'
import { byOwner, groupsOf, type MemberGroup } from './group.ts'
import { isWithin } from '../data/host-path.ts'
import { nameOf } from '../kinds/object-names.ts'
import { desiredReplicas } from '../service/service.ts'
import { sharesOneCopy } from '../data/shared-copy.ts'

/** A mount that keeps all tasks of a service on the node of a volume. */
interface VolumeTie {
  readonly service: Service
  readonly name: string
  /** Set if the volume is a relative path of the project. */
  readonly path: string | undefined
}

interface TieScope {
  /** The names of the volumes that move. By default, any volume may. */
  readonly moving?: readonly string[]
  /** A deploy's relative paths. A directory gets its volume only after the first deploy. */
  readonly locations?: readonly PathLocation[]
}

/** Returns a warning for each group of which one move stops more members than its limit allows. */
export function tiedMemberWarnings(
  services: readonly Service[],
  volumes: readonly Volume[],
  { moving, locations = [] }: TieScope,
): readonly string[] {
  const records = new Map(volumes.map(volume => [nameOf(volume), volume]))
  const isMoving = ({ service }: VolumeTie): boolean =>
    claimsOfSpec(service.spec?.task).some(({ name }) => moving?.includes(name) ?? true)
  // The warnings name services and mounts, so they never cover more than one owner.
  return byOwner(services.filter(({ retiring }) => !retiring)).flatMap(own => {
    const groups = groupsOf(own, volumes)
    if (groups.length === 0) return []
    return connected(own.flatMap(service => tiesOf(service, records, locations)))
      .filter(ties => ties.some(isMoving))
      .flatMap(ties => groups.flatMap(group => warningFor(group, ties) ?? []))
  })
}

function replicasOf({ spec, scaling }: Service): number {
  return (spec && desiredReplicas(spec, scaling)) ?? 0
}

const replicasIn = (services: readonly Service[]): number =>
  services.reduce((sum, service) => sum + replicasOf(service), 0)

function tiesOf(
  service: Service,
  records: ReadonlyMap<string, Volume>,
  locations: readonly PathLocation[],
): readonly VolumeTie[] {
  return claimsOfSpec(service.spec?.task).flatMap(claim => {
    const { mount } = claim
    const directory = newDirectoryOf(claim, locations)
    const name = claim.name || directory?.path
    if (!name || name.includes('{{') || claim.isRemote) return []
    const volume = records.get(name)
    const replicas = replicasOf(service)
    // A directory or a single replica has one copy, unless several nodes have their own.
    const declared =
      replicas === 1 || mount.type === MountType.BIND ? { volumeShared: true } : mount
    if (replicas === 0 || !sharesOneCopy(declared, volume)) return []
    const labelled = mount.volumeLabels[PATH_LABEL] ?? volume?.spec?.annotations?.labels[PATH_LABEL]
    return { service, name, path: labelled ?? directory?.name }
  })
}

function newDirectoryOf(
  claim: DataClaim,
  locations: readonly PathLocation[],
): PathLocation | undefined {
  if (!claim.isRequired) return undefined
  return locations.find(
    ({ path, nodeId }) => path !== '' && nodeId !== '' && isWithin(claim.path, path),
  )
}

/** Splits the ties into the sets that are linked by a service or a volume, even indirectly. */
function connected(ties: readonly VolumeTie[]): readonly (readonly VolumeTie[])[] {
  const byService = Map.groupBy(ties, ({ service }) => service.id)
  const byVolume = Map.groupBy(ties, ({ name }) => name)
  return ties.flatMap(first => {
    if (!byVolume.has(first.name)) return []
    const reached = new Set([first])
    for (const { service, name } of reached) {
      for (const tie of byService.get(service.id) ?? []) reached.add(tie)
      for (const tie of byVolume.get(name) ?? []) reached.add(tie)
      byService.delete(service.id)
      byVolume.delete(name)
    }
    return [[...reached]]
  })
}

function warningFor(group: MemberGroup, ties: readonly VolumeTie[]): string | undefined {
  const members = new Set(group.services)
  const own = ties.filter(({ service }) => members.has(service))
  const count = replicasIn([...new Set(own.map(({ service }) => service))])
  if (count <= group.maxUnavailable) return undefined
  const stops = `group ${group.name}: a move stops ${count === replicasIn(group.services) ? `all ${count}` : `${count} of its`} members together`
  const shared = [...Map.groupBy(own, ({ name }) => name).values()]
    .filter(uses => replicasIn([...new Set(uses.map(({ service }) => service))]) > 1)
    .flatMap(uses => uses.slice(0, 1))
  if (shared.length > 0) {
    const names = namesText(shared.map(({ name, path }) => path ?? `volume ${name}`))
    return `${stops}, because they share ${names}, which ties them to one node. ${remedyFor(shared)}`
  }
  const others = new Set(ties.flatMap(({ service }) => (members.has(service) ? [] : service)))
  return `${stops}, because their volumes are also mounted by ${namesText([...others].map(nameOf))}, which ties them to one node. To avoid that, let no service mount the volumes of several members`
}

/** Project files are sent to each node. A directory that was writable needs `kind` to convert. */
function remedyFor(shared: readonly VolumeTie[]): string {
  const paths = shared.flatMap(({ path }) => (path ? `${path}: { kind: files }` : []))
  return paths.length === shared.length
    ? `If no container writes there, add :ro to those mounts, add "${paths.join(', ')}" to x-skein.paths, and deploy`
    : 'To avoid that, give each member its own volume, and use configs for the files that they only read'
}
