// Moves a volume while an agent, an engine or the leader is killed. The data must remain complete
// and end up on exactly one host.
import { randomBelow, type Random } from '../../runtime/random.ts'
import type { Host } from '../lab/lab.ts'
import { type Cluster, until } from '../support/cluster.ts'
import { areReady } from './volume-fence.ts'
import { homesOf, linesOn } from './volume-data.ts'

export const VICTIMS = ['agent of the source', 'engine of the target', 'leader'] as const
export type Victim = (typeof VICTIMS)[number]

/** A script that appends lines with increasing numbers. */
export const WRITER =
  'i=$(wc -l < /data/log || echo 0); while :; do i=$((i+1)); echo $i >> /data/log; sleep 0.02; done'

const DOWN_MS = 1_000
const REST_MS = 180_000

/** A single-task service that runs the WRITER script on a volume. */
export interface WriterService {
  readonly cluster: Cluster
  readonly service: string
  readonly volume: string
}

/** Returns the host that is running the writer task. */
export async function homeOf({ cluster, service }: WriterService): Promise<Host> {
  const [task] = await cluster.running(cluster.firstHost(), service)
  const host = cluster.lab.hosts.find(({ name }) => name === task?.node)
  if (!host) throw new Error(`${service} is not running`)
  return host
}

/**
 * Starts a volume move, kills the victim process after a random delay, and restarts it.
 * @returns the problems found after the move has ended, whether or not the move succeeded
 */
export async function moveUnderFault(
  writing: WriterService,
  victim: Victim,
  random: Random,
): Promise<readonly string[]> {
  const { cluster, volume } = writing
  const { hosts } = cluster.lab
  const from = await homeOf(writing)
  const to = hosts[(hosts.indexOf(from) + 1) % hosts.length] ?? from
  const before = linesOn(from, volume).length
  await cluster.run(cluster.firstHost(), 'volume', 'move', volume, '--to', to.name, '--detach')
  await sleep(randomBelow(random, 4_000))
  if (victim === 'engine of the target') {
    await to.stopEngine('SIGKILL')
    await sleep(DOWN_MS)
    await to.startEngine()
  } else {
    const host = victim === 'leader' ? ((await cluster.leader()) ?? from) : from
    await cluster.stopDaemon(host, 'SIGKILL')
    await sleep(DOWN_MS)
    await cluster.startDaemon(host)
  }
  await untilSettled(writing)
  return faultsOf(writing, before)
}

/**
 * Waits until the move has ended, the writer is running, all nodes are ready, and exactly one node
 * has the data.
 */
async function untilSettled(writing: WriterService): Promise<void> {
  const { cluster, service, volume } = writing
  const via = cluster.firstHost()
  const isAtRest = async (): Promise<boolean> => {
    const { code, stdout } = await cluster.skein(via, 'volume', 'inspect', volume)
    if (code !== 0 || stdout.includes('"Move":')) return false
    if (!(await areReady(cluster))) return false
    return (
      (await cluster.running(via, service)).length === 1 && homesOf(cluster, volume).length === 1
    )
  }
  await until(
    () => isAtRest().catch(() => false),
    REST_MS,
    async () => {
      const homes = homesOf(cluster, volume).map(({ name }) => name)
      return `the volume did not settle; data on ${homes.join(', ')}; ${await cluster.run(via, 'volume', 'inspect', volume)}`
    },
  )
}

async function faultsOf(writing: WriterService, before: number): Promise<readonly string[]> {
  const { cluster, volume } = writing
  const [home] = homesOf(cluster, volume)
  const runsOn = await homeOf(writing)
  const lines = home ? linesOn(home, volume) : []
  const gap = lines.find((line, at) => line !== String(at + 1))
  return [
    ...(home === runsOn ? [] : [`the data is on ${home?.name}, but the task is on ${runsOn.name}`]),
    ...(lines.length >= before
      ? []
      : [`${before} lines were written, but only ${lines.length} remain`]),
    ...(gap === undefined ? [] : [`the lines before ${gap} are missing`]),
  ]
}

const sleep = (ms: number): Promise<void> => new Promise(resume => setTimeout(resume, ms))
