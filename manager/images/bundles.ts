import type { TransferBody } from '../../proto/frame-transfer.ts'
import type { ServiceSpec } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { tryParseJson } from '../../runtime/json.ts'
import { readBody } from '../../runtime/read-body.ts'
import {
  BUNDLES_ROUTE,
  type ListedBundle,
  bundleKey,
  parseBundleKey,
} from '../../services/project/bundle-transfer.ts'
import { bundlesOf } from '../../services/project/bundle.ts'
import { ownerOf } from '../state/owner.ts'
import { isLive } from '../nodes/dispatcher/assignments.ts'
import { queryEngine } from '../nodes/engines/engine-query.ts'
import {
  CONTENT_QUERY_MS,
  type ContentDeps,
  type ContentHolder,
  type StoredContent,
  callNode,
  exportFrom,
  findHolders,
} from './content.ts'

const MAX_RESPONSE_BYTES = 256 * 1024

export function bundleContent(stack: string, hash: string): StoredContent {
  const key = bundleKey(stack, hash)
  return {
    kind: 'bundle',
    key,
    label: `project files ${hash.slice(0, 12)} of stack ${stack}`,
    group: stack,
    async locate(deps, nodeId) {
      const listed = await listBundles(deps, nodeId, stack)
      return listed.some(each => each.key === key && each.isComplete)
        ? BUNDLES_ROUTE + key
        : undefined
    },
    async load(deps, nodeId, body, signal) {
      const missing = await addToBundle(deps, nodeId, key, body, signal)
      if (missing.length > 0) throw new StatusError('DataLoss', 'the copy is incomplete')
    },
  }
}

/**
 * Gives a stack the bundles that its specs mount, from another stack that has them. Each is copied
 * within one node, and the `content-copies` loop adds the spare copy.
 * @throws StatusError FailedPrecondition if no ready node has one of them
 */
export async function copyBundles(
  deps: ContentDeps,
  { from, to }: { readonly from: string; readonly to: string },
  specs: readonly ServiceSpec[],
  signal: AbortSignal,
): Promise<void> {
  for (const hash of new Set(specs.flatMap(({ task }) => bundlesOf(task?.container)))) {
    const original = bundleContent(from, hash)
    const [holder] = await findHolders(deps, original, found => found.length > 0)
    if (!holder) throw new StatusError('FailedPrecondition', unavailableText(original))
    const body = exportFrom(deps, holder, signal)
    await bundleContent(to, hash).load(deps, holder.nodeId, body, signal)
  }
}

/** Lists a node's bundles of one stack, or of all stacks if `stack` is empty. */
export async function listBundles(
  deps: ContentDeps,
  nodeId: string,
  stack: string,
  limitMs = CONTENT_QUERY_MS,
): Promise<readonly ListedBundle[]> {
  return requireList(await queryEngine(deps, nodeId, BUNDLES_ROUTE + stack, limitMs))
}

/** @returns the positions of the chunks that the node still lacks */
export async function addToBundle(
  deps: ContentDeps,
  nodeId: string,
  key: string,
  body: TransferBody,
  signal: AbortSignal,
): Promise<readonly number[]> {
  const response = callNode(
    deps,
    nodeId,
    { method: 'POST', path: BUNDLES_ROUTE + key, body },
    signal,
  )
  return requireList(tryParseJson(String(await readBody(response, MAX_RESPONSE_BYTES))))
}

export async function removeBundle(
  deps: ContentDeps,
  nodeId: string,
  key: string,
  signal: AbortSignal,
): Promise<void> {
  const call = { method: 'DELETE', path: BUNDLES_ROUTE + key }
  await readBody(callNode(deps, nodeId, call, signal), MAX_RESPONSE_BYTES)
}

/**
 * Finds the source for a bundle that a node has requested.
 * @throws StatusError PermissionDenied unless a task of the bundle's stack mounts it on that node;
 * NotFound if no ready node has it
 */
export async function locateBundle(
  deps: ContentDeps,
  key: string,
  nodeId: string,
): Promise<ContentHolder> {
  const { stack, hash } = parseBundleKey(key)
  const content = bundleContent(stack, hash)
  const isMounted = deps.store.view(tx =>
    tx
      .tasksOnNode(nodeId)
      .filter(task => isLive(task) && bundlesOf(task.spec?.container).includes(hash))
      .some(task => ownerOf(tx, 'task', task) === stack),
  )
  if (!isMounted)
    throw new StatusError('PermissionDenied', `no task on node ${nodeId} mounts ${content.label}`)
  const [holder] = await findHolders(deps, content, found => found.length > 0)
  if (holder) return holder
  throw new StatusError('NotFound', unavailableText(content))
}

export function unavailableText({ label }: StoredContent): string {
  return `no ready node has ${label}; start a node that has a copy, or deploy again from the project directory`
}

function requireList<T>(json: unknown): readonly T[] {
  if (Array.isArray(json)) return json as T[]
  throw new StatusError('Unavailable', 'the node sent an invalid response about project files')
}
