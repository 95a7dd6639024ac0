// The remote side of an SSH connection. See protocol.ts.
import { type ServerHttp2Stream, constants, createServer } from 'node:http2'
import { connect } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import { joinStreams } from '../../runtime/join-streams.ts'
import { dockerSocket } from '../docker-api.ts'
import { probe } from '../local-socket.ts'
import { READY, type TunnelSocket, WINDOW_BYTES } from './protocol.ts'

/** A limit on the connections of one command. */
const MAX_STREAMS = 1_024

/**
 * Relays connections to the daemon's sockets until the input ends.
 * @param control path of the daemon's control socket
 * @throws Failure if the daemon is unreachable
 */
export async function dialStdio(control: string, input: Readable, output: Writable): Promise<void> {
  await probe(control)
  const paths = new Map<string | undefined, string>(
    Object.entries({ control, docker: dockerSocket(control) } satisfies Record<
      TunnelSocket,
      string
    >),
  )
  const server = createServer({
    settings: { initialWindowSize: WINDOW_BYTES, maxConcurrentStreams: MAX_STREAMS },
    maxSessionMemory: 256,
  })
  server.on('stream', (stream: ServerHttp2Stream, headers) =>
    relay(stream, paths.get(headers[':authority'])),
  )
  const closed = new Promise(resolve =>
    server.once('session', session => {
      session.setLocalWindowSize(WINDOW_BYTES)
      session.once('close', resolve)
      input.once('end', () => session.destroy())
    }),
  )
  output.write(READY)
  server.emit('connection', joinStreams(input, output))
  await closed
}

function relay(stream: ServerHttp2Stream, path: string | undefined): void {
  // An error is followed by the close event.
  stream.on('error', () => undefined)
  if (path === undefined) return stream.close(constants.NGHTTP2_REFUSED_STREAM)
  // A client closes its side at the end of a container's input, and then continues to read.
  const socket = connect({ path, allowHalfOpen: true })
  stream.respond({ ':status': 200 })
  stream.once('close', () => socket.destroy())
  // A write fails once the daemon has closed the socket. Its response must still be delivered.
  socket.on('error', () => stream.unpipe(socket).resume().end())
  stream.pipe(socket).pipe(stream)
}
