// Finds what the argument of `why` refers to.
import type { ListRoutesResponse, Service, Task } from '../../../proto/index.ts'
import { ignoreCodes } from '../../../runtime/errors.ts'
import { claimedRoutes } from '../../../services/routes/claims.ts'
import { isChancePrefix } from '../../../services/kinds/id-reference.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isDesired, isStandalone, ownerId, taskName } from '../../../services/task/task.ts'
import type { Api } from '../../connection.ts'
import { requireUnambiguousService } from '../../container/service-name.ts'
import { unlessMissing } from '../../failure.ts'
import { newestFirst } from '../../wait/view.ts'
import { getService } from '../get.ts'

/** A service, a task, or only routes. */
export interface WhySubject {
  readonly service?: Service
  readonly task?: Task
  readonly routes: ListRoutesResponse
}

const NONE: ListRoutesResponse = { routes: [], nodes: [] }
const CHECKS = { checkDns: true, checkNodes: true }
const unlessUnknown = ignoreCodes('NotFound', 'InvalidArgument')

/**
 * Tries a task, a service, a container and a routed address, in that order.
 * @throws the error for an unknown service if nothing matches
 */
export async function findSubject(api: Api, reference: string): Promise<WhySubject> {
  const task = await findTask(api, reference)
  if (task) return ofTask(api, (await namedContainer(api, reference, task.id)) ?? task)
  let service: Service
  try {
    service = await getService(api, reference, 'service or task')
  } catch (error) {
    const other = await findOther(api, reference)
    if (other) return other
    throw error
  }
  if (nameOf(service) === reference) await requireUnambiguousService(api, service, reference)
  else {
    const named = await namedContainer(api, reference, service.id)
    if (named) return ofTask(api, named)
  }
  if (claimedRoutes(service).length === 0) return { service, routes: NONE }
  return { service, routes: await api.control.listRoutes({ ownerIds: [service.id], ...CHECKS }) }
}

/** A short container name such as "db" takes precedence over an ID that starts with it. */
async function namedContainer(api: Api, reference: string, id: string): Promise<Task | undefined> {
  if (!isChancePrefix(reference, id)) return undefined
  const task = (await api.control.getContainer({ id: reference }).catch(unlessUnknown))?.task
  return task && taskName(task) === reference ? task : undefined
}

async function findOther(api: Api, reference: string): Promise<WhySubject | undefined> {
  const task = (await api.control.getContainer({ id: reference }).catch(unlessUnknown))?.task
  if (task) return ofTask(api, task)
  if (!/[./]/.test(reference)) return undefined
  const routes = await api.control
    .listRoutes({ address: reference, ...CHECKS })
    .catch(unlessUnknown)
  return routes?.routes.length ? { routes } : undefined
}

async function ofTask(api: Api, task: Task): Promise<WhySubject> {
  if (!isStandalone(task)) return { task, routes: NONE }
  const routes = await api.control
    .listRoutes({ ownerIds: [ownerId(task)], ...CHECKS })
    .catch(unlessUnknown)
  return { task, routes: routes ?? NONE }
}

/**
 * Finds a task by ID, or the current task with a name such as `web.2`. Returns undefined if no task
 * matches.
 */
async function findTask(api: Api, reference: string): Promise<Task | undefined> {
  const dot = reference.lastIndexOf('.')
  if (dot > 0) {
    const serviceId = reference.slice(0, dot)
    const tasks = (await unlessMissing(api.control.listTasks({ serviceId })))?.tasks ?? []
    const named = tasks.filter(task => taskName(task) === reference).toSorted(newestFirst)
    if (named.length > 0) return named.find(isDesired) ?? named[0]
    // The manager also resolves `SERVICE.HOSTNAME`, which is how messages refer to global tasks.
    const onHost = (await api.control.getTask({ id: reference }).catch(unlessUnknown))?.task
    return onHost?.slot === 0 && !isStandalone(onHost) ? onHost : undefined
  }
  const unlessRejected = ignoreCodes('NotFound', 'InvalidArgument', 'FailedPrecondition')
  const task = (await api.control.getTask({ id: reference }).catch(unlessRejected))?.task
  if (!task || task.id === reference) return task ?? undefined
  // A short service name such as "db" can also be the start of a task's ID.
  const found = await api.control.getService({ id: reference }).catch(unlessRejected)
  return found?.service && nameOf(found.service) === reference ? undefined : task
}
