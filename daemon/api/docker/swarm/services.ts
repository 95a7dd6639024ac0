import { asObject, tryParseJson } from '../../../../runtime/json.ts'
import type { DockerRequest, Service, ServiceSpec } from '../../../../proto/index.ts'
import { StatusError, hasCode } from '../../../../runtime/errors.ts'
import { randomBelow } from '../../../../runtime/random.ts'
import type { DockerFilters } from '../../../../services/docker/filters.ts'
import { byId } from '../../../../runtime/collections.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { withKeptSubpaths } from '../../../../services/docker/swarm/read-mount.ts'
import { readServiceSpec } from '../../../../services/docker/swarm/read-service.ts'
import {
  omittedFields,
  withKeptParallelism,
  withoutOmitted,
} from '../../../../services/docker/swarm/omitted-fields.ts'
import { serviceObject, withEmptyBlocks } from '../../../../services/docker/swarm/write-service.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { modeName } from '../../../../services/service/service.ts'
import { countReplicas } from '../../../../services/status/replicas.ts'
import { atLeast } from '../../../../services/docker/api-compat.ts'
import { created, done, ok, okList } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import { type DockerApiCall, outOfSequence } from '../call.ts'
import type { RemovedTaskCache } from './leaving-tasks.ts'
import { type DockerRoute, route } from '../router.ts'
import { isCurrentVersion, withRequestedCount } from '../../../../services/docker/swarm/scaling.ts'
import { trueMountsOf } from '../../../../services/data/bound-volume.ts'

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
      return okList(shown, isCounted ? await counted(backend) : listed)
    }),
    route('GET', '/services/{id}', async call => {
      const isWhole = call.strictFlag('insertDefaults')
      const stored = await getService(call.id)
      const service = (await trueMountsOf(control, [stored]))(stored)
      if (isWhole) return ok(withEmptyBlocks(serviceObject(service)))
      return ok(withoutOmitted(service, service.dockerRequest?.omitted ?? ['RollbackConfig']))
    }),
    route('POST', '/services/create', async call => {
      const { spec: requested, body, unread } = await readRequest(call, null)
      const named =
        requested.annotations?.name === '' ? withName(requested, newName(backend)) : requested
      const spec = withCredentials(named, call)
      const dockerRequest = { omitted: omittedFields(body) }
      const { service, warnings: managerWarnings } = await control.createService({
        spec,
        dockerRequest,
      })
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
      const update = rollback ? undefined : await readUpdateRequest(call, before, version)
      const { spec, dockerRequest } = update ?? {}
      // The request does not indicate whether the client explicitly set the image or just resent
      // the current value, so the image is refreshed only on a forced update.
      const refreshImage = (spec?.task?.forceUpdate ?? 0) > (before.spec?.task?.forceUpdate ?? 0)
      const { warnings: managerWarnings } = await control
        .updateService({
          id,
          specVersion,
          spec,
          dockerRequest,
          rollback,
          ...(rollback && { toPrevious: true }),
          refreshImage,
          checkRegistry: refreshImage,
        })
        .catch((error: unknown) => {
          throw rollback ? asDockerError(error, call.id) : error
        })
      const warnings = [...managerWarnings, ...(update?.warnings ?? [])]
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

const listed = (service: Service): Json =>
  withoutOmitted(service, service.dockerRequest?.omitted ?? [])

function readRequest(
  call: DockerApiCall,
  before: ServiceSpec | null,
): Promise<{ spec: ServiceSpec; body: unknown; unread: readonly string[] }> {
  return call.read((body, unread) => ({
    spec: readServiceSpec(body, before, unread),
    body,
    unread,
  }))
}

interface ServiceUpdateRequest {
  readonly spec: ServiceSpec
  readonly dockerRequest: Pick<DockerRequest, 'omitted'>
  readonly warnings: readonly string[]
}

/** @param version the version of the service that the client has read */
async function readUpdateRequest(
  call: DockerApiCall,
  before: Service,
  version: number,
): Promise<ServiceUpdateRequest> {
  const { spec: read, body, unread } = await readRequest(call, before.spec)
  const given = withCredentials(withRequestedCount(read, body, before, version), call)
  const supportsSubpaths = atLeast(call.version, '1.45')
  const complete = supportsSubpaths ? given : withKeptSubpaths(given, before.spec)
  const { spec, warnings } = withKeptParallelism(complete, body, before)
  return {
    spec,
    dockerRequest: { omitted: omittedFields(body) },
    warnings: [...warnings, ...ignoredFieldWarnings(unread)],
  }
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
  const [byService, nodesById] = [Map.groupBy(tasks, task => task.serviceId), byId(nodes)]
  return service => {
    const own = byService.get(service.id) ?? []
    const { running, desired, completed } = countReplicas(service, own, nodesById)
    return {
      ...listed(service),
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
