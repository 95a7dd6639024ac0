import { connect, createServer } from 'node:net'
import type { Duplex } from 'node:stream'

/** The sockets that are needed to manage HAProxy. */
export interface HaproxySockets {
  /** Connects to a Unix socket. A failure is reported as an `error` event. */
  connect(path: string, readAheadBytes?: number): Duplex
  /** Whether another socket listens on a TCP port. The address defaults to all addresses. */
  isPortInUse(port: number, address: string | undefined): Promise<boolean>
}

export const systemHaproxySockets: HaproxySockets = {
  connect: (path, readableHighWaterMark) => {
    const options = { path, readableHighWaterMark }
    return connect(options)
  },

  isPortInUse: (port, host) =>
    new Promise(resolve => {
      const server = createServer(socket => socket.destroy())
      server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code === 'EADDRINUSE'))
      server.listen({ port, host }, () => server.close(() => resolve(false)))
    }),
}
