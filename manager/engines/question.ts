import { queryStream } from '../dispatcher/query.ts'
import { make } from '../../proto/codec.ts'
import { NodeState, type StreamFrame, v1 } from '../../proto/index.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import { StatusError, codeFromGrpc } from '../../runtime/errors.ts'
import { newId } from '../../runtime/random.ts'
import type { Store } from '../state/store/types.ts'
import type { RelayDeps } from './relay.ts'

const ANSWER_MS = 2_000
const MAX_ANSWER_BYTES = 4 * 1024 * 1024

/**
 * Sends a short request to a node's engine and reads the answer.
 * @param path of the engine's API, without a version
 * @returns the parsed body; undefined for any status but 200
 * @throws StatusError Unavailable when the node is not connected, DeadlineExceeded when it is
 * silent
 */
export function askEngineOf(
  deps: RelayDeps,
  nodeId: string,
  path: string,
  limitMs = ANSWER_MS,
): Promise<unknown> {
  const engine = make(v1.EngineCall, { method: 'GET', path })
  return queryStream(deps.clock, {
    what: 'the engine’s answer',
    limitMs,
    open: async () => deps.openStream(nodeId, { id: newId(deps.random), kind: 'engine', engine }),
    read: readJson,
  })
}

/**
 * A node's answer to GET /images/{name}/json; `json` is undefined without an image or an answer.
 */
export interface Found {
  readonly nodeId: string
  readonly json: unknown
}

/**
 * Asks the engines of all nodes that are up for an image, by its name or id.
 * @param options.but a node that is not asked
 * @param options.limitMs for each answer
 */
export function askAllFor(
  deps: RelayDeps & { readonly store: Store },
  image: string,
  { but = '', limitMs }: { readonly but?: string; readonly limitMs?: number } = {},
): Promise<readonly Found[]> {
  const nodes = deps.store
    .view(tx => tx.list('node'))
    .filter(({ id, status }) => id !== but && status?.state === NodeState.NODE_READY)
  return Promise.all(
    nodes.map(async ({ id: nodeId }) => ({
      nodeId,
      json: await askEngineOf(deps, nodeId, `/images/${image}/json`, limitMs).catch(
        () => undefined,
      ),
    })),
  )
}

function readJson(stream: Duplex<StreamFrame, StreamFrame>): Promise<unknown> {
  const chunks: Uint8Array[] = []
  let size = 0
  let status = 0
  return new Promise((resolve, reject) => {
    stream.onMessage(frame => {
      if (frame.error !== '')
        return reject(new StatusError(codeFromGrpc(frame.errorCode), frame.error))
      status ||= frame.httpStatus
      size += frame.data.length
      if (size > MAX_ANSWER_BYTES)
        stream.end(new StatusError('ResourceExhausted', `an answer over ${MAX_ANSWER_BYTES} bytes`))
      else chunks.push(frame.data)
      if (!frame.end) return
      resolve(status === 200 ? JSON.parse(Buffer.concat(chunks).toString('utf8')) : undefined)
      // Only after resolve(), because ending the stream calls onEnd() at once.
      stream.end()
    })
    stream.onEnd(error =>
      reject(error ?? new StatusError('Unavailable', 'the node ended the answer before its end')),
    )
  })
}
