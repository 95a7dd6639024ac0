// Measures all state that a cluster stores on disk or holds in memory.
import { DESCRIPTORS, KINDS } from '../../../services/kinds/descriptors.ts'
import type { ReadTx, StoreObject } from '../../../manager/state/store/types.ts'
import { type Codec, codec } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { holdsAddresses } from '../../../manager/allocator/held-addresses.ts'
import type { Daemon, Host } from '../host.ts'
import type { Operator } from './operator.ts'

/** Measurements by name. The names of size measurements end in "bytes". */
export type Inventory = Readonly<Record<string, number>>

const EVENTS = codec(v1.Event)

const sum = <T>(items: Iterable<T>, amount: (item: T) => number): number =>
  [...items].reduce((total, item) => total + amount(item), 0)

/**
 * Measures the cluster. Per-host values are summed, because tasks and leadership move between
 * hosts.
 */
export async function takeInventory(user: Operator): Promise<Inventory> {
  const { world } = user
  const { events } = user.leader.store
  const inventory: Record<string, number> = {
    ...user.view(stored),
    events: events.length,
    'event bytes': sum(events, event => EVENTS.encode(event).length),
  }
  const parts = world.hosts.map(onHost)
  for (const daemon of world.running())
    parts.push(
      {
        timers: world.timeline.pending(daemon.life),
        'open streams': world.network.openStreams(daemon.life),
      },
      await metricsOf(daemon),
    )
  for (const [name, amount] of parts.flatMap(part => Object.entries(part)))
    inventory[name] = (inventory[name] ?? 0) + amount
  return inventory
}

function stored(tx: ReadTx): Inventory {
  const inventory: Record<string, number> = {}
  for (const kind of KINDS) {
    const objects: readonly StoreObject[] = tx.list(kind)
    const wire = DESCRIPTORS[kind].codec as Codec<StoreObject>
    inventory[`${kind} objects`] = objects.length
    inventory[`${kind} bytes`] = sum(objects, object => wire.encode(object).length)
  }
  const [services, networks] = [tx.list('service'), tx.list('network')]
  const endpoints = services.flatMap(({ endpoint }) => endpoint ?? [])
  return {
    ...inventory,
    'job runs': sum(services, ({ runs }) => (runs?.ended.length ?? 0) + (runs?.queued.length ?? 0)),
    'task addresses': sum(tx.list('task').filter(holdsAddresses), task => task.networks.length),
    'virtual addresses': sum(endpoints, ({ virtualIps }) => virtualIps.length),
    'gateway addresses': sum(networks, ({ gateways }) => gateways.length),
    'published ports': sum(
      endpoints,
      ({ ports, formerPorts }) => ports.length + formerPorts.length,
    ),
    'VXLAN ids': networks.filter(({ vni }) => vni !== 0).length,
    'revoked certificates': tx.cluster().revoked.length,
  }
}

function onHost({ agentDisk, raftDisk, engine, daemon, balancer }: Host): Inventory {
  const raftBytes = (dir: string): number =>
    sum(raftDisk.paths(), path => (path.includes(dir) ? (raftDisk.peek(path)?.length ?? 0) : 0))
  const agentFiles = [...agentDisk.files.keys()]
  return {
    'raft files': raftDisk.paths().length,
    'raft log bytes': raftBytes('/wal/'),
    'raft snapshot bytes': raftBytes('/snap/'),
    'agent files': agentFiles.length,
    'agent file bytes': sum(agentDisk.files.values(), data => data.length),
    'agent stored tasks': agentFiles.filter(path => path.includes('/tasks/')).length,
    'agent managed tasks': daemon?.agent.status().tasks.length ?? 0,
    'agent unreported statuses': daemon?.agent.status().unreported ?? 0,
    'agent endpoint tables': daemon?.networks.state?.networks.size ?? 0,
    'agent peers': daemon?.networks.state?.peers.size ?? 0,
    'balancer entries': balancer.read().size,
    'engine containers': engine.containers.size,
  }
}

async function metricsOf({ registry }: Daemon): Promise<Inventory> {
  const metrics = await registry.getMetricsAsJSON()
  const inventory: Record<string, number> = {
    'metric series': sum(metrics, ({ values }) => values.length),
  }
  for (const { name, values } of metrics) {
    if (name === 'skein_dispatcher_sessions') inventory[name] = sum(values, ({ value }) => value)
    if (name !== 'skein_resource_in_use') continue
    for (const { labels, value } of values) inventory[`resource ${labels['resource']}`] = value
  }
  return inventory
}
