import { isDeepStrictEqual } from 'node:util'
import { checkRegisters } from '../../src/testing.ts'
import { stream } from './chance.ts'
import { Clients } from './clients.ts'
import { CALMING, drawClimate } from './climate.ts'
import { endJoint, grow, plan } from './faults.ts'
import { slowness } from './slowness.ts'
import { HEARTBEAT_MS, type Host, World, type WorldOptions } from './world.ts'

const BOOT_MS = 3000
const HEALING_MS = 10_000
/** Interval between consecutive leader crashes. */
const REIGN_MS = 800
/**
 * Time limit for electing a new leader after a crash, given the network and disk latencies of the
 * low-fault scenarios.
 */
const SUCCESSION_MS = 8 * HEARTBEAT_MS
/**
 * Minimum interval between a transport's connection attempts. Each failed attempt is reported to
 * the member.
 */
const REDIAL_MS = 40
const EXPLANATION_STEPS = 2_000_000

/** Counters for one seed, which can be summed across seeds. */
export type Totals = Readonly<Record<string, number>>

/**
 * Runs one cluster with clients and faults for several seconds, followed by a fault-free period.
 * Throws if an invariant is violated at any step, an acknowledged proposal is missing at the end,
 * the clients' history is not linearizable, or the cluster makes no progress after the faults stop.
 * @throws Broken, or the error that stopped a member
 */
export async function runSeed(seed: number, options: WorldOptions = {}): Promise<Totals> {
  // A run creates thousands of rejection errors, and their stack traces are not needed.
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  const world = create(seed, options)
  try {
    const clients = new Clients(world)
    await boot(world)
    clients.start()
    if (world.climate.mood === 'serene') await serenity(world)
    else if (world.climate.mood === 'succession') await succession(world)
    else if (world.climate.mood === 'slow') await slowness(world, clients)
    else {
      for (let i = 0; i < world.climate.learners; i++) grow(world, false)
      plan(world, world.clock.monotonic())
      await world.run(world.clock.monotonic() + world.climate.stormMs)
    }
    await calm(world, clients)
    judge(world, clients)
    const { stats, fingerprint, checker, strikes } = world
    return { ...stats, seeds: 1, terms: checker.terms, strikes: strikes.length, fingerprint }
  } catch (error) {
    throw Object.assign(error as Error, { strikes: world.strikes })
  } finally {
    for (const { node } of world.hosts.values()) node?.kill()
    Error.stackTraceLimit = stackTraceLimit
  }
}

function create(seed: number, options: WorldOptions): World {
  let climate = drawClimate(stream(seed, 'climate'))
  for (const [name, calmed] of CALMING)
    if (options.without?.has(name) === true) climate = calmed(climate)
  return new World(seed, climate, options)
}

async function boot(world: World): Promise<void> {
  const random = stream(world.seed, 'boot')
  const ids = Array.from({ length: world.climate.members }, (_, i) => i + 1)
  const members = ids.map(id => ({ id, address: `host-${id}`, learner: false }))
  for (const id of ids) {
    const host = world.addHost(id, members)
    world.clock.after(random() * 100, () => world.restart(host))
  }
  await world.run(BOOT_MS, () => world.leader() !== undefined)
}

/**
 * Isolates one follower for longer than any election timeout. When the follower reconnects, the
 * leader's term must not change.
 */
async function serenity(world: World): Promise<void> {
  const startMs = world.clock.monotonic()
  await world.run(startMs + 500)
  const leader = world.leader()
  const outcast = world.live().find(h => h !== leader)
  if (leader === undefined || outcast === undefined) return
  const term = leader.node?.status().term
  world.strike('outcast', `member ${outcast.id} is cut off`, () =>
    world.wire.isolate([outcast.id], 1500),
  )
  await world.run(startMs + world.climate.stormMs)
  const now = leader.node?.status()
  if (now?.role !== 'leader' || now.term !== term)
    world.broken(
      'healthy leaders stay',
      `member ${leader.id} led in term ${term}; member ${outcast.id} came back and it is ${now?.role} in term ${now?.term}`,
    )
}

/**
 * Kills one leader after another. The remaining members are notified of broken and refused
 * connections, and must elect a new leader soon.
 */
async function succession(world: World): Promise<void> {
  const random = stream(world.seed, 'succession')
  const endMs = world.clock.monotonic() + world.climate.stormMs
  for (let number = 1; world.clock.monotonic() < endMs; number++) {
    await world.run(world.clock.monotonic() + REIGN_MS * (0.5 + random()))
    const leader = world.leader()
    const term = leader?.node?.status().term
    if (leader === undefined || term === undefined) continue
    const diedMs = world.clock.monotonic()
    const isReplaced = (): boolean => (world.leader()?.node?.status().term ?? 0) > term
    const report = (host: Host): void => {
      if (isReplaced() || world.clock.monotonic() > diedMs + SUCCESSION_MS) return
      world.loseConnection(host, leader.id, false)
      world.clock.after(random() * REDIAL_MS, () => report(host))
    }
    let hasDied = false
    world.strike(`succession ${number}`, `leader ${leader.id} dies`, () => {
      hasDied = true
      world.crashAndRestart(leader, 'kill', SUCCESSION_MS)
      for (const host of world.live()) world.clock.after(random(), () => report(host))
    })
    await world.run(diedMs + SUCCESSION_MS, isReplaced)
    if (hasDied && !isReplaced())
      world.broken(
        'lost leaders are replaced soon',
        `leader ${leader.id} of term ${term} died, and ${SUCCESSION_MS} ms later nobody leads`,
      )
  }
}

/**
 * Ends all faults. Within a few seconds, there must be a single leader that commits entries, and
 * all members must agree.
 */
async function calm(world: World, clients: Clients): Promise<void> {
  world.note('calm')
  world.calm = true
  world.wire.heal()
  for (const host of world.hosts.values()) {
    host.disk.heal()
    if (host.node === undefined) world.restart(host)
  }
  const deadlineMs = world.clock.monotonic() + HEALING_MS
  let done = false
  const tryCommit = (): void => {
    if (done) return
    endJoint(world)
    const leader = world.leader()
    if (leader !== undefined)
      void clients.write(0, leader, 'end').then(acknowledged => {
        done ||= acknowledged
      })
    world.clock.after(100, tryCommit)
  }
  tryCommit()
  await world.run(deadlineMs, () => done && converged(world))
  if (!done) world.broken('healing helps', `nothing was committed in ${HEALING_MS} ms of calm`)
  else if (!converged(world))
    world.broken('healing helps', `the healed cluster does not agree: ${describe(world)}`)
  if (world.failure !== undefined) throw world.failure
}

function judge(world: World, clients: Clients): void {
  for (const [text, index] of clients.acknowledged)
    if (world.checker.textAt(index) !== text)
      world.broken('acknowledged is kept', `${text} is not at ${index}`)
  const verdict = checkRegisters(clients.history, { maxSteps: EXPLANATION_STEPS })
  if ('undecided' in verdict) world.stats.undecided++
  else if (!verdict.ok) world.broken('reads are linearizable', verdict.reason)
  if (world.failure !== undefined) throw world.failure
}

function converged(world: World): boolean {
  const leader = world.leader()
  const status = leader?.node?.status()
  if (leader === undefined || status === undefined) return false
  return status.members.every(({ id }) => {
    const { machine, node } = world.hosts.get(id) ?? {}
    if (machine?.index !== leader.machine.index || machine.hash !== leader.machine.hash)
      return false
    return isDeepStrictEqual(node?.status().members, status.members)
  })
}

function describe(world: World): string {
  const rows = [...world.hosts.values()].map(({ id, node, machine }: Host) => {
    const s = node?.status()
    return {
      id,
      role: s?.role,
      term: s?.term,
      last: s?.lastIndex,
      applied: s?.appliedIndex,
      machine: machine.index,
      removed: s?.removed,
      peers: s?.peers,
    }
  })
  return JSON.stringify(rows)
}
