// Routes for exec sessions. The engine that runs the container manages its sessions and assigns
// their IDs.
import { BoundedMap } from '../../../../runtime/collections.ts'
import type { Node } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { type HttpResponse, created } from '../../http/response.ts'
import { requestNode, errorOfResponse, JSON_TYPE, findOnNodes } from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { forward } from '../engines/forward.ts'
import { type DockerRoute, route } from '../router.ts'
import { locateContainer } from './owner.ts'
import { asObject, tryParseJson } from '../../../../runtime/json.ts'
import { checkReload } from './files.ts'

/**
 * Maximum number of entries in the cache that maps exec sessions to nodes. On a cache miss, all
 * nodes are queried.
 */
const CACHED_MAX = 10_000

export function execRoutes(backend: Backend): readonly DockerRoute[] {
  const nodes = new BoundedMap<string, Node>(CACHED_MAX)
  const onNode = async (call: DockerApiCall, action: string): Promise<HttpResponse> => {
    const node = nodes.get(call.id) ?? (await nodeOf(backend, call))
    nodes.set(call.id, node)
    return forward(backend, call, node, `/exec/${call.id}/${action}`)
  }
  return [
    route('POST', '/containers/{id+}/exec', async call => {
      const body = await call.bytes()
      const location = await locateContainer(backend, call, call.id)
      const { node, id } = location
      const { Cmd: command = [] } = asObject(tryParseJson(Buffer.from(body).toString()))
      await checkReload(backend, call, location, JSON.stringify(command))
      const request = { method: 'POST', headers: JSON_TYPE, body, limitMs: 30_000 }
      const response = await requestNode(backend, call, node, `/containers/${id}/exec`, request)
      const session = (response.json as { Id?: unknown } | undefined)?.Id
      if (response.status !== 201 || typeof session !== 'string') throw errorOfResponse(response)
      nodes.set(session, node)
      return created({ Id: session })
    }),
    ...['start', 'resize'].map(action =>
      route('POST', `/exec/{id}/${action}`, call => onNode(call, action)),
    ),
    route('GET', '/exec/{id}/json', call => onNode(call, 'json')),
  ]
}

/**
 * Finds the node that hosts an exec session. Every node is queried, because the session may have
 * been created through another manager.
 */
async function nodeOf(backend: Backend, call: DockerApiCall): Promise<Node> {
  if (!/^[0-9a-f]{1,64}$/.test(call.id)) throw noSuchExec(call.id)
  const [found] = await findOnNodes(backend, call, `/exec/${call.id}/json`)
  if (!found) throw noSuchExec(call.id)
  return found.node
}

function noSuchExec(id: string): StatusError {
  return new StatusError('NotFound', `No such exec instance: ${id.slice(0, 100)}`)
}
