import { Counter, Gauge, type Registry } from 'prom-client'
import { EndpointState, type RequestCounters, type RouteEntry } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { instruments } from '../../runtime/instruments.ts'
import { STATUS_CLASSES } from '../../services/routes/counters.ts'
import { serverPort } from '../../services/routes/servers.ts'
import type { NodeProxy, ProxyState } from './types.ts'

/** A proxy that takes longer is left out of the scrape, so that the other metrics still arrive. */
const TIMEOUT_MS = 2_000

export interface ProxyMetricsSource {
  readonly clock: Clock
  readonly proxy: Pick<NodeProxy, 'condition' | 'answer'>
  /** The state that was last passed to the proxy, if any. */
  state(): ProxyState | undefined
}

type RouteLabels = Readonly<Record<(typeof LABELS)[number], string>>
type RouteSeries = readonly (readonly [RouteLabels, RequestCounters])[]

const LABELS = ['route', 'service'] as const

/** Metrics of the node's proxy. All are read on each scrape, so they disappear with their route. */
export class ProxyMetrics {
  #source: ProxyMetricsSource | undefined
  /** The query in progress, which all metrics of a scrape share. */
  #pending: Promise<RouteSeries> | undefined

  constructor(registry: Registry) {
    const { gauge } = instruments(registry)
    gauge(
      'skein_proxy_up',
      '1 if the proxy is accepting connections, otherwise 0; absent if the node serves no routes',
      [],
      self => {
        const condition = this.#source?.proxy.condition()
        if (condition) self.set(Number(condition.running))
      },
    )
    gauge('skein_route_ready_tasks', 'Number of tasks that can serve a route', LABELS, self => {
      for (const [entry, count] of readyTasks(this.#source?.state()))
        self.set(labelsOf(entry), count)
    })
    registerCounters(registry, () => this.#read())
  }

  watch(source: ProxyMetricsSource): void {
    this.#source = source
  }

  #read(): Promise<RouteSeries> {
    this.#pending ??= querySeries(this.#source)
      .catch((): RouteSeries => [])
      .finally(() => (this.#pending = undefined))
    return this.#pending
  }
}

function registerCounters(registry: Registry, read: () => Promise<RouteSeries>): void {
  const registers = [registry]
  new Counter({
    name: 'skein_route_requests_total',
    help: 'Number of requests that have received a response, by status class (1xx to 5xx)',
    labelNames: [...LABELS, 'code'],
    registers,
    async collect() {
      const series = await read()
      this.reset()
      for (const [labels, counters] of series)
        for (const [code, field] of STATUS_CLASSES) this.inc({ ...labels, code }, counters[field])
    },
  })
  const gauge = (name: string, help: string, value: (of: RequestCounters) => number): Gauge =>
    new Gauge({
      name,
      help,
      labelNames: LABELS,
      registers,
      async collect() {
        const series = await read()
        this.reset()
        for (const [labels, counters] of series) this.set(labels, value(counters))
      },
    })
  gauge(
    'skein_route_requests_in_flight',
    'Number of requests in progress, including open WebSockets',
    counters => counters.inFlight,
  )
  gauge(
    'skein_route_response_mean_seconds',
    'Mean time to the response headers, over the last 1,024 requests',
    counters => counters.meanResponseMs / 1_000,
  )
  gauge(
    'skein_route_response_max_seconds',
    'Longest time to the response headers since the proxy was started or reloaded',
    counters => counters.maxResponseMs / 1_000,
  )
}

async function querySeries(source: ProxyMetricsSource | undefined): Promise<RouteSeries> {
  const routes = source?.state()?.table.routes
  if (!source || !routes?.size) return []
  const answer = source.proxy.answer({ counters: true, ownerIds: [] })
  const { counters } = await withTimeout(source.clock, TIMEOUT_MS, "the proxy's counters", answer)
  return counters.flatMap(({ routeId, total }) => {
    const entry = routes.get(routeId)
    return entry && total ? [[labelsOf(entry), total] as const] : []
  })
}

/** Counts the ready tasks of each route. Redirects are left out, because they need no tasks. */
function* readyTasks(state: ProxyState | undefined): Iterable<readonly [RouteEntry, number]> {
  if (!state) return
  const ready = state.endpoints.filter(endpoint => endpoint.state === EndpointState.ENDPOINT_READY)
  const byOwner = Map.groupBy(ready, endpoint => endpoint.serviceId)
  for (const entry of state.table.routes.values()) {
    const { route, ownerId, peerIds } = entry
    if (!route || route.redirectHost !== '') continue
    const servers = [ownerId, ...peerIds].flatMap(id => byOwner.get(id) ?? [])
    yield [entry, servers.filter(endpoint => serverPort(route, endpoint)).length]
  }
}

function labelsOf({ id, ownerName }: RouteEntry): RouteLabels {
  return { route: id, service: ownerName }
}
