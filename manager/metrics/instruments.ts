import { Counter, Gauge, Histogram, type Registry } from 'prom-client'
import { LONG } from '../../runtime/instruments.ts'

// Metrics outlive a leadership term and are shared by several loops, so they are looked up by name
// and created on first use. Their help strings and labels are defined only in the table below.

export const SIZE = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512]

/**
 * Histogram buckets for task phases, which range from a few milliseconds on the managers to minutes
 * for an image pull.
 */
export const PHASE_SECONDS = [0.005, 0.025, ...LONG]

const described =
  <Type extends MetricDefinition['type']>(type: Type) =>
  (help: string, labels: readonly string[] = []) => ({ type, help, labels })
const counter = described('counter')
const gauge = described('gauge')
const histogram = described('histogram')

/** The metrics of the leader's control loops, with the labels that each one requires. */
export const LEADER_METRICS = {
  skein_reconcile_duration_seconds: histogram('Duration of a control loop pass', ['controller']),
  skein_reconcile_total: counter('Number of control loop passes, by result (ok, error)', [
    'controller',
    'result',
  ]),
  skein_reconcile_refused_total: counter(
    'Number of control loop changes that were rejected and deferred; the reason is recorded on the object',
    ['controller'],
  ),
  skein_updates_in_progress: gauge('Number of rolling updates in progress'),
  skein_updates_total: counter(
    'Number of finished updates, by kind (update, rollback) and result',
    ['kind', 'result'],
  ),
  skein_update_duration_seconds: histogram('Duration of finished updates', ['result']),
  skein_rollouts_total: counter(
    'Number of finished phased rollouts, by result (promoted, reverted)',
    ['result'],
  ),
  skein_task_withdrawals_total: counter(
    'Number of tasks withdrawn from load balancing, by result (acknowledged by all nodes, or timeout)',
    ['result'],
  ),
  skein_rebalance_moves_total: counter(
    'Number of task moves started automatically to relieve overloaded nodes',
  ),
  skein_autoscale_decisions_total: counter(
    'Number of replica count changes by the autoscaler, by direction (up, down)',
    ['direction'],
  ),
  skein_autoscale_cpus: gauge('CPUs in use by a service with a CPU target', ['service']),
  skein_autoscale_requests_in_flight: gauge(
    'Requests in flight to a service with a request target',
    ['service'],
  ),
  skein_autoscale_max_replicas: gauge('Maximum replica count of an autoscaled service', [
    'service',
  ]),
  skein_autoscale_blocked: gauge("1 if an autoscaled service's count cannot follow its load", [
    'service',
  ]),
  skein_cluster_backups_total: counter(
    'Number of cluster state backups taken by the managers, by result (created and verified, or failed)',
    ['result'],
  ),
  skein_volume_backups_total: counter(
    'Number of volume backups, by result (created and verified, or failed)',
    ['result'],
  ),
  skein_volume_restores_total: counter(
    'Number of finished in-place volume restores, including failovers, by result (restored, failed)',
    ['result'],
  ),
  skein_volume_failovers_total: counter(
    'Number of finished volume failovers, by result (completed, failed)',
    ['result'],
  ),
  skein_volume_moves_total: counter(
    'Number of finished volume moves between nodes, by result (moved, failed)',
    ['result'],
  ),
  skein_task_restarts_total: counter('Number of replacement tasks, by cause', ['cause']),
  skein_tasks_reaped_total: counter('Number of old tasks deleted from the task history'),
  skein_allocator_pending: gauge('Number of objects waiting for allocation', ['kind']),
  skein_allocator_failures_total: counter('Number of failed allocations, by kind and reason', [
    'kind',
    'reason',
  ]),
  skein_scheduler_attempts_total: counter(
    'Number of scheduling attempts, by result (placed, unplaceable, conflict)',
    ['result'],
  ),
  skein_scheduler_pass_duration_seconds: histogram('Duration of a scheduling pass'),
  skein_scheduler_pass_tasks: histogram('Number of tasks considered in a scheduling pass'),
  skein_scheduler_pending_tasks: gauge(
    'Number of unschedulable tasks, by the filter that rejected the most nodes',
    ['reason'],
  ),
  skein_scheduler_oldest_pending_seconds: gauge('Age of the oldest unscheduled task'),
  skein_scheduler_filter_rejections_total: counter(
    'Number of nodes rejected, by filter; nodes without free capacity are not evaluated individually',
    ['filter'],
  ),
  skein_scheduler_feasible_nodes: histogram(
    'Number of nodes that passed the filters in a scheduling decision, before capacity is checked',
  ),
  skein_dispatcher_sessions: gauge('Number of connected agents'),
  skein_dispatcher_session_ends_total: counter('Number of closed agent sessions, by reason', [
    'reason',
  ]),
  skein_dispatcher_heartbeats_total: counter(
    'Number of heartbeats, by result (ok, late, unknown_session)',
    ['result'],
  ),
  skein_dispatcher_heartbeat_lateness_seconds: histogram(
    'Time by which a heartbeat arrived later than expected',
  ),
  skein_dispatcher_nodes_down_total: counter('Number of nodes marked as down, by reason', [
    'reason',
  ]),
  skein_dispatcher_assignments_total: counter(
    'Number of assignment messages, by type (complete, incremental)',
    ['type'],
  ),
  skein_dispatcher_assignment_changes_total: counter(
    'Number of changes sent in assignment messages',
    ['kind', 'action'],
  ),
  skein_dispatcher_assignment_delay_seconds: histogram(
    'Time from committing a change to sending it to the agent',
  ),
  skein_dispatcher_status_updates_total: counter(
    'Number of task status updates received, by result',
    ['result'],
  ),
  skein_dispatcher_status_batch_tasks: histogram(
    'Number of task status updates per committed batch',
  ),
  skein_task_phase_duration_seconds: histogram(
    'Duration of task phases as observed by the leader (schedule, start, total)',
    ['phase'],
  ),
} as const satisfies Readonly<Record<string, MetricDefinition>>
export type MetricName = keyof typeof LEADER_METRICS
type NameOf<T extends MetricDefinition['type']> = {
  [N in MetricName]: (typeof LEADER_METRICS)[N]['type'] extends T ? N : never
}[MetricName]

interface MetricDefinition {
  readonly type: 'counter' | 'gauge' | 'histogram'
  readonly help: string
  readonly labels: readonly string[]
}

/** The labels of one time series. They must match the labels declared in `LEADER_METRICS`. */
export type MetricLabels = Readonly<Record<string, string>>

/** Increments a counter from `LEADER_METRICS` by `by`. */
export function incrementCounter(
  registry: Registry,
  name: NameOf<'counter'>,
  labels: MetricLabels = {},
  by = 1,
): void {
  const found = registry.getSingleMetric(name) as Counter | undefined
  const metric = found ?? new Counter({ ...declared(name), registers: [registry] })
  metric.inc(labels, by)
}

/** A single value for a gauge without labels, or one value per label set. */
export type GaugeReading = number | Iterable<readonly [MetricLabels, number]>

/** Functions that read the current values of gauges in `LEADER_METRICS`. */
export type GaugeReaders = { readonly [N in NameOf<'gauge'>]?: () => GaugeReading }

/**
 * A gauge that is read on each scrape. If no reader is registered, an unlabelled gauge reports 0
 * and a labelled gauge reports no series.
 */
class ReadGauge extends Gauge {
  readonly readers: Set<() => GaugeReading>

  constructor(registry: Registry, name: MetricName) {
    const readers = new Set<() => GaugeReading>()
    super({
      ...declared(name),
      registers: [registry],
      collect() {
        this.reset()
        for (const read of readers) {
          const reading = read()
          if (typeof reading === 'number') this.set(reading)
          else for (const [labels, value] of reading) this.set(labels, value)
        }
      },
    })
    this.readers = readers
  }
}

/**
 * Registers readers that are called on each scrape, so that the gauges cannot become stale. Returns
 * a function that unregisters them, to be called when the leadership term ends.
 */
export function readGauges(registry: Registry, readers: GaugeReaders): () => void {
  const cancels = Object.entries(readers).map(([name, read]) => {
    const found = registry.getSingleMetric(name) as ReadGauge | undefined
    const metric = found ?? new ReadGauge(registry, name as MetricName)
    metric.readers.add(read)
    return () => metric.readers.delete(read)
  })
  return () => {
    for (const cancel of cancels) cancel()
  }
}

/** Returns a histogram from `LEADER_METRICS`, bound to the given labels. */
export function duration(
  registry: Registry,
  name: NameOf<'histogram'>,
  buckets: readonly number[],
  labels: MetricLabels = {},
): { observe(value: number): void } {
  const found = registry.getSingleMetric(name) as Histogram | undefined
  const metric =
    found ?? new Histogram({ ...declared(name), buckets: [...buckets], registers: [registry] })
  return metric.labels(labels)
}

function declared(name: MetricName): { name: string; help: string; labelNames: string[] } {
  const { help, labels } = LEADER_METRICS[name]
  return { name, help, labelNames: [...labels] }
}
