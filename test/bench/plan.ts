// Measures how the CPU time of a plan grows with the number of services. The leader makes the plan
// in one transaction, during which it does nothing else.
import { join } from 'node:path'
import { stringify } from 'yaml'
import { deployRequest } from '../../services/compose/request/request.ts'
import { skeinStack } from '../compose/skein-model.ts'
import { SimulatedCluster, STACK } from '../histories/cluster.ts'
import { deployOutcome, settle } from '../histories/outcome.ts'
import { type Benchmark, median, type Row } from './report.ts'
import { atMost } from './targets.ts'

const [SMALL, LARGE] = [100, 1_000]
const RATIO_MAX = 15
/** Each group of this many services is an application: a database, a site and its back ends. */
const GROUP = 10

interface Edit {
  readonly tag?: string
  readonly network?: string
  readonly prefix?: string
}

/** The first scenario is planned on an empty cluster, and then deployed for the others. */
const SCENARIOS: Readonly<Record<string, { readonly what: string; readonly edit: Edit }>> = {
  first: { what: 'a first deploy', edit: {} },
  unchanged: { what: 'an unchanged file', edit: {} },
  images: { what: 'new images', edit: { tag: '2' } },
  network: { what: 'another network', edit: { network: 'second' } },
  names: { what: 'other names', edit: { prefix: 'renamed' } },
}

export const planBenchmark: Benchmark = async ({ rounds, only, log }) => {
  const scenarios = only?.split(',') ?? Object.keys(SCENARIOS)
  const clusters = [await SimulatedCluster.start(), await SimulatedCluster.start()] as const
  const rows: Row[] = []
  for (const [name, { what, edit }] of Object.entries(SCENARIOS)) {
    if (scenarios.includes(name)) {
      const small = await planner(clusters[0], composeFile(SMALL, edit))
      const large = await planner(clusters[1], composeFile(LARGE, edit))
      const [smallMs, largeMs]: [number[], number[]] = [[], []]
      // Both sizes do the same amount of work in each round, after the compiler has warmed up.
      await cpuMs(small, LARGE / SMALL)
      for (let round = 0; round < rounds; round++) {
        largeMs.push(await cpuMs(large, 1))
        smallMs.push(await cpuMs(small, LARGE / SMALL))
      }
      const ratios = largeMs.map(ms => ms / median(smallMs))
      rows.push(
        { what: `${what}, ${SMALL} services`, unit: 'ms', skein: smallMs, peer: [] },
        { what: `${what}, ${LARGE} services`, unit: 'ms', skein: largeMs, peer: [] },
        { what: `${what}, ratio`, unit: '×', skein: ratios, peer: [], target: atMost(RATIO_MAX) },
      )
      log(`${what}: ${median(largeMs).toFixed(0)} ms, ${median(ratios).toFixed(1)} times`)
    }
    if (name !== 'first' || only === 'first') continue
    await deploy(clusters[0], composeFile(SMALL, edit))
    await deploy(clusters[1], composeFile(LARGE, edit))
  }
  for (const cluster of clusters) await cluster.close()
  return rows
}

function composeFile(count: number, edit: Edit): string {
  const { tag = '1', network = 'first', prefix = 'service' } = edit
  const services: Record<string, object> = {}
  const volumes: Record<string, object> = {}
  for (let index = 0; index < count; index++) {
    const [group, member] = [Math.floor(index / GROUP), index % GROUP]
    const database = `${prefix}${group * GROUP}`
    volumes[`data${group}`] = {}
    services[`${prefix}${index}`] = {
      image: `example/image${index}:${tag}`,
      networks: [network],
      ...(member === 0 && { volumes: [`data${group}:/data`] }),
      ...(member > 0 && { environment: { DATABASE: database } }),
      ...(member > 2 && { depends_on: [database] }),
      ...(member === 1 && { ports: [`${10_000 + group}:80`] }),
      ...(member >= 7 && { 'x-skein': { routes: [`app${group}.example.com/v${member}:80`] } }),
    }
  }
  const subnet = `10.${network === 'first' ? 200 : 201}.0.0/16`
  const networks = { [network]: { ipam: { config: [{ subnet }] } } }
  return stringify({ name: STACK, services, networks, volumes })
}

/** Returns a function that asks the leader for the plan of the file. */
async function planner(cluster: SimulatedCluster, text: string): Promise<() => Promise<unknown>> {
  cluster.write({ 'compose.yml': text })
  const stack = await skeinStack({ files: [join(cluster.project, 'compose.yml')], env: {} })
  const request = deployRequest(stack, { prune: true, dryRun: true })
  return () => cluster.during(cluster.api.control.deployStack(request))
}

async function deploy(cluster: SimulatedCluster, text: string): Promise<void> {
  cluster.write({ 'compose.yml': text })
  const file = join(cluster.project, 'compose.yml')
  const { state, why } = await deployOutcome(cluster, ['-f', file, '--detach'])
  if (state !== 'converged') throw new Error(`the deploy is ${state}: ${why[0]}`)
  await settle(cluster)
}

/** Returns the mean CPU time of `times` calls. */
async function cpuMs(work: () => Promise<unknown>, times: number): Promise<number> {
  const before = process.cpuUsage()
  for (let call = 0; call < times; call++) await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1_000 / times
}
