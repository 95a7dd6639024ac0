// The program that serves DNS and avoids lost nodes while the daemon is away. It prints a line once
// it is listening.
// @see docs/design/network.md#standby
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { Registry } from 'prom-client'
import { Forwarder } from '../../agent/network/dns/forward.ts'
import { SavedNames } from '../../agent/network/dns/saved-names.ts'
import { DnsServer } from '../../agent/network/dns/server.ts'
import { listenTcp, listenUdp, systemDnsSockets } from '../../agent/network/dns/sockets.ts'
import { KernelProber } from '../../agent/network/paths/prober.ts'
import { SavedBalancers } from '../../agent/network/paths/saved-balancers.ts'
import { systemSendSyn } from '../../agent/network/paths/stranded.ts'
import { HaproxyConnection } from '../../agent/proxy/haproxy/socket/connection.ts'
import { systemHaproxySockets } from '../../agent/proxy/haproxy/socket/sockets.ts'
import { steerCommands } from '../../agent/proxy/haproxy/steer.ts'
import { CONFIG_FILE, RUNTIME_SOCKET } from '../../agent/proxy/haproxy/types.ts'
import { Storage } from '../../agent/storage.ts'
import { TableJournal } from '../../agent/tables/journal.ts'
import type { AgentEndpointTables } from '../../agent/tables/tables.ts'
import { hostCommands as commands } from '../../agent/tools/commands.ts'
import { systemKernelFiles } from '../../runtime/kernel-files.ts'
import { sleep, systemClock as clock } from '../../runtime/clock.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { systemFs as fs } from '../../runtime/fs.ts'
import { silentLog as log } from '../../runtime/log.ts'
import { systemRandom as random } from '../../runtime/random.ts'
import { ResourcePool } from '../../runtime/resources.ts'
import { DNS_PORT } from '../../services/net/reserved-ports.ts'
import {
  isHelperWanted,
  STANDBY_NAME,
  type StandbyOrder,
  untilDismissed,
} from '../process/helper-order.ts'

const REBIND_MS = 10

const fail = (): never => process.exit(1)

async function main(): Promise<void> {
  const order = JSON.parse(process.env['ORDER'] ?? '') as StandbyOrder
  process.title = STANDBY_NAME
  const registry = new Registry()
  const storage = new Storage({ fs, log, dir: order.stateDir })
  const tables = await new TableJournal({ clock, random, log, storage }).load()
  const names = namesOf(order, tables, registry)
  if (!(await isHelperWanted(order))) return
  const bound = await Promise.allSettled(
    names.gateways.map(async address => {
      await listenUdp(address, DNS_PORT, names.handle, fail)
      serveTcp(address, names, registry).catch(fail)
    }),
  )
  if (bound.length > 0 && bound.every(({ status }) => status === 'rejected')) fail()
  // The pipe has no reader if the daemon was killed.
  process.stdout.on('error', () => undefined).write('\n')
  balancersOf(order, tables).start()
  await untilDismissed(order)
}

function balancersOf(
  { nodeId, proxyDir }: StandbyOrder,
  tables: AgentEndpointTables,
): SavedBalancers {
  return new SavedBalancers({
    clock,
    random,
    log,
    commands,
    nodeId,
    tables,
    prober: new KernelProber({ clock, commands, files: systemKernelFiles }),
    sendSyn: systemSendSyn,
    hostAddresses: () =>
      Object.values(networkInterfaces())
        .flat()
        .flatMap(each => (each?.family === 'IPv4' ? each.address : [])),
    async steerProxy(endpoints) {
      const config = decodeUtf8(await fs.read(join(proxyDir, CONFIG_FILE)))
      const changes = steerCommands(config, endpoints)
      if (changes.length === 0) return
      const deps = { clock, sockets: systemHaproxySockets }
      await HaproxyConnection.use(deps, join(proxyDir, RUNTIME_SOCKET), it => it.send(changes))
    },
  })
}

function namesOf(
  order: StandbyOrder,
  { networks }: AgentEndpointTables,
  registry: Registry,
): SavedNames {
  const deps = { clock, random, log, fs, registry, sockets: systemDnsSockets(clock, registry) }
  const forwarder = new Forwarder({ ...deps, own: () => new Set(names.gateways) })
  const server = new DnsServer({ ...deps, forwarder, metrics: { query() {}, malformed() {} } })
  const names: SavedNames = new SavedNames(server, random, order.nodeId, networks.values())
  return names
}

/** Binds the TCP port as soon as the daemon has closed it. */
async function serveTcp(address: string, names: SavedNames, registry: Registry): Promise<void> {
  const deps = { clock, pool: new ResourcePool(registry, 'dns_connections') }
  for (let waitMs = REBIND_MS; ; waitMs += REBIND_MS) {
    if (await listenTcp(deps, address, DNS_PORT, names.handle, fail).catch(() => undefined)) return
    await sleep(clock, waitMs)
  }
}

main().then(() => process.exit(0), fail)
