import type {
  NetworkQuestion,
  ProxyQuestion,
  StreamFrame,
  UsageQuestion,
} from '../../proto/index.ts'
import { frameError } from '../../proto/status.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { type Random, newId } from '../../runtime/random.ts'
import { queryStream } from './dispatcher/query.ts'
import type { OpenStream, DispatcherFrameStream } from './dispatcher/streams.ts'

/**
 * This timeout is shorter than the client's call timeout, so that the client receives an error that
 * identifies the unresponsive node.
 */
const RESPONSE_TIMEOUT_MS = 8_000

export interface NodeQueryDeps {
  readonly clock: Clock
  readonly random: Random
  /** Opens a stream to a node. Undefined if this manager cannot send requests to nodes. */
  readonly openStream?: OpenStream
}

type NodeQuery =
  | { readonly kind: 'proxy'; readonly proxy: ProxyQuestion }
  | { readonly kind: 'network'; readonly network: NetworkQuestion }
  | { readonly kind: 'usage'; readonly usage: UsageQuestion }

/**
 * Queries a node about its networks, its resource usage, or what its proxy has in force.
 * @throws StatusError the node's own error; Unavailable if the node has no session;
 * DeadlineExceeded if it does not respond
 */
export function queryNode<Kind extends NodeQuery['kind']>(
  deps: NodeQueryDeps,
  nodeId: string,
  query: NodeQuery & { readonly kind: Kind },
): Promise<NonNullable<StreamFrame[Kind]>> {
  return queryStream(deps.clock, {
    what: 'the node’s response',
    limitMs: RESPONSE_TIMEOUT_MS,
    async open() {
      if (deps.openStream === undefined)
        throw new StatusError(
          'Unimplemented',
          'this manager cannot query nodes because it has no agent sessions',
        )
      return deps.openStream(nodeId, { id: newId(deps.random), ...query })
    },
    read: stream => readResponse<Kind>(stream, query.kind),
  })
}

function readResponse<Kind extends NodeQuery['kind']>(
  stream: DispatcherFrameStream,
  kind: Kind,
): Promise<NonNullable<StreamFrame[Kind]>> {
  return new Promise((resolve, reject) => {
    stream.onMessage(frame => {
      const response = frame[kind]
      if (frame.error !== '') reject(frameError(frame))
      else if (response) resolve(response)
      if (frame.end) stream.end()
    })
    stream.onEnd(error =>
      reject(
        error ??
          new StatusError('Unavailable', 'the node closed the stream without sending a response'),
      ),
    )
  })
}
