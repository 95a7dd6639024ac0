// Asks the nodes and the registries about the images of one request.
import type { Service, ServiceSpec } from '../../../proto/index.ts'
import { type FoundImage, newestImage } from '../../../services/docker/images/holders.ts'
import type { InspectedImage } from '../../../services/docker/images/content.ts'
import { ALL_STACKS } from '../../../services/permissions/permissions.ts'
import { credentialsOf } from '../../../services/spec/credentials.ts'
import { shortName } from '../../../services/spec/image.ts'
import { inspectImageOnAllNodes, nodesWithEngine } from '../../nodes/engines/engine-query.ts'
import { type RegistryResult, queryRegistry } from '../../nodes/engines/registry.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import type { ImageRequest } from './image-request.ts'

/** How long an unresponsive node that is not yet marked as down delays a request. */
export const NODE_LIMIT_MS = 1_000
/** Timeout for the second search for a deploy's own build, without which the deploy fails. */
const BUILD_LIMIT_MS = 5_000
/** Overall timeout for the queries of one request, measured from the start of the request. */
const REGISTRY_LIMIT_MS = 7_000

/** Services with the same image share queries, and so a version. */
export class ImageQueries {
  readonly #deps: ControlDeps & AgentStreamDeps
  readonly #request: ImageRequest
  readonly #deadlineMs: number
  readonly #onNodes = new Map<string, Promise<readonly FoundImage[]>>()
  readonly #inRegistry = new Map<string, Promise<RegistryResult>>()

  constructor(deps: ControlDeps & AgentStreamDeps, request: ImageRequest) {
    this.#deps = deps
    this.#request = request
    this.#deadlineMs = deps.clock.monotonic() + REGISTRY_LIMIT_MS
  }

  /** Returns what the nodes have reported about a name, without asking them. */
  async answersFor(name: string): Promise<readonly FoundImage[]> {
    return (await this.#onNodes.get(name)) ?? []
  }

  askNodes(name: string): Promise<readonly FoundImage[]> {
    return this.#onNodes.getOrInsertComputed(name, async () => {
      const found = await inspectImageOnAllNodes(this.#deps, name, { limitMs: NODE_LIMIT_MS })
      const id = this.#request.ids.get(shortName(name))
      if (id === undefined) return found
      const { holders } = newestImage(name, found)
      return holders[0]?.id === id ? found : this.#findBuild(name, id)
    })
  }

  /** Only a user who may give any name to any image can deploy one that does not have the name. */
  async #findBuild(name: string, id: string): Promise<readonly FoundImage[]> {
    const mayRename = this.#request.isDryRun || (this.#deps.permits?.('images', ALL_STACKS) ?? true)
    const reference = mayRename && /^sha256:[0-9a-f]{64}$/.test(id) ? id : name
    const found = await inspectImageOnAllNodes(this.#deps, reference, { limitMs: BUILD_LIMIT_MS })
    return found.filter(({ json }) => (json as InspectedImage | undefined)?.Id === id)
  }

  askRegistry(
    reference: string,
    spec: ServiceSpec,
    service: Service | undefined,
  ): Promise<RegistryResult> {
    const auth = credentialsOf(spec.task?.container)
    return this.#inRegistry.getOrInsertComputed(`${reference} ${auth}`, () => {
      const nodeIds = this.#deps.store.view(tx => queryNodes(tx, this.#deps.nodeId(), service))
      return queryRegistry(this.#deps, reference, { auth, nodeIds, deadlineMs: this.#deadlineMs })
    })
  }
}

/**
 * Returns the nodes through which to query the registry: first the leader, then a node that runs
 * the service, because managers may have no engine or no route to the registry. Both nodes already
 * have the service's credentials.
 */
function queryNodes(tx: ReadTx, leaderId: string, service: Service | undefined): readonly string[] {
  const ready = new Set(nodesWithEngine(tx).map(({ id }) => id))
  const other = (service ? tx.tasksOfService(service.id) : []).findLast(
    ({ nodeId }) => nodeId !== leaderId && ready.has(nodeId),
  )
  return [leaderId, ...(other ? [other.nodeId] : [])]
}
