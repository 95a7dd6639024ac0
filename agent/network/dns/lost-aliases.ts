// The managers reserve names for services. This does the same for tasks that have no service:
// standalone containers, and the stopping tasks of a removed service.
// @see docs/design/handover.md#reserved-names
import type { NetworkTable, ServiceEntry } from '../../../proto/index.ts'
import { addTo } from '../../../runtime/collections.ts'
import { rowChanges } from '../../tables/changes.ts'

/** The aliases that a task's project has lost on one network while the task ran, by task ID. */
export type LostAliases = ReadonlyMap<string, readonly string[]>

/** Returns the names that the managers have reserved for a service of the table. */
export function reservedNamesOf(table: NetworkTable, service: ServiceEntry): readonly string[] {
  if (!service.reservesStackNames) return service.reservedNames
  // A stack's names include those that any of its services stores.
  return table.stackNames.find(it => it.project === service.project)?.names ?? service.reservedNames
}

/** @param exists whether the project has the alias in `after` */
export function lostAliases(
  known: LostAliases,
  [before, after]: readonly [NetworkTable, NetworkTable],
  exists: (project: string, alias: string) => boolean,
): LostAliases {
  const { removed, added } = rowChanges(before.endpoints, after.endpoints)
  const services = before.services === after.services ? [] : before.services
  const lost = new Map<string, string[]>()
  for (const each of [...removed, ...services]) {
    if (each.project === '') continue
    // A container's name and a domain name mean the same in every project.
    const name = 'names' in each ? each.names[0] : each.name
    for (const alias of each.aliases)
      if (alias !== name && !alias.includes('.') && !exists(each.project, alias.toLowerCase()))
        addTo(lost, each.project, alias.toLowerCase())
  }
  const reserved = new Map(
    services
      .map(it => [it.serviceId, reservedNamesOf(before, it)] as const)
      .filter(([, names]) => names.length > 0),
  )
  if (lost.size + reserved.size === 0 && !removed.some(row => known.has(row.taskId))) return known
  const managed = new Set(after.services.map(({ serviceId }) => serviceId))
  const started = new Set(added.map(({ taskId }) => taskId))
  for (const { taskId } of removed) started.delete(taskId)
  const next = new Map<string, readonly string[]>()
  for (const { taskId, serviceId, project } of after.endpoints) {
    if (managed.has(serviceId) || started.has(taskId)) continue
    const lists = [known.get(taskId), lost.get(project), reserved.get(serviceId)]
    const names = new Set(lists.flatMap(each => each ?? []))
    if (names.size > 0) next.set(taskId, [...names])
  }
  return next
}
