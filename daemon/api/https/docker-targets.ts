// Resolves the target object of an engine request and checks that the user may access it. Engines
// have no concept of users, so requests are checked before they are sent and lists are filtered
// afterwards.

import { containerAccessOf } from '../../../manager/access/container-access.ts'
import { followOwner } from '../../../manager/access/lease.ts'
import type { Principal } from '../../../manager/access/principal.ts'
import {
  permissionDenied,
  requireEverywhere,
  requireHostAccess,
  requirePermission,
} from '../../../manager/access/require.ts'
import { ownerOf } from '../../../manager/state/owner.ts'
import type { Store } from '../../../manager/state/store/types.ts'
import { TaskState } from '../../../proto/index.ts'
import { hasCode, ignoreCodes, StatusError } from '../../../runtime/errors.ts'
import { asObject } from '../../../runtime/json.ts'
import type { Json } from '../../../services/docker/json.ts'
import { EXEC_CREATE, JOINED_CONTAINER } from '../../../services/permissions/docker-container.ts'
import { hidden, hostAccessOf, text } from '../../../services/permissions/docker-field.ts'
import { VOLUME } from '../../../services/permissions/docker-requests.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import type { Permission } from '../../../services/permissions/permissions.ts'
import { isStandalone, observedState } from '../../../services/task/task.ts'
import { readResponseText } from '../../engine/http.ts'
import type { Backend } from '../docker/backend.ts'
import { type DockerApiCall, parseJson } from '../docker/call.ts'
import { attachesInput } from '../docker/containers/attach.ts'
import { getManagedContainer } from '../docker/containers/owner.ts'
import { findOnNodes } from '../docker/engines/request.ts'
import type { HttpResponse } from '../http/response.ts'
import type { RouteTarget } from '../rpc/rules.ts'
import { checkPull, IMAGE_TARGETS } from './image-targets.ts'

export interface DockerAuthContext {
  readonly person: Principal
  readonly right: Permission
  /** The request, parsed according to its field declaration. */
  readonly call: DockerApiCall
  readonly store: Store
  /** Backend that acts with the user's permissions. */
  readonly backend: Backend
}

/** @throws StatusError PermissionDenied, or NotFound for an object that the user may not view */
type Check = (context: DockerAuthContext) => Promise<DockerAuthResult>

export interface DockerAuthResult {
  /** The owner of the object that the request targets, if it has an owner. */
  readonly owner?: string
  /**
   * A replacement for the original call, for example a copy that includes the authorized container.
   */
  readonly call?: DockerApiCall
  readonly narrow?: (response: HttpResponse) => Promise<HttpResponse> | HttpResponse
}

const managers: Check = async ({ person: user, right: permission, call }) => {
  if (!user.rights.allowsAnyStack(permission))
    throw permissionDenied(user, permission, requestLine(call))
  return {}
}

const everything: Check = async ({ person: user, right: permission, call }) => {
  requireEverywhere(user, permission, requestLine(call))
  return {}
}

export const ROUTE_TARGETS = {
  /** The route calls manager methods, which perform the detailed authorization. */
  managers,
  everything,
  ...IMAGE_TARGETS,
  /** A bundle's key starts with the name of its stack. */
  bundle: async ({ person: user, right: permission, call }) => {
    const [owner = ''] = call.id.split('/')
    requirePermission(user, permission, owner, `the project files of stack ${owner}`)
    return { owner }
  },
  /** Events are authorized individually, by the filter in docker-events.ts. */
  events: managers,
  /**
   * If the user's role is limited to certain stacks, only those stacks' containers and volumes are
   * pruned.
   */
  pruned: async context => {
    const { person: user, right: permission, call, store } = context
    await managers(context)
    if (user.rights.allowsAllStacks(permission))
      return user.rights.allowsAllStacks('view')
        ? {}
        : { call: call.with({ scope: { ...call.scope, hidesForeign: true } }) }
    const own = store.view(tx => {
      const list = <K extends 'task' | 'volume'>(kind: K) =>
        tx.list(kind).filter(each => user.rights.allows(permission, ownerOf(tx, kind, each)))
      return {
        // The task of a standalone container is RUNNING for as long as the container exists.
        prunableTasks: list('task').filter(
          task => isStandalone(task) || observedState(task) !== TaskState.RUNNING,
        ),
        prunableVolumes: new Set(list('volume').map(({ spec }) => specName(spec))),
      }
    })
    return { call: call.with({ scope: { ...call.scope, ...own } }) }
  },

  /** In `docker rm --link web/db`, the container name comes first. It may begin with a slash. */
  container: context => {
    const { id, method } = context.call
    const isLink = method === 'DELETE' && context.call.flag('link')
    return container(context, isLink ? (id.replace(/^\//, '').split('/')[0] ?? '') : id)
  },
  'new container': async context => {
    await managers(context)
    return { call: await withJoinedContainerId(context) }
  },
  'entered container': context => container(context, context.call.id, 'enters'),
  /**
   * Attaching without stdin reveals no more than the logs do, so the `logs` permission is enough.
   */
  'attached container': context =>
    attachesInput(context.call)
      ? container(context, context.call.id, 'enters')
      : container({ ...context, right: 'logs' }, context.call.id),
  'committed container': async context => {
    await everything(context)
    return container({ ...context, right: 'exec' }, context.call.text('container'), 'enters')
  },
  'container in the body': context =>
    container(context, text(asObject(context.call.parsed?.body)['Container'] ?? '')),
  session: async context => {
    const { call, backend, person: user } = context
    await managers(context)
    const missing = new StatusError('NotFound', `No such exec instance: ${call.id.slice(0, 100)}`)
    if (!/^[0-9a-f]{64}$/.test(call.id)) throw missing
    const [found] = await findOnNodes(backend, call, `/exec/${call.id}/json`)
    const session = asObject(found?.json)
    const id = session['ContainerID']
    if (typeof id !== 'string') throw missing
    const result = await container(context, id, 'enters')
    const { task } = result.call?.scope.container ?? {}
    // Verify the container ID, because an unmanaged container's ID could be identical to the name
    // of a container that the user owns.
    if (task && task.status?.container?.containerId !== id) throw missing
    // The exec instance may have been created by another user.
    const { privileged } = asObject(session['ProcessConfig'])
    const reasons = hostAccessOf(EXEC_CREATE, { privileged })
    requireHostAccess(user, reasons, result.owner, `exec instance ${call.id}`)
    return result
  },
  containers: async context => {
    const { call } = context
    await managers(context)
    const isShown = await containerVisibility(context)
    if (!isShown) return {}
    // Apply `limit` after filtering, so that it counts only the containers that the user may see.
    const limit = Number(call.text('limit')) > 0 ? Number(call.text('limit')) : undefined
    const query = new URLSearchParams(call.query)
    query.delete('limit')
    if (limit) query.set('all', '1')
    const own = (rows: unknown): readonly Json[] =>
      [...(rows as Iterable<Json>)].filter(row => isShown(row['Id'])).slice(0, limit)
    return { call: call.with({ query }), narrow: response => mapJson(response, own) }
  },
  /**
   * An engine's built-in networks include containers from all stacks, so their container lists must
   * be filtered.
   */
  network: async context => {
    await managers(context)
    const isShown =
      /^(?:bridge|host|none)$/.test(context.call.id) && (await containerVisibility(context))
    if (!isShown) return {}
    const own = (network: unknown): Json => {
      const members = Object.entries(asObject(asObject(network)['Containers']))
      const Containers = Object.fromEntries(members.filter(([id]) => isShown(id)))
      return { ...asObject(network), Containers }
    }
    return { narrow: response => mapJson(response, own) }
  },
  /** An image that is imported from a file could replace one that other users depend on. */
  'pulled image': async context =>
    context.call.text('fromSrc') === ''
      ? checkPull(context)
      : everything({ ...context, right: 'images' }),

  volume: async ({ person: user, right: permission, call, store }) => {
    const owner = volumeOwner(store, call.id)
    requirePermission(user, permission, owner, `volume ${call.id}`)
    return { owner }
  },
  volumes: async context => {
    const { rights } = context.person
    await managers(context)
    const shown = (volume: Json): readonly unknown[] => {
      const owner = volumeOwner(context.store, text(volume['Name']))
      if (!rights.allows('view', owner)) return []
      return [rights.allows('secrets', owner) ? volume : hidden(VOLUME, volume)]
    }
    const own = (json: unknown): Json => {
      const list = asObject(json)
      return { ...list, Volumes: (list['Volumes'] as readonly Json[]).flatMap(shown) }
    }
    return { narrow: response => mapJson(response, own) }
  },
} as const satisfies Record<RouteTarget, Check>

/**
 * Resolves a container and authorizes access to it. The result is passed on so that the route does
 * not resolve the container again. Access to a container that the cluster does not manage requires
 * the `host` permission.
 * @param enters true if the request would give the caller the same access as the container's
 * processes
 */
async function container(
  { person: user, right: permission, call, backend, store }: DockerAuthContext,
  reference: string,
  enters?: 'enters',
): Promise<DockerAuthResult & { readonly owner: string }> {
  const found = await getManagedContainer(backend, call, reference).catch((error: unknown) => {
    if (!hasCode(error, 'NotFound') || call.scope.hidesForeign) throw error
    requireEverywhere(user, 'host', `container ${reference}`)
    return { container: null, task: null }
  })
  const { stack: owner, hostAccess } = store.view(tx => containerAccessOf(tx, found))
  const what = `container ${reference}`
  requirePermission(user, permission, owner, what)
  if (found.task) followOwner(user, permission, 'task', found.task.id)
  if (enters) requireHostAccess(user, hostAccess, owner, what)
  return {
    owner,
    call: call.with({ scope: { ...call.scope, container: { ...found, reference } } }),
  }
}

/**
 * Replaces the name or ID prefix in `--network container:NAME` with the full ID, so that the engine
 * joins the container that admission checked. A reference that the user cannot resolve is left
 * unchanged, and requires the `host` permission.
 */
async function withJoinedContainerId({ call, backend }: DockerAuthContext): Promise<DockerApiCall> {
  const body = asObject(call.parsed?.body)
  const host = asObject(body['HostConfig'])
  const mode = host['NetworkMode']
  if (!call.scope.hidesForeign || typeof mode !== 'string' || JOINED_CONTAINER.test(mode))
    return call
  const reference = /^container:(.+)$/.exec(mode)?.[1]
  if (reference === undefined) return call
  const found = await getManagedContainer(backend, call, reference).catch(ignoreCodes('NotFound'))
  const id = found?.task?.status?.container?.containerId
  return id
    ? call.withJson({ ...body, HostConfig: { ...host, NetworkMode: `container:${id}` } })
    : call
}

/**
 * Returns a predicate that takes a Docker container ID and tests whether the user may view that
 * container. Returns undefined if the user may view all containers.
 */
async function containerVisibility({
  person: user,
  backend,
}: DockerAuthContext): Promise<((id: unknown) => boolean) | undefined> {
  if (user.rights.allowsAllStacks('view')) return undefined
  const { tasks } = await backend.control.listTasks({})
  const ids = new Set<unknown>(tasks.map(({ status }) => status?.container?.containerId ?? ''))
  return id => ids.has(id)
}

/**
 * Returns the stack that owns a volume. As in Docker Engine, the name must match exactly. A volume
 * that exists only on an engine belongs to no stack.
 */
function volumeOwner(store: Store, name: string): string {
  return store.view(tx => {
    const volume = tx.byName('volume', name).find(each => each.spec?.annotations?.name === name)
    return volume ? ownerOf(tx, 'volume', volume) : ''
  })
}

/** Transforms the JSON body of a successful response, even if it is streamed from an engine. */
export async function mapJson(
  response: HttpResponse,
  map: (json: unknown) => unknown,
): Promise<HttpResponse> {
  const { status, headers } = response
  if (status >= 300) return response
  if ('json' in response) return { ...response, json: map(response.json) }
  if (!('stream' in response))
    throw new StatusError('Internal', 'cannot filter the response because it is not JSON')
  const { 'content-length': _, ...kept } = headers ?? {}
  return { status, headers: kept, json: map(parseJson(await readResponseText(response.stream))) }
}

/** Formats a request's method and path for use in an error message. */
export const requestLine = ({ method, path }: DockerApiCall): string =>
  `${method} ${path.slice(0, 200)}`
