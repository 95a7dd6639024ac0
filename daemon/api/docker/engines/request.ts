// Sends requests to the engine of one node or of all nodes, each with a timeout, and parses the
// responses.
import { tryParseJson } from '../../../../runtime/json.ts'
import type { Node } from '../../../../proto/index.ts'
import { yieldToEventLoop } from '../../../../runtime/clock.ts'
import { StatusError, messageOf } from '../../../../runtime/errors.ts'
import {
  translateRequestPath,
  toApiVersion,
  atLeast,
} from '../../../../services/docker/api-compat.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { isConnected } from '../../../../services/node/node.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { type EngineHttpRequest, readResponseText } from '../../../engine/http.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { versionFor } from '../wire/versions.ts'

/**
 * Default timeout for a node's response. Nodes that time out are omitted from the result and
 * reported as unresponsive.
 */
export const NODE_LIMIT_MS = 3_000
/** Responses longer than this many characters are parsed in a separate turn of the event loop. */
const LARGE_RESPONSE = 8 * 1024

export interface NodeResponse {
  readonly node: Node
  readonly status: number
  /** The parsed body; undefined when it is not JSON. */
  readonly json: unknown
  readonly headers: Readonly<Record<string, string>>
}

export interface UnresponsiveNode {
  readonly node: Node
  readonly reason: string
}

/** The client on whose behalf a request is sent to an engine. */
export type EngineRequestContext = Pick<DockerApiCall, 'signal' | 'version'>

export interface EngineRequestOptions
  extends Partial<Pick<EngineHttpRequest, 'body' | 'headers' | 'method'>> {
  /** A body that is sent as JSON. */
  readonly json?: unknown
  readonly limitMs?: number
}

export const JSON_TYPE = { 'content-type': 'application/json' } as const

export const isUp = isConnected

/**
 * Prefixes a path with the client's API version, or with the nearest version that the node's engine
 * supports.
 * @param path the path and query string
 * @throws StatusError InvalidArgument if the path contains `..`
 */
export function pathAt(node: Node, version: string, path: string): string {
  // Prevent path traversal through a user-supplied name.
  if (/(?:^|\/)\.{1,2}(?:\/|$)|[\s#\\]/.test(path.split('?')[0] ?? ''))
    throw new StatusError('InvalidArgument', `invalid name in the path ${path.slice(0, 100)}`)
  const negotiated = versionFor(node.description?.engine, version)
  const isRaised = !atLeast(version, negotiated)
  return `/v${negotiated}${isRaised ? translateRequestPath(path, version) : path}`
}

export function withQuery(path: string, query: URLSearchParams): string {
  return query.size === 0 ? path : `${path}?${query.toString()}`
}

/**
 * Sends a request to a node's engine and reads the response.
 * @param path the path and query string
 * @throws StatusError Unavailable if the node is unreachable, DeadlineExceeded if it does not
 * respond in time
 */
export async function requestNode(
  { engines, clock }: Backend,
  { version, signal }: EngineRequestContext,
  node: Node,
  path: string,
  { limitMs = NODE_LIMIT_MS, method = 'GET', json: value, ...rest }: EngineRequestOptions = {},
): Promise<NodeResponse> {
  const request = {
    method,
    path: path.startsWith('/_skein/') ? path : pathAt(node, version, path),
    headers: {},
    ...rest,
    ...(value !== undefined && { headers: JSON_TYPE, body: Buffer.from(JSON.stringify(value)) }),
  }
  const limit = new AbortController()
  const cancel = clock.after(limitMs, () => limit.abort())
  const both = AbortSignal.any([signal, limit.signal])
  try {
    const { status, headers, output } = await engines.call(node.id, request, both)
    const text = await readResponseText(output)
    // Yield to the event loop, because many nodes may respond at the same time.
    if (text.length > LARGE_RESPONSE) await yieldToEventLoop(clock)
    const parsed = tryParseJson(text)
    const isFormed = method === 'GET' && status === 200
    const json = isFormed ? toApiVersion(parsed, path, version) : parsed
    return { node, status, json, headers }
  } catch (error) {
    if (!limit.signal.aborted || signal.aborted) throw error
    const message = `node ${nodeName(node)} did not respond within ${limitMs / 1_000} s`
    throw new StatusError('DeadlineExceeded', message, { cause: error })
  } finally {
    cancel()
    limit.abort()
  }
}

/**
 * Reads an object from an engine. Returns undefined if the engine returns an error or does not
 * respond.
 */
export async function tryRead(
  ...request: Parameters<typeof requestNode>
): Promise<Json | undefined> {
  const response = await requestNode(...request).catch(() => undefined)
  return response?.status === 200 ? (response.json as Json) : undefined
}

/**
 * Sends a request to every node that is up. `silent` lists the nodes that are down or unresponsive.
 */
export function requestAllNodes(
  backend: Backend,
  sender: EngineRequestContext,
  path: string,
  options?: EngineRequestOptions,
): Promise<NodeResponses> {
  return onEach(backend, node => requestNode(backend, sender, node, path, options))
}

/** Returns the responses of the engines that have the object at `path`. */
export async function findOnNodes(
  backend: Backend,
  sender: EngineRequestContext,
  path: string,
  options?: EngineRequestOptions,
): Promise<readonly NodeResponse[]> {
  const { responses } = await requestAllNodes(backend, sender, path, options)
  return responses.filter(({ status }) => status === 200)
}

export interface NodeResponses {
  readonly responses: readonly NodeResponse[]
  readonly silent: readonly UnresponsiveNode[]
}

/** Like requestAllNodes(), with a separate request for each node. */
export async function onEach(
  backend: Backend,
  send: (node: Node) => Promise<NodeResponse>,
): Promise<NodeResponses> {
  const { nodes } = await backend.control.listNodes({})
  const responses: NodeResponse[] = []
  const unresponsive: UnresponsiveNode[] = []
  await Promise.all(
    nodes.map(async node => {
      if (!isUp(node)) {
        unresponsive.push({ node, reason: `node ${nodeName(node)} is down` })
        return
      }
      try {
        responses.push(await send(node))
      } catch (error) {
        unresponsive.push({ node, reason: withNodeName(node, messageOf(error)) })
      }
    }),
  )
  const byName = (a: { readonly node: Node }, b: { readonly node: Node }): number =>
    nodeName(a.node) < nodeName(b.node) ? -1 : 1
  return { responses: responses.toSorted(byName), silent: unresponsive.toSorted(byName) }
}

const withNodeName = (node: Node, message: string): string =>
  message.includes(nodeName(node)) ? message : `node ${nodeName(node)}: ${message}`

/**
 * Treats nodes that returned an error as unresponsive, so that one failing engine does not hide the
 * other results.
 * @throws StatusError with the engine's message if every engine returned an error, for example for
 * an invalid filter
 */
export function withoutErrors({ responses, silent: unresponsive }: NodeResponses): NodeResponses {
  const failed = responses.filter(({ status }) => status !== 200)
  const [first] = failed
  if (first && failed.length === responses.length) throw errorOfResponse(first)
  const reasons = failed.map(response => ({
    node: response.node,
    reason: withNodeName(response.node, errorOfResponse(response).message),
  }))
  return {
    responses: responses.filter(({ status }) => status === 200),
    silent: [...unresponsive, ...reasons],
  }
}

/** Removes duplicates, so that an image stored on several nodes is listed once. */
export function distinct<T>(reported: readonly T[]): readonly T[] {
  return [...new Map(reported.map(each => [JSON.stringify(each), each])).values()]
}

/** Converts an engine's error response to a StatusError with the engine's message. */
export function errorOfResponse({
  status,
  json,
}: Pick<NodeResponse, 'json' | 'status'>): StatusError {
  const reported = (json as { message?: unknown } | undefined)?.message
  const message = typeof reported === 'string' ? reported : `Docker Engine returned HTTP ${status}`
  const codes = { 400: 'InvalidArgument', 404: 'NotFound', 409: 'AlreadyExists' } as const
  return new StatusError(codes[status as keyof typeof codes] ?? 'Unknown', message)
}

/** Builds a warning header that lists the nodes missing from the response. */
export function unresponsiveHeader(
  unresponsive: readonly UnresponsiveNode[],
): Readonly<Record<string, string>> {
  if (unresponsive.length === 0) return {}
  const text = unresponsive.map(({ reason }) => reason).join('; ')
  return { 'Skein-Warning': text.replace(/[^\x20-\x7e]/g, '?').slice(0, 1_000) }
}
