// A stream uses the same connection as its node's session. If that connection is lost without a
// reset (after a partition or an address change), the stream receives no further data and is never
// notified that it has closed.
import type { Node, StreamRequest } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { DispatcherFrameStream } from './streams.ts'

/**
 * Tracks the streams that agents have opened to this leader and closes those whose connection may
 * be dead.
 */
export class OpenStreams {
  /**
   * The open streams, by node ID. Each stream maps to a flag that indicates whether its reader can
   * resume it without losing data.
   */
  readonly #byNode = new Map<string, Map<DispatcherFrameStream, boolean>>()

  add(nodeId: string, request: StreamRequest, stream: DispatcherFrameStream): void {
    const streams = this.#byNode.getOrInsertComputed(nodeId, () => new Map())
    streams.set(stream, request.kind === 'logs' && request.logs.follow)
    stream.onEnd(() => {
      streams.delete(stream)
      if (streams.size === 0) this.#byNode.delete(nodeId)
    })
  }

  /**
   * Closes the streams that can be resumed over the node's next session. Other streams, such as an
   * `exec` or a build, stay open because their connection often outlives the session.
   */
  sessionEnded(nodeId: string): void {
    for (const [stream, isResumed] of this.#byNode.get(nodeId) ?? [])
      if (isResumed) stream.end(new StatusError('Unavailable', 'the node’s session was closed'))
  }

  /** Closes all streams of a node that was removed or has connected from another address. */
  nodeChanged(before: Node, after: Node | undefined): void {
    if (after && hostOf(before) === hostOf(after)) return
    const name = nodeName(before)
    const what = after ? 'changed its address' : 'was removed from the cluster'
    for (const stream of this.#byNode.get(before.id)?.keys() ?? [])
      stream.end(new StatusError('Unavailable', `node ${name} ${what}`))
  }
}

const hostOf = ({ status }: Node): string => (status?.address ?? '').replace(/:\d+$/, '')
