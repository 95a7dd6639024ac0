// Responds to the leader's engine requests on a node of the in-memory world.
import { make } from '../../../../proto/codec.ts'
import { type StreamFrame, v1 } from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import type { World } from '../../world.ts'

type Respond = (path: string) => { json?: unknown; headers?: Record<string, string> } | undefined

export function serveEngine(w: World, nodeId: string, respond: Respond): void {
  const agent = w.agent(nodeId)
  const other = agent.onStream
  agent.onStream = request => {
    if (request.kind !== 'engine') return other?.(request)
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const frame = make(v1.StreamFrame, { streamId: request.id })
    w.dispatcher.attachStream({ nodeId }, frame, theirs)
    const response = respond(decodeURIComponent(request.engine.path))
    w.clock.after(1, () => {
      ours.send({
        ...frame,
        httpStatus: response ? 200 : 404,
        httpHeaders: response?.headers ?? {},
      })
      ours.send({ ...frame, data: Buffer.from(JSON.stringify(response?.json ?? null)), end: true })
    })
  }
}
