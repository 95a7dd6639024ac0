// Scheduled faults. The seed determines their times and kinds. Which members they affect depends on
// the cluster's state at that time.
import { RaftError } from '../../src/index.ts'
import { pick, stream } from './chance.ts'
import { DISK_FAULT, type Death } from './disk.ts'
import type { Host, World } from './world.ts'

const DEATHS: readonly Death[] = ['some', 'some', 'nothing', 'all', 'kill']
/** Maximum number of members that may join during a run, in addition to the initial ones. */
const MAX_JOINERS = 4

type Fault = (world: World, host: Host, random: () => number) => void

/** The available faults, each with its weight for random selection. */
const FAULTS: readonly (readonly [number, string, Fault])[] = [
  [
    5,
    'death',
    (world, host, random) => {
      const downMs = random() < 0.3 ? 5 : random() * 1200
      world.crashAndRestart(host, death(random), downMs)
    },
  ],
  [
    3,
    'death of the leader',
    (world, _, random) => {
      const leader = world.leader()
      if (leader !== undefined) world.crashAndRestart(leader, death(random), random() * 20)
    },
  ],
  [
    4,
    'death at a disk call',
    (_, host, random) => host.disk.dieAt(Math.floor(random() * 8), death(random)),
  ],
  [
    1,
    'death of all',
    (world, _, random) => {
      for (const host of world.hosts.values()) world.crashAndRestart(host, 'nothing', random() * 50)
    },
  ],
  [3, 'split', (world, _, random) => world.wire.split([...world.hosts.keys()], random)],
  [
    2,
    'cuts in one direction',
    (world, _, random) => world.wire.cut([...world.hosts.keys()], random),
  ],
  [2, 'island', (world, host, random) => world.wire.isolate([host.id], 200 + random() * 1000)],
  [5, 'healing', world => world.wire.heal()],
  [
    2,
    'transfer',
    world => {
      world.stats.transfers++
      tolerate(world, world.leader()?.node?.transferLeadership())
    },
  ],
  [
    2,
    'doubt',
    (world, _, random) => {
      const leader = world.leader()
      if (leader === undefined) return
      for (const host of world.live())
        if (random() < 0.8) world.loseConnection(host, leader.id, false)
    },
  ],
  [1, 'campaign', (_, host) => host.node?.campaign()],
  [2, 'joiner', (world, _, random) => grow(world, random() < 0.8)],
  [2, 'leaver', (world, _, random) => shrink(world, random)],
  [2, 'replacement', replace],
  [
    1,
    'changes at once',
    (world, _, random) => {
      shrink(world, random)
      grow(world, true)
      shrink(world, random)
    },
  ],
  [2, 'stall', (_, host, random) => host.disk.stall(200 + random() * 1500)],
  [
    3,
    'pause',
    (world, host, random) => {
      const whom = random() < 0.6 ? (world.leader() ?? host) : host
      const pauseMs = random() < 0.4 ? random() * 300 : 600 + random() * 900
      // The leader is isolated for a while and continues to consider itself leader.
      if (random() < 0.6) world.wire.isolate([whom.id], pauseMs + random() * 600)
      world.pause(whom, pauseMs, random)
    },
  ],
  [4, 'usurpation', usurp],
  [
    1,
    'disk full',
    (world, host, random) => {
      host.disk.full = true
      world.clock.after(200 + random() * 1000, () => {
        host.disk.full = false
      })
    },
  ],
  [
    2,
    'disk nearly full',
    (world, host, random) => {
      const whom = random() < 0.6 ? (world.leader() ?? host) : host
      whom.disk.low = true
      world.clock.after(500 + random() * 3000, () => {
        whom.disk.low = false
      })
    },
  ],
  [
    1,
    'failing sync',
    (_, host) => {
      host.disk.failing = true
    },
  ],
]

/**
 * Isolates the leader and reports the broken connections only to the other members, so that there
 * are temporarily two leaders.
 */
function usurp(world: World, _: Host, random: () => number): void {
  const leader = world.leader()
  if (leader === undefined) return
  world.wire.isolate([leader.id], 300 + random() * 300)
  const isGone = random() < 0.5
  for (const host of world.live()) world.loseConnection(host, leader.id, isGone)
}

const TOTAL_WEIGHT = FAULTS.reduce((sum, [weight]) => sum + weight, 0)

/** Schedules all faults for the run. Each fault has its own random generator. */
export function plan(world: World, fromMs: number): void {
  const { seed, climate } = world
  const times = stream(seed, 'plan')
  let number = 0
  for (let atMs = fromMs; atMs < fromMs + climate.stormMs;) {
    const name = `f${++number}`
    world.clock.after(atMs - world.clock.monotonic(), () => strike(world, name))
    atMs += climate.faultMs * (0.5 + times())
  }
}

function strike(world: World, name: string): void {
  const random = stream(world.seed, name)
  let dice = random() * TOTAL_WEIGHT
  const host = pick(random, [...world.hosts.values()])
  const duel = [1, 'usurpation', usurp] as const
  const fault =
    world.climate.mood === 'duel' ? duel : FAULTS.find(([weight]) => (dice -= weight) < 0)
  if (fault === undefined || host === undefined) return
  world.strike(name, `${fault[1]} (${host.id})`, () => fault[2](world, host, random))
}

function death(random: () => number): Death {
  return pick(random, DEATHS) ?? 'some'
}

/**
 * Ignores errors from an API call made by an injected fault, except for errors that report
 * corruption.
 */
export function tolerate(world: World, call: Promise<unknown> | undefined): void {
  call?.catch((error: unknown) => {
    if (DISK_FAULT.test(String(error))) return
    if (!(error instanceof RaftError) || error.code === 'Corrupt') world.fail(error)
  })
}

/** Adds a member as a learner, which may be promoted when it has caught up. */
export function grow(world: World, promote: boolean): void {
  const id = 100 + world.hosts.size
  if (world.hosts.size >= world.climate.members + world.climate.learners + MAX_JOINERS) return
  const host = world.addHost(id)
  const join = async (): Promise<void> => {
    await world.start(host)
    await world.leader()?.node?.addMember({ id, address: `host-${id}`, learner: true })
    if (promote) await world.leader()?.node?.promoteMember(id, { timeoutMs: 1500 })
    world.stats.changes++
  }
  tolerate(world, join())
}

/**
 * Uses a joint change to replace either one voter or half of the voters. The incoming voters are
 * caught-up learners or new members. The cluster exits the joint configuration either automatically
 * or on request, and the leader may fail in the meantime.
 */
function replace(world: World, _: Host, random: () => number): void {
  const id = 100 + world.hosts.size
  if (world.hosts.size >= world.climate.members + world.climate.learners + MAX_JOINERS) return
  const host = world.addHost(id)
  const victim = pick(random, world.leader()?.node?.status().members ?? [])
  const demoted = pick(random, world.leader()?.node?.status().members ?? [])
  const [force, alsoDemote] = [random() < 0.3, random() < 0.3]
  const leave = random() < 0.5 ? 'auto' : 'explicit'
  const [lossMs, endMs, downMs] = [random() * 200, 300 + random() * 1200, random() * 600]
  const change = async (): Promise<void> => {
    await world.start(host)
    const member = { id, address: `host-${id}`, learner: true }
    if (!force) await world.leader()?.node?.addMember(member)
    if (victim === undefined || demoted === undefined) return
    await world
      .leader()
      ?.node?.changeMembers(
        [
          force ? { kind: 'add', member: { ...member, learner: false } } : { kind: 'promote', id },
          { kind: 'remove', id: victim.id },
          ...(alsoDemote && demoted.id !== victim.id
            ? [{ kind: 'demote' as const, id: demoted.id }]
            : []),
        ],
        { force, leave, timeoutMs: 1500 },
      )
    world.stats.joints++
    if (leave === 'auto') return
    world.clock.after(lossMs, () => {
      const leader = world.calm ? undefined : world.leader()
      if (leader !== undefined) world.crashAndRestart(leader, 'some', downMs)
    })
    world.clock.after(endMs, () => endJoint(world))
  }
  tolerate(world, change())
}

/**
 * Tells the current leader to leave the joint configuration. This may not be the leader that
 * entered it.
 */
export function endJoint(world: World): void {
  const node = world.leader()?.node
  if (node?.status().joint?.autoLeave === false) tolerate(world, node.leaveJoint())
}

function shrink(world: World, random: () => number): void {
  const leader = world.leader()?.node
  const members = leader?.status().members ?? []
  const victim = pick(random, members)
  if (leader === undefined || victim === undefined || members.length <= 2) return
  const change = random() < 0.3 ? leader.demoteMember(victim.id) : leader.removeMember(victim.id)
  tolerate(
    world,
    change.then(() => world.stats.changes++),
  )
}
