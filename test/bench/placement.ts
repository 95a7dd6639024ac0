// Measures how evenly services without reservations end up using the nodes' memory. The leader's
// loops and the agents' usage recorder run in virtual time. The comparison is the same scheduler
// without reports, which places by task count like Swarm.
import { type Service, type Task, UpdateOrder } from '../../proto/index.ts'
import { seededRandom } from '../../runtime/random.ts'
import { appliedAtMs } from '../../services/task/task.ts'
import { measure } from '../manager/measured.ts'
import { aService, aTaskSpec, SECOND, World } from '../manager/world.ts'
import type { Benchmark, Row } from './report.ts'
import { atMost } from './targets.ts'

const NODES = ['n1', 'n2', 'n3', 'n4', 'n5']
const SERVICES = 60
const [SMALLEST, LARGEST] = [20e6, 2e9]
/** A task starts with a quarter of its size and grows linearly for this long. */
const GROWTH_MS = 30 * SECOND
/** The time between the last deploy and the first update. */
const PAUSE_MS = 180 * SECOND
const TARGET = 1.2

interface Scenario {
  readonly what: string
  /** The time between two services' deploys, and between their updates. */
  readonly paceMs: number
  readonly order: UpdateOrder
}

const { STOP_FIRST, START_FIRST } = UpdateOrder
const SCENARIOS: Readonly<Record<string, Scenario>> = {
  paced: { what: 'one every 10 s, stop-first', paceMs: 10 * SECOND, order: STOP_FIRST },
  burst: { what: 'all at once, stop-first', paceMs: 0, order: STOP_FIRST },
  'paced-overlap': { what: 'one every 10 s, start-first', paceMs: 10 * SECOND, order: START_FIRST },
  'burst-overlap': { what: 'all at once, start-first', paceMs: 0, order: START_FIRST },
}

/** The fullest node's memory divided by the mean. */
interface Imbalance {
  readonly deployed: number
  readonly updated: number
}

export const placementBenchmark: Benchmark = async ({ rounds, only, log }) => {
  const rows: Row[] = []
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    if (only !== undefined && only !== name) continue
    const [skein, peer]: [Imbalance[], Imbalance[]] = [[], []]
    for (let seed = 1; seed <= rounds; seed++) {
      skein.push(await imbalance(seed, scenario, true))
      peer.push(await imbalance(seed, scenario, false))
    }
    log(`${name}: ${rounds} seeds`)
    for (const phase of ['deployed', 'updated'] as const) {
      // The update order makes no difference before the first update.
      if (phase === 'deployed' && scenario.order === START_FIRST) continue
      rows.push({
        what: `fullest node / mean, ${phase} ${scenario.what}`,
        unit: '× mean',
        skein: skein.map(each => each[phase]),
        peer: peer.map(each => each[phase]),
        ...(phase === 'updated' && { target: atMost(TARGET) }),
      })
    }
  }
  return rows
}

async function imbalance(
  seed: number,
  { paceMs, order }: Scenario,
  isMeasured: boolean,
): Promise<Imbalance> {
  const random = seededRandom(seed)
  const sizes = new Map(
    Array.from({ length: SERVICES }, (_, at) => [
      `s${at}`,
      SMALLEST * (LARGEST / SMALLEST) ** random.next(),
    ]),
  )
  const sizeOf = ({ serviceName }: Task): number => sizes.get(serviceName) ?? 0
  const w = new World()
  await w.start(NODES)
  if (isMeasured)
    measure(w, NODES, {
      task: task => {
        const grown = Math.min(1, (w.clock.now() - appliedAtMs(task)) / GROWTH_MS)
        return { memoryBytes: sizeOf(task) * (0.25 + 0.75 * grown), cpus: 0.01 }
      },
    })
  await w.run(10 * SECOND)
  const services: Service[] = []
  const result = (image: string): number => {
    const tasks = services.flatMap(({ id }) => w.running(id))
    if (tasks.length !== SERVICES || tasks.some(({ spec }) => spec?.container?.image !== image))
      throw new Error(`seed ${seed}: the services did not converge on ${image}`)
    const used = NODES.map(id => sum(tasks.filter(({ nodeId }) => nodeId === id).map(sizeOf)))
    return Math.max(...used) / (sum(used) / NODES.length)
  }
  for (const name of sizes.keys()) {
    const task = aTaskSpec({ container: { image: 'app:1' } })
    services.push(await w.create(aService(name, { task, update: { order, parallelism: 1 } })))
    await w.run(paceMs)
  }
  await w.run(PAUSE_MS)
  const deployed = result('app:1')
  const shuffled = services.map(({ id }) => ({ id, key: random.next() }))
  for (const { id } of shuffled.sort((a, b) => a.key - b.key)) {
    await w.update(id, ({ task }) => ({
      task: { ...task, container: { ...task?.container, image: 'app:2' } },
    }))
    await w.run(paceMs)
  }
  await w.run(30 * SECOND)
  const updated = result('app:2')
  await w.stop()
  return { deployed, updated }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
