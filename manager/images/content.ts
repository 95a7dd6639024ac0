// Content is what a revision needs besides the cluster state: built images and bundles. Nodes store
// it, and the managers find it by querying them.
// @see docs/design/images.md
import pLimit from 'p-limit'
import { make } from '../../proto/codec.ts'
import { type TransferBody, transferFrames } from '../../proto/frame-transfer.ts'
import { type Node, v1 } from '../../proto/index.ts'
import { newId } from '../../runtime/random.ts'
import type { OperationContext } from '../controller/operations.ts'
import type { Store } from '../state/store/types.ts'
import type { AgentStreamDeps } from '../nodes/dispatcher/streams.ts'
import { nodesWithEngine } from '../nodes/engines/engine-query.ts'
import { inStorageOrder } from './placement.ts'

export const CONTENT_QUERY_MS = 5_000
/** Number of nodes that a search queries concurrently. */
export const SEARCH_WIDTH = 16

export interface ContentDeps extends AgentStreamDeps {
  readonly store: Pick<Store, 'view'>
}

export interface StoredContent {
  readonly kind: 'bundle' | 'image'
  /** A bundle's key or an image's ID. */
  readonly key: string
  /** The name to use in messages. */
  readonly label: string
  /** Versions in the same group prefer the same nodes, where they share chunks or layers. */
  readonly group: string
  /** Returns the request path that exports the node's copy, or undefined if it has none. */
  locate(deps: ContentDeps, nodeId: string): Promise<string | undefined>
  /** Keeps the containerd store from discarding the node's copy. */
  retain?(deps: ContentDeps, nodeId: string): Promise<void>
  /** Records what tells the content from similar builds, if locate() has shown the need. */
  record?(deps: ContentDeps, write: OperationContext['write']): Promise<void>
  /** Stores an export on a node. */
  load(deps: ContentDeps, nodeId: string, body: TransferBody, signal: AbortSignal): Promise<void>
}

export interface ContentHolder {
  readonly nodeId: string
  readonly exportPath: string
}

/**
 * Queries the nodes until enough holders are found. Unresponsive nodes are skipped.
 * @param likely nodes to query before all others
 */
export async function findHolders(
  deps: ContentDeps,
  content: StoredContent,
  isEnough: (holders: readonly ContentHolder[]) => boolean,
  likely: readonly string[] = [],
): Promise<readonly ContentHolder[]> {
  const nodes = deps.store.view(nodesWithEngine)
  const holders: ContentHolder[] = []
  const search = (among: readonly Node[]): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const query = async ({ id: nodeId }: Node): Promise<void> => {
        if (isEnough(holders)) return
        const exportPath = await content.locate(deps, nodeId).catch(() => undefined)
        if (exportPath !== undefined) holders.push({ nodeId, exportPath })
        if (isEnough(holders)) resolve(undefined)
      }
      pLimit(SEARCH_WIDTH).map(among, query).then(resolve, reject)
    })
  await search(nodes.filter(({ id }) => likely.includes(id)))
  if (!isEnough(holders))
    await search(
      inStorageOrder(
        nodes.filter(({ id }) => !likely.includes(id)),
        content.group,
      ),
    )
  return [...holders]
}

/** Sends an engine call to a node and yields the response. */
export async function* callNode(
  deps: AgentStreamDeps,
  nodeId: string,
  {
    body,
    ...call
  }: { readonly method: string; readonly path: string; readonly body?: TransferBody },
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const engine = make(v1.EngineCall, call)
  const frames = await deps.openStream(nodeId, { id: newId(deps.random), kind: 'engine', engine })
  yield* transferFrames(frames, deps.clock, signal, body)
}

export function exportFrom(
  deps: AgentStreamDeps,
  { nodeId, exportPath }: ContentHolder,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  return callNode(deps, nodeId, { method: 'GET', path: exportPath }, signal)
}
