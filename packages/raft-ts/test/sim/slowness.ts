// Checks liveness while the disks, the network or the processes stay slow.
import { stream } from './chance.ts'
import type { Clients } from './clients.ts'
import type { Host, World } from './world.ts'

/** Time limit for starting, electing a leader, and completing a write and a read. */
const PROGRESS_MS = 60_000
/** How long a leader must then stay. */
const REIGN_MS = 4_000
const RETRY_MS = 200

/** Requires a working, stable leader after a cold start, and again after that leader is killed. */
export async function slowness(world: World, clients: Clients): Promise<void> {
  for (const host of world.hosts.values()) starve(world, host)
  await world.run(PROGRESS_MS, () => world.live().length === world.hosts.size)
  await requireProgress(world, clients)
  const leader = world.leader()
  if (leader === undefined || world.hosts.size === 1) return
  world.strike('succession', `leader ${leader.id} dies`, () => world.crash(leader, 'kill'))
  await requireProgress(world, clients)
}

/** Pauses the process again and again, as a host without enough CPU does. */
function starve(world: World, host: Host): void {
  const { maxPauseMs } = world.climate
  const random = stream(world.seed, `cpu ${host.id}`)
  const again = (): void => {
    if (world.calm || maxPauseMs === 0) return
    const pauseMs = random() * maxPauseMs
    world.pause(host, pauseMs, random)
    world.clock.after(pauseMs + 10, again)
  }
  again()
}

async function requireProgress(world: World, clients: Clients): Promise<void> {
  let isServed = false
  const attempt = async (): Promise<void> => {
    const host = world.leader()
    if (host !== undefined && (await clients.write(0, host, 'slow')))
      isServed = (await host.node?.readIndex().catch(() => undefined)) !== undefined
    if (!isServed) world.clock.after(RETRY_MS, () => void attempt())
  }
  void attempt()
  await world.run(world.clock.monotonic() + PROGRESS_MS, () => isServed)
  if (!isServed) world.broken('slow hosts make progress', `no write and read in ${PROGRESS_MS} ms`)
  const term = world.leader()?.node?.status().term
  await world.run(world.clock.monotonic() + REIGN_MS)
  // A leader may hand over because the other disks are much faster.
  if (world.leader()?.node?.status().term !== term && world.stats.diskHandovers === 0)
    world.broken('healthy leaders stay', `the slow leader of term ${term} was replaced`)
}
