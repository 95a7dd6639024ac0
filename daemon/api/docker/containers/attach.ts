// Implements `attach` over a raw stream or a WebSocket. The engine performs the WebSocket handshake
// and framing, so in both cases the bytes are forwarded without being parsed.
import { Writable } from 'node:stream'
import { StatusError } from '../../../../runtime/errors.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { forward, protocolOf } from '../engines/forward.ts'
import { type DockerRoute, route } from '../router.ts'
import { locateContainer } from './owner.ts'
import { atLeast } from '../../../../services/docker/api-compat.ts'
import { STDOUT, framed } from '../../../../services/docker/output-frames.ts'

/**
 * Before this API version, a WebSocket is always attached to the container's stdin, regardless of
 * the `stdin` parameter.
 */
const WEBSOCKET_STREAMS_API = '1.42'

export function attachRoutes(backend: Backend): readonly DockerRoute[] {
  return [
    route('POST', '/containers/{id+}/attach', call => attach(backend, call, 'attach')),
    route('GET', '/containers/{id+}/attach/ws', async call => {
      if (!call.isUpgrade || protocolOf(call) !== 'websocket')
        throw new StatusError('InvalidArgument', 'attach/ws requires a WebSocket handshake')
      return attach(backend, call, 'attach/ws')
    }),
  ]
}

/** Whether an attach request can write to the container, which requires the "exec" permission. */
export function attachesInput(call: DockerApiCall): boolean {
  const isWebSocket = call.method === 'GET'
  return call.flag('stdin') || (isWebSocket && !atLeast(call.version, WEBSOCKET_STREAMS_API))
}

async function attach(
  backend: Backend,
  call: DockerApiCall,
  action: string,
): Promise<HttpResponse> {
  const { node, id, task } = await locateContainer(backend, call, call.id)
  let response = await forward(backend, call, node, `/containers/${id}/${action}`)
  const marksEnd = task?.oneOffSource && !task.spec?.container?.tty && action === 'attach'
  if (marksEnd && 'stream' in response && response.input)
    response = { ...response, stream: withEndFrame(response.stream) }
  if (!('stream' in response) || !response.input || attachesInput(call)) return response
  // Discard the client's input. Otherwise, an engine whose API version is older than the client's
  // would accept input that the client is not authorized to send.
  return { ...response, input: discarding(response.input) }
}

/**
 * Appends an empty frame to complete output. Without it, a client cannot tell the end of the output
 * from a broken connection.
 */
async function* withEndFrame(stream: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* stream
  yield framed(STDOUT, new Uint8Array())
}

/** Returns a stream that discards all data and forwards only end-of-stream to `target`. */
function discarding(target: Writable): Writable {
  const sink = new Writable({
    autoDestroy: false,
    write: (_chunk, _encoding, done) => done(),
    final: done => {
      target.end()
      done()
    },
  })
  target.on('error', error => sink.destroy(error))
  return sink.once('close', () => target.destroy())
}
