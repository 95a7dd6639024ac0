// Generates docs/reference/metrics.md from the metric registries.
import { Registry } from 'prom-client'
import { collectorMetrics } from '../../agent/disk/metrics.ts'
import { AgentMetrics } from '../../agent/metrics.ts'
import { NetworkMetrics } from '../../agent/network/metrics.ts'
import { CertificateRenewer } from '../../daemon/member/certificate-renewer.ts'
import { dockerMetrics } from '../../daemon/api/docker/metrics.ts'
import { processMetrics } from '../../daemon/process/metrics.ts'
import { serverMetrics } from '../../daemon/api/rpc/metrics.ts'
import { unhandledRejections } from '../../daemon/process/unhandled.ts'
import { caHandlers } from '../../manager/nodes/ca/server.ts'
import { collectClusterMetrics } from '../../daemon/api/monitoring/cluster-gauges.ts'
import { problemSeries } from '../../daemon/api/monitoring/problem-gauges.ts'
import { GaugeText } from '../../manager/metrics/gauge-text.ts'
import { logsHandlers } from '../../manager/nodes/logbroker/logs.ts'
import { LEADER_METRICS } from '../../manager/metrics/instruments.ts'
import { stateMetrics } from '../../manager/state/metrics.ts'
import { createMemoryStore } from '../../manager/state/store/memory-proposer.ts'
import type { Store } from '../../manager/state/store/types.ts'
import { make } from '../../proto/codec.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { SimClock } from '../../runtime/clock.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'
import { table } from './table.ts'

export interface MetricRow {
  readonly name: string
  readonly type: string
  readonly labels: readonly string[]
  readonly help: string
}

/** Metrics that Skein does not export, but that users of other systems may expect. */
const LEFT_OUT = [
  [
    'CPU, memory and network usage per container',
    'Agents sample these every 5 seconds and keep one hour in memory for the [console](../operations/console.md), but do not export them. For a longer history, run cAdvisor as a global service, and identify each task by its `io.skein.*` container labels',
  ],
  [
    'encoded size of the store',
    'Every scrape would have to encode the entire store. `skein_raft_snapshot_size_bytes` gives the size at the last snapshot',
  ],
  [
    'task failures per service',
    'The store does not keep a permanent count, and a counter on the leader would reset at each leader change. `skein_agent_task_failures_total` counts failures per node, and `skein_service_tasks_crash_looping` identifies the failing services',
  ],
  [
    'time of the last change to a service spec',
    'Use `skein_service_update_started_timestamp_seconds`, or `skein service history NAME`, which shows the time of every revision',
  ],
]

const clock = new SimClock()
const random = seededRandom(1)
const unused = (): never => {
  throw new Error('this stub must not be called')
}

/**
 * Returns all metrics, grouped by endpoint. The default process metrics from prom-client are not
 * included.
 */
export async function metricRows(): Promise<{ node: MetricRow[]; cluster: MetricRow[] }> {
  const store = createMemoryStore({ clock, random, log: silentLog })
  await fill(store)
  const node = new Registry()
  const deps = { store, clock, random, log: silentLog, registry: node }
  serverMetrics(node)
  dockerMetrics(node)
  const agent = new AgentMetrics(node)
  agent.watchStatusQueue(node, () => 0)
  agent.watchDisks(node, '', unused)
  collectorMetrics(node)
  new NetworkMetrics(node)
  new CertificateRenewer({
    ...deps,
    identity: () => ({ expiresAtMs: 0 }) as never,
    managers: () => [],
    renew: unused,
    renewed: unused,
  })
  stateMetrics(node)
  caHandlers(deps)
  logsHandlers({ ...deps, openStream: unused })
  const leader = Object.entries(LEADER_METRICS).map(([name, metric]) => ({ name, ...metric }))
  const own = new Registry()
  processMetrics(own)
  unhandledRejections(own)
  const build = rowsOf(own).filter(row => row.name.startsWith('skein_'))
  const cluster = new GaugeText()
  await collectClusterMetrics(cluster, store, new SimClock())
  problemSeries(cluster, [make(v1.Problem, {})])
  const ordered = (rows: readonly MetricRow[]): MetricRow[] =>
    rows.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  return {
    node: ordered([...rowsOf(node), ...build, ...leader]),
    cluster: ordered(
      [...cluster.gauges].map(([name, { help, labels }]) => ({
        name,
        help,
        labels,
        type: 'gauge',
      })),
    ),
  }
}

export async function metricsPage(): Promise<string> {
  const { node, cluster } = await metricRows()
  return `# Metrics

[Monitoring](../operations/monitoring.md) explains how to collect these metrics and which ones to alert on.

## \`/metrics\`: the node
Managers also export Raft and store metrics. Control loop metrics appear once a manager has been the leader. The \`process_\` and \`nodejs_\`
series describe the daemon's process.

${tableOf(node)}

## \`/metrics/cluster\`: nodes, services, networks and tasks, on managers
${tableOf(cluster)}

## Metrics that are not exported
${table(['metric', 'reason and alternative'], LEFT_OUT)}
`
}

function rowsOf(registry: Registry): MetricRow[] {
  return registry.getMetricsAsArray().map(metric => {
    // prom-client stores the label names on the metric, but its types do not declare them.
    const { name, help, labelNames } = metric as unknown as MetricRow & { labelNames: string[] }
    return { name, help, labels: labelNames, type: metric.constructor.name.toLowerCase() }
  })
}

function tableOf(rows: readonly MetricRow[]): string {
  return table(
    ['name', 'type', 'labels', 'description'],
    rows.map(({ name, type, labels, help }) => [
      `\`${name}\``,
      type,
      labels.map(label => `\`${label}\``).join(' '),
      help,
    ]),
  )
}

/** Creates one object of each kind that has metrics. */
async function fill(store: Store): Promise<void> {
  const annotations = (name: string) => ({ name })
  await store.update(tx => {
    tx.create(
      'cluster',
      make(v1.Cluster, {
        id: 'c1',
        spec: { annotations: annotations('c'), proxy: { consoleHost: 'c.test' } },
        backup: {},
        logFormat: LOG_FORMAT,
      }),
    )
    const stack = { spec: { annotations: annotations('s') }, checkpointSettings: { enabled: true } }
    tx.create('stack', make(v1.Stack, { id: 'k1', ...stack }))
    tx.create('certificate', make(v1.SiteCertificate, { id: 'c.test', chainPem: 'PEM' }))
    const resources = { generic: [{ kind: 'gpu', count: 1 }] }
    const description = { hostname: 'h1', resources, proxy: {} }
    tx.create('node', make(v1.Node, { id: 'n1', spec: {}, description }))
    tx.create(
      'network',
      make(v1.Network, {
        id: 'o1',
        spec: { annotations: annotations('o') },
        subnet: '10.0.0.0/24',
      }),
    )
    tx.create(
      'service',
      make(v1.Service, {
        id: 's1',
        spec: { annotations: annotations('s'), task: { container: {} }, replicated: {} },
        endpoint: { ports: [{ published: 80, target: 80 }] },
      }),
    )
    tx.create(
      'task',
      make(v1.Task, {
        id: 't1',
        serviceId: 's1',
        nodeId: 'n1',
        spec: { container: {} },
        status: { state: TaskState.RUNNING },
        desiredState: TaskState.RUNNING,
      }),
    )
    tx.create('task', make(v1.Task, { id: 't2', serviceId: 's1', spec: { container: {} } }))
    tx.create(
      'volume',
      make(v1.Volume, {
        id: 'v1',
        spec: { annotations: annotations('v') },
        backup: {},
        failover: {},
        failoverProblem: '',
        lastMove: { id: 'm' },
        lastFailover: { moveId: 'm' },
      }),
    )
    const job = { annotations: annotations('j'), task: { container: {} }, globalJob: {} }
    tx.create('service', make(v1.Service, { id: 's2', spec: job }))
  })
}
