// All builds in the cluster run on a single node's engine, whether they use BuildKit or the classic
// builder. Other nodes fetch the image when they need it.
import type { Node } from '../../../../proto/index.ts'
import { onAbort } from '../../../../runtime/abort.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { StatusError, messageOf } from '../../../../runtime/errors.ts'
import {
  SOLVE_PATH,
  exportedId,
  exportedNames,
} from '../../../../services/docker/buildkit/exported.ts'
import { builderNode, isBuilderInDoubt } from '../../../../services/docker/images/builder.ts'
import type { HttpResponse } from '../../http/response.ts'
import { unresponsiveHeader } from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import { buildNetwork, releasing } from './build-network.ts'
import type { DockerApiCall } from '../call.ts'
import { copyImage } from './copy.ts'
import { checkedGrpc } from './grpc-proxy.ts'
import { publishNames, publishingNames } from './tags.ts'
import { forward } from '../engines/forward.ts'
import { pruneRoute } from '../engines/prune.ts'
import { type DockerRouter, type DockerRoute, route } from '../router.ts'

/** Longer than a node stays SUSPECT or UNKNOWN with the default settings. */
const DOUBT_TIMEOUT_MS = 12_000
const DOUBT_POLL_MS = 500

/**
 * Selects the builder node. A build uses several connections: the BuildKit API, the client's
 * session, the build request and its cancellation. While any of them is open, all build requests go
 * to the same node.
 */
export class Builder {
  readonly #backend: Backend
  readonly #open = new Map<string, number>()

  constructor(backend: Backend) {
    this.#backend = backend
  }

  /**
   * Waits for a builder that may only be slow, because another node can have older versions of the
   * base images.
   * @throws StatusError Unavailable when no node is up
   */
  async node(): Promise<Node> {
    const { clock, control } = this.#backend
    const busyId = (): string | undefined => [...this.#open.keys()][0]
    const deadlineMs = clock.monotonic() + DOUBT_TIMEOUT_MS
    let { nodes } = await control.listNodes({})
    while (isBuilderInDoubt(nodes, busyId()) && clock.monotonic() < deadlineMs) {
      await sleep(clock, DOUBT_POLL_MS)
      nodes = (await control.listNodes({})).nodes
    }
    const node = builderNode(nodes, busyId())
    if (node) return node
    throw new StatusError('Unavailable', 'no node is available to run the build')
  }

  /** Forwards a request to the builder node. */
  async forward(call: DockerApiCall, path: string): Promise<HttpResponse> {
    return forward(this.#backend, call, await this.#hold(call), path)
  }

  /** Forwards a request that names images. See publishingNames(). */
  async addImages(
    call: DockerApiCall,
    path: string,
    names?: readonly string[],
    query = call.query,
  ): Promise<HttpResponse> {
    const node = await this.#hold(call)
    const response = await forward(this.#backend, call, node, path, query)
    return publishingNames(this.#backend, call, node, response, names)
  }

  /** Forwards a BuildKit connection, and publishes each build's names before the build ends. */
  async connectBuildKit(call: DockerApiCall): Promise<HttpResponse> {
    const backend = this.#backend
    const node = await this.#hold(call)
    return checkedGrpc(
      await forward(backend, call, node, '/grpc'),
      path =>
        call.scope.checkBuildKit?.(path) ?? (path === SOLVE_PATH ? request => request : undefined),
      backend.clock,
      call.signal,
      async (path, request, response) => {
        if (path === SOLVE_PATH)
          await publishNames(backend, call, node, exportedNames(request), exportedId(response))
      },
    )
  }

  /** Returns the builder, which remains selected until the call ends. */
  async #hold(call: DockerApiCall): Promise<Node> {
    const node = await this.node()
    this.#count(node.id, 1)
    onAbort(call.signal, () => this.#count(node.id, -1))
    return node
  }

  #count(nodeId: string, change: 1 | -1): void {
    const open = (this.#open.get(nodeId) ?? 0) + change
    if (open > 0) this.#open.set(nodeId, open)
    else this.#open.delete(nodeId)
  }
}

/**
 * Copies an image to the builder node, because builds look for their base images there.
 * @returns headers with a warning if the copy failed
 */
export async function copyToBuilder(
  backend: Backend,
  call: DockerApiCall,
  image: string,
  from: Node,
): Promise<Readonly<Record<string, string>>> {
  const { nodes } = await backend.control.listNodes({})
  const node = builderNode(nodes)
  if (!node || node.id === from.id) return {}
  try {
    await copyImage(backend, call, image, from, node)
    return {}
  } catch (error) {
    return unresponsiveHeader([
      {
        node,
        reason: `the image is not yet available as a base image for builds: ${messageOf(error)}`,
      },
    ])
  }
}

/** @param containers the container routes, used to connect a build to a cluster network */
export function buildRoutes(
  backend: Backend,
  builder: Builder,
  containers: DockerRouter,
): readonly DockerRoute[] {
  return [
    route('POST', '/build', async call => {
      const network = await buildNetwork(backend, call, await builder.node(), containers)
      // These outputs go to the client, and leave the names unchanged.
      const isStored = !/"(?:local|tar|oci|cacheonly)"/.test(call.text('outputs'))
      const names = isStored ? call.query.getAll('t') : []
      if (!network) return builder.addImages(call, '/build', names)
      const query = new URLSearchParams(call.query)
      query.set('networkmode', network.mode)
      try {
        return releasing(
          await builder.addImages(call, '/build', names, query),
          network,
          call.signal,
        )
      } catch (error) {
        await network.release()
        throw error
      }
    }),
    route('POST', '/grpc', call => builder.connectBuildKit(call)),
    ...['/build/cancel', '/session'].map(path =>
      route('POST', path, call => builder.forward(call, path)),
    ),
    pruneRoute(backend, '/build/prune', 'CachesDeleted'),
  ]
}
