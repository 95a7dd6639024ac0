// Stops the containers that use exclusive and failover volumes whenever the managers may give those
// volumes to another node.
// @see docs/design/volumes.md#exclusive-volumes
import type { AgentMessage, Task, UnfencedTask } from '../proto/index.ts'
import { sleep } from '../runtime/clock.ts'
import { withTimeout } from '../runtime/deadline.ts'
import { StatusError } from '../runtime/errors.ts'
import { FENCE_GRACE_MS, hasExclusiveVolume, LEASE_MS } from '../services/data/fencing.ts'
import {
  hasProcess,
  isDesired,
  isJobTask,
  isStandalone,
  isTerminal,
  observedState,
  taskName,
} from '../services/task/task.ts'
import type { Executor } from './executor/types.ts'
import { Lease, type LeaseDeps } from './lease.ts'
import { LeasedVolumes, type LeasedVolumesDeps } from './leased-volumes.ts'
import type { ObjectStore } from './objects.ts'
import { QUORUM_HEARTBEAT } from './session.ts'
import { HOST_SHUTDOWN, LEASE_EXPIRED } from './task/fence.ts'
import type { TaskManager } from './task/task-manager.ts'
import type { Watchdog } from './watchdog.ts'

/** Long enough to detect a lost leader and elect another, which must not stop a database. */
const RECONNECT_MS = 6_000
/** How long to wait for a leader that responds, but whose disk is slow. */
const STORE_MS = 15_000
/** How long the engine may take to kill a container after its grace period. */
const KILL_MS = 2_000
const RESTART_MS = 15_000
const RESEND_MS = 1_000
const POLL_MS = 100

export type FencerDeps = LeaseDeps &
  LeasedVolumesDeps & {
    readonly objects: ObjectStore
    readonly executor: Pick<Executor, 'setAside'>
    readonly watchdog?: Watchdog
  }

export class Fencer {
  readonly #deps: FencerDeps
  readonly #managers: () => readonly TaskManager[]
  readonly #lease: Lease
  readonly #volumes: LeasedVolumes
  #isReleased = false
  #hasQuorum = false
  #isWatching = false

  /** @param managers returns the managers of all tasks on the node */
  constructor(deps: FencerDeps, managers: () => readonly TaskManager[]) {
    this.#deps = deps
    this.#managers = managers
    this.#lease = new Lease(deps, () => managers().forEach(manager => this.#fence(manager)))
    this.#volumes = new LeasedVolumes(deps)
  }

  /** Call this before the stored tasks are restored, and begin() afterwards. */
  load(): Promise<void> {
    return this.#volumes.load()
  }

  async begin(): Promise<void> {
    await this.#lease.begin(this.#leased().some(isUp))
    this.#isWatching = true
    this.#updateWatchdog()
  }

  async stop(): Promise<void> {
    // The watchdog finishes a fence that the engine has not carried out.
    const mayRun = this.#hasQuorum || !this.#leased().some(isUp)
    if (mayRun && this.#lease.state !== 'ended') this.#deps.watchdog?.disarm()
    this.#isWatching = false
    await Promise.all([this.#lease.stop(), this.#volumes.stop()])
  }

  /**
   * Call this only after the session's assignments have arrived. Otherwise, an outdated task could
   * start using a volume that has failed over to another node.
   */
  renew(): void {
    this.#lease.renew()
    this.#volumes.set(this.#deps.objects.node().volumeLeases)
    this.#updateWatchdog()
  }

  get isNeeded(): boolean {
    return this.#deps.objects.node().volumeLeases.length > 0 || this.#leased().some(isUp)
  }

  get isOverridden(): boolean {
    return this.#lease.state === 'overridden'
  }

  /** Whether the task may run only while the node holds a valid lease. */
  isLeased(task: Task): boolean {
    const tasks = (): readonly Task[] => this.#managers().map(manager => manager.task)
    return hasExclusiveVolume(task) || this.#volumes.covers(task, this.#deps.objects.node(), tasks)
  }

  /** Returns what the task must wait for before it starts, or ''. */
  blockingCondition(task: Task): string {
    const isValid = this.#lease.state === 'confirmed' || this.isOverridden
    if ((isValid && !this.#isReleased) || !this.isLeased(task)) return ''
    if (this.#isReleased) return 'the host, which is shutting down, has started again'
    return `the managers confirm the lease on its ${hasExclusiveVolume(task) ? 'exclusive ' : ''}volume`
  }

  statusChanged(manager: TaskManager): void {
    if (this.isLeased(manager.task)) this.#updateWatchdog()
    // A user may start a standalone container after the lease has expired.
    if (this.#lease.state === 'ended' && manager.task.engine) this.#fence(manager)
  }

  /**
   * The managers assume that the lease stops the containers, until they have stored
   * `lease_suspended`. Report that first: the leader then acknowledges a quorum heartbeat only once
   * it is stored. Without that acknowledgement, the containers are stopped.
   */
  async beforeExit(send: (message: AgentMessage) => void): Promise<void> {
    const hasWriter = (): boolean => this.#leased().some(isUp)
    if (this.isOverridden || this.#isReleased || !hasWriter()) return
    const isSafe = (): boolean =>
      (this.#hasQuorum && this.#lease.state === 'confirmed') || !hasWriter()
    const limitMs = (): number =>
      LEASE_MS - this.#lease.remainingMs < RECONNECT_MS ? STORE_MS : RECONNECT_MS
    for (let waitedMs = 0; waitedMs < limitMs(); waitedMs += RESEND_MS) {
      send({ message: 'heartbeat', heartbeat: QUORUM_HEARTBEAT })
      if (await this.#waitFor(RESEND_MS, isSafe)) return
    }
    this.#lease.end()
    await this.#waitFor(LEASE_EXPIRED.graceMs + KILL_MS, () => !hasWriter())
  }

  /** Records the response that beforeExit() is waiting for. */
  quorumConfirmed(): void {
    this.#hasQuorum = true
  }

  /**
   * Stops the leased containers because the host is shutting down, and starts no more.
   * @throws StatusError if a container may still be running
   */
  async release(): Promise<void> {
    const { clock } = this.#deps
    this.#isReleased = true
    const writers = this.#leased().filter(isUp)
    const limitMs = HOST_SHUTDOWN.graceMs + KILL_MS
    const stopped = Promise.all(writers.map(manager => this.#shutDown(manager, limitMs)))
    await withTimeout(clock, limitMs, 'stopping containers', stopped)
  }

  /** Suspends fencing until the managers respond, and restarts the fenced service tasks. */
  async override(): Promise<readonly UnfencedTask[]> {
    await this.#lease.override()
    this.#updateWatchdog()
    if (!this.isOverridden)
      throw new StatusError('Aborted', 'this node has just reconnected to the managers')
    this.#deps.log.warn('an operator has overridden the fence until the managers respond')
    const wanted = this.#leased().filter(({ task }) => isDesired(task) && !isJobTask(task))
    for (const manager of wanted) manager.unfence()
    await this.#waitFor(RESTART_MS, () => wanted.every(each => isRunning(each) || !isUp(each)))
    return wanted.map(each => ({ name: taskName(each.task), error: whyNotRunning(each) }))
  }

  async #shutDown(manager: TaskManager, limitMs: number): Promise<void> {
    const { task } = manager
    if (isStandalone(task)) {
      // A fence would end the task. A container that is set aside is reinstated after a reboot, and
      // the engine does not restart it before the managers have confirmed the lease.
      await manager.stop()
      return this.#deps.executor.setAside(task.status?.container?.containerId ?? '')
    }
    manager.fence(HOST_SHUTDOWN)
    if (!(await this.#waitFor(limitMs, () => !isUp(manager))))
      throw new StatusError('DeadlineExceeded', `${taskName(task)} is still running`)
  }

  #fence(manager: TaskManager): void {
    const { task } = manager
    if (isTerminal(observedState(task)) || !this.isLeased(task)) return
    // Keep a container that the user has stopped. If the container is restarted later, the agent
    // stops it at that point, because the lease has expired.
    if (task.engine && !hasProcess(task) && !hasExclusiveVolume(task)) return
    this.#deps.log.warn('lost contact with the managers, stopping task to release its volume', {
      task_id: task.id,
      service: task.serviceName,
    })
    manager.fence()
  }

  /** A task reports its container before it starts it, so the watchdog never misses a writer. */
  #updateWatchdog(): void {
    const { watchdog } = this.#deps
    if (!watchdog || !this.#isWatching) return
    const containerIds = this.#leased()
      .filter(({ task, seen }) => !isTerminal(observedState(task)) || seen.phase === 'running')
      .flatMap(({ task, seen }) => (seen.container ?? task.status?.container)?.containerId || [])
    // The last order stays in force, so that the watchdog confirms the fence to the managers.
    if (containerIds.length === 0 && this.#lease.state === 'ended') return
    if (containerIds.length === 0 || this.isOverridden) return watchdog.disarm()
    // The agent goes first, because it also runs the pre_stop hooks.
    watchdog.arm({ containerIds, stopInMs: this.#lease.remainingMs + FENCE_GRACE_MS })
  }

  #leased(): readonly TaskManager[] {
    return this.#managers().filter(({ task }) => this.isLeased(task))
  }

  async #waitFor(limitMs: number, condition: () => boolean): Promise<boolean> {
    const { clock } = this.#deps
    const endMs = clock.monotonic() + limitMs
    while (!condition() && clock.monotonic() < endMs) await sleep(clock, POLL_MS)
    return condition()
  }
}

/** Whether the task has a process, or may be about to start one. */
function isUp({ task }: TaskManager): boolean {
  return !isTerminal(observedState(task)) && (!isStandalone(task) || hasProcess(task))
}

function isRunning(manager: TaskManager): boolean {
  const { cause, needsRestart } = manager.fencing
  return isUp(manager) && manager.seen.phase === 'running' && !cause && !needsRestart
}

function whyNotRunning(manager: TaskManager): string {
  if (isRunning(manager)) return ''
  if (manager.seen.phase === 'absent') return 'it has no container'
  return manager.task.status?.error || 'its container is stopped'
}
