// Goal: IPv6 and PROXY protocol connections do not depend on the daemon, and the relay exits once
// it is not needed.
// Method: run the real relay on loopback. Each PortHolder stands for one run of the daemon.
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Registry } from 'prom-client'
import t from 'tap'
import { isRelayed } from '../../agent/network/plan/balance.ts'
import { PortHolder } from '../../agent/network/ports/hold.ts'
import { systemPortSockets } from '../../agent/network/ports/sockets.ts'
import { HelperProgram } from '../../daemon/process/helper.ts'
import { RELAY_NAME } from '../../daemon/process/helper-order.ts'
import { RelayProcess } from '../../daemon/relay/relay-process.ts'
import { ClientIp } from '../../proto/index.ts'
import { sleep, systemClock as clock } from '../../runtime/clock.ts'
import { firstWord, freePort, portOf, task } from '../agent/network/relay-fixture.ts'
import { bundleHelper } from './helper-bundles.ts'

const dir = mkdtempSync(join(tmpdir(), 'relay-'))
bundleHelper('relay/main.ts', join(dir, `${RELAY_NAME}.cjs`))
const config = { runDir: dir }
const program = new HelperProgram({ config, stateDir: dir, programDir: dir }, RELAY_NAME)
t.teardown(() => rmSync(dir, { recursive: true }))
const published = await freePort()
let passed = 0

function startDaemon(): PortHolder {
  const relayed = (_: string, count: number): void => void (passed += count)
  const relay = new RelayProcess({ clock, registry: new Registry(), relayed }, program)
  return new PortHolder(systemPortSockets, relay)
}

async function publish(holder: PortHolder, clientIp: ClientIp, target = 1): Promise<void> {
  const backends = [{ address: '127.0.0.2', target }]
  const ports = [{ protocol: 'tcp', published, hostIp: '', clientIp, backends } as const]
  holder.serve(ports.filter(isRelayed))
  for (const [, reason] of await holder.hold(ports)) throw new Error(reason)
}

async function open(host: string): Promise<Socket> {
  const client = connect({ host, port: published })
  await firstWord(client)
  return client
}

async function untilExited(): Promise<void> {
  while (program.runningPid()) await sleep(clock, 20)
}

t.test('connections outlive the daemon, and the next daemon controls them', async t => {
  const target = portOf(await task(t, '127.0.0.2', 0, socket => socket.pipe(socket)))
  const first = startDaemon()
  await publish(first, ClientIp.PROXY_PROTOCOL, target)
  const clients = [await open('::1')]
  await first.stop()
  clients.push(await open('::1'), await open('127.0.0.1'))
  const second = startDaemon()
  await publish(second, ClientIp.PROXY_PROTOCOL, target)
  for (const client of clients) {
    client.write('still open')
    t.equal(await firstWord(client), 'still open')
  }
  t.equal(passed, 3)
  const resets = Promise.all(clients.map(client => once(client, 'error')))
  second.gone(new Set(['127.0.0.2']))
  await publish(second, ClientIp.PROXY_PROTOCOL, target)
  await resets
  await second.hold([])
  await untilExited()
})

t.test('a port changes its mode, a killed relay returns, and an uninstall ends it', async t => {
  const holder = startDaemon()
  for (const mode of [ClientIp.PRESERVE, ClientIp.PROXY_PROTOCOL]) await publish(holder, mode)
  await publish(holder, ClientIp.PRESERVE)
  process.kill(program.runningPid() ?? NaN, 'SIGKILL')
  await untilExited()
  while (!program.runningPid()) {
    await publish(holder, ClientIp.PRESERVE)
    await sleep(clock, 20)
  }
  await holder.stop()
  // This server stands for the packet filter.
  await task(t, '127.0.0.1', published, socket => socket.end('over IPv4'))
  t.equal(await firstWord(connect({ host: '::1', port: published })), 'over IPv4')
  const pid = program.runningPid()
  rmSync(program.pidFile)
  while (existsSync(`/proc/${pid}`)) await sleep(clock, 20)
})
