// The program that serves DNS while the daemon is away. It prints a line once it is listening.
// @see docs/design/network.md#standby
import { existsSync } from 'node:fs'
import { Registry } from 'prom-client'
import { Forwarder } from '../../agent/network/dns/forward.ts'
import { SavedNames } from '../../agent/network/dns/saved-names.ts'
import { DnsServer } from '../../agent/network/dns/server.ts'
import { listenTcp, listenUdp, systemDnsSockets } from '../../agent/network/dns/sockets.ts'
import { Storage } from '../../agent/storage.ts'
import { TableJournal } from '../../agent/tables/journal.ts'
import { sleep, systemClock as clock } from '../../runtime/clock.ts'
import { systemFs as fs } from '../../runtime/fs.ts'
import { silentLog as log } from '../../runtime/log.ts'
import { systemRandom as random } from '../../runtime/random.ts'
import { ResourcePool } from '../../runtime/resources.ts'
import { isOlderDaemonLock } from '../../services/model/released-messages.ts'
import { DNS_PORT } from '../../services/net/reserved-ports.ts'
import { STANDBY_NAME, type StandbyOrder } from './order.ts'

const CHECK_MS = 200
const REBIND_MS = 10
/** No script runs when an npm package or a container is removed. An upgrade takes less time. */
const UNINSTALLED_MS = 600_000

const fail = (): never => process.exit(1)

async function main(): Promise<void> {
  const order = JSON.parse(process.env['ORDER'] ?? '') as StandbyOrder
  process.title = STANDBY_NAME
  const registry = new Registry()
  const names = await loadNames(order, registry)
  if (!(await isWanted(order))) return
  const bound = await Promise.allSettled(
    names.gateways.map(async address => {
      await listenUdp(address, DNS_PORT, names.handle, fail)
      serveTcp(address, names, registry).catch(fail)
    }),
  )
  if (bound.every(({ status }) => status === 'rejected')) fail()
  // The pipe has no reader if the daemon was killed.
  process.stdout.on('error', () => undefined).write('\n')
  let installedMs = clock.monotonic()
  while ((await isWanted(order)) && clock.monotonic() - installedMs < UNINSTALLED_MS) {
    await sleep(clock, CHECK_MS)
    if (existsSync(order.program)) installedMs = clock.monotonic()
  }
}

async function loadNames(order: StandbyOrder, registry: Registry): Promise<SavedNames> {
  const deps = { clock, random, log, fs, registry, sockets: systemDnsSockets(clock, registry) }
  const storage = new Storage({ fs, log, dir: order.stateDir })
  const { networks } = await new TableJournal({ ...deps, storage }).load()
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

async function isWanted({ pidFile, lockFile, stateDir }: StandbyOrder): Promise<boolean> {
  const read = async (path: string): Promise<string> =>
    new TextDecoder().decode(await fs.read(path))
  return (
    existsSync(stateDir) &&
    Number(await read(pidFile)) === process.pid &&
    !isOlderDaemonLock(await read(lockFile))
  )
}

main().then(() => process.exit(0), fail)
