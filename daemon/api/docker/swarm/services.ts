import { asObject, tryParseJson } from '../../../../runtime/json.ts'
import type { Service, ServiceSpec } from '../../../../proto/index.ts'
import { StatusError, hasCode } from '../../../../runtime/errors.ts'
import { randomBelow } from '../../../../runtime/random.ts'
import type { DockerFilters } from '../../../../services/docker/filters.ts'
import { byId, groupBy } from '../../../../runtime/collections.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { withKeptSubpaths } from '../../../../services/docker/swarm/read-mount.ts'
import { readServiceSpec } from '../../../../services/docker/swarm/read-service.ts'
import {
  serviceObject,
  withEmptyBlocks,
  withoutDefaults,
} from '../../../../services/docker/swarm/write-service.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { modeName } from '../../../../services/model/service.ts'
import { countReplicas } from '../../../../services/status/replicas.ts'
import { atLeast } from '../../../../services/docker/api-compat.ts'
import { created, done, ok, okList } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import { type DockerApiCall, outOfSequence } from '../call.ts'
import type { RemovedTaskCache } from './leaving-tasks.ts'
import { type DockerRoute, route } from '../router.ts'
import { isCurrentVersion, withRequestedCount } from '../../../../services/docker/swarm/scaling.ts'
import { trueMountsOf } from '../../../../services/model/bound-volume.ts'

const FILTERS = ['id', 'label', 'mode', 'name', 'runtime'] as const
const NAME_LETTERS = 'abcdefghijklmnopqrstuvwxyz'

export function serviceRoutes(backend: Backend, leaving: RemovedTaskCache): readonly DockerRoute[] {
  const { control } = backend
  const getService = async (id: string): Promise<Service> =>
    found((await control.getService({ id })).service, id)

  return [
    route('GET', '/services', async call => {
      const filters = call.filters(FILTERS)
      const isCounted = call.strictFlag('status')
      const { services } = await control.listServices({})
      const wanted = services.filter(service => isWanted(service, filters))
      const shown = wanted.map(await trueMountsOf(control, wanted))
      return okList(shown, isCounted ? await counted(backend) : serviceObject)
    }),
    route('GET', '/services/{id}', async call => {
      const isWhole = call.strictFlag('insertDefaults')
      const stored = await getService(call.id)
      const service = (await trueMountsOf(control, [stored]))(stored)
      const object = serviceObject(service)
      return ok(isWhole ? withEmptyBlocks(object) : withoutDefaults(object, service.spec))
    }),
    route('POST', '/services/create', async call => {
      const unread: string[] = []
      const requested = await call.read(body => readServiceSpec(body, null, unread), unread)
      const named =
        requested.annotations?.name === '' ? withName(requested, newName(backend)) : requested
      const spec = withCredentials(named, call)
      const { service, warnings: managerWarnings } = await control.createService({ spec })
      const warnings = [...managerWarnings, ...ignoredFieldWarnings(unread)]
      return created({ ID: service?.id ?? '', ...(warnings.length > 0 && { Warnings: warnings }) })
    }),
    route('POST', '/services/{id}/update', async call => {
      const version = call.specVersion('service')
      const before = await getService(call.id)
      // Report a stale version before any other error, because clients check for that error.
      if (!isCurrentVersion(before, version)) throw outOfSequence('service')
      const specVersion = before.meta?.specVersion ?? 0
      const rollback = rollbackOf(call)
      const id = before.id
      const unread: string[] = []
      const given = rollback
        ? null
        : withCredentials(
            await call.read(
              body =>
                withRequestedCount(
                  readServiceSpec(body, before.spec, unread),
                  body,
                  before,
                  version,
                ),
              unread,
            ),
            call,
          )
      const supportsSubpaths = atLeast(call.version, '1.45')
      const spec = given && !supportsSubpaths ? withKeptSubpaths(given, before.spec) : given
      // The request does not indicate whether the client explicitly set the image or just resent
      // the current value, so the image is refreshed only on a forced update.
      const refreshImage = (spec?.task?.forceUpdate ?? 0) > (before.spec?.task?.forceUpdate ?? 0)
      const { warnings: managerWarnings } = await control
        .updateService({
          id,
          specVersion,
          spec,
          rollback,
          ...(rollback && { toPrevious: true }),
          refreshImage,
          checkRegistry: refreshImage,
        })
        .catch((error: unknown) => {
          throw rollback ? asDockerError(error, call.id) : error
        })
      const warnings = [...managerWarnings, ...ignoredFieldWarnings(unread)]
      return ok({ Warnings: warnings.length > 0 ? warnings : null })
    }),
    route('DELETE', '/services/{id}', async call => {
      const { id } = await getService(call.id)
      const { tasks } = await control.listTasks({ serviceId: id })
      await control.removeService({ id })
      leaving.retain(tasks)
      return done()
    }),
  ]
}

/**
 * Warns about ignored fields, but only in Mode and TaskTemplate, where they could affect the
 * running tasks.
 */
function ignoredFieldWarnings(unread: readonly string[]): readonly string[] {
  const [first, ...more] = unread.filter(path => /^(?:Mode|TaskTemplate)\./.test(path))
  if (first === undefined) return []
  const others = more.length === 0 ? '' : ` and ${more.length} more`
  return [`unknown field ignored: ${first.slice(0, 200)}${others}`]
}

function found(service: Service | null, id: string): Service {
  if (service === null) throw new StatusError('NotFound', `service ${id} not found`)
  return service
}

async function counted({ control }: Backend): Promise<(service: Service) => Json> {
  const [{ tasks }, { nodes }] = await Promise.all([control.listTasks({}), control.listNodes({})])
  const [byService, nodesById] = [groupBy(tasks, task => task.serviceId), byId(nodes)]
  return service => {
    const own = byService.get(service.id) ?? []
    const { running, desired, completed } = countReplicas(service, own, nodesById)
    return {
      ...serviceObject(service),
      ServiceStatus: { RunningTasks: running, DesiredTasks: desired, CompletedTasks: completed },
    }
  }
}

function isWanted(service: Service, filters: DockerFilters): boolean {
  return (
    filters.prefix('id', service.id) &&
    filters.prefix('name', nameOf(service)) &&
    filters.labels('label', service.spec?.annotations?.labels ?? {}) &&
    filters.exact('mode', service.spec === null ? '' : modeName(service.spec)) &&
    filters.exact('runtime', 'container')
  )
}

function rollbackOf(call: DockerApiCall): boolean {
  const requested = call.text('rollback')
  if (requested === 'previous') return true
  if (requested === '' || requested === 'none') return false
  throw new StatusError('InvalidArgument', `unrecognized rollback option ${requested.slice(0, 40)}`)
}

function asDockerError(error: unknown, id: string): unknown {
  if (!hasCode(error, 'FailedPrecondition')) return error
  return new StatusError('FailedPrecondition', `service ${id} does not have a previous spec`, {
    cause: error,
  })
}

/** Generates a service name for clients that do not specify one. */
function newName({ random }: Backend): string {
  const letters = Array.from({ length: 12 }, () => NAME_LETTERS[randomBelow(random, 26)])
  return letters.join('')
}

function withName(spec: ServiceSpec, name: string): ServiceSpec {
  return { ...spec, annotations: { name, labels: spec.annotations?.labels ?? {} } }
}

/**
 * Applies the credentials from X-Registry-Auth. Without the header, an update keeps the existing
 * credentials. As in dockerd, a header that is not base64-encoded JSON is ignored, because
 * dockerode sometimes sends such values.
 */
function withCredentials(spec: ServiceSpec, { registryAuth }: DockerApiCall): ServiceSpec {
  const { task } = spec
  if (!isCredentials(registryAuth) || !task?.container) return spec
  const pull = { registryAuth, policy: task.container.pull?.policy ?? '' }
  return { ...spec, task: { ...task, container: { ...task.container, pull } } }
}

function isCredentials(header: string): boolean {
  const fields = asObject(tryParseJson(Buffer.from(header, 'base64').toString('utf8')))
  return ['username', 'password', 'identitytoken', 'registrytoken', 'auth'].some(
    key => typeof fields[key] === 'string',
  )
}
