// A TCP relay on loopback that delays each direction, and notices when the traffic stops.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

export interface SlowLink {
  readonly port: number
  /** The time since the last byte arrived from either side. */
  idleMs(): number
  close(): void
}

export async function openSlowLink(targetPort: number, roundTripMs: number): Promise<SlowLink> {
  let lastMs = performance.now()
  const forward = (from: Socket, to: Socket): void => {
    from.setNoDelay().on('error', () => {})
    from.on('close', () => to.destroy())
    from.on('data', (chunk: Buffer) => {
      lastMs = performance.now()
      setTimeout(() => to.write(chunk), roundTripMs / 2)
    })
  }
  const server = createServer(client => {
    const target = connect(targetPort, '127.0.0.1')
    forward(client, target)
    forward(target, client)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    idleMs: () => performance.now() - lastMs,
    close: () => void server.close(),
  }
}
