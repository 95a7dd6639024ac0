// Finds the groups of a stack: the slots that hold copies of the same data.
// @see docs/design/groups.md
import type { Mount, Service, ServiceSpec } from '../../proto/index.ts'
import { groupBy, memoized } from '../../runtime/collections.ts'
import { repositoryOf } from '../spec/image.ts'
import { volumeOfMount } from './bound-volume.ts'
import { groupSettings, NO_GROUP } from './group-settings.ts'
import { isSystemPath } from './host-path.ts'
import { isScratchTarget, keptVolumesOf } from './kept-volumes.ts'
import { nameOf } from './object-names.ts'
import { maxReplicas } from './service.ts'
import { writtenVolumes } from './task-shutdown.ts'
import { isRemote } from './volume-driver.ts'
import { STACK_LABEL } from './compose-project.ts'

/** Two services with the same image are more often unrelated than a cluster. */
const SERVICES_MIN = 3

export interface MemberGroup {
  /** For users. It is not unique. */
  readonly name: string
  /** Each of their slots is a member. */
  readonly services: readonly Service[]
  /** How many members planned changes may leave unavailable. */
  readonly maxUnavailable: number
}

/**
 * Returns the group whose members are the service's slots, if there is one.
 * @param services at least those of the service's owner. Results are cached for each list.
 */
export function groupOf(services: readonly Service[], serviceId: string): MemberGroup | undefined {
  return indexOf(services).get(serviceId)
}

/** A cheap check. If it fails, the service is in no group. */
export function mayBeInGroup(service: Service): boolean {
  const { spec, oneOff, retiring } = service
  if (spec?.mode !== 'replicated' || oneOff || retiring) return false
  const { name } = groupSettings(spec)
  if (name !== undefined) return name !== NO_GROUP
  return dataMounts(spec).length > 0 || anonymousTargets(service).length > 0
}

const indexOf = memoized(
  (services: readonly Service[]): ReadonlyMap<string, MemberGroup> =>
    new Map(groupsOf(services).flatMap(group => group.services.map(({ id }) => [id, group]))),
)

export function groupsOf(services: readonly Service[]): readonly MemberGroup[] {
  // An owner is a stack, or a service outside any stack. No owner can join another's group.
  const owners = groupBy(
    services.filter(mayBeInGroup),
    each => each.owner || each.spec?.annotations?.labels[STACK_LABEL] || each.id,
  )
  return [...owners.values()].flatMap(groupsOfOwner)
}

function groupsOfOwner(services: readonly Service[]): readonly MemberGroup[] {
  const named = groupBy(services, ({ spec }) => groupSettings(spec).name ?? '')
  const groups = [...named].flatMap(([name, members]) => (name ? toGroup(name, members) : []))
  const shared = sharedSources(services)
  const ownMounts = ({ spec }: Service): readonly Mount[] =>
    (spec ? dataMounts(spec) : []).filter(mount => !shared.has(sourceOf(mount)))
  const left = new Set(named.get(''))
  const targets = [...left].flatMap(service =>
    [
      ...new Set([
        ...ownMounts(service).map(each => each.target),
        ...anonymousTargets(service).map(target => `${target} ${programOf(service)}`),
      ]),
    ].flatMap(target => imagesOf(service).map(image => ({ service, image, target }))),
  )
  const alike = groupBy(targets, ({ image, target }) => `${image} ${target}`)
  for (const each of [...alike.values()].sort((a, b) => b.length - a.length)) {
    const members = each.map(({ service }) => service).filter(service => left.has(service))
    if (members.length < SERVICES_MIN) continue
    for (const member of members) left.delete(member)
    groups.push(toGroup(each[0]?.image.split('/').at(-1) ?? '', members))
  }
  for (const service of left) {
    const hasSlotData = ownMounts(service).some(isPerSlot) || anonymousTargets(service).length > 0
    const slots = (service.spec && maxReplicas(service.spec)) ?? 1
    if (hasSlotData && slots > 1) groups.push(toGroup(nameOf(service), [service]))
  }
  return groups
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
  const uses = [...groupBy(sources, source => source)]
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
