// Supports `docker build --network NAME` with a cluster network. Only containers scheduled by the
// managers get addresses on such a network, so an idle placeholder container joins it, and the
// build steps share that container's network namespace.
import type { Node } from '../../../../proto/index.ts'
import { onAbort } from '../../../../runtime/abort.ts'
import { StatusError, ignoreCodes } from '../../../../runtime/errors.ts'
import { newId } from '../../../../runtime/random.ts'
import { imageArchitecture } from '../../../../services/image/platform.ts'
import type { HttpResponse } from '../../http/response.ts'
import { type NodeResponse, requestNode, errorOfResponse } from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import { type DockerApiCall, internalCall } from '../call.ts'
import type { DockerRouter } from '../router.ts'
import { waitingArchive } from './waiting-program.ts'

const ENGINE_LOCAL_NETWORK = /^(?:|default|bridge|host|none|container:.*)$/
const LIMIT_MS = 60_000

export interface BuildNetwork {
  /** The network mode that replaces the network name in the request to the engine. */
  readonly mode: string
  readonly release: () => Promise<void>
}

/**
 * Sets up a cluster network for a build. Returns undefined if the engine should resolve the network
 * itself. That is the case for engine-local networks, and for BuildKit builds, which support only
 * engine-local networks.
 */
export async function buildNetwork(
  backend: Backend,
  call: DockerApiCall,
  node: Node,
  containers: DockerRouter,
): Promise<BuildNetwork | undefined> {
  const name = call.text('networkmode')
  if (ENGINE_LOCAL_NETWORK.test(name) || call.text('version') === '2') return undefined
  const network = await backend.control.getNetwork({ id: name }).catch(ignoreCodes('NotFound'))
  if (!network) return undefined

  const holder = `build-network-${newId(backend.random)}`
  // Do not use the client's signal, because cleanup must continue after the client disconnects.
  const sender = { version: call.version, signal: new AbortController().signal }
  const engine = (method: string, path: string, body?: Buffer): Promise<NodeResponse> =>
    requestNode(backend, sender, node, path, { method, limitMs: LIMIT_MS, ...(body && { body }) })
  const cluster = (method: string, path: string, body?: object): Promise<HttpResponse> =>
    callRoute(containers, internalCall({ ...sender, method }, path, body))
  const release = async (): Promise<void> => {
    await cluster('DELETE', `/containers/${holder}?force=1`).catch(() => undefined)
    await engine('DELETE', `/images/${holder}?force=1`)
  }

  const archive = await waitingArchive(
    imageArchitecture(node.description?.platform?.architecture ?? ''),
  )
  if (!archive)
    throw new StatusError(
      'Unimplemented',
      'builds on a cluster network require an amd64 or arm64 node',
    )
  const imported = await engine('POST', `/images/create?fromSrc=-&repo=${holder}`, archive)
  if (imported.status !== 200) throw errorOfResponse(imported)
  try {
    await cluster('POST', `/containers/create?name=${holder}`, {
      Image: holder,
      Cmd: ['/wait'],
      Env: [`constraint:node.id==${node.id}`],
      HostConfig: { NetworkMode: name },
    })
    await cluster('POST', `/containers/${holder}/start`)
  } catch (error) {
    await release()
    throw error
  }
  return { mode: `container:${holder}`, release }
}

/** Calls a route as a client would. @throws StatusError if the route returns an error */
async function callRoute(router: DockerRouter, call: DockerApiCall): Promise<HttpResponse> {
  const { method } = call
  const { route, params } = router.find(method, call.path)
  const response = await route.handle(call.with({ params }))
  if (response.status < 400) return response
  throw new StatusError('Unknown', `${method} ${call.path} failed with HTTP ${response.status}`)
}

/**
 * Releases the build network after the last chunk of the response is sent and before the stream is
 * closed.
 */
export function releasing(
  response: HttpResponse,
  { release }: BuildNetwork,
  signal: AbortSignal,
): HttpResponse {
  let released: Promise<void> | undefined
  const once = (): Promise<void> => (released ??= release())
  onAbort(signal, () => void once().catch(() => undefined))
  if (!('stream' in response)) return response
  const { stream } = response
  async function* until(): AsyncGenerator<Uint8Array, void, undefined> {
    yield* stream
    await once()
  }
  return { ...response, stream: until() }
}
