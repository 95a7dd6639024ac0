// Reads the state of any number of services in one call. A result may include other services too.
import type { Service, Task } from '../../proto/index.ts'
import { byId } from '../../runtime/collections.ts'
import type { Api } from '../connection.ts'

/** Returns the services by ID. Those that have been removed are absent. */
export async function currentServices(
  { control }: Api,
  ids: Iterable<string>,
): Promise<ReadonlyMap<string, Service>> {
  const selection = { ids: [...ids] }
  if (selection.ids.length === 0) return new Map()
  return byId((await control.listServices({ selection })).services)
}

/** Returns the tasks of the services by service ID, even if a service has been removed. */
export async function currentTasks(
  { control }: Api,
  serviceIds: Iterable<string>,
): Promise<ReadonlyMap<string, readonly Task[]>> {
  const services = { ids: [...serviceIds] }
  if (services.ids.length === 0) return new Map()
  return Map.groupBy((await control.listTasks({ services })).tasks, ({ serviceId }) => serviceId)
}
