// The anonymous volumes of a long-running service belong to its slots. As in Compose, a slot's next
// container mounts the volumes of the previous one.
// @see docs/design/volumes.md#anonymous-volumes
import {
  type Mount,
  MountType,
  type Service,
  type SlotVolumes,
  type Task,
  type TaskSpec,
  VolumeLocality,
} from '../../proto/index.ts'
import { normalPath } from './host-path.ts'
import { isSameSlot, isTerminal, observedState } from '../task/task.ts'

const SCRATCH = /^\/(?:(?:var\/)?(?:tmp|run(?:\/.*)?)|var\/cache\/nginx)$/

/**
 * Whether a mount target is for temporary files. Many stateless images declare such volumes, and
 * keeping them would rule out start-first updates.
 */
export function isScratchTarget(target: string): boolean {
  return SCRATCH.test(target)
}

/** Whether the spec includes the service's latest `--renew-anon-volumes`, if there is one. */
export function isRenewedSpec(
  service: Service | undefined,
  spec: TaskSpec | null | undefined,
): boolean {
  return (spec?.forceUpdate ?? 0) >= (service?.keptVolumes?.renewal ?? 0)
}

/** @param renewal see KeptVolumes.renewal. 0 lets the slots keep the volumes that they have. */
export function withRenewal(service: Service, renewal: number): Service {
  const predatesRenewal = renewal > 0
  const slots = service.keptVolumes?.slots.map(slot => ({ ...slot, predatesRenewal })) ?? []
  return { ...service, keptVolumes: { slots, renewal } }
}

export function isAnonymousMount({ type, source }: Mount): boolean {
  return type === MountType.VOLUME && source === ''
}

/** Whether the spec declares that a task may start without the anonymous volume at the target. */
export function isPreferredTarget(spec: TaskSpec | null | undefined, target: string): boolean {
  const mount = spec?.container?.mounts.find(each => normalPath(each.target) === target)
  return mount?.volumeLocality === VolumeLocality.PREFERRED
}

/** Whether the spec mounts something other than an anonymous volume at the target. */
export function hasExplicitMount(spec: TaskSpec | null | undefined, target: string): boolean {
  const mounts = spec?.container?.mounts ?? []
  return mounts.some(mount => !isAnonymousMount(mount) && normalPath(mount.target) === target)
}

/**
 * Whether a change removes the anonymous mount at the target, and mounts nothing else there. The
 * next container then gets the volume only if its image declares the target too.
 */
export function dropsAnonymousMount(
  before: TaskSpec | null | undefined,
  after: TaskSpec | null | undefined,
  target: string,
): boolean {
  const mountAt = (spec: TaskSpec | null | undefined): Mount | undefined =>
    spec?.container?.mounts.find(mount => normalPath(mount.target) === target)
  const old = mountAt(before)
  return old !== undefined && isAnonymousMount(old) && !mountAt(after)
}

/** Whether a change mounts something else where the containers had an anonymous volume. */
export function coversAnonymousVolume(
  before: TaskSpec | null | undefined,
  after: TaskSpec | null | undefined,
  target: string,
): boolean {
  return hasExplicitMount(after, target) && !hasExplicitMount(before, target)
}

/** Whether the spec mounts the volume by its name, at any target. */
export function mountsByName(spec: TaskSpec | null | undefined, name: string): boolean {
  return spec?.container?.mounts.some(({ source }) => source === name) ?? false
}

export function droppedVolumeText(name: string, target: string, nodeName: string): string {
  return `anonymous volume ${name} is no longer mounted at ${target}; its data is left behind on ${nodeName} and is not copied`
}

/** Returns the slot's volumes that no other mount replaces, or undefined if there are none. */
export function keptVolumesOf(
  service: Service | undefined,
  slot: Pick<Task, 'slot' | 'nodeId'>,
  spec = service?.spec?.task,
): SlotVolumes | undefined {
  const kept = service?.keptVolumes?.slots.find(each => isSameSlot(each, slot))
  if (!kept || (kept.predatesRenewal && isRenewedSpec(service, spec))) return undefined
  const used = Object.entries(kept.volumes).filter(([target]) => !hasExplicitMount(spec, target))
  return used.length > 0 ? { ...kept, volumes: Object.fromEntries(used) } : undefined
}

/** Returns the target and name of each volume that the task wrote to but its slot does not use. */
export function unusedVolumesOf(
  service: Service | undefined,
  task: Task,
): readonly (readonly [string, string])[] {
  if (task.storage?.keepsVolumes) return []
  const kept = keptVolumesOf(service, task, task.spec)
  const reported = Object.entries(task.status?.anonymousVolumes?.names ?? {})
  return kept ? reported.filter(([target, name]) => kept.volumes[target] !== name) : []
}

export function hasKeptVolumes(service: Service): boolean {
  return service.keptVolumes?.slots.some(slot => keptVolumesOf(service, slot)) ?? false
}

export function inheritsVolumes({ storage }: Task): boolean {
  return Object.keys(storage?.inheritedVolumes ?? {}).length > 0
}

/** Whether the task has finished, and `docker rm -v` of its container deletes no kept data. */
export function isDisposable(task: Task): boolean {
  const reported = Object.entries(task.status?.anonymousVolumes?.names ?? {})
  return (
    isTerminal(observedState(task)) &&
    !task.status?.anonymousVolumes?.output &&
    reported.every(([target, name]) => task.storage?.inheritedVolumes[target] === name)
  )
}
