// Forwards a client's bundle to one node, and then copies it to a second node.
import type { Node, PutBundleRequest, PutBundleResponse } from '../../proto/index.ts'
import { abortAfter, waitUntil } from '../../runtime/deadline.ts'
import { detach } from '../../runtime/detach.ts'
import { StatusError, messageOf, toStatusError } from '../../runtime/errors.ts'
import { Notifier } from '../../runtime/listeners.ts'
import type { Log } from '../../runtime/log.ts'
import { encodeRecord } from '../../runtime/records.ts'
import { bundleHash } from '../../services/project/bundle.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { addToBundle, bundleContent, listBundles } from './bundles.ts'
import {
  type ContentDeps,
  SEARCH_WIDTH,
  type StoredContent,
  exportFrom,
  findHolders,
} from './content.ts'
import { CONTENT_COPIES, acceptsCopies, copyTargets, inStorageOrder } from './placement.ts'
import { isReady } from '../../services/node/node.ts'

// Together, these stay below the timeout of a call that a follower forwards.
const CHOOSE_MS = 3_000
const STORE_MS = 9_000
const POLL_MS = 2_000

const COPY_MS = 600_000
const MAX_COPIES = 16
const MAX_TARGETS = 3

type UploadDeps = ContentDeps & { readonly log: Log }

export class BundleUploads {
  readonly #copying = new Set<string>()
  readonly #copied = new Notifier()

  /** @throws StatusError Unavailable if the client should start again without a node ID */
  async put(
    deps: UploadDeps,
    { name, index, chunks, nodeId }: PutBundleRequest,
  ): Promise<PutBundleResponse> {
    const content = bundleContent(name, bundleHash(index))
    const { key } = content
    const wasCopying = this.#copying.has(key)
    const nodes = deps.store.view(tx => tx.list('node')).filter(isReady)
    const node =
      nodes.find(({ id }) => id === nodeId) ?? (await chooseReceiver(deps, nodes, content))
    const body = [Buffer.concat([index, ...chunks].map(encodeRecord))]
    const missing = await abortAfter(deps.clock, STORE_MS, limit =>
      addToBundle(deps, node.id, key, body, limit).catch((cause: unknown) => {
        const { code, message } = toStatusError(cause)
        const text = `node ${nodeName(node)} failed to store project files: ${limit.aborted ? 'timed out' : message}`
        throw new StatusError(code === 'InvalidArgument' ? code : 'Unavailable', text, { cause })
      }),
    )
    const response = { nodeId: node.id, missing, copying: false }
    if (missing.length > 0) return response
    if (!wasCopying && !this.#copying.has(key)) {
      if (this.#copying.size >= MAX_COPIES) return { ...response, copying: true }
      this.#startCopy(deps, content, node.id)
    }
    await waitUntil(deps.clock, POLL_MS, this.#copied.listen, () => !this.#copying.has(key))
    return { ...response, copying: this.#copying.has(key) }
  }

  #startCopy(deps: UploadDeps, content: StoredContent, nodeId: string): void {
    this.#copying.add(content.key)
    const copy = abortAfter(deps.clock, COPY_MS, limit => addCopy(deps, content, nodeId, limit))
    const finish = (): void => {
      this.#copying.delete(content.key)
      this.#copied.notify()
    }
    detach(deps.log, 'copy project files', copy.finally(finish))
  }
}

/** Prefers the responsive node to which the client has to send the least. */
async function chooseReceiver(
  deps: ContentDeps,
  nodes: readonly Node[],
  { key, group }: StoredContent,
): Promise<Node> {
  const offerOf = async (node: Node): Promise<{ node: Node; score: number }[]> => {
    const listed = await listBundles(deps, node.id, group, CHOOSE_MS)
    const complete = listed.filter(({ isComplete }) => isComplete)
    if (complete.some(each => each.key === key)) return [{ node, score: Number.MAX_SAFE_INTEGER }]
    return [{ node, score: acceptsCopies(node) ? complete.length : -1 }]
  }
  const candidates = inStorageOrder(nodes, group)
    .toSorted((a, b) => Number(acceptsCopies(b)) - Number(acceptsCopies(a)))
    .slice(0, SEARCH_WIDTH)
  const offers = await Promise.all(candidates.map(node => offerOf(node).catch(() => [])))
  const [best] = offers.flat().toSorted((a, b) => b.score - a.score)
  if (best) return best.node
  throw new StatusError(
    'Unavailable',
    'no node is available to store project files; check the nodes with: skein node ls',
  )
}

/** A failure does not block the deploy, because the content-copies loop retries and reports it. */
async function addCopy(
  deps: UploadDeps,
  content: StoredContent,
  nodeId: string,
  signal: AbortSignal,
): Promise<void> {
  const [holder, second] = await findHolders(
    deps,
    content,
    found => found.length >= CONTENT_COPIES,
    [nodeId],
  )
  if (!holder || second) return
  const nodes = deps.store.view(tx => tx.list('node')).filter(isReady)
  for (const target of copyTargets(nodes, [holder.nodeId], content.group).slice(0, MAX_TARGETS)) {
    try {
      return await content.load(deps, target.id, exportFrom(deps, holder, signal), signal)
    } catch (error) {
      deps.log.warn('failed to copy project files', { node: target.id, error: messageOf(error) })
    }
  }
}
