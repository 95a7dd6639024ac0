import { Gauge, type Registry } from 'prom-client'
import { type Task, TaskState, type TaskStatus, type NodeDescription } from '../proto/index.ts'
import { TASK_FAILURES } from '../runtime/errors.ts'
import { stateName } from '../services/task/task.ts'
import { IO, LONG, instruments } from '../runtime/instruments.ts'
import { ProxyMetrics } from './proxy/metrics.ts'

const STATES = Object.values(TaskState).filter(state => typeof state === 'number')
const PULL_RESULTS = ['pulled', 'cached', 'not_found', 'denied', 'timeout', 'error'] as const
const SESSION_FAILURES = ['connect', 'refused', 'welcome', 'heartbeat', 'gap', 'closed'] as const
const ENGINE_FACTS = ['version', 'api_version', 'storage_driver', 'cgroup_version', 'kernel']

export type PullResult = (typeof PULL_RESULTS)[number]
export type SessionFailure = (typeof SESSION_FAILURES)[number]

/** Returns the number of free bytes on the disk that contains a path. */
export type FreeBytes = (path: string) => Promise<number>

function declared(registry: Registry, tasks: () => Iterable<Task>) {
  const { counter, gauge, histogram } = instruments(registry)
  return {
    connected: gauge(
      'skein_agent_connected',
      '1 if the agent has an open session with a manager, otherwise 0',
    ),
    sessionFailures: counter(
      'skein_agent_session_failures_total',
      'Number of failed sessions with a manager',
      ['reason'],
    ),
    heartbeatRtt: histogram(
      'skein_agent_heartbeat_rtt_seconds',
      'Round-trip time of heartbeats',
      IO,
    ),
    tasks: gauge('skein_agent_tasks', 'Number of tasks assigned to this agent', ['state'], self => {
      for (const state of STATES) self.set({ state: stateName(state) }, 0)
      for (const task of tasks())
        self.inc({ state: stateName(task.status?.state ?? TaskState.NEW) })
    }),
    transitions: counter(
      'skein_agent_task_transitions_total',
      'Number of task state transitions, by new state',
      ['state'],
    ),
    phases: histogram(
      'skein_agent_task_phase_duration_seconds',
      'Duration of task lifecycle phases',
      LONG,
      ['phase'],
    ),
    failures: counter('skein_agent_task_failures_total', 'Number of failed tasks', ['reason']),
    pulls: counter('skein_agent_image_pulls_total', 'Number of image pulls', ['result']),
    pullSeconds: histogram(
      'skein_agent_image_pull_duration_seconds',
      'Duration of successful image pulls',
      LONG,
    ),
    pullBytes: counter('skein_agent_image_pull_bytes_total', 'Bytes of image layers downloaded'),
    pullsInProgress: gauge(
      'skein_agent_image_pulls_in_progress',
      'Number of image pulls in progress',
    ),
    engineUp: gauge('skein_agent_engine_up', '1 if Docker Engine is responding, otherwise 0'),
    engineInfo: gauge(
      'skein_agent_engine_info',
      'Docker Engine information as labels; the value is always 1',
      ENGINE_FACTS,
    ),
    engineCalls: counter(
      'skein_agent_engine_requests_total',
      'Number of Docker Engine API requests',
      ['operation', 'code'],
    ),
    engineSeconds: histogram(
      'skein_agent_engine_request_duration_seconds',
      'Docker Engine API request latency, excluding streams',
      IO,
      ['operation'],
    ),
    engineEvents: counter(
      'skein_agent_engine_events_total',
      'Number of Docker Engine events received',
      ['type'],
    ),
    eventRestarts: counter(
      'skein_agent_engine_event_stream_restarts_total',
      'Number of reconnections to the Docker Engine event stream',
    ),
    drift: counter(
      'skein_agent_reconcile_drift_total',
      'Number of containers found to be missing, unassigned or in an unexpected state',
      ['kind'],
    ),
  }
}

/** The agent's metrics. */
export class AgentMetrics {
  readonly registry: Registry
  readonly proxy: ProxyMetrics
  readonly #metrics: ReturnType<typeof declared>
  #tasksNow: () => Iterable<Task> = () => []
  #engineDir = ''

  constructor(registry: Registry) {
    this.registry = registry
    this.proxy = new ProxyMetrics(registry)
    this.#metrics = declared(registry, () => this.#tasksNow())
    // Initialize the known label values to 0, so that rate() detects the first increment.
    for (const reason of SESSION_FAILURES) this.#metrics.sessionFailures.inc({ reason }, 0)
    for (const reason of TASK_FAILURES) this.#metrics.failures.inc({ reason }, 0)
    for (const result of PULL_RESULTS) this.#metrics.pulls.inc({ result }, 0)
    for (const kind of ['missing', 'foreign', 'unexpected']) this.#metrics.drift.inc({ kind }, 0)
  }

  /** Registers the gauge of unacknowledged status reports. `length` is called on every scrape. */
  watchStatusQueue(registry: Registry, length: () => number): void {
    const help = 'Number of status reports that have not been acknowledged yet'
    instruments(registry).gauge('skein_agent_status_queue_length', help, [], self =>
      self.set(length()),
    )
  }

  /**
   * Registers the gauge of free disk space, which is measured on every scrape. The engine's data
   * directory is included once its path is known.
   */
  watchDisks(registry: Registry, ownDir: string, freeBytes: FreeBytes): void {
    const paths = (): readonly string[] => this.disks(ownDir)
    new Gauge({
      name: 'skein_agent_disk_free_bytes',
      help: 'Free disk space in the data directories of Docker Engine and the agent',
      labelNames: ['path'],
      registers: [registry],
      async collect() {
        const found = await Promise.all(
          paths().map(async path => ({ path, free: await freeBytes(path).catch(() => undefined) })),
        )
        this.reset()
        for (const { path, free } of found) if (free !== undefined) this.set({ path }, free)
      },
    })
  }

  /**
   * Returns the agent's data directory and, once the engine has reported it, the engine's data
   * directory.
   */
  disks(ownDir: string): readonly string[] {
    return [ownDir, this.#engineDir].filter(path => path !== '')
  }

  /** Sets the directory in which the engine stores images, containers and volumes. */
  engineDir(path: string): void {
    this.#engineDir = path
  }

  connected(open: boolean): void {
    this.#metrics.connected.set(open ? 1 : 0)
  }

  sessionFailed(reason: SessionFailure): void {
    this.#metrics.sessionFailures.inc({ reason })
  }

  heartbeat(seconds: number): void {
    this.#metrics.heartbeatRtt.observe(seconds)
  }

  /**
   * Sets the function that lists the tasks to count. Tasks are counted on every scrape rather than
   * on every change, because changes arrive in bursts.
   */
  countTasksOf(tasks: () => Iterable<Task>): void {
    this.#tasksNow = tasks
  }

  transition(state: TaskState): void {
    this.#metrics.transitions.inc({ state: stateName(state) })
  }

  phase(phase: string, seconds: number): void {
    this.#metrics.phases.observe({ phase }, seconds)
  }

  taskFailed({ reason, state }: TaskStatus): void {
    const phase = state === TaskState.REJECTED ? 'create' : 'start'
    const label =
      {
        'other-platform': 'image',
        'data-missing': 'mount',
        'data-moved': 'mount',
        'node-memory': 'oom',
      }[reason] ?? reason
    this.#metrics.failures.inc({ reason: TASK_FAILURES.find(known => known === label) ?? phase })
  }

  pullStarted(): void {
    this.#metrics.pullsInProgress.inc()
  }

  pullEnded(result: PullResult, seconds: number, bytes: number): void {
    this.#metrics.pullsInProgress.dec()
    this.#metrics.pulls.inc({ result })
    this.#metrics.pullBytes.inc(bytes)
    if (result === 'pulled') this.#metrics.pullSeconds.observe(seconds)
  }

  pullSaved(): void {
    this.#metrics.pulls.inc({ result: 'cached' })
  }

  engineUp(up: boolean): void {
    this.#metrics.engineUp.set(up ? 1 : 0)
  }

  engineInfo(engine: NonNullable<NodeDescription['engine']>): void {
    const { version, apiVersion, storageDriver, cgroupVersion, kernel } = engine
    this.#metrics.engineInfo.reset()
    this.#metrics.engineInfo
      .labels(version, apiVersion, storageDriver, cgroupVersion, kernel)
      .set(1)
  }

  engineCall(operation: string, code: string, seconds: number): void {
    this.#metrics.engineCalls.inc({ operation, code })
    this.#metrics.engineSeconds.observe({ operation }, seconds)
  }

  engineEvent(type: string): void {
    this.#metrics.engineEvents.inc({ type })
  }

  eventStreamRestarted(): void {
    this.#metrics.eventRestarts.inc()
  }

  drift(kind: 'missing' | 'foreign' | 'unexpected'): void {
    this.#metrics.drift.inc({ kind })
  }
}
