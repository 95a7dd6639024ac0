import { SetMap } from '../../../runtime/collections.ts'
import { make } from '../../../proto/codec.ts'
import { v1, type Service, type Task, type Volume } from '../../../proto/index.ts'
import type { DataClaim } from '../../../services/data/claims.ts'
import {
  declaredSharing,
  mountedVolumes,
  serviceVolumes,
} from '../../../services/data/selections.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { maxReplicas } from '../../../services/service/service.ts'
import { dataSlotName } from '../../../services/task/task.ts'
import { copiesAfter, type VolumeHome, homeOf, type VolumeConsumer, ownerOn } from './home.ts'

/**
 * A placement that the store has not confirmed yet. The next task that mounts the volume is placed
 * on the same node.
 */
interface Planned {
  readonly owner: string | undefined
  readonly nodeId: string
}

/**
 * An index of volumes by name and of the services that mount them, kept up to date as the store
 * changes.
 */
export class VolumeIndex {
  readonly #volumes = new Map<string, Volume>()
  /** Volume IDs by lower-case name, because names are case-insensitive. */
  readonly #ids = new Map<string, string>()
  readonly #services = new Map<string, Service>()
  /** Maps each volume name to the IDs of the services that mount the volume in every task. */
  readonly #mounting = new SetMap<string>()
  /** Unconfirmed placements by volume name and then by task ID. */
  readonly #planned = new Map<string, Map<string, Planned>>()

  clear(): void {
    this.#volumes.clear()
    this.#ids.clear()
    this.#services.clear()
    this.#mounting.clear()
    this.#planned.clear()
  }

  putVolume(id: string, volume: Volume | undefined): void {
    const before = this.#volumes.get(id)
    if (before) this.#ids.delete(nameOf(before))
    this.#volumes.delete(id)
    if (!volume) return
    this.#volumes.set(id, volume)
    this.#ids.set(nameOf(volume), id)
  }

  putService(id: string, service: Service | undefined): void {
    for (const name of namesOf(this.#services.get(id))) this.#mounting.remove(name, id)
    this.#services.delete(id)
    const names = namesOf(service)
    if (!service || names.length === 0) return
    this.#services.set(id, service)
    for (const name of names) this.#mounting.add(name, id)
  }

  all(): Iterable<Volume> {
    return this.#volumes.values()
  }

  /** Returns the volume, including the copies from unconfirmed placements. */
  volume(name: string): Volume | undefined {
    const key = name.toLowerCase()
    const volume = this.#volumes.get(this.#ids.get(key) ?? '')
    const planned = this.#planned.get(key)
    if (!planned) return volume
    let copies = volume?.copies ?? []
    for (const each of planned.values()) copies = copiesAfter(copies, each, each.nodeId, 0)
    return { ...(volume ?? EMPTY), copies }
  }

  /** Locates the data of a volume that the task mounts. */
  home(task: Task, mounted: DataClaim, volume = this.volume(mounted.name)): VolumeHome {
    return homeOf(volume, this.#mounter(task, mounted))
  }

  /** Whether the task's slot is the only user of its copy of the volume. */
  isPrivate(task: Task, mounted: DataClaim): boolean {
    const { kind, isAlone, slots, owner } = this.#mounter(task, mounted)
    return kind === 'slot' && isAlone && (slots === 1 || this.home(task, mounted).owner === owner)
  }

  hasOtherUsers(name: string, serviceId: string): boolean {
    const ids = [...(this.#mounting.get(name.toLowerCase()) ?? [])]
    return ids.some(id => id !== serviceId && !this.#services.get(id)?.rollout?.hookOf)
  }

  /** Tracks a placement until the store confirms or rejects it. */
  plan(task: Task, nodeId: string): void {
    for (const each of mountedVolumes(task)) {
      const key = each.name.toLowerCase()
      const planned = this.#planned.get(key) ?? new Map<string, Planned>()
      const owner = ownerOn(nodeId, this.home(task, each), dataSlotName(task))
      this.#planned.set(key, planned.set(task.id, { owner, nodeId }))
    }
  }

  /** Stops tracking a task's placement once the store has committed or rejected it. */
  settled(task: Task): void {
    if (this.#planned.size === 0) return
    for (const { name } of mountedVolumes(task)) {
      const planned = this.#planned.get(name.toLowerCase())
      planned?.delete(task.id)
      if (planned?.size === 0) this.#planned.delete(name.toLowerCase())
    }
  }

  #mounter(task: Task, { name }: DataClaim): VolumeConsumer {
    const ids = this.#mounting.get(name.toLowerCase())
    const { serviceId } = task.oneOffSource ?? task
    const spec = this.#services.get(serviceId)?.spec
    return {
      owner: dataSlotName(task),
      kind: task.serviceId === '' ? 'container' : task.slot === 0 ? 'node' : 'slot',
      slots: (spec && maxReplicas(spec)) ?? 1,
      isAlone: ids === undefined || (ids.size === 1 && ids.has(serviceId)),
      shared: declaredSharing(task.spec, name),
    }
  }
}

const EMPTY: Volume = make(v1.Volume, {})

function nameOf({ spec }: Volume): string {
  return specName(spec).toLowerCase()
}

function namesOf(service: Service | undefined): readonly string[] {
  // A one-off command must not turn the copies of its service's slots into shared ones.
  if (service?.oneOff) return []
  return serviceVolumes(service?.spec).map(name => name.toLowerCase())
}
