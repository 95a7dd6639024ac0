// The anonymous volumes of a service that was deployed from a compose file belong to its slots. As
// in Compose, a slot's next container mounts the volumes of the previous one.
// @see docs/design/tasks.md
import { make } from '../../proto/codec.ts'
import {
  type Mount,
  MountType,
  type Service,
  type SlotVolumes,
  type Task,
  type TaskSpec,
  v1,
} from '../../proto/index.ts'
import { normalPath } from './host-path.ts'

/** Engine volume names by mount target. */
export type VolumesByTarget = SlotVolumes['volumes']

export function isAnonymousMount({ type, source }: Mount): boolean {
  return type === MountType.VOLUME && source === ''
}

/** Whether the spec mounts something other than an anonymous volume at the target. */
export function hasExplicitMount(spec: TaskSpec | null | undefined, target: string): boolean {
  const mounts = spec?.container?.mounts ?? []
  return mounts.some(mount => !isAnonymousMount(mount) && normalPath(mount.target) === target)
}

export function isSameSlot(
  a: Pick<Task, 'slot' | 'nodeId'>,
  b: Pick<Task, 'slot' | 'nodeId'>,
): boolean {
  return a.slot === b.slot && (a.slot !== 0 || a.nodeId === b.nodeId)
}

/** Returns the slot's volumes that no other mount replaces, or undefined if there are none. */
export function keptVolumesOf(
  service: Service | undefined,
  slot: Pick<Task, 'slot' | 'nodeId'>,
  spec = service?.spec?.task,
): SlotVolumes | undefined {
  const kept = service?.keptVolumes?.slots.find(each => isSameSlot(each, slot))
  if (!kept) return undefined
  const used = Object.entries(kept.volumes).filter(([target]) => !hasExplicitMount(spec, target))
  return used.length > 0 ? { ...kept, volumes: Object.fromEntries(used) } : undefined
}

export function hasKeptVolumes(service: Service): boolean {
  return service.keptVolumes?.slots.some(slot => keptVolumesOf(service, slot)) ?? false
}

/** Gives a task its slot's volumes, unless it is assigned to a node that does not have them. */
export function withKeptVolumes(
  task: Task,
  service: Service | undefined,
  nodeId = task.nodeId,
): Task {
  if (!service?.keptVolumes) return task
  const kept = keptVolumesOf(service, task, task.spec)
  const inheritedVolumes = kept && ['', kept.nodeId].includes(nodeId) ? kept.volumes : {}
  const storage = make(v1.TaskStorage, { ...task.storage, keepsVolumes: true, inheritedVolumes })
  return { ...task, storage }
}

export function inheritsVolumes({ storage }: Task): boolean {
  return Object.keys(storage?.inheritedVolumes ?? {}).length > 0
}

/** Whether the task's container created a kept volume, which `docker rm -v` would delete. */
export function createdKeptVolume({ status, storage }: Task): boolean {
  const reported = Object.entries(status?.anonymousVolumes?.names ?? {})
  return reported.some(([target, name]) => storage?.inheritedVolumes[target] !== name)
}
