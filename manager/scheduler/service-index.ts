import type { Role, Service } from '../../proto/index.ts'
import { groupOf, type MemberGroup, mayBeInGroup } from '../../services/group/group.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isBoundTo } from '../state/name-binding.ts'

/** Looks up the services that a service refers to by name, or forms a group with. */
export class ServiceIndex {
  readonly #byName = new Map<string, Service>()
  /** The services that may be in a group, by ID, and as a list that is built on demand. */
  readonly #groupable = new Map<string, Service>()
  #groupableList: readonly Service[] | undefined
  readonly #roles = new Map<string, Role>()

  clear(): void {
    this.#byName.clear()
    this.#groupable.clear()
    this.#roles.clear()
  }

  putService(id: string, before: Service | undefined, after: Service | undefined): void {
    if (after && mayBeInGroup(after)) this.#groupable.set(id, after)
    else this.#groupable.delete(id)
    this.#groupableList = undefined
    const name = nameOf(after ?? before)
    if (after) this.#byName.set(name, after)
    else if (this.#byName.get(name)?.id === id) this.#byName.delete(name)
  }

  putRole(id: string, role: Role | undefined): void {
    if (role) this.#roles.set(id, role)
    else this.#roles.delete(id)
  }

  byName(name: string): Service | undefined {
    return this.#byName.get(name)
  }

  groupOf(serviceId: string): MemberGroup | undefined {
    if (!this.#groupable.has(serviceId)) return undefined
    this.#groupableList ??= [...this.#groupable.values()]
    // The replicas of one service are spread anyway, so it does not matter if they share a copy.
    return groupOf(this.#groupableList, serviceId, [])
  }

  /** Whether `name` now belongs to an owner that the service is not bound to. */
  isNameTaken(serviceName: string, name: string): boolean {
    const [own, other] = [serviceName, name].map(each => this.#byName.get(each))
    return !!own && !!other && !isBoundTo([...this.#roles.values()], own, other)
  }
}
