// Searches 1 GB of archived logs on the leader, and compares that with `zgrep -iF`.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LogArchive } from '../../agent/logs/archive.ts'
import { MemberBuilder } from '../../agent/logs/segment.ts'
import { unary } from '../../proto/call.ts'
import { systemClock } from '../../runtime/clock.ts'
import { systemFs } from '../../runtime/fs.ts'
import { systemLargeFiles } from '../../runtime/large-files.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'
import type { Lab } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import type { Benchmark, Row } from './report.ts'
import { skein } from './skein.ts'
import { onLab } from './system.ts'
import { costVsPeer, vsElectionTimeout } from './targets.ts'

const TASKS = 40
const MEGABYTES_PER_TASK = 25
const NEEDLE = 'Order 4711 '
const LIMIT_MS = 300_000

export const logsBenchmark: Benchmark = ({ rounds, log }) =>
  onLab(lab => measure(lab, rounds, log), log, 1)

async function measure(lab: Lab, rounds: number, log: (line: string) => void): Promise<Row[]> {
  const system = skein()
  await system.up(lab)
  const [cluster, leader] = [system.cluster(), await system.leader()]
  const directory = join(leader.dir, 'skein/agent/logs')
  await cluster.stopDaemon(leader)
  const matches = await fillArchive(directory)
  await cluster.startDaemon(leader)
  const lastLine = () => cluster.skein(leader, 'logs', '--tail', '1', 'shop_web')
  await until(
    async () => (await lastLine()).code === 0,
    60_000,
    async () => (await lastLine()).stderr,
  )
  const files = readdirSync(directory).map(name => join(directory, name))
  const search = async (argv: readonly string[]): Promise<number> => {
    const startMs = performance.now()
    const { stdout, stderr } = await leader.exec(argv, { timeoutMs: LIMIT_MS })
    const lines = stdout.trimEnd().split('\n')
    if (lines.length !== matches || !lines.every(line => line.includes(NEEDLE)))
      throw new Error(`expected ${matches} matches, got ${lines.length} lines: ${stderr}`)
    return (performance.now() - startMs) / 1_000
  }
  const control = system.control(leader)
  const [own, peer, stalls]: [number[], number[], number[]] = [[], [], []]
  for (let round = 1; round <= rounds; round++) {
    peer.push(await search(['zgrep', '-iF', NEEDLE.toLowerCase(), ...files]))
    const searching = search(cluster.command('logs', '--grep', NEEDLE.toLowerCase(), 'shop_web'))
    let longestMs = 0
    do {
      const startMs = performance.now()
      await unary(control, control.listNodes, {})
      longestMs = Math.max(longestMs, performance.now() - startMs)
    } while (!(await Promise.race([searching, sleep(50)])))
    own.push(await searching)
    stalls.push(longestMs / 1_000)
    log(`round ${round}: ${matches} matches in ${own.at(-1)?.toFixed(1)} s`)
  }
  return [
    { what: 'search of 1 GB', unit: 's', skein: own, peer, target: costVsPeer(3, 1) },
    // A leader that stalls for an election timeout is replaced.
    {
      what: 'longest API response',
      unit: 's',
      skein: stalls,
      peer: [],
      target: vsElectionTimeout(0.5, 1),
    },
  ]
}

/** Writes JSON request logs, each task's at the same time as three others'. @returns the matches */
async function fillArchive(directory: string): Promise<number> {
  const archive = new LogArchive({
    clock: systemClock,
    random: seededRandom(1),
    log: silentLog,
    fs: systemFs,
    largeFiles: systemLargeFiles,
    directory,
    retentionMs: 86_400_000,
    maxBytes: 2 ** 30,
    isUnderPressure: () => false,
  })
  const source = { kind: 'task', id: 'removed', name: 'shop_web', owner: 'shop' } as const
  const startMs = Date.now() - 12 * 3_600_000
  let [count, matches] = [0, 0]
  async function* members(builder: MemberBuilder, timeMs: number): AsyncGenerator<Buffer> {
    for (let megabyte = 0; megabyte < MEGABYTES_PER_TASK; megabyte++) {
      while (builder.pendingBytes < 1e6) {
        const [order, trace] = [++count % 10_007, Math.imul(count, 2_654_435_761) >>> 0]
        if (order === 4711) matches += 1
        const text = `{"level":"info","trace":"${trace.toString(16)}","method":"GET","path":"/api/cart/${trace % 977}","status":200,"ms":${trace % 311},"msg":"Order ${order} was read"}`
        builder.add({
          timeMs: timeMs++,
          timeSubNs: trace % 1e6,
          stderr: false,
          data: Buffer.from(text),
        })
      }
      yield await builder.take()
    }
  }
  for (let task = 0; task < TASKS; task++) {
    const [id, taskName, builder] = [
      `task${task}`,
      `shop_web.${(task % 4) + 1}`,
      new MemberBuilder(),
    ]
    await archive.write(id, members(builder, startMs + (task >> 2) * 600_000), () => {
      return { id, source, taskName, firstMs: builder.firstMs, lastMs: builder.lastMs }
    })
  }
  await archive.stop()
  return matches
}
