// Scenarios in which a node keeps losing its session, or reaches the leader only indirectly.
import { NodeState, type NodeStatus } from '../../../proto/index.ts'
import { FENCED_AFTER_MS } from '../../../services/data/fencing.ts'
import type { Host } from '../host.ts'
import { replicated, type Scenario, type Stage } from './stage.ts'

function leaderOf({ world }: Stage): Host {
  const leader = world.leader()
  if (!leader) throw new Error('scenario: there is no leader')
  return leader
}

function statusOf(stage: Stage, { id }: Host): NodeStatus | undefined {
  const store = stage.world.leader()?.daemon?.manager?.store
  return store?.view(tx => tx.get('node', id)?.status ?? undefined)
}

function cut({ world }: Stage, a: Host, b: Host): void {
  world.network.cut(a.id, b.id)
  world.network.cut(b.id, a.id)
}

/** Runs the cluster for `ms`, and fails if the host's node is ever in one of `states`. */
async function runWithout(
  stage: Stage,
  host: Host,
  states: readonly NodeState[],
  ms: number,
): Promise<void> {
  const isBad = (): boolean => states.some(state => state === statusOf(stage, host)?.state)
  await stage.world.run(ms, isBad)
  if (isBad()) throw new Error(`scenario: ${host.id} was lost: ${statusOf(stage, host)?.message}`)
}

/** Cuts the host off from the leader. @returns the manager that then relays its session */
async function relay(stage: Stage, host: Host): Promise<Host> {
  cut(stage, host, leaderOf(stage))
  await runWithout(stage, host, [NodeState.DOWN], 10_000)
  const { relayedBy, address, message = '' } = statusOf(stage, host) ?? {}
  const via = stage.world.hosts.find(({ id }) => id === relayedBy)
  if (
    !via ||
    !message.includes(`through manager ${via.id}`) ||
    !address?.startsWith(`10.0.0.${host.number}:`)
  )
    throw new Error(`scenario: ${host.id} is shown at ${address} with "${message}"`)
  return via
}

const aWorker = ({ world }: Stage): Host =>
  world.pick(world.hosts.filter(host => host.raftId === 0))

async function requireFence(stage: Stage, host: Host, isFenced: boolean): Promise<void> {
  await stage.world.run(FENCED_AFTER_MS + 50_000)
  const status = statusOf(stage, host)
  if (
    status?.state !== NodeState.DOWN ||
    status.fenced !== isFenced ||
    status.unattended === isFenced
  )
    throw new Error(`scenario: ${host.id} has the status ${JSON.stringify(status)}`)
}

export const SESSIONS = {
  'cut-from-leader': {
    async play(stage) {
      const host = stage.world.pick(stage.world.hosts.filter(each => each !== leaderOf(stage)))
      await relay(stage, host)
      await stage.deploy(
        'web',
        replicated(1, { placement: { constraints: [`node.id==${host.id}`] } }),
      )
      await stage.until('the task runs', () => host.engine.containers.size > 0)
      await stage.world.run(3_000)
      stage.world.network.heal()
      await runWithout(stage, host, [NodeState.DOWN, NodeState.SUSPECT], 10_000)
      if (statusOf(stage, host)?.message !== '') throw new Error('scenario: still relayed')
    },
  },
  flapping: {
    async play(stage) {
      const host = aWorker(stage)
      for (let round = 0; round < 3; round++) {
        stage.world.isolate(host)
        await stage.world.run(5_000)
        stage.world.network.heal()
        await stage.until('it returns', () => statusOf(stage, host)?.state === NodeState.NODE_READY)
      }
      await stage.deploy('web', replicated(5))
      await stage.world.run(5_000)
      if (host.engine.containers.size > 0) throw new Error('scenario: a flapping node got a task')
    },
  },
  'new-leader-unreachable': {
    async play(stage) {
      const [host, leader] = [aWorker(stage), leaderOf(stage)]
      const next = stage.world.pick(
        stage.world.hosts.filter(each => each.raftId !== 0 && each !== leader),
      )
      cut(stage, host, next)
      await stage.world.finished(
        Promise.resolve(leader.daemon?.manager?.member.transferLeadership(next.raftId)),
      )
      await runWithout(stage, host, [NodeState.DOWN], 15_000)
    },
  },
  /** Scenario: the agent is still running, so its lease stops its tasks. */
  'relay-exits': {
    async play(stage) {
      const host = aWorker(stage)
      const via = await relay(stage, host)
      stage.world.isolate(host)
      stage.nemesis.crash(via, 1_000)
      await requireFence(stage, host, true)
    },
  },
  /** Scenario: the containers keep running, and neither an agent nor a watchdog stops them. */
  'relayed-daemon-exits': {
    async play(stage) {
      const host = aWorker(stage)
      host.hasWatchdog = false
      await stage.world.finished(host.stop().then(() => host.start()))
      await stage.settle()
      await relay(stage, host)
      host.kill()
      await requireFence(stage, host, false)
    },
  },
} satisfies Record<string, Scenario>
