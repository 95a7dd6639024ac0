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
const ARBITER_COMMAND = /(?:^|[\s/])(?:mongod|--replSet)(?:[\s=]|$)/
/** Ends a service's name, or the value of a variable that selects its role. */
const ARBITER_NAME = /(?:arbiter|witness|tie-?breaker)[-_\d]*$/i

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
  return dataMounts(spec).length > 0 || anonymousTargets(service).length > 0 || mayBeArbiter(spec)
}

/** An arbiter votes, but needs no data. Sharing an image and a program is too weak a sign of one. */
const mayBeArbiter = memoized((spec: ServiceSpec): boolean => {
  if (spec.routes.length > 0 || (maxReplicas(spec) ?? 1) > 1) return false
  const { command = [], args = [], env = [] } = spec.task?.container ?? {}
  const roles = env.filter(entry => /^\w*(?:MODE|ROLE|TYPE)=/.test(entry))
  return (
    [...command, ...args].some(word => ARBITER_COMMAND.test(word)) ||
    [spec.annotations?.name ?? '', ...roles].some(name => ARBITER_NAME.test(name))
  )
})

/** Returns the candidates that vote with services that have at least two copies of their data. */
function arbitersOf(
  members: readonly Service[],
  candidates: readonly Service[],
): readonly Service[] {
  if (members.length < 2 && !members.some(({ spec }) => spec && (maxReplicas(spec) ?? 1) > 1))
    return []
  // Arguments that begin with an option are passed to the image's default program.
  const program = (service: Service): string => programOf(service).replace(/(?:^|\s)-.*/s, '')
  const isAlike = (a: Service, b: Service): boolean =>
    program(a) === program(b) && imagesOf(a).some(image => imagesOf(b).includes(image))
  return candidates.filter(
    each => !members.includes(each) && members.some(member => isAlike(member, each)),
  )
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
  const grouped = new Set(
    [...alike.values()]
      .filter(each => each.length >= SERVICES_MIN)
      .flat()
      .map(({ service }) => service),
  )
  const candidates = [...left].filter(
    each => each.spec && mayBeArbiter(each.spec) && !grouped.has(each),
  )
  for (const each of [...alike.values()].sort((a, b) => b.length - a.length)) {
    const holders = each.map(({ service }) => service).filter(service => left.has(service))
    const arbiters = arbitersOf(holders, candidates).filter(service => left.has(service))
    if (holders.length < SERVICES_MIN && arbiters.length === 0) continue
    const members = [...holders, ...arbiters]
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
