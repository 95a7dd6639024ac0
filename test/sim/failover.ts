// Tests a service with failover volumes whose host is lost several times. Meanwhile the leader
// changes, the destination node fails, or the lost host returns. volumes.ts checks that there are
// never two writers, and promises/data.ts checks that each writer has the correct data.
import { make } from '../../proto/codec.ts'
import { MountType, NodeState, v1, type Volume } from '../../proto/index.ts'
import { FENCED_AFTER_MS } from '../../services/data/fencing.ts'
import { Client } from './client.ts'
import type { World } from './cluster.ts'
import { finished, runningTask, serviceOf } from './episode.ts'
import type { Host } from './host.ts'
import { takesTasks } from './invariants.ts'
import type { Nemesis } from './nemesis.ts'
import { ISOLATING_SHAPES, partitionHost, type PartitionShape } from './partitions.ts'

const FAILOVER_SERVICE = 'ledger'
const FAILOVER_VOLUMES = ['ledger-data', 'ledger-log']
const ROUNDS = 2
/**
 * Long enough for two successive leaders to wait out the fencing period, and for a failed restore
 * to be retried.
 */
const RECOVERY_MS = 4 * FENCED_AFTER_MS
const RESTART_MS = 2_000
/**
 * The maximum backup age is very large because, after fault injection, the clocks of successive
 * leaders may differ by years.
 */
const MAX_AGE_MS = 100 * 365 * 86_400_000

const FAULTS = [
  'cut',
  'cut',
  'cut and restart',
  'power',
  'daemon',
  'engine',
  'engine and containers',
] as const
const TROUBLES = ['none', 'leader', 'return', 'target'] as const

/** The way in which the host that stores the volumes fails. */
export interface Loss {
  readonly fault:
    | (typeof FAULTS)[number]
    | 'shutdown'
    | 'stop'
    | 'cut and stop'
    | 'cut and crash loop'
  /** An additional fault or event to trigger while the volume is being restored. */
  readonly trouble: (typeof TROUBLES)[number]
  /** Whether the partition heals at a random time, usually before the failover. */
  readonly isBrief?: boolean
  /** Default: a complete partition. */
  readonly shape?: PartitionShape
}

export function drawLosses(world: World): readonly Loss[] {
  return Array.from({ length: ROUNDS }, () => ({
    fault: world.pick(FAULTS),
    trouble: world.pick(TROUBLES),
    isBrief: world.chance(0.2),
    shape: world.pick(ISOLATING_SHAPES),
  }))
}

export async function failOver(
  world: World,
  nemesis: Nemesis,
  losses: readonly Loss[],
): Promise<void> {
  world.trace('calm: volumes fail over')
  if (!(await deployFailoverService(world))) return
  for (const loss of losses) {
    await until(world, 'is not protected', () => isProtected(world))
    const home = writerOf(world)
    if (home) await loseHome(world, home, loss)
    if (loss.fault.startsWith('engine')) home?.engine.setUp(true)
    nemesis.heal()
    await until(world, 'does not run after all hosts have returned', () => {
      const isQuiet = volumesOf(world).every(
        ({ move, leftovers }) => !move && leftovers.length === 0,
      )
      return isQuiet && world.hosts.every(({ daemon }) => daemon) && writerOf(world) !== undefined
    })
  }
}

/** @returns false if the earlier faults have left no node that can run the service */
export async function deployFailoverService(world: World): Promise<boolean> {
  const mounts = FAILOVER_VOLUMES.map(source => ({
    type: MountType.VOLUME,
    source,
    target: `/${source}`,
    volumeDriver: 'local',
  }))
  const secret = `${FAILOVER_SERVICE}_backups`
  const request = make(v1.DeployStackRequest, {
    name: FAILOVER_SERVICE,
    services: [
      {
        annotations: { name: FAILOVER_SERVICE },
        replicated: { replicas: 1 },
        task: { container: { image: 'web:1', mounts }, restart: { delayMs: 100 } },
      },
    ],
    secrets: [{ name: secret, spec: { data: Buffer.from('RESTIC_PASSWORD=sim') } }],
    volumes: FAILOVER_VOLUMES.map(name => ({
      spec: { annotations: { name } },
      backup: { repository: 's3:backups/sim', everyMs: 60_000, secret },
      failover: { afterMs: FENCED_AFTER_MS, maxAgeMs: MAX_AGE_MS },
    })),
  })
  const call = new Client(world).call((control, caller) => control.deployStack(request, caller))
  const work = call.then(outcome => {
    if (outcome.is === 'refused') world.fail(`the deploy is rejected: ${outcome.why}`)
  })
  return finished(world, work, () => writerOf(world) !== undefined)
}

async function loseHome(
  world: World,
  home: Host,
  { fault, trouble, isBrief, shape = 'complete' }: Loss,
): Promise<void> {
  world.trace(`failover: ${fault} on ${home.id}; during the restore: ${trouble}`)
  if (fault === 'stop' || fault === 'engine') {
    // The host's containers keep running, so a failover would create a second writer.
    if (fault === 'stop') await world.finished(home.stop())
    else home.engine.setUp(false)
    return world.run(FENCED_AFTER_MS + 30_000)
  }
  if (fault === 'power') home.cutPower()
  else if (fault === 'daemon') home.kill()
  else if (fault === 'shutdown') await world.finished(home.shutDown())
  else if (fault === 'engine and containers') {
    home.engine.setUp(false)
    home.engine.powerLoss()
  } else partitionHost(world, home, shape)
  if (fault === 'cut and stop') await world.finished(home.stop())
  if (fault === 'cut and crash loop') return crashLoop(world, home)
  if (fault !== 'power' && isBrief) return world.run(world.below(FENCED_AFTER_MS + 15_000))
  await world.run(world.below(FENCED_AFTER_MS / 2))
  if (fault === 'cut and restart') await restart(world, home)
  if (world.chance(0.4)) await restart(world, leaderBeside(world, home))
  const others = [...world.invariants.nodes.values()].filter(node => node.id !== home.id)
  if (!others.some(takesTasks)) return
  const move = (): Volume['move'] | undefined => volumesOf(world)[0]?.move
  await until(world, 'does not begin to fail over', () => Boolean(move()))
  const target = world.hosts.find(({ id }) => id === move()?.toNodeId)
  await world.run(world.below(3_500))
  if (trouble === 'return') return
  if (trouble === 'leader') await restart(world, leaderBeside(world, home))
  if (trouble === 'target') await restart(world, target)
  await until(
    world,
    'does not run on another host',
    () => ![undefined, home].includes(writerOf(world)),
  )
}

/** Each daemon process lives for less time than an unconfirmed lease lasts. */
async function crashLoop(world: World, host: Host): Promise<void> {
  for (let crash = 0; crash < 15; crash++) {
    await restart(world, host)
    await world.run(5_000)
  }
}

async function restart(world: World, host: Host | undefined): Promise<void> {
  if (!host?.life) return
  host.kill()
  await world.run(RESTART_MS)
  world.begin(host)
}

function leaderBeside(world: World, home: Host): Host | undefined {
  return world.hosts.find(host => host !== home && host.daemon?.manager?.isLeader())
}

/** Whether every volume has a backup, and their node is ready and has confirmed its leases. */
function isProtected(world: World): boolean {
  const node = world.invariants.nodes.get(writerOf(world)?.id ?? '')
  if (node?.status?.state !== NodeState.NODE_READY) return false
  const confirmed = node.volumeLeases.filter(({ id }) =>
    node.description?.volumeLeaseIds.includes(id),
  )
  const hasBackups = volumesOf(world).every(({ backup }) => backup?.snapshot)
  return hasBackups && confirmed.length === FAILOVER_VOLUMES.length
}

function writerOf(world: World): Host | undefined {
  const taskId = runningTask(world, FAILOVER_SERVICE) ?? ''
  return world.hosts.find(({ engine }) => engine.containers.get(taskId)?.phase === 'running')
}

function volumesOf(world: World): readonly Volume[] {
  return FAILOVER_VOLUMES.flatMap(name => world.invariants.volumes.named(name) ?? [])
}

async function until(world: World, problem: string, isSo: () => boolean): Promise<void> {
  const dueMs = world.timeline.monotonic() + RECOVERY_MS
  while (!isSo() && world.timeline.monotonic() < dueMs) await world.run(200)
  if (isSo()) return
  const [volume] = volumesOf(world)
  const id = serviceOf(world, FAILOVER_SERVICE)?.id
  const task = [...world.invariants.tasks.values()].findLast(({ serviceId }) => serviceId === id)
  const details = [
    task?.status?.error,
    volume?.failoverObstacle,
    volume?.lastMove?.error,
    volume?.backup?.error,
  ]
  throw new Error(`service ${FAILOVER_SERVICE} ${problem}: ${details.filter(Boolean).join('; ')}`)
}
