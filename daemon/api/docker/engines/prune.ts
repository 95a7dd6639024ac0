import type { Node } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { ok, type HttpResponse } from '../../http/response.ts'
import {
  type NodeResponse,
  requestNode,
  distinct,
  isUp,
  onEach,
  unresponsiveHeader,
  withoutErrors,
} from './request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { type DockerRoute, route } from '../router.ts'
import { engineProblem, isEngineDown } from '../../../../services/node/node.ts'

/** Timeout per node. Removing large amounts of data is slow. */
const LIMIT_MS = 120_000

/**
 * Creates a route that prunes unused objects on every node.
 * @param list the field of the engine's response that lists the removed objects
 */
export function pruneRoute(backend: Backend, path: string, list: string): DockerRoute {
  return route('POST', path, call =>
    pruneEach(backend, list, (node, limitMs) => forwardPrune(backend, call, node, limitMs)),
  )
}

/**
 * Calls `prune` for each node, and returns the results even if some nodes fail. Docker clients
 * print only the list of removed objects, so errors from nodes that are up are appended to that
 * list.
 * @param pruneRest removes the objects that exist only in the cluster state and not on any engine,
 * and returns their names
 * @throws StatusError with the engine's message if every engine returns an error
 */
export async function pruneEach(
  backend: Backend,
  list: string,
  prune: (node: Node, limitMs: number) => Promise<NodeResponse>,
  pruneRest = async (): Promise<readonly string[]> => [],
): Promise<HttpResponse> {
  const results = await onEach(backend, async node => {
    requireResponsiveEngine(node)
    return prune(node, LIMIT_MS)
  })
  const { responses: answers, silent } = withoutErrors(results)
  const lines = answers.flatMap(({ json }) => (json as Pruned)[list] ?? []) as readonly unknown[]
  const bytes = answers.reduce((sum, { json }) => sum + ((json as Pruned).SpaceReclaimed ?? 0), 0)
  const failed = silent
    .filter(({ node }) => isUp(node))
    .map(({ reason }) => `incomplete: ${reason}`)
  const notes = list === 'ImagesDeleted' ? failed.map(text => ({ Deleted: text })) : failed
  const removed = [...distinct(lines), ...notes, ...(await pruneRest())]
  return { ...ok({ [list]: removed, SpaceReclaimed: bytes }), headers: unresponsiveHeader(silent) }
}

/**
 * Throws if the node reports that its engine is unresponsive, because the request would otherwise
 * wait for the full timeout.
 */
function requireResponsiveEngine(node: Node): void {
  if (!isEngineDown(node)) return
  throw new StatusError('Unavailable', `node ${nodeName(node)}: ${engineProblem(node)}`)
}

/** Sends the client's request to one engine. */
export function forwardPrune(
  backend: Backend,
  call: DockerApiCall,
  node: Node,
  limitMs: number,
): Promise<NodeResponse> {
  const path = `${call.path}?${call.query.toString()}`
  return requestNode(backend, call, node, path, { method: 'POST', limitMs })
}

type Pruned = Readonly<Record<string, unknown>> & { readonly SpaceReclaimed?: number }
