// A fake executor for tests and the cluster simulation. Containers are entries in a map, operations
// take time on the injected clock, and failures occur only when a test requests them. Like a real
// engine, it outlives the agents that use it.
import { containerName } from '../../services/task/task.ts'
import { make } from '../../proto/codec.ts'
import {
  type ContainerStatus,
  type LogEntry,
  type LogsQuery,
  type NodeDescription,
  type Task,
  v1,
} from '../../proto/index.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import {
  ABSENT,
  type ContainerSummary,
  type Controller,
  type Executor,
  type LogLines,
  type Observation,
  type TaskObjects,
} from '../../agent/executor/types.ts'

export interface FakeTimes {
  /** Duration of each step in milliseconds. */
  readonly prepareMs: number
  readonly startMs: number
  readonly stopMs: number
  readonly removeMs: number
}

export interface FakeContainer {
  readonly id: string
  readonly name: string
  readonly taskId: string
  phase: 'created' | 'running' | 'exited'
  health: Observation['health']
  exitCode: number
  error: string
  starts: number
  /** Start time on the monotonic clock. */
  startedMs: number
  endedMs: number
  readonly lines: LogEntry[]
  /** Additional fields for the container's entry in list(). */
  listing?: Partial<ContainerSummary>
}

type Act = 'observe' | 'prepare' | 'start' | 'stop' | 'remove'

export class FakeExecutor implements Executor {
  readonly #clock: Clock
  readonly #description: NodeDescription
  #times: FakeTimes
  readonly #listeners = new Set<(taskId: string | undefined) => void>()
  readonly #faults: { act: Act; taskId: string | undefined; error: StatusError; left: number }[] =
    []
  #ids = 0
  /**
   * Whether the engine is running. If false, every call fails as it would with a stopped engine.
   */
  #up = true
  #isHanging = false
  readonly #hung: (() => void)[] = []
  /** Containers by task ID. */
  readonly containers = new Map<string, FakeContainer>()
  /** Every mutating call, oldest first, for example `start web.1`. */
  readonly calls: string[] = []
  /** The initial health state of a started container. Empty if there is no health check. */
  health: Observation['health'] = ''

  constructor(
    clock: Clock,
    options: { readonly times?: Partial<FakeTimes>; readonly description?: NodeDescription } = {},
  ) {
    this.#clock = clock
    this.#times = { prepareMs: 0, startMs: 0, stopMs: 0, removeMs: 0, ...options.times }
    this.#description =
      options.description ??
      make(v1.NodeDescription, {
        hostname: 'fake',
        platform: { architecture: 'x86_64', os: 'linux' },
        resources: { nanoCpus: 4e9, memoryBytes: 8 * 1024 ** 3 },
        engine: { version: '28.5.0', apiVersion: '1.51' },
      })
  }

  setTimes(times: Partial<FakeTimes>): void {
    this.#times = { ...this.#times, ...times }
  }

  // --- for tests and simulations ---

  /**
   * Makes the container's process exit.
   * @param lateMs delay before the exit is reported, to simulate a busy engine
   */
  exit(taskId: string, exitCode: number, lateMs = 0): void {
    const container = this.containers.get(taskId)
    if (container?.phase !== 'running') return
    container.phase = 'exited'
    container.exitCode = exitCode
    container.error = exitCode === 0 ? '' : `exited with code ${exitCode}`
    container.endedMs = this.#clock.monotonic()
    if (lateMs > 0) this.#clock.after(lateMs, () => this.notify(taskId))
    else this.notify(taskId)
  }

  setHealth(taskId: string, health: Observation['health']): void {
    const container = this.containers.get(taskId)
    if (!container) return
    container.health = health
    this.notify(taskId)
  }

  /** Removes the container, as a user might do manually. */
  vanish(taskId: string): void {
    if (this.containers.delete(taskId)) this.notify(taskId)
  }

  /** Adds a running container for a task that is unknown to the managers. */
  plant(taskId: string): void {
    this.containers.set(taskId, this.#container(taskId, `planted.${taskId}`, 'running'))
  }

  say(taskId: string, line: string): void {
    const entry = make(v1.LogEntry, {
      taskId,
      timeMs: this.#clock.now(),
      data: new TextEncoder().encode(line),
    })
    this.containers.get(taskId)?.lines.push(entry)
  }

  /**
   * Makes the next `times` calls of the operation `act` fail with `error`. If `taskId` is given,
   * only calls for that task fail.
   */
  fail(act: Act, error: StatusError, times = 1, taskId?: string): void {
    this.#faults.push({ act, taskId, error, left: times })
  }

  /** Stops or starts the fake engine. Containers keep running while it is stopped. */
  setUp(up: boolean): void {
    this.#up = up
    if (up) this.notify(undefined)
  }

  /** While set to true, the engine accepts calls but does not respond to them. */
  setHanging(hangs: boolean): void {
    this.#isHanging = hangs
    if (hangs) return
    for (const goOn of this.#hung.splice(0)) goOn()
    this.notify(undefined)
  }

  /** Stops all containers simultaneously, as a power failure on the host would. */
  powerLoss(): void {
    for (const container of this.containers.values()) {
      if (container.phase === 'running')
        Object.assign(container, { phase: 'exited', exitCode: 255, error: 'exited with code 255' })
    }
  }

  notify(taskId: string | undefined): void {
    for (const listener of this.#listeners) listener(taskId)
  }

  // --- Executor ---

  controller(task: Task, objects: TaskObjects): Controller {
    const prepared = (): FakeContainer | undefined => this.containers.get(task.id)
    return {
      observe: async () => {
        await this.#call('observe', task, 0)
        return observation(prepared())
      },
      missing: () =>
        (task.spec?.container?.secrets ?? [])
          .filter(({ secretId }) => !objects.secret(secretId))
          .map(({ secretName }) => `secret ${secretName}`),
      prepare: async signal => {
        await this.#call('prepare', task, this.#times.prepareMs, signal)
        if (prepared()) return
        this.containers.set(task.id, this.#container(task.id, containerName(task), 'created'))
      },
      start: async again => {
        await this.#call('start', task, this.#times.startMs)
        const container = prepared()
        if (!container || (container.phase !== 'created' && !again)) return
        container.phase = 'running'
        container.health = this.health
        container.starts += 1
        container.startedMs = this.#clock.monotonic()
        this.notify(task.id)
      },
      stop: async () => {
        await this.#call('stop', task, this.#times.stopMs)
        const container = prepared()
        if (container?.phase === 'running')
          Object.assign(container, {
            phase: 'exited',
            exitCode: 143,
            error: 'killed by SIGTERM (exit code 143)',
          })
      },
      release: async () => {},
      remove: async () => {
        await this.#call('remove', task, this.#times.removeMs)
        this.containers.delete(task.id)
      },
    }
  }

  async list(): Promise<readonly ContainerSummary[]> {
    await this.#hang()
    this.#assertUp()
    return [...this.containers.values()].map(({ id, taskId, phase, listing }) => ({
      ...listing,
      containerId: id,
      taskId,
      phase,
    }))
  }

  async discard(containerId: string): Promise<void> {
    await this.#hang()
    this.#assertUp()
    const found = [...this.containers.values()].find(({ id }) => id === containerId)
    if (!found) return
    this.calls.push(`discard ${found.name}`)
    this.containers.delete(found.taskId)
  }

  async setAside(containerId: string): Promise<void> {
    await this.#hang()
    this.#assertUp()
    const found = [...this.containers.values()].find(({ id }) => id === containerId)
    if (!found) return
    if (this.#times.stopMs > 0) await sleep(this.#clock, this.#times.stopMs)
    this.calls.push(`set aside ${found.name}`)
    found.phase = 'exited'
    found.listing = { ...found.listing, isSetAside: true }
  }

  watch(listener: (taskId: string | undefined) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  async cleanUp(): Promise<void> {}

  async checkResponsive(): Promise<void> {
    await this.#hang()
    this.#assertUp()
  }

  async isGone({ containerId }: Pick<ContainerStatus, 'containerId'>): Promise<boolean> {
    return ![...this.containers.values()].some(
      ({ id, phase }) => id === containerId && phase === 'running',
    )
  }

  async describe(): Promise<NodeDescription> {
    await this.#hang()
    this.#assertUp()
    return this.#description
  }

  async *logs(task: Task, query: LogsQuery, signal: AbortSignal): LogLines {
    const container = this.containers.get(task.id)
    if (!container)
      throw new StatusError('NotFound', `task ${task.id} has no container on this node`)
    const from = query.tail < 0 ? 0 : Math.max(0, container.lines.length - query.tail)
    let next = from
    for (;;) {
      for (; next < container.lines.length; next++) {
        const line = container.lines[next]
        if (line) yield line
      }
      if (!query.follow) return
      await sleep(this.#clock, 10, signal)
    }
  }

  async #hang(): Promise<void> {
    if (this.#isHanging) await new Promise<void>(resolve => this.#hung.push(resolve))
  }

  async #call(act: Act, task: Task, durationMs: number, signal?: AbortSignal): Promise<void> {
    await this.#hang()
    this.#assertUp()
    if (act !== 'observe') this.calls.push(`${act} ${containerName(task)}`)
    if (durationMs > 0) await sleep(this.#clock, durationMs, signal)
    this.#assertUp()
    const fault = this.#faults.find(
      ({ act: faulty, taskId, left }) =>
        left > 0 && faulty === act && (taskId ?? task.id) === task.id,
    )
    if (!fault) return
    fault.left -= 1
    throw fault.error
  }

  #container(taskId: string, name: string, phase: FakeContainer['phase']): FakeContainer {
    this.#ids += 1
    return {
      id: `fake-${this.#ids}`,
      name,
      taskId,
      phase,
      health: '',
      exitCode: 0,
      error: '',
      starts: 0,
      startedMs: 0,
      endedMs: Infinity,
      lines: [],
    }
  }

  #assertUp(): void {
    if (!this.#up) throw new StatusError('Unavailable', 'the engine on this node does not answer')
  }
}

function observation(container: FakeContainer | undefined): Observation {
  if (!container) return ABSENT
  const { phase, health, exitCode, error, id } = container
  const status: ContainerStatus = make(v1.ContainerStatus, {
    containerId: id,
    pid: phase === 'running' ? 1 : 0,
    exitCode,
    health: phase === 'running' ? health : '',
  })
  return {
    phase,
    health: phase === 'running' ? health : '',
    exitCode,
    error,
    container: status,
    ports: [],
  }
}
