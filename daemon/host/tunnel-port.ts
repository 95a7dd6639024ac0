// Tests the path to a joining host's WireGuard port. WireGuard never responds to a stranger, so the
// host echoes a nonce on that port until it has joined, and the leader sends the nonce.
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { WIREGUARD_PORT } from '../../services/net/reserved-ports.ts'

const ATTEMPTS = 40
const PAUSE_MS = 100

/**
 * Returns each datagram that consists of the nonce to its sender, until the result is disposed.
 * @throws if the port cannot be bound
 */
export async function echoOnTunnelPort(
  address: string,
  nonce: string,
  port = WIREGUARD_PORT,
): Promise<AsyncDisposable> {
  const socket = await bind(port, address)
  socket.on('message', (message, sender) => {
    if (message.toString() === nonce && sender.port > 0)
      socket.send(message, sender.port, sender.address)
  })
  return socket
}

/** Whether the host at `address` echoes the nonce within four seconds. */
export async function probeTunnelPort(
  clock: Clock,
  address: string,
  nonce: string,
  port = WIREGUARD_PORT,
): Promise<boolean> {
  // Sending from the same port tests this host's firewall too. If its tunnel has the port, other
  // nodes already use it.
  await using socket = await bind(port).catch(() => bind(0))
  let isEchoed = false
  socket.on('message', message => (isEchoed ||= message.toString() === nonce))
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    socket.send(nonce, port, address)
    await sleep(clock, PAUSE_MS)
    if (isEchoed) return true
  }
  return false
}

async function bind(port: number, address?: string): Promise<Socket> {
  // A failed send is the same as a lost datagram.
  const socket = createSocket('udp4').on('error', () => undefined)
  try {
    await once(socket.bind(port, address), 'listening')
    return socket
  } catch (error) {
    socket.close()
    throw error
  }
}
