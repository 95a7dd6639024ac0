// Measures the load of all autoscaled services, with one query per node and signal. A node's
// response counts only for the tasks and services that the store says it can speak for.
import pLimit from 'p-limit'
import { make } from '../../../proto/codec.ts'
import {
  type Autoscale,
  type Node,
  type RouteCounters,
  type Task,
  TaskState,
  type Usage,
  v1,
} from '../../../proto/index.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { sanitizeLine } from '../../../runtime/text.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { isDesired, observedState } from '../../../services/task/task.ts'
import { sampleCounters } from '../../nodes/proxy-counters.ts'
import { type NodeQueryDeps, queryNode } from '../../nodes/query-node.ts'
import { type LoadSample, SAMPLE_MS } from './decide.ts'

const CONCURRENCY = 64
/** A task's first 30 s are ignored, and its two latest samples cover another 10 s. */
const WARM_UP_MS = 40_000
/** Long enough to include the two latest samples, even if the agent is late. */
const USAGE_SPAN_MS = 15_000
/** The layout of Usage.samples. */
const [SAMPLE_BYTES, CPUS_OFFSET] = [20, 4]

export interface SampledService {
  readonly id: string
  readonly name: string
  readonly settings: Autoscale
  /** The service's tasks, except those on lost nodes. */
  readonly tasks: readonly Task[]
}

export interface SampledNodes {
  readonly byId: ReadonlyMap<string, Node>
  /** The nodes that are not lost and run a proxy. */
  readonly proxies: readonly Node[]
}

/** Returns a sample for each service, by ID. Never rejects, and takes at most SAMPLE_MS. */
export async function sampleLoads(
  deps: NodeQueryDeps,
  services: readonly SampledService[],
  nodes: SampledNodes,
): Promise<ReadonlyMap<string, LoadSample>> {
  const nowMs = deps.clock.now()
  const isWarm = (task: Task): boolean =>
    observedState(task) === TaskState.RUNNING &&
    nowMs - (task.status?.runningAtMs ?? 0) >= WARM_UP_MS
  const assigned = ({ settings, tasks }: SampledService): readonly Task[] =>
    settings.cpus > 0 ? tasks.filter(task => isDesired(task) && task.nodeId !== '') : []
  const routed = services.filter(({ settings }) => settings.requests > 0).map(({ id }) => id)
  const proxyIds = routed.length > 0 ? nodes.proxies.map(({ id }) => id) : []
  const [{ samples }, cpus] = await Promise.all([
    sampleCounters(deps, proxyIds, routed, { acrossReloads: true, timeoutMs: SAMPLE_MS }),
    sampleCpus(deps, services.flatMap(assigned).filter(isWarm)),
  ])
  const ownerOf = new Map(services.flatMap(({ id, tasks }) => tasks.map(task => [task.id, id])))
  const inFlight = new Map(
    [...samples].map(([id, { counters }]) => [id, byOwner(counters, ownerOf)]),
  )
  const sampleOf = (service: SampledService): LoadSample => {
    const warm = assigned(service).filter(isWarm)
    const used = warm.flatMap(({ id }) => cpus.get(id) ?? [])
    const counts = nodes.proxies.map(node => inFlight.get(node.id)?.get(service.id))
    const uncounted = nodes.proxies[counts.indexOf(undefined)]
    const unmeasured = nodes.byId.get(warm.find(({ id }) => !cpus.has(id))?.nodeId ?? '')
    const noProxy = counts.length === 0 ? 'no node is running the proxy' : undefined
    const noRequests = uncounted ? missingFrom(uncounted, 'request counts') : noProxy
    const noCpus = unmeasured && missingFrom(unmeasured, 'CPU samples')
    return {
      requests: sum(counts.map(count => count ?? 0)),
      cpus: { mean: sum(used.map(each => each.mean)), first: sum(used.map(each => each.first)) },
      warmingUp: assigned(service).length - warm.length,
      missing: service.settings.requests > 0 ? (noRequests ?? noCpus) : noCpus,
    }
  }
  return new Map(services.map(service => [service.id, sampleOf(service)]))
}

/** Sums a node's routes by service. Two services can claim one route, so its tasks decide. */
function byOwner(
  counters: readonly RouteCounters[],
  ownerOf: ReadonlyMap<string, string>,
): ReadonlyMap<string, number> {
  const totals = new Map<string, number>()
  for (const { tasks, total } of counters) {
    const owner = ownerOf.get(tasks.findLast(({ taskId }) => ownerOf.has(taskId))?.taskId ?? '')
    if (owner) totals.set(owner, (totals.get(owner) ?? 0) + (total?.inFlight ?? 0))
  }
  return totals
}

/** Returns the CPU usage by task ID. Tasks without a valid sample are omitted. */
async function sampleCpus(
  deps: NodeQueryDeps,
  tasks: readonly Task[],
): Promise<ReadonlyMap<string, LoadSample['cpus']>> {
  const { clock } = deps
  const found = new Map<string, LoadSample['cpus']>()
  const deadlineMs = clock.monotonic() + SAMPLE_MS
  await pLimit(CONCURRENCY).map(
    Map.groupBy(tasks, task => task.nodeId),
    async ([nodeId, own]) => {
      const leftMs = Math.round(deadlineMs - clock.monotonic())
      if (leftMs <= 0) return
      const asked = new Set(own.map(({ id }) => id))
      const usage = make(v1.UsageQuestion, { taskIds: [...asked], spanMs: USAGE_SPAN_MS })
      const query = queryNode(deps, nodeId, { kind: 'usage', usage })
      // The tasks of a node that fails to respond are reported as missing.
      const response = await withTimeout(clock, leftMs, "the node's usage", query).catch(() => null)
      for (const each of response?.usages ?? []) {
        const cpus = asked.has(each.taskId) ? latestCpus(each) : undefined
        if (cpus) found.set(each.taskId, cpus)
      }
    },
  )
  return found
}

function latestCpus({ samples }: Usage): LoadSample['cpus'] | undefined {
  const view = new DataView(samples.buffer, samples.byteOffset, samples.byteLength)
  const count = Math.floor(samples.byteLength / SAMPLE_BYTES)
  const values = [count - 2, count - 1]
    .filter(index => index >= 0)
    .map(index => view.getFloat32(index * SAMPLE_BYTES + CPUS_OFFSET, true))
  const [first] = values
  if (first === undefined || !values.every(cpus => Number.isFinite(cpus) && cpus >= 0))
    return undefined
  return { mean: sum(values) / values.length, first }
}

function missingFrom(node: Node, what: string): string {
  return `node ${sanitizeLine(nodeName(node))} reports no ${what}`
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
