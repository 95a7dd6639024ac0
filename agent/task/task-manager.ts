import { make } from '../../proto/codec.ts'
import { Monitoring, type Task, TaskState, type TaskStatus, v1 } from '../../proto/index.ts'
import { type Reason, type StatusError, messageOf, toStatusError } from '../../runtime/errors.ts'
import { Loop } from '../../runtime/loop.ts'
import { isJobTask, isStandalone, isTerminal, observedState } from '../../services/task/task.ts'
import { copyOfStatus, copyOfTask } from '../../services/task/fields.ts'
import type { HeldLocations, Observation } from '../executor/types.ts'
import type { TaskManagerDeps } from './deps.ts'
import { keepsFiles, LEASE_EXPIRED, TaskFence } from './fence.ts'
import { ContainerObserver, isReported, hasUnreportedFailure } from './observer.ts'
import { TaskPeriods } from './periods.ts'
import {
  type TaskAction,
  type TaskStepInput,
  MAX_ATTEMPTS,
  type NewStatus,
  RATE_LIMITED_RETRY_MS,
  RETRY_MS,
  type TaskStep,
  step,
  shouldRetry,
} from './step.ts'
import { hasUnreportedVolumes, volumeReport, leavesVolumes } from './volume-report.ts'
import { applyUpdate, type AssignedTaskUpdate } from './update.ts'

const WAIT_REASONS: ReadonlySet<Reason | undefined> = new Set([
  'rate-limited',
  'content-unavailable',
  'awaiting-writer',
])

/**
 * Runs one task until it is done. Each iteration observes the container, calls step() and executes
 * the resulting step.
 */
export class TaskManager {
  readonly #deps: TaskManagerDeps
  readonly #loop: Loop
  readonly #periods: TaskPeriods
  #task: Task
  readonly #observer: ContainerObserver
  #isPassRunning = false
  #prepared = false
  #started = false
  #released = false
  #removed = false
  /** Whether the container has been told to stop, possibly by a previous agent process. */
  #wasStopped: boolean
  /**
   * Whether the task belongs to a job. This is stored separately because it is derived from the
   * desired state, which a shutdown request overwrites.
   */
  #isJob: boolean
  #condemned: string | undefined
  #failure: StatusError | undefined
  #attempts = 0
  #abortPrepare: AbortController | undefined
  /** The delay before the last action is retried, or 0 if no retry is due. */
  #retryInMs = 0
  readonly fencing = new TaskFence()
  #stopped = false
  #finished = false
  readonly #waiters: (() => void)[] = []

  constructor(task: Task, deps: TaskManagerDeps) {
    this.#task = task
    this.#deps = deps
    this.#observer = new ContainerObserver(deps.clock, deps.controller)
    this.#wasStopped = task.desiredState >= TaskState.SHUTDOWN
    this.#isJob = isJobTask(task)
    this.#periods = new TaskPeriods(deps)
    this.#periods.withdraw(task.leaving)
    const { clock, random, log } = deps
    this.#loop = new Loop({ name: 'task', clock, random, log, pass: () => this.#pass() })
  }

  /** The task with its latest status and desired state. */
  get task(): Task {
    return this.#task
  }

  /** The most recently observed state of the container. */
  get seen(): Observation {
    return this.#observer.seen
  }

  get heldLocations(): HeldLocations {
    return this.#deps.controller.heldLocations?.() ?? []
  }

  /**
   * Inspects the container again, unless it has already been inspected since `atMs` (epoch
   * milliseconds).
   */
  poke(atMs = Infinity): void {
    this.#observer.changed(atMs)
    // If an iteration of the control loop is already running, it may pick up the change without
    // another trigger.
    if (!this.#isPassRunning && this.#observer.isOutdated) this.#loop.trigger()
  }

  /**
   * Applies the desired state and other updates from the managers. The desired state never moves
   * backwards.
   * @returns whether anything changed
   */
  desire(update: AssignedTaskUpdate): boolean {
    const before = this.#task
    this.#task = applyUpdate(before, update, this.#deps.controller)
    this.#isJob ||= isJobTask(this.#task)
    if (this.#task.leaving !== before.leaving) this.#periods.withdraw(update.leaving)
    if (update.desiredState >= TaskState.SHUTDOWN) this.#abortPrepare?.abort()
    this.#loop.trigger()
    return this.#task !== before
  }

  /** Stops the task, so that another node can use its volumes. */
  fence(cause = LEASE_EXPIRED): void {
    if (isStandalone(this.#task)) this.#deps.controller.keepVolumes?.()
    this.fencing.raise(cause)
    this.#abortPrepare?.abort()
    this.#loop.trigger()
  }

  /** Runs a fenced service task again, in the same container. */
  unfence(): void {
    const status = this.fencing.lift(this.#task, this.seen)
    if (status) this.report(status)
    this.#loop.trigger()
  }

  /**
   * Stops and removes the container. Resolves when all of the task's resources have been removed
   * from the node.
   */
  remove(): Promise<void> {
    this.desire({ desiredState: TaskState.REMOVE, leaving: null })
    if (this.#finished) return Promise.resolve()
    return new Promise(resolve => this.#waiters.push(resolve))
  }

  /** Stops managing the task without touching its container. Resolves when no action is running. */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#abortPrepare?.abort()
    await this.#loop.stop()
  }

  async #pass(): Promise<void> {
    this.#isPassRunning = true
    await this.#advance().finally(() => (this.#isPassRunning = false))
    if (!this.#finished && this.#observer.isOutdated) this.#loop.trigger()
  }

  async #advance(): Promise<void> {
    let shouldObserve = true
    let hasActed = false
    while (!this.#stopped && !this.#finished) {
      if (shouldObserve) {
        try {
          await this.#observer.observe(hasActed)
        } catch (error) {
          // Leave the task's state unchanged, because an unresponsive engine is not a task failure.
          this.#deps.log.debug('failed to inspect container', { error: messageOf(error) })
          if (observedState(this.#task) < TaskState.RUNNING) this.#note(messageOf(error))
          this.#loop.triggerIn(RETRY_MS)
          return
        }
        this.#refresh()
      }
      // Read the remaining drain time only once, because it could run out between the decision to
      // wait and setting the timer.
      const lingersMs = this.#periods.lingersMs(this.#task, this.#condemned !== undefined)
      const next = step(this.#facts(lingersMs > 0))
      if (next.do === 'wait') return this.#waitFor(lingersMs)
      const mayStart = next.do === 'start' || next.do === 'reinstate'
      const first = mayStart ? (this.#deps.waitsFor?.() ?? '') : ''
      if (first !== '') {
        this.#note(`waiting until ${first}`, 'awaiting-writer')
        this.#loop.triggerIn(RETRY_MS)
        return
      }
      shouldObserve = await this.#execute(next)
      hasActed ||= shouldObserve
      if (this.#retryInMs > 0) {
        this.#loop.triggerIn(this.#retryInMs)
        this.#retryInMs = 0
        return
      }
    }
  }

  /**
   * Sets timers for conditions that emit no event: the end of the drain or monitoring period or of
   * a crash loop, missing secrets and configs, and a health status that has to be polled. All other
   * changes trigger the control loop directly. Also clears the error from any earlier step, because
   * no action is pending.
   */
  #waitFor(lingersMs: number): void {
    for (const ms of [lingersMs, this.#periods.provenInMs(this.#task), this.seen.recheckInMs ?? 0])
      if (ms > 0 && ms < Infinity) this.#loop.triggerIn(ms)
    const missing = this.#missing().join(', ')
    if (this.seen.dataError) this.#note(this.seen.dataError, 'data-missing')
    else if (missing === '') this.#note(this.#observer.problem, this.seen.portWait)
    else this.#note(`waiting for ${missing} from the managers`, 'awaiting-secrets')
    if (missing !== '' || this.seen.needsHealthPolling === true) this.#loop.triggerIn(RETRY_MS)
  }

  /**
   * Returns the secrets and configs that the container still needs. A running container already has
   * all of them.
   */
  #missing(): readonly string[] {
    const isServed = this.#prepared || this.seen.phase === 'running'
    return isServed ? [] : this.#deps.controller.missing()
  }

  /** @returns whether the container must be observed again */
  async #execute(next: Exclude<TaskStep, { do: 'wait' }>): Promise<boolean> {
    switch (next.do) {
      case 'report':
        this.report(next.status)
        return false
      case 'condemn':
        this.#condemned = next.reason
        if (observedState(this.#task) === TaskState.RUNNING) this.#periods.condemn()
        return false
      case 'finish':
        this.#finished = true
        for (const wake of this.#waiters.splice(0)) wake()
        return false
      case 'connect':
      case 'reinstate':
      case 'refresh':
      case 'prepare':
      case 'start':
      case 'stop':
      case 'release':
      case 'remove':
        await this.#act(next.do)
        return true
    }
  }

  async #act(action: TaskAction): Promise<void> {
    const { clock, log, controller } = this.#deps
    const sinceMs = clock.monotonic()
    this.#attempts += 1
    try {
      switch (action) {
        case 'connect':
          await controller.connect?.()
          break
        case 'reinstate':
          await controller.reinstate?.()
          break
        case 'refresh':
          await this.#refreshFiles()
          break
        case 'prepare':
          if (this.fencing.cause || this.#task.desiredState >= TaskState.SHUTDOWN) return
          this.#abortPrepare = new AbortController()
          await controller.prepare(this.#abortPrepare.signal)
          this.#prepared = true
          break
        case 'start':
          await controller.start(this.fencing.needsRestart)
          this.fencing.needsRestart = false
          this.#started = true
          break
        case 'stop':
          this.#wasStopped = true
          await this.fencing.stop(controller)
          break
        case 'release':
          await controller.release()
          this.#released = true
          break
        case 'remove':
          await controller.remove(leavesVolumes(this.#task, this.seen), this.#task)
          this.#removed = true
          break
      }
      this.#deps.onPhase(action, (clock.monotonic() - sinceMs) / 1_000)
      // If an action repeatedly reports success but has no effect, wait before trying it again.
      if (this.#attempts > MAX_ATTEMPTS) this.#retryInMs = RETRY_MS
    } catch (thrown) {
      if (this.#abortPrepare?.signal.aborted) return
      const error = toStatusError(thrown)
      if (WAIT_REASONS.has(error.reason)) return this.#waitForContent(error)
      log.warn('task action failed', { action, error: error.message, attempt: this.#attempts })
      if (shouldRetry(action, error, this.#attempts)) {
        this.#note(error.message)
        this.#retryInMs = RETRY_MS
      } else {
        this.#failure = error
      }
    } finally {
      this.#abortPrepare = undefined
    }
  }

  /** The task does not fail, because its replacement would have to wait as well. */
  #waitForContent({ message, reason, retryInMs = 0 }: StatusError): void {
    this.#attempts = 0
    this.#note(`waiting: ${message}`, reason)
    this.#retryInMs = Math.min(Math.max(retryInMs, RETRY_MS), RATE_LIMITED_RETRY_MS)
  }

  async #refreshFiles(): Promise<void> {
    const { specVersion: filesVersion } = this.#task
    await this.#deps.controller.refresh?.()
    const { status } = this.#task
    if (status) this.#setStatus({ ...status, error: '', filesVersion })
  }

  #facts(lingers: boolean): TaskStepInput {
    return {
      state: observedState(this.#task),
      desired: this.#task.desiredState,
      seen: this.seen,
      lingers,
      fenceError: this.fencing.cause?.error,
      needsRestart: this.fencing.needsRestart,
      prepared: this.#prepared,
      started: this.#started,
      condemned: this.#condemned,
      isSpared: this.#task.spared,
      missing: this.#missing(),
      released: this.#released || keepsFiles(this.#task, this.seen),
      removed: this.#removed,
      worksOn: this.worksOn,
      isStandalone: isStandalone(this.#task),
      failure: this.#failure,
      isOutdated:
        this.#task.refreshedAtMs > 0 && this.#task.status?.filesVersion !== this.#task.specVersion,
    }
  }

  /**
   * Reports changes that do not affect a running task's state: its container's health, process ID
   * and ports, and the end of its monitoring period.
   */
  #refresh(): void {
    const { status } = this.#task
    if (status && hasUnreportedVolumes(this.#task, this.seen)) this.#setStatus(status)
    if (!status || this.seen.phase !== 'running') return
    const { container, ports, health } = this.seen
    if (status.state === TaskState.STARTING && hasUnreportedFailure(this.seen, status))
      this.#setStatus({ ...status, container })
    if (status.state !== TaskState.RUNNING) return
    this.#periods.suspendMonitoring(health === 'unhealthy')
    const { beganMs } = this.#observer
    const monitoring = this.#periods.monitoring(this.#task, status.monitoring, beganMs)
    if (status.monitoring !== monitoring || !isReported(this.seen, status))
      this.#setStatus({ ...status, container, ports, monitoring })
  }

  /** Records the reason for a delay in the task's status, without changing its state. */
  #note(error: string, reason: Reason | '' = ''): void {
    const { status } = this.#task
    if (!status || isTerminal(status.state)) return
    if (status.error === error && status.reason === reason) return
    const container = this.seen.portWait ? this.seen.container : status.container
    this.#setStatus({ ...status, error, reason, container })
  }

  /** Whether the task belongs to a job, and its container has not been told to stop. */
  get worksOn(): boolean {
    return this.#isJob && !this.#wasStopped
  }

  /** Reports a new state. Also called from outside while the loop is waiting for the engine. */
  report(status: NewStatus): void {
    if (this.#stopped) return
    this.#attempts = 0
    if (status.state >= TaskState.RUNNING) this.fencing.needsRestart = false
    const before = this.#task.status?.monitoring ?? Monitoring.UNMONITORED
    const monitoring =
      status.state === TaskState.RUNNING
        ? this.#periods.monitoring(this.#task, before, this.#observer.beganMs)
        : before
    const filesVersion = this.#task.status?.filesVersion ?? 0
    this.#setStatus({ ...make(v1.TaskStatus, {}), ...status, monitoring, filesVersion })
  }

  #setStatus(status: TaskStatus): void {
    const task = copyOfTask(this.#task)
    const observedAtMs = this.#deps.clock.now()
    const own = { observedAtMs, appliedAtMs: 0, anonymousVolumes: volumeReport(task, this.seen) }
    task.status = Object.assign(copyOfStatus(status), own)
    this.#task = task
    this.#deps.onStatus(this.#task)
  }
}
