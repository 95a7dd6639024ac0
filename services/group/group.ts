// Finds the groups of a stack: the slots that hold copies of the same data.
// @see docs/design/groups.md
import type { Mount, Service, ServiceSpec, Volume } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { repositoryOf } from '../spec/image.ts'
import { volumeOfMount } from '../data/bound-volume.ts'
import { groupSettings, NO_GROUP } from './settings.ts'
import { isSystemPath } from '../data/host-path.ts'
import { isScratchTarget, keptVolumesOf } from '../data/kept-volumes.ts'
import { nameOf } from '../kinds/object-names.ts'
import { maxReplicas } from '../service/service.ts'
import { writtenVolumes } from '../task/shutdown.ts'
import { isRemote } from '../data/volume-driver.ts'
import { STACK_LABEL } from '../project/compose-project.ts'
import { sharesOneCopy } from '../data/shared-copy.ts'

/** Two services with the same image are more often unrelated than a cluster. */
export const SERVICES_MIN = 3

export interface MemberGroup {
  /** For users. It is not unique. */
  readonly name: string
  /** Each of their slots is a member. */
  readonly services: readonly Service[]
  /** How many members planned changes may leave unavailable. */
  readonly maxUnavailable: number
}

/** Services with the same image, each of which has its own data at the same path. */
export interface AlikeServices {
  readonly name: string
  readonly services: readonly Service[]
}

interface InferredGroup extends MemberGroup {
  /** Set if the group only exists as long as its replicas have separate copies of one of these. */
  readonly copiedMounts?: readonly Mount[]
}

/**
 * Returns the group whose members are the service's slots, if there is one.
 * @param services at least those of the service's owner. Results are cached for each list.
 * @param volumes their records tell which replicas share a copy
 */
export function groupOf(
  services: readonly Service[],
  serviceId: string,
  volumes: readonly Volume[],
): MemberGroup | undefined {
  const group = indexOf(services).get(serviceId)
  return group && hasSeparateData(group, volumes) ? group : undefined
}

export function groupsOf(
  services: readonly Service[],
  volumes: readonly Volume[],
): readonly MemberGroup[] {
  return inferredGroups(services).filter(group => hasSeparateData(group, volumes))
}

/** A cheap check. If it fails, the service is in no group. */
export function mayBeInGroup(service: Service): boolean {
  const { spec, oneOff, retiring, keptGroup } = service
  // Replicas that become global remain a group until all of them have been replaced.
  if (spec?.mode === 'global') return Boolean(keptGroup)
  if (spec?.mode !== 'replicated' || oneOff) return false
  const { name } = groupSettings(spec)
  if (name !== undefined) return name !== NO_GROUP
  if (retiring || keptGroup) return true
  return dataMounts(spec).length > 0 || anonymousTargets(service).length > 0
}

/** An owner is a stack, or a service outside any stack. No owner can join another's group. */
export function byOwner(services: readonly Service[]): readonly (readonly Service[])[] {
  const ownerOf = ({ owner, spec, id }: Service): string =>
    owner || spec?.annotations?.labels[STACK_LABEL] || id
  return [...Map.groupBy(services, ownerOf).values()]
}

/**
 * Returns the sets of alike services that have no group setting, the largest first.
 * @param services those of one owner
 */
export function alikeServices(services: readonly Service[]): readonly AlikeServices[] {
  const declared = services.filter(each => mayBeInGroup(each) && !each.retiring)
  const shared = sharedSources(declared)
  const targets = declared
    .filter(({ spec }) => groupSettings(spec).name === undefined)
    .flatMap(service =>
      [
        ...new Set([
          ...ownMounts(service, shared).map(each => each.target),
          ...anonymousTargets(service).map(target => `${target} ${programOf(service)}`),
        ]),
      ].flatMap(target => imagesOf(service).map(image => ({ service, image, target }))),
    )
  return [...Map.groupBy(targets, ({ image, target }) => `${image} ${target}`).values()]
    .sort((a, b) => b.length - a.length)
    .map(each => ({
      name: each[0]?.image.split('/').at(-1) ?? '',
      services: each.map(({ service }) => service),
    }))
}

export function runsSameProgram(a: Service, b: Service): boolean {
  // Arguments that begin with an option are passed to the image's default program.
  const program = (service: Service): string => programOf(service).replace(/(?:^|\s)-.*/s, '')
  return program(a) === program(b) && imagesOf(a).some(image => imagesOf(b).includes(image))
}

const indexOf = memoized(
  (services: readonly Service[]): ReadonlyMap<string, InferredGroup> =>
    new Map(inferredGroups(services).flatMap(group => group.services.map(({ id }) => [id, group]))),
)

const volumesByName = memoized(
  (volumes: readonly Volume[]): ReadonlyMap<string, Volume> =>
    new Map(volumes.map(volume => [nameOf(volume), volume])),
)

function hasSeparateData({ copiedMounts }: InferredGroup, volumes: readonly Volume[]): boolean {
  const isShared = (mount: Mount): boolean =>
    !mount.volumeSubpath.includes('.Task.') &&
    sharesOneCopy(mount, volumesByName(volumes).get(mount.source))
  return !copiedMounts?.every(isShared)
}

function inferredGroups(services: readonly Service[]): readonly InferredGroup[] {
  return byOwner(services.filter(mayBeInGroup)).flatMap(own =>
    withKeptGroups(declaredGroups(own.filter(({ retiring }) => !retiring)), own),
  )
}

function declaredGroups(services: readonly Service[]): readonly InferredGroup[] {
  const named = Map.groupBy(services, ({ spec }) => groupSettings(spec).name ?? '')
  const groups: InferredGroup[] = [...named].flatMap(([name, members]) =>
    name ? toGroup(name, members) : [],
  )
  const left = new Set(named.get(''))
  for (const alike of alikeServices(services)) {
    const members = alike.services.filter(service => left.has(service))
    if (members.length < SERVICES_MIN) continue
    for (const member of members) left.delete(member)
    groups.push(toGroup(alike.name, members))
  }
  const shared = sharedSources(services)
  for (const service of left) {
    if (((service.spec && maxReplicas(service.spec)) ?? 1) < 2) continue
    const group = toGroup(nameOf(service), [service])
    const copiedMounts = ownMounts(service, shared).filter(isPerSlot)
    if (anonymousTargets(service).length > 0) groups.push(group)
    else if (copiedMounts.length > 0) groups.push({ ...group, copiedMounts })
  }
  return groups
}

/** Joins the services of each kept group, and adds a renamed service to its successor's group. */
function withKeptGroups(
  declared: readonly InferredGroup[],
  services: readonly Service[],
): readonly InferredGroup[] {
  let groups = declared
  const join = (name: string, joined: readonly Service[]): void => {
    const merged = groups.filter(group => group.services.some(each => joined.includes(each)))
    const members = new Set([...merged.flatMap(group => group.services), ...joined])
    groups = [...groups.filter(group => !merged.includes(group)), toGroup(name, [...members])]
  }
  for (const kept of Map.groupBy(services, ({ keptGroup }) => keptGroup?.id).values())
    if (kept[0]?.keptGroup) join(kept[0].keptGroup.name, kept)
  const retiring = new Map(services.filter(each => each.retiring).map(each => [each.id, each]))
  for (const next of services) {
    const old = next.predecessors.flatMap(({ serviceId }) => retiring.get(serviceId) ?? [])
    const group = old.length > 0 && groups.find(each => each.services.includes(next))
    if (group) join(group.name, [next, ...old])
  }
  return groups
}

function ownMounts({ spec }: Service, shared: ReadonlySet<string>): readonly Mount[] {
  return (spec ? dataMounts(spec) : []).filter(mount => !shared.has(sourceOf(mount)))
}

function toGroup(name: string, services: readonly Service[]): MemberGroup {
  const limits = services.map(({ spec }) => groupSettings(spec).maxUnavailable ?? 1)
  return { name, services, maxUnavailable: Math.max(...limits) }
}

/** Members are upgraded in turn, so tags are ignored, and an image counts until the next works. */
const imagesOf = memoized(({ spec, workingSpec }: Service): readonly string[] => [
  ...new Set(
    [spec, workingSpec ?? spec].map(each => repositoryOf(each?.task?.container?.image ?? '')),
  ),
])

/** Tells apart a web server, a worker and a scheduler that only share an image with a volume. */
function programOf({ spec }: Service): string {
  const { command = [], args = [] } = spec?.task?.container ?? {}
  const words = [...command, ...args]
  const firstOption = words.findIndex((word, at) => at > 0 && /^-|[./=]/.test(word))
  return (firstOption < 0 ? words : words.slice(0, firstOption)).join(' ').split('=')[0] ?? ''
}

const dataMounts = memoized(({ task }: ServiceSpec): readonly Mount[] => {
  const written = new Set(writtenVolumes({ spec: task }))
  return (task?.container?.mounts ?? []).filter(
    ({ source, target }) =>
      written.has(source) && !isSystemPath(source) && !isScratchTarget(target),
  )
})

/** Many images of web applications declare a volume that they leave empty. */
function anonymousTargets(service: Service): readonly string[] {
  if (service.spec?.routes.length) return []
  const [slot] = service.keptVolumes?.slots ?? []
  return Object.keys((slot && keptVolumesOf(service, slot)?.volumes) ?? {})
}

function sharedSources(services: readonly Service[]): ReadonlySet<string> {
  const sources = services.flatMap(({ spec }) => [
    ...new Set((spec ? dataMounts(spec) : []).map(sourceOf)),
  ])
  const uses = [...Map.groupBy(sources, source => source)]
  return new Set(
    uses.flatMap(([source, all]) =>
      all.length > 1 && !source.includes('.Service.') ? source : [],
    ),
  )
}

function sourceOf({ source, volumeSubpath }: Mount): string {
  return `${source}/${volumeSubpath}`
}

/** A local volume has a copy for each slot. Other storage is shared, unless it names the slot. */
function isPerSlot(mount: Mount): boolean {
  if (mount.source.includes('.Task.Slot')) return true
  const isLocal = !isRemote(mount.volumeDriver, mount.volumeOptions)
  return isLocal && volumeOfMount(mount)?.name === mount.source
}
