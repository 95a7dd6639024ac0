// Runs one session of commands and requests on a small and on a ten times larger cluster, and
// compares the CPU time of each step. It includes the client, the leader and the simulated agents.
import { SimulatedCluster } from '../histories/cluster.ts'
import { Clients } from './growth/clients.ts'
import { prepare, type Step, steps } from './growth/steps.ts'
import type { Benchmark, Row } from './report.ts'
import { atMost, costVsPeer } from './targets.ts'

const [SMALL, LARGE] = [2, 20]
const COUNT_GROWTH_MAX = 12
/** A shorter step counts as this long, because one garbage collection can take as much. */
const FLOOR_MS = 20
/** A step that changes nothing is repeated, and its fastest run is used. */
const REPEATS = 2
const PAUSE_MS = 2_000

interface Cost {
  readonly ms: number
  /** Calls of the control API, and the changes that watches have delivered. */
  readonly messages: number
  readonly bytes: number
}

export const growthBenchmark: Benchmark = async ({ log }) => {
  // The first session warms up the compiler.
  await session(SMALL, () => undefined)
  const small = await session(SMALL, () => undefined)
  const large = await session(LARGE, log)
  const pairs = [...large].map(([what, cost]) => ({ what, cost, base: small.get(what) ?? cost }))
  const largestGrowth = (count: 'messages' | 'bytes'): Row => {
    const [worst] = pairs
      .map(({ what, cost, base }) => ({ what, growth: cost[count] / Math.max(1, base[count]) }))
      .toSorted((a, b) => b.growth - a.growth)
    const [what, skein] = [`most growth in ${count}: ${worst?.what}`, [worst?.growth ?? Number.NaN]]
    return { what, unit: '×', skein, peer: [], target: atMost(COUNT_GROWTH_MAX) }
  }
  return [
    ...pairs.map(({ what, cost, base }): Row => {
      const peer = [Math.max(FLOOR_MS, base.ms)]
      return { what, unit: 'ms', skein: [cost.ms], peer, target: costVsPeer(LARGE / SMALL) }
    }),
    largestGrowth('messages'),
    largestGrowth('bytes'),
  ]
}

async function session(
  scale: number,
  log: (line: string) => void,
): Promise<ReadonlyMap<string, Cost>> {
  const cluster = await SimulatedCluster.start({ isRemote: true })
  const costs = new Map<string, Cost>()
  try {
    const clients = new Clients(cluster)
    await prepare(cluster, scale)
    for (const step of steps(cluster, scale)) {
      const run = clients.prepare(step.via, step.line, step.body)
      let cost = await measure(clients, run)
      for (let count = 1; count < REPEATS && !step.writes; count++)
        cost = { ...cost, ms: Math.min(cost.ms, (await measure(clients, run)).ms) }
      const what = titleOf(step).replaceAll(`${cluster.project}/`, '')
      costs.set(what, cost)
      log(`${what}: ${cost.ms.toFixed(0)} ms, ${cost.messages} messages, ${cost.bytes} bytes`)
      // Nothing else that the leader does may be added to the next step's cost.
      if (step.writes) await settle(cluster)
    }
  } finally {
    await cluster.close()
  }
  return costs
}

async function settle(cluster: SimulatedCluster): Promise<void> {
  do await cluster.run(PAUSE_MS)
  while (cluster.store.view(tx => tx.list('service').some(({ watch }) => watch)))
}

function titleOf({ via, line, note }: Step): string {
  return `${via}: ${line}${note ? ` (${note})` : ''}`
}

async function measure(clients: Clients, run: () => Promise<unknown>): Promise<Cost> {
  clients.calls.length = 0
  clients.events = 0
  const before = process.threadCpuUsage()
  await run()
  const { user, system } = process.threadCpuUsage(before)
  const sizes = clients.calls.map(({ method, response }) => method.responseSerialize(response))
  return {
    ms: (user + system) / 1_000,
    messages: clients.calls.length + clients.events,
    bytes: sizes.reduce((sum, { length }) => sum + length, 0),
  }
}
