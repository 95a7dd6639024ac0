import { tryParseJson } from '../../../runtime/json.ts'
import { make } from '../../../proto/codec.ts'
import { type EngineCall, type Node, v1 } from '../../../proto/index.ts'
import { frameError } from '../../../proto/status.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import { queryStream } from '../dispatcher/query.ts'
import type { AgentStreamDeps, DispatcherFrameStream } from '../dispatcher/streams.ts'
import type { FoundImage } from '../../../services/docker/images/holders.ts'
import { isEngineUp } from '../../../services/node/node.ts'

const RESPONSE_TIMEOUT_MS = 2_000
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024

/**
 * Sends a short request to a node's engine and reads the response.
 * @param path the Engine API path, without a version prefix
 * @returns the parsed body, or undefined if the status is not 200
 * @throws StatusError Unavailable if the node is not connected; DeadlineExceeded if it does not
 * respond
 */
export async function queryEngine(
  deps: AgentStreamDeps,
  nodeId: string,
  path: string,
  limitMs = RESPONSE_TIMEOUT_MS,
): Promise<unknown> {
  const { status, json } = await requestEngine(deps, nodeId, { path, headers: {} }, limitMs)
  return status === 200 ? json : undefined
}

export interface EngineResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** The parsed response body, or undefined if the body is not JSON. */
  readonly json: unknown
}

/** Like queryEngine(), but accepts request headers and also returns the body of error responses. */
export function requestEngine(
  deps: AgentStreamDeps,
  nodeId: string,
  request: Pick<EngineCall, 'path' | 'headers'> & { readonly method?: string },
  limitMs: number,
): Promise<EngineResponse> {
  const engine = make(v1.EngineCall, { method: 'GET', ...request })
  return queryStream(deps.clock, {
    what: 'the engine’s response',
    limitMs,
    open: async () => deps.openStream(nodeId, { id: newId(deps.random), kind: 'engine', engine }),
    read: readJson,
  })
}

/** Returns the nodes whose engines can be queried. A node among them may have a full disk. */
export function nodesWithEngine(tx: ReadTx): readonly Node[] {
  return tx.list('node').filter(isEngineUp)
}

/**
 * Queries the engines of all nodes for an image, by name or ID. A result's `json` is
 * undefined if the node does not have the image or did not respond.
 * @param options.but a node to skip
 * @param options.limitMs the timeout for each node
 */
export function inspectImageOnAllNodes(
  deps: AgentStreamDeps & { readonly store: Pick<Store, 'view'> },
  image: string,
  { but = '', limitMs }: { readonly but?: string; readonly limitMs?: number } = {},
): Promise<readonly FoundImage[]> {
  const nodes = deps.store.view(nodesWithEngine).filter(({ id }) => id !== but)
  return Promise.all(
    nodes.map(async ({ id: nodeId }) => ({
      nodeId,
      json: await queryEngine(deps, nodeId, `/images/${image}/json`, limitMs).catch(
        () => undefined,
      ),
    })),
  )
}

function readJson(stream: DispatcherFrameStream): Promise<EngineResponse> {
  const chunks: Uint8Array[] = []
  let size = 0
  let status = 0
  let headers: EngineResponse['headers'] = {}
  return new Promise((resolve, reject) => {
    stream.onMessage(frame => {
      if (frame.error !== '') return reject(frameError(frame))
      if (status === 0) headers = frame.httpHeaders
      status ||= frame.httpStatus
      size += frame.data.length
      if (size > MAX_RESPONSE_BYTES)
        stream.end(
          new StatusError(
            'ResourceExhausted',
            `the engine’s response exceeds the limit of ${MAX_RESPONSE_BYTES} bytes`,
          ),
        )
      else chunks.push(frame.data)
      if (!frame.end) return
      resolve({ status, headers, json: tryParseJson(Buffer.concat(chunks).toString('utf8')) })
      // Close the stream only after resolve(), because closing it calls onEnd() synchronously.
      stream.end()
    })
    stream.onEnd(error =>
      reject(
        error ??
          new StatusError(
            'Unavailable',
            'the node closed the stream before the response was complete',
          ),
      ),
    )
  })
}
