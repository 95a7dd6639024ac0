// Runs one round of `npm run bench -- endpoints` in a separate network namespace, and prints the
// results as JSON.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import { Registry } from 'prom-client'
import { Forwarder } from '../../agent/network/dns/forward.ts'
import { DnsServer } from '../../agent/network/dns/server.ts'
import type { DnsSockets } from '../../agent/network/dns/sockets.ts'
import { IngressRecord } from '../../agent/network/ingress-record.ts'
import { Firewall } from '../../agent/network/nft/firewall.ts'
import { PortHolder } from '../../agent/network/ports/hold.ts'
import { NetworkMetrics } from '../../agent/network/metrics.ts'
import { NetworkPass } from '../../agent/network/pass.ts'
import { CommandOutputCache } from '../../agent/network/readings.ts'
import { Relay } from '../../agent/network/ports/relay.ts'
import { Repairs } from '../../agent/network/repairs.ts'
import { rowChanges } from '../../agent/tables/changes.ts'
import { persistentCommands } from '../../agent/tools/persistent-commands.ts'
import type { NetworkState } from '../../agent/network/types.ts'
import { Tunnel } from '../../agent/network/wireguard/tunnel.ts'
import { make } from '../../proto/codec.ts'
import { type EndpointEntry, EndpointState, type NetworkTable, v1 } from '../../proto/index.ts'
import { systemKernelFiles } from '../../runtime/kernel-files.ts'
import { systemClock } from '../../runtime/clock.ts'
import { MemoryFs } from '../../runtime/fs.ts'
import { silentLog } from '../../runtime/log.ts'
import { systemRandom } from '../../runtime/random.ts'
import { ipToNumber, numberToIp } from '../../services/net/ip.ts'
import { EngineModel } from '../agent/network/engine-model.ts'
import type { EndpointFigures } from './endpoints.ts'
import { median } from './report.ts'

const TASKS = 5_000
const SERVICES = 250
const NODES = 50
const CHANGES = 60
/** Length of a clock tick. The kernel reports the CPU time of exited processes in ticks. */
const TICK_MS = 10

const address = (base: string, n: number): string => numberToIp(ipToNumber(base) + n)
const nodes = Array.from({ length: NODES }, (_, i) => `n${i}`)
const table = make(v1.NetworkTable, {
  networkId: 'large',
  name: 'large',
  vni: 4097,
  subnet: '10.128.0.0/16',
  mtu: 1450,
  gateways: nodes.map((nodeId, i) => ({ nodeId, address: address('10.128.255.0', i) })),
  services: Array.from({ length: SERVICES }, (_, i) => {
    return { serviceId: `s${i}`, name: `s${i}`, virtualIp: address('10.128.250.0', i) }
  }),
  endpoints: Array.from({ length: TASKS }, (_, i) => ({
    taskId: `t${String(i).padStart(5, '0')}`,
    address: address('10.128.0.2', i),
    nodeId: nodes[i % NODES] ?? '',
    serviceId: `s${i % SERVICES}`,
    names: [`s${i % SERVICES}.${i}`],
    state: EndpointState.ENDPOINT_READY,
  })),
})
const peers = new Map(
  nodes.map((nodeId, i) => [
    nodeId,
    make(v1.NodePeer, { nodeId, address: address('192.0.2.1', i) }),
  ]),
)

/**
 * Returns the state after a delta from the managers has been applied. Unchanged rows keep their
 * object identity.
 */
function stateOf(revision: number, endpoints: readonly EndpointEntry[]): NetworkState {
  const changed: NetworkTable = { ...table, endpoints }
  const networks = new Map([[table.networkId, changed]])
  return { nodeId: 'n0', address: '192.0.2.1', revision, networks, peers }
}

const sockets: DnsSockets = {
  listen: async () => ({ close: async () => undefined }),
  exchange: () => Promise.reject(new Error('nobody is asked')),
}
// Freeze the clock so that full reconciliation passes run only on request.
const clock = { ...systemClock, monotonic: () => 0 }
const commands = new CommandOutputCache(persistentCommands(systemClock, systemKernelFiles))
const common = { clock, random: systemRandom, log: silentLog, sockets }
const metrics = new NetworkMetrics(new Registry())
const forwarder = new Forwarder({
  registry: new Registry(),
  ...common,
  fs: new MemoryFs(),
  own: () => new Set(),
})
const dns = new DnsServer({ ...common, forwarder, metrics })
const firewall = new Firewall(commands)
const pass = new NetworkPass({
  engineStamp: () => undefined,
  ...common,
  commands,
  engine: new EngineModel(),
  firewall,
  holder: new PortHolder(
    { hold: async () => undefined },
    new Relay({
      sockets: { hold: async () => undefined },
      registry: new Registry(),
      clock,
      relayed: () => undefined,
    }),
  ),
  dns,
  metrics,
  ingressRecord: new IngressRecord(new MemoryFs(), '/ingress'),
  repairs: new Repairs(clock),
  tunnel: new Tunnel(commands, { current: async () => '' }),
  nodeName: 'n0',
})

let last: NetworkState | undefined
async function timed(state: NetworkState): Promise<number> {
  const beganMs = performance.now()
  const rows = (of?: NetworkState) => of?.networks.get(table.networkId)?.endpoints ?? []
  const removed = rowChanges(rows(last), rows(state)).removed.map(({ address }) => address)
  firewall.gone(removed, state.revision)
  last = state
  dns.setTables(state.nodeId, state.networks.values())
  const { problems, programmed } = await pass.run(state)
  if (!programmed) throw new Error(problems.join('\n'))
  return performance.now() - beganMs
}

/** Returns the CPU time of this process and of the exited children that it has waited for. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? []
  return (user + system) / 1000 + (Number(fields[13]) + Number(fields[14])) * TICK_MS
}

for (const line of [
  'link add eth0 type veth peer name eth1',
  'addr add 192.0.2.1/24 dev eth0',
  'link set eth0 up',
])
  execFileSync('ip', line.split(' '))
const programmingMs = await timed(stateOf(1, table.endpoints))
const changes: number[] = []
const looks: number[] = []
let changeCpuMs = 0
for (let i = 0; i < CHANGES; i++) {
  const gone = table.endpoints.filter((_, at) => i % 2 === 1 || at !== 100 + i)
  // Run the periodic full reconciliation pass, whose duration is reported separately.
  if (i % 20 === 0) {
    pass.forceFullPass()
    looks.push(await timed(stateOf(i + 2, gone)))
    continue
  }
  const before = cpuMs()
  changes.push(await timed(stateOf(i + 2, gone)))
  await firewall.cut(i + 2)
  changeCpuMs += cpuMs() - before
}
const figures: EndpointFigures = {
  programmingMs,
  changeMs: median(changes),
  changeCpuMs: changeCpuMs / changes.length,
  lookMs: median(looks),
}
console.log(JSON.stringify(figures))
process.exit()
