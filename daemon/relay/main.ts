// The program that relays published ports. It prints a line once the daemon can connect.
// @see docs/design/network.md#published-ports
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import pLimit from 'p-limit'
import { Registry } from 'prom-client'
import { Relay, type RelayResult } from '../../agent/network/ports/relay.ts'
import { systemPortSockets } from '../../agent/network/ports/sockets.ts'
import { systemClock as clock } from '../../runtime/clock.ts'
import { type HelperOrder, RELAY_NAME, untilDismissed } from '../process/helper-order.ts'
import { type PortRelayRequest, type PortRelayResponse, relaySocket } from './protocol.ts'

const counts = new Map<RelayResult, number>()
const relay = new Relay({
  clock,
  registry: new Registry(),
  sockets: systemPortSockets,
  relayed: result => counts.set(result, (counts.get(result) ?? 0) + 1),
})
const mutex = pLimit(1)
const daemons = new Set<Socket>()
let hasPorts = false

async function apply(line: string): Promise<PortRelayResponse> {
  const { bindings, ports, gone, limits } = JSON.parse(line) as PortRelayRequest
  hasPorts = bindings.length > 0
  relay.connections.limit = limits.connections
  relay.flows.limit = limits.flows
  relay.serve(ports)
  relay.gone(new Set(gone))
  const rejected = [...(await relay.bind(bindings))]
  const results = [...counts]
  counts.clear()
  const usage = { connections: relay.connections.inUse, flows: relay.flows.inUse }
  return { rejected, results, usage }
}

function serve(socket: Socket): void {
  const close = (): void => void socket.destroy()
  daemons.add(socket)
  socket.on('error', close).on('close', () => daemons.delete(socket))
  createInterface({ input: socket })
    .on('error', close)
    .on('line', line => {
      mutex(apply, line).then(response => socket.write(`${JSON.stringify(response)}\n`), close)
    })
}

async function main(): Promise<void> {
  const order = JSON.parse(process.env['ORDER'] ?? '') as HelperOrder
  const path = relaySocket(order.pidFile)
  process.title = RELAY_NAME
  process.umask(0o177)
  rmSync(path, { force: true })
  const server = createServer(serve).on('error', () => undefined)
  await once(server.listen(path), 'listening')
  process.stdout.on('error', () => undefined).write('\n')
  // The daemon connects immediately, or else its successor does.
  await once(server, 'connection')
  const isIdle = (): boolean => !hasPorts && relay.connections.inUse === 0
  while (daemons.size > 0) {
    for (const socket of daemons) await new Promise(closed => socket.once('close', closed))
    await untilDismissed(order, () => daemons.size > 0 || isIdle())
  }
}

main().then(
  () => process.exit(0),
  () => process.exit(1),
)
