// A route's `forward_auth` port changes at one moment, whereas the auth service's tasks change one
// by one, earlier or later. Any other port might approve every request, so a task falls back only
// to a port that a revision of the route specifies for the same service and path.
import type { AuthFallback, RouteEntry, Service } from '../../proto/index.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'
import { routeId } from '../../services/routes/identity.ts'
import { onlyExposedPort } from '../../services/routes/servers.ts'
import type { ReadTx } from '../state/store/types.ts'
import { middlewareResolver } from './middlewares.ts'

type SpecChoice = (service: Service) => Service['spec']

/** Returns a function that adds `authFallbacks` to an entry that needs them. */
export function authFallbackResolver(tx: ReadTx): (entry: RouteEntry) => RouteEntry {
  let histories: ReturnType<typeof readHistories> | undefined
  const choices: readonly SpecChoice[] = [
    ({ spec }) => spec,
    ({ spec, workingSpec }) => workingSpec ?? spec,
    // An automatic rollback discards the spec that it replaces.
    ({ id, spec, previousSpec }) =>
      previousSpec ?? (histories ??= readHistories(tx)).get(id)?.at(-2)?.spec ?? spec,
  ]
  const resolvers = choices.map(specOf => middlewareResolver(tx, specOf))

  const declaredPorts = ({ id, ownerId, stack, route }: RouteEntry): readonly number[] => {
    const owner = tx.get('service', ownerId)
    const specs = owner
      ? choices.map(specOf => specOf(owner))
      : [tx.get('container', ownerId)?.spec]
    const { service, path } = route?.forwardAuth ?? {}
    return specs
      .flatMap(spec => spec?.routes.find(each => routeId(each) === id) ?? [])
      .flatMap(each => resolvers.flatMap(resolve => resolve(each, stack).route.forwardAuth ?? []))
      .filter(auth => auth.service === service && auth.path === path)
      .map(({ port }) => port)
  }

  return entry => {
    const auth = entry.route?.forwardAuth
    if (!auth || entry.authOwnerId === '') return entry
    let declared: readonly number[] | undefined
    const tasks = tx.tasksOfService(entry.authOwnerId).flatMap((task): AuthFallback[] => {
      const open = task.status?.container?.listeners?.ports
      const actual = (port: number): number => port || onlyExposedPort(task)
      if (!open || open.includes(actual(auth.port)) || isTerminal(observedState(task))) return []
      const port = (declared ??= declaredPorts(entry)).map(actual).find(each => open.includes(each))
      return port ? [{ taskId: task.id, port }] : []
    })
    return tasks.length > 0 ? { ...entry, authFallbacks: { tasks } } : entry
  }
}

function readHistories(tx: ReadTx): ReadonlyMap<string, readonly Pick<Service, 'spec'>[]> {
  const revisions = tx.list('revision').toSorted((a, b) => a.number - b.number)
  return Map.groupBy(revisions, ({ serviceId }) => serviceId)
}
