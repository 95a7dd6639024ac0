// The shapes of partitions that last longer than a lease. The storm's partitions are too short for
// a node to be fenced.
import type { World } from './cluster.ts'
import type { Host } from './host.ts'

/** The blocked direction of a link, as seen from the partitioned host. */
type Direction = 'in' | 'out' | 'both'
const DIRECTIONS: readonly Direction[] = ['in', 'out', 'both']

const SHAPES = {
  complete: () => 'both',
  inbound: () => 'in',
  outbound: () => 'out',
  /** The host still exchanges traffic with the workers. */
  managers: (world, peer) => (peer.raftId === 0 ? undefined : world.pick(DIRECTIONS)),
  /** The host can renew its leases through another manager. */
  leader: (world, peer) => (peer === world.leader() ? world.pick(DIRECTIONS) : undefined),
} satisfies Record<string, (world: World, peer: Host) => Direction | undefined>

export type PartitionShape = keyof typeof SHAPES

/** The shapes that leave a host without a working link to any other manager. */
export const ISOLATING_SHAPES: readonly PartitionShape[] = [
  'complete',
  'inbound',
  'outbound',
  'managers',
]

export const ALL_SHAPES: readonly PartitionShape[] = [...ISOLATING_SHAPES, 'leader']

/** Cuts links of a host until the network heals. */
export function partitionHost(world: World, host: Host, shape: PartitionShape): void {
  for (const peer of world.hosts) {
    const direction = peer === host ? undefined : SHAPES[shape](world, peer)
    if (direction !== undefined) cutLink(world, host, peer, direction)
  }
}

/** Cuts about a third of all links, so that some hosts reach each other only through a third. */
export function cutRandomLinks(world: World): void {
  for (const [index, host] of world.hosts.entries())
    for (const peer of world.hosts.slice(index + 1))
      if (world.chance(0.35)) cutLink(world, host, peer, world.pick(DIRECTIONS))
}

function cutLink(world: World, host: Host, peer: Host, direction: Direction): void {
  world.trace(`partition: ${host.id} from ${peer.id} (${direction})`)
  if (direction !== 'in') world.network.cut(host.id, peer.id)
  if (direction !== 'out') world.network.cut(peer.id, host.id)
}
