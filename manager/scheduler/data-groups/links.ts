// Tracks which services share a volume or a host path, and is updated as the store changes.
import { SetMap } from '../../../runtime/collections.ts'
import type { Service, Task } from '../../../proto/index.ts'
import { type BoundPath, parentPaths } from '../../../services/data/host-path.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { type DataGroupMember, memberOf } from './member.ts'

/** A set of data group members that share a volume, a host path or a container. */
export type DataLink = ReadonlySet<DataGroupMember>

export class DataLinks {
  /**
   * All services, keyed by name. Even a service without mounts becomes a data group member when
   * another service joins its container's namespaces.
   */
  readonly #services = new Map<string, Service>()
  /** Data group members, keyed by service ID. */
  readonly #members = new Map<string, DataGroupMember>()
  /** Maps the ID of each hook job to the ID of the service that defines the hook. */
  readonly #hooks = new Map<string, string>()
  readonly #byVolume = new SetMap<DataGroupMember>()
  readonly #writers = new SetMap<DataGroupMember>()
  readonly #readers = new SetMap<DataGroupMember>()
  /** Maps each directory to the bind-mounted paths beneath it. */
  readonly #below = new SetMap<string>()
  /**
   * Data group members that have data, indexed by the name of the service whose container
   * namespaces they join.
   */
  readonly #joiners = new SetMap<DataGroupMember>()

  readonly #connects: (path: string) => boolean

  /**
   * @param connects a function that returns true if services that mount the given path must run on
   * the same node
   */
  constructor(connects: (path: string) => boolean) {
    this.#connects = connects
  }

  clear(): void {
    for (const map of [this.#services, this.#members, this.#hooks, this.#below]) map.clear()
    for (const map of [this.#byVolume, this.#writers, this.#readers, this.#joiners]) map.clear()
  }

  putService(before: Service | undefined, after: Service | undefined): void {
    if (before) this.#remove(before)
    if (after) this.#add(after)
  }

  /**
   * Returns the data group member for the task's service. For a hook task, returns the member for
   * the service that defines the hook.
   */
  memberFor({ serviceId, serviceName }: Task): DataGroupMember | undefined {
    if (this.#members.size === 0) return undefined
    const member = this.#members.get(this.#hooks.get(serviceId) ?? serviceId)
    return member ?? (this.#joiners.get(serviceName) && this.#named(serviceName))
  }

  /**
   * Like `memberFor`, but only returns the data group member if the task's placement may affect
   * other services. For a hook task, this includes the service that defines the hook.
   */
  groupedMember(task: Task): DataGroupMember | undefined {
    const member = this.memberFor(task)
    if (!member || member.id !== task.serviceId) return member
    const hasOthers = (link: DataLink): boolean => link.size > 1 || !link.has(member)
    const isLinked =
      this.strongLinks(member).some(hasOthers) ||
      member.paths.some(bound => this.pathLinks(bound).some(hasOthers))
    return isLinked ? member : undefined
  }

  mounting(volume: string): Iterable<DataGroupMember> {
    return this.#byVolume.get(volume.toLowerCase()) ?? []
  }

  /** Returns the members that have data and join the namespaces of the named service. */
  joinersOf(name: string): readonly DataGroupMember[] {
    return [...(this.#joiners.get(name) ?? [])]
  }

  /**
   * Returns the links that force data group members onto the same node: shared volumes and shared
   * container namespaces.
   */
  strongLinks(member: DataGroupMember): readonly DataLink[] {
    const links = member.volumes.flatMap(name => this.#byVolume.get(name) ?? [])
    const joiners = this.#joiners.get(member.name)
    const joined = member.joins === undefined ? undefined : this.#named(member.joins)
    return [...links, ...(joiners ? [joiners] : []), ...(joined ? [new Set([joined])] : [])]
  }

  /**
   * Returns the data group members that write to a path that overlaps the given path. If the given
   * path is mounted read-write, members that only read such a path are included too.
   */
  pathLinks({ path, writes }: BoundPath): readonly DataLink[] {
    const connects = this.#connects
    if (!connects(path)) return []
    return [...parentPaths(path), path, ...(this.#below.get(path) ?? [])].flatMap(other => {
      const links = [this.#writers.get(other), writes ? this.#readers.get(other) : undefined]
      return links.filter(
        (link): link is Set<DataGroupMember> => link !== undefined && connects(other),
      )
    })
  }

  #named(name: string): DataGroupMember | undefined {
    const service = this.#services.get(name)
    if (!service) return undefined
    const member = this.#members.get(service.id) ?? memberOf(service)
    return member?.replicas === 1 ? member : undefined
  }

  #add(service: Service): void {
    const hookOf = service.rollout?.hookOf ?? ''
    if (hookOf !== '') return void this.#hooks.set(service.id, hookOf)
    this.#services.set(nameOf(service), service)
    if (!service.spec?.task?.container?.mounts.length) return
    const member = memberOf(service)
    if (!member || member.volumes.length + member.paths.length === 0) return
    this.#members.set(member.id, member)
    for (const name of member.volumes) this.#byVolume.add(name, member)
    if (member.joins !== undefined) this.#joiners.add(member.joins, member)
    for (const { path, writes } of member.paths) {
      const users = writes ? this.#writers : this.#readers
      users.add(path, member)
      for (const parent of parentPaths(path)) this.#below.add(parent, path)
    }
  }

  #remove({ id, spec }: Service): void {
    const serviceName = specName(spec)
    if (this.#services.get(serviceName)?.id === id) this.#services.delete(serviceName)
    this.#hooks.delete(id)
    const member = this.#members.get(id)
    if (!member) return
    this.#members.delete(id)
    for (const name of member.volumes) this.#byVolume.remove(name, member)
    if (member.joins !== undefined) this.#joiners.remove(member.joins, member)
    for (const { path } of member.paths) {
      this.#writers.remove(path, member)
      this.#readers.remove(path, member)
      if (this.#writers.get(path) || this.#readers.get(path)) continue
      for (const parent of parentPaths(path)) this.#below.remove(parent, path)
    }
  }
}
