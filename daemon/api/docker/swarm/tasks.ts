import type { Node, Service, Task } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import type { DockerFilters } from '../../../../services/docker/filters.ts'
import { releaseCauseDetail } from '../../../../services/release/cause.ts'
import { convergenceFailure } from '../../../../services/release/convergence.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { taskObject } from '../../../../services/docker/swarm/write-task.ts'
import { displayName } from '../../../../services/kinds/object-names.ts'
import {
  containerName,
  isStandalone,
  stateFromName,
  stateName,
} from '../../../../services/task/task.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { ok, okList } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { RemovedTaskCache } from './leaving-tasks.ts'
import { type DockerRoute, route } from '../router.ts'

const FILTERS = [
  '_up-to-date',
  'desired-state',
  'id',
  'label',
  'name',
  'node',
  'runtime',
  'service',
] as const

/** The services and nodes that tasks refer to. */
interface References {
  readonly services: ReadonlyMap<string, Service>
  readonly nodes: ReadonlyMap<string, Node>
}

export function taskRoutes(backend: Backend, leaving: RemovedTaskCache): readonly DockerRoute[] {
  const { control } = backend
  return [
    route('GET', '/tasks', async call => {
      const filters = call.filters(FILTERS)
      for (const name of filters.of('desired-state')) {
        if (stateFromName(name) === undefined)
          throw new StatusError('InvalidArgument', `Invalid filter 'desired-state=${name}'`)
      }
      const upToDate = filters.booleanValue('_up-to-date')
      const [{ tasks }, references] = await Promise.all([
        listed(backend, filters),
        listReferences(backend),
      ])
      const wanted = leaving
        .with(tasks, filters.has('label'))
        .filter(task => isWanted(task, filters))
        .filter(task => upToDate === undefined || isUpToDate(task, references) === upToDate)
      if (upToDate === true)
        for (const id of filters.of('service'))
          requireCanConverge(references.services.get(id), tasks, references, backend.clock.now())
      if (filters.has('label')) await leaving.hold(wanted, call.signal)
      return okList(wanted, await converter(backend, wanted, references))
    }),
    route('GET', '/tasks/{id}', async call => {
      const [{ task }, references] = await Promise.all([
        control.getTask({ id: call.id }).catch(error => leaving.getOrRethrow(call.id, error)),
        listReferences(backend),
      ])
      if (task === null) return ok(undefined)
      return ok((await converter(backend, [task], references))(task))
    }),
  ]
}

/**
 * Lists the tasks that belong to the services and nodes named in the filters. As in Docker, an
 * unknown name results in NotFound.
 */
async function listed(
  { control }: Backend,
  filters: DockerFilters,
): Promise<{ readonly tasks: readonly Task[] }> {
  const [services, nodes] = [filters.of('service'), filters.of('node')]
  if (services.length === 0 && nodes.length === 0) return control.listTasks({})
  const pairs = (services.length > 0 ? services : ['']).flatMap(serviceId =>
    (nodes.length > 0 ? nodes : ['']).map(nodeId => ({ serviceId, nodeId })),
  )
  const lists = await Promise.all(pairs.map(pair => control.listTasks(pair)))
  return { tasks: [...new Map(lists.flatMap(list => list.tasks).map(t => [t.id, t])).values()] }
}

async function listReferences({ control }: Backend): Promise<References> {
  const [{ services }, { nodes }] = await Promise.all([
    control.listServices({}),
    control.listNodes({}),
  ])
  return {
    services: new Map(services.map(service => [service.id, service])),
    nodes: new Map(nodes.map(node => [node.id, node])),
  }
}

/** Returns a function that converts each of `tasks` to Docker's format. */
async function converter(
  { control }: Backend,
  tasks: readonly Task[],
  { services }: References,
): Promise<(task: Task) => Json> {
  const isOnNetworks = tasks.some(task => task.networks.length > 0)
  const list = isOnNetworks ? (await control.listNetworks({})).networks : []
  const networks = new Map(list.map(network => [network.id, network]))
  return task => taskObject(task, { service: services.get(task.serviceId), networks })
}

/**
 * Applies the filters. Standalone containers are excluded, because Docker clients do not consider
 * them tasks.
 */
function isWanted(task: Task, filters: DockerFilters): boolean {
  return (
    !isStandalone(task) &&
    filters.prefix('id', task.id) &&
    filters.prefix('name', containerName(task)) &&
    filters.labels('label', task.serviceLabels) &&
    filters.exact('desired-state', stateName(task.desiredState)) &&
    filters.exact('runtime', 'container')
  )
}

/**
 * Fails the request if a service cannot converge, so that the client stops waiting. This applies
 * only to requests that filter for up-to-date tasks, because clients use that filter only while
 * waiting for convergence.
 * @throws StatusError FailedPrecondition with the reason
 */
function requireCanConverge(
  service: Service | undefined,
  tasks: readonly Task[],
  { nodes }: References,
  nowMs: number,
): void {
  if (service === undefined) return
  const own = tasks.filter(({ serviceId }) => serviceId === service.id)
  const cause = convergenceFailure({ service, tasks: own, nodes, nowMs })
  if (!cause) return
  const name = displayName(service)
  throw new StatusError(
    'FailedPrecondition',
    `service ${name} cannot start: ${releaseCauseDetail(cause)}; the service has not been removed or rolled back; for details, run: docker service ps --no-trunc ${name}`,
  )
}

/**
 * Whether a task matches its service's current spec. Clients that wait for an update count such
 * tasks.
 */
function isUpToDate(task: Task, { services, nodes }: References): boolean {
  const service = services.get(task.serviceId)
  return service !== undefined && !isDirty(task, service, nodes.get(task.nodeId))
}
