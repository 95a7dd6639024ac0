// Scenarios for volumes whose host is drained or lost.
import { FENCED_AFTER_MS } from '../../../services/data/fencing.ts'
import { cutOff } from '../cut-off.ts'
import { failOver } from '../failover.ts'
import { loseWriter } from '../lost-writer.ts'
import type { Host } from '../host.ts'
import { ISOLATING_SHAPES } from '../partitions.ts'
import { BIND_SERVICE, EXCLUSIVE_SERVICE, LOCAL_SERVICE, mountsOf } from '../volumes.ts'
import { replicated, type Scenario, type Stage } from './stage.ts'

async function write(stage: Stage, name: string): Promise<void> {
  const mounts = mountsOf(name, 'replicated')
  await stage.deploy(name, replicated(1, { container: { mounts } }))
  await stage.settle()
}

/** Returns a worker that holds an exclusive volume. */
async function writeOnWorker(stage: Stage, hasWatchdog: boolean): Promise<Host> {
  const { world } = stage
  const container = { mounts: mountsOf(EXCLUSIVE_SERVICE, 'replicated') }
  const placement = { constraints: ['node.role==worker'] }
  await stage.deploy(EXCLUSIVE_SERVICE, replicated(1, { container, placement }))
  await stage.settle()
  const host = stage.hostOf(stage.task(EXCLUSIVE_SERVICE))
  host.hasWatchdog = hasWatchdog
  await world.finished(host.stop().then(() => host.start()))
  await stage.settle()
  return host
}

/** Pauses the daemon of a worker that holds an exclusive volume until its lease has long expired. */
async function freezeWriter(stage: Stage, hasWatchdog: boolean): Promise<void> {
  const { world } = stage
  const host = await writeOnWorker(stage, hasWatchdog)
  host.life?.stall(2 * FENCED_AFTER_MS)
  await world.run(2 * FENCED_AFTER_MS - 1_000)
  if (hasWatchdog && stage.hostOf(stage.task(EXCLUSIVE_SERVICE)) === host)
    throw new Error('scenario: the volume was not reassigned')
  await world.run(1_000)
}

/** Applies a fault to the leader while it holds an exclusive volume. */
async function loseLeader(
  stage: Stage,
  fault: (host: Host) => unknown,
  outcome: 'moves' | 'stays',
): Promise<void> {
  const { world } = stage
  const container = { mounts: mountsOf(EXCLUSIVE_SERVICE, 'replicated') }
  const placement = { constraints: ['node.role==manager'] }
  await stage.deploy(EXCLUSIVE_SERVICE, replicated(1, { container, placement }))
  await stage.settle()
  const task = stage.task(EXCLUSIVE_SERVICE)
  const host = stage.hostOf(task)
  const member = world.leader() === host ? undefined : world.leader()?.daemon?.manager?.member
  await world.finished(Promise.resolve(member?.transferLeadership(host.raftId)))
  await world.run(5_000)
  await world.finished(Promise.resolve(fault(host)))
  await world.run(2 * FENCED_AFTER_MS - 5_000)
  const writers = world.hosts.filter(({ engine }) =>
    [...engine.containers.values()].some(({ phase }) => phase === 'running'),
  )
  if (writers.length !== 1 || writers.includes(host) !== (outcome === 'stays'))
    throw new Error(
      `scenario: ${host.id} was lost; writers: [${writers.map(({ id }) => id).join()}]`,
    )
  await world.run(5_000)
}

export const VOLUMES = {
  /** Scenario: a service is recreated while the host that holds its data is drained. */
  'drained-volume': {
    async play(stage) {
      await write(stage, LOCAL_SERVICE)
      const home = stage.hostOf(stage.task(LOCAL_SERVICE))
      await stage.remove(LOCAL_SERVICE)
      await stage.drain(home)
      await write(stage, LOCAL_SERVICE)
    },
  },
  'drained-path': {
    async play(stage) {
      await write(stage, BIND_SERVICE)
      await stage.drain(stage.hostOf(stage.task(BIND_SERVICE)))
    },
  },
  'drain-with-data': {
    async play(stage) {
      await write(stage, LOCAL_SERVICE)
      await stage.drain(stage.hostOf(stage.task(LOCAL_SERVICE)), { moveData: true })
    },
  },
  'lost-writer': { play: ({ world }) => loseWriter(world) },
  'cut-off-writer': {
    async play(stage) {
      await write(stage, EXCLUSIVE_SERVICE)
      await cutOff(stage.world, ISOLATING_SHAPES)
    },
  },
  'frozen-writer': { play: stage => freezeWriter(stage, true) },
  'frozen-writer-without-watchdog': { play: stage => freezeWriter(stage, false) },
  'frozen-leading-writer': {
    play: stage => loseLeader(stage, host => host.life?.stall(2 * FENCED_AFTER_MS), 'moves'),
  },
  'writer-killed': { play: stage => loseLeader(stage, host => host.kill(), 'moves') },
  'writer-killed-with-watchdog': {
    play(stage) {
      const fault = (host: Host): void => {
        host.kill()
        host.watchdog.disarm()
      }
      return loseLeader(stage, fault, 'stays')
    },
  },
  'writer-killed-at-cut': {
    play(stage) {
      const fault = (host: Host): void => {
        stage.world.isolate(host)
        host.kill()
      }
      return loseLeader(stage, fault, 'moves')
    },
  },
  'writer-killed-at-cut-without-watchdog': {
    async play(stage) {
      const host = await writeOnWorker(stage, false)
      stage.world.isolate(host)
      host.kill()
      await stage.world.run(2 * FENCED_AFTER_MS)
    },
  },
  /** Scenario: the next leader neither saw the daemon stop nor reaches its host. */
  'writer-stopped-before-cut': {
    play: stage =>
      loseLeader(stage, host => host.stop().then(() => stage.world.isolate(host)), 'stays'),
  },
  'failover-after-cut': {
    play: ({ world, nemesis }) => failOver(world, nemesis, [{ fault: 'cut', trouble: 'none' }]),
  },
  'failover-without-agent': {
    play: ({ world, nemesis }) =>
      failOver(world, nemesis, [
        { fault: 'stop', trouble: 'none' },
        { fault: 'daemon', trouble: 'none' },
      ]),
  },
  'failover-after-exit': {
    play: ({ world, nemesis }) =>
      failOver(world, nemesis, [
        { fault: 'stop', trouble: 'none' },
        { fault: 'shutdown', trouble: 'none' },
        { fault: 'cut and stop', trouble: 'none' },
        { fault: 'cut and crash loop', trouble: 'none' },
      ]),
  },
  'failover-without-engine': {
    play: ({ world, nemesis }) =>
      failOver(world, nemesis, [
        { fault: 'engine', trouble: 'none' },
        { fault: 'engine and containers', trouble: 'none' },
      ]),
  },
} satisfies Record<string, Scenario>
