// When the node is not in a cluster, the Docker API proxies requests and responses to and from the
// local engine unchanged.
import { asString, tryParseJson } from '../../../../runtime/json.ts'
import { abortAfter } from '../../../../runtime/deadline.ts'
import { make } from '../../../../proto/codec.ts'
import { type Node, v1 } from '../../../../proto/index.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { readResponseText } from '../../../engine/http.ts'
import type { Backend } from '../backend.ts'
import { forward } from './forward.ts'
import { type DockerRoute, route } from '../router.ts'
import { isOutside } from '../swarm/state.ts'

/**
 * How long the engine's version is cached. The engine may be upgraded while the daemon is running.
 */
const CACHE_MS = 5_000
const LIMIT_MS = 1_000

/**
 * Returns a function that describes this node, including its engine's versions. Until the node has
 * reported a description, the engine is queried directly.
 */
export function localEngine(backend: Backend): () => Promise<Node> {
  const { clock } = backend
  let cached: { readonly node: Node; readonly untilMs: number } | undefined
  return async () => {
    const { nodeId: id, description } = await backend.local.info({})
    if (description?.engine) return make(v1.Node, { id, description })
    if (cached && clock.monotonic() < cached.untilMs) return cached.node
    const reported = await versionOf(backend, id)
    const { Version: version, ApiVersion: apiVersion, MinAPIVersion: minApiVersion } = reported
    const engine = {
      version: asString(version),
      apiVersion: asString(apiVersion),
      minApiVersion: asString(minApiVersion),
    }
    const node = make(v1.Node, { id, description: { ...description, engine } })
    if (engine.apiVersion !== '') cached = { node, untilMs: clock.monotonic() + CACHE_MS }
    return node
  }
}

/**
 * Wraps routes so that requests are forwarded to the local engine while the node is not in a
 * cluster.
 */
export function orLocalEngine(
  backend: Backend,
  routes: readonly DockerRoute[],
): readonly DockerRoute[] {
  const engine = localEngine(backend)
  return routes.map(({ method, path, handle }) =>
    route(method, path, async call =>
      isOutside(await backend.local.info({}))
        ? forward(backend, call, await engine(), call.path)
        : handle(call),
    ),
  )
}

async function versionOf({ clock, engines }: Backend, id: string): Promise<Json> {
  return abortAfter(clock, LIMIT_MS, async limit => {
    try {
      const request = { method: 'GET', path: '/version', headers: {} }
      const { output } = await engines.call(id, request, limit)
      return (tryParseJson(await readResponseText(output)) ?? {}) as Json
    } catch {
      // Ignore the error. The next request to the engine will report it.
      return {}
    }
  })
}
