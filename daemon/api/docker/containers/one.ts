// Handles requests for a single container by forwarding them to its node. Changes that affect the
// cluster state are also sent to the managers.
import { ignoreCodes, StatusError } from '../../../../runtime/errors.ts'
import { asObject } from '../../../../runtime/json.ts'
import { atLeast } from '../../../../services/docker/api-compat.ts'
import { clientBody } from '../../../../services/docker/containers/client-body.ts'
import { capCpuLimit } from '../../../../services/docker/containers/cpu-limit.ts'
import { inspectedContainer } from '../../../../services/docker/containers/inspect.ts'
import { isRemovedNode, lostContainer } from '../../../../services/docker/containers/lost.ts'
import { readRun } from '../../../../services/docker/containers/read-run.ts'
import { readRestartPolicy } from '../../../../services/docker/containers/restart-policy.ts'
import {
  type CreateBodyObject,
  objectOf,
  textsOf,
} from '../../../../services/docker/containers/run-body.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { done, type HttpResponse, ok } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { forward } from '../engines/forward.ts'
import { errorOfResponse, isUp, requestNode, withQuery } from '../engines/request.ts'
import { withShownIds } from '../images/ids.ts'
import { type DockerRoute, route } from '../router.ts'
import { putArchive, checkReload } from './files.ts'
import { locateContainer, locateManagedContainer } from './owner.ts'
import { startContainer } from './start.ts'
import { forwardWithHold } from './route-hold.ts'

/**
 * The HTTP method and action of each request that is forwarded to the engine without involving the
 * managers.
 */
const FORWARDED: readonly (readonly [string, string])[] = [
  ['GET', 'archive'],
  ['GET', 'changes'],
  ['GET', 'export'],
  ['GET', 'logs'],
  ['GET', 'stats'],
  ['GET', 'top'],
  ['HEAD', 'archive'],
  ['POST', 'kill'],
  ['POST', 'pause'],
  ['POST', 'resize'],
  ['POST', 'unpause'],
  ['POST', 'wait'],
]

export function oneContainerRoutes(backend: Backend): readonly DockerRoute[] {
  return [
    route('GET', '/containers/{id+}/json', call => inspect(backend, call)),
    route('DELETE', '/containers/{id+}', call =>
      call.flag('link') ? removeLink(backend, call) : remove(backend, call),
    ),
    route('POST', '/containers/{id+}/rename', call => rename(backend, call)),
    route('POST', '/containers/{id+}/update', call => update(backend, call)),
    route('PUT', '/containers/{id+}/archive', call => putArchive(backend, call)),
    route('POST', '/containers/{id+}/stop', async call =>
      forwardWithHold(backend, call, 'stop', await locateContainer(backend, call, call.id)),
    ),
    ...FORWARDED.map(([method, action]) =>
      route(method, `/containers/{id+}/${action}`, async call => {
        const location = await locateContainer(backend, call, call.id)
        if (action === 'kill') await checkReload(backend, call, location, call.text('signal'))
        return forward(backend, call, location.node, `/containers/${location.id}/${action}`)
      }),
    ),
    ...(['restart', 'start'] as const).map(action =>
      route('POST', `/containers/{id+}/${action}`, call =>
        startContainer(backend, call, action, () => remove(backend, call)),
      ),
    ),
  ]
}

/**
 * Returns the engine's inspect output with the container's node added, or the managers' last known
 * state if the node is down.
 */
async function inspect(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const known = await locateManagedContainer(backend, call, call.id)
  const { networks } = await backend.control.listNetworks({})
  const cluster = {
    container: known?.container,
    networks: new Map(networks.map(network => [network.id, network])),
    // From API 1.45 on, the container's own names are listed in DNSNames instead of Aliases.
    hasIdAliases: !atLeast(call.version, '1.45'),
  }
  if (known?.task && !isUp(known.node)) return ok(lostContainer(known.task, known.node, cluster))
  const { node, id } = known ?? (await locateContainer(backend, call, call.id))
  const query = call.flag('size') ? '?size=1' : ''
  const path = `/containers/${id}/json${query}`
  const response = await requestNode(backend, call, node, path, { limitMs: 30_000 })
  if (response.status !== 200) throw errorOfResponse(response)
  const [shown] = await withShownIds(backend, call, [response], ['Image'])
  return ok(inspectedContainer(shown?.json as Json, node, { ...cluster, task: known?.task }))
}

/**
 * Removes the container from its node first, then from the cluster. Its name can be reused as soon
 * as the call returns.
 */
async function remove(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const { control } = backend
  const known = await locateManagedContainer(backend, call, call.id)
  const force = call.flag('force')
  if (known?.container && !isUp(known.node)) {
    if (!force && !isRemovedNode(known.node))
      throw new StatusError(
        'AlreadyExists',
        `cannot remove container "/${call.id}": its node is down; use --force to remove it from the cluster now and from the node when it reconnects`,
      )
    await control.removeContainer({ id: known.container.id, force })
    return done(204)
  }
  const { node, id } =
    known && isUp(known.node) ? known : await locateContainer(backend, call, call.id)
  const path = withQuery(`/containers/${id}`, call.query)
  const response = await requestNode(backend, call, node, path, {
    method: 'DELETE',
    limitMs: 60_000,
  })
  const isGone =
    response.status === 204 || (response.status === 404 && known?.container !== undefined)
  if (!isGone) throw errorOfResponse(response)
  // The node may already have reported the container's removal to the managers.
  if (known?.container)
    await control
      .removeContainer({ id: known.container.id, force: true })
      .catch(ignoreCodes('NotFound'))
  return done(204)
}

/**
 * Implements `docker rm --link web/db`. The engine stores a link as a second name for the linked
 * container.
 */
async function removeLink(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const [name = '', ...alias] = call.id.replace(/^\//, '').split('/')
  const { node, container } = await locateContainer(backend, call, name)
  const link = [specName(container?.spec) || name, ...alias].map(encodeURIComponent)
  const path = `/containers/${link.join('/')}?link=1`
  const response = await requestNode(backend, call, node, path, { method: 'DELETE' })
  const links = container?.spec ? readRun(clientBody(container.spec)).links : []
  if (response.status === 404 && links.some(([, as]) => as === alias.join('/')))
    throw new StatusError(
      'FailedPrecondition',
      `cannot remove link ${call.id} separately because its target is on another node or on a cluster network; remove the container instead: docker rm ${name}`,
    )
  if (response.status !== 204) throw errorOfResponse(response)
  return done(204)
}

async function rename(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const { control } = backend
  const name = call.text('name').replace(/^\//, '')
  if (name === '')
    throw new StatusError('InvalidArgument', 'Neither old nor new names may be empty')
  const { node, id, container } = await locateContainer(backend, call, call.id)
  const before = nameOf(container)
  if (container) await control.updateContainer({ id: container.id, name })
  const path = `/containers/${id}/rename?name=${encodeURIComponent(name)}`
  try {
    const response = await requestNode(backend, call, node, path, { method: 'POST' })
    if (response.status === 204) return done(204)
    throw errorOfResponse(response)
  } catch (error) {
    if (container) await control.updateContainer({ id: container.id, name: before })
    throw error
  }
}

/**
 * Updates a container. A new restart policy is also sent to the managers, which apply it if the
 * container's node fails.
 */
async function update(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const body = (await call.json()) as CreateBodyObject | null
  const { node, id, container } = await locateContainer(backend, call, call.id)
  const { resources, warnings } = capCpuLimit(
    body ?? {},
    node.description?.resources?.nanoCpus ?? 0,
  )
  const request = { method: 'POST', json: body && resources, limitMs: 30_000 }
  const response = await requestNode(backend, call, node, `/containers/${id}/update`, request)
  if (response.status !== 200) throw errorOfResponse(response)
  const restartPolicy = readRestartPolicy(objectOf(body ?? {}, 'RestartPolicy'))
  if (container && restartPolicy !== '')
    await backend.control.updateContainer({ id: container.id, restartPolicy })
  if (warnings.length === 0) return ok(response.json)
  return ok({ Warnings: [...warnings, ...textsOf(asObject(response.json), 'Warnings')] })
}
