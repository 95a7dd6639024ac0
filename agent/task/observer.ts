import { equal } from '../../runtime/equal.ts'
import type { TaskStatus } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { ABSENT, type Controller, type Observation } from '../executor/types.ts'

/**
 * Observes a task's container and tracks whether it may have changed since the last observation.
 */
export class ContainerObserver {
  readonly #clock: Clock
  readonly #controller: Pick<Controller, 'observe'>
  #seen: Observation = ABSENT
  /** Wall-clock time at which the last successful container inspection started. */
  #atMs = -Infinity
  #beganMs = -Infinity
  /** The first output of a failing health check. Each later one would cost a status report. */
  #healthError = ''
  /** Wall-clock time of the latest container change that the last inspection may have missed. */
  #changedAtMs: number | undefined

  constructor(clock: Clock, controller: Pick<Controller, 'observe'>) {
    this.#clock = clock
    this.#controller = controller
  }

  /** The most recently observed state of the container. */
  get seen(): Observation {
    return this.#seen
  }

  /** Why the running container is not ready for traffic, or ''. */
  get problem(): string {
    return this.#healthError || (this.#seen.portError ?? '')
  }

  /** Monotonic time at which the last successful observation started. */
  get beganMs(): number {
    return this.#beganMs
  }

  /**
   * Whether the engine has reported a container change that the last inspection may have missed.
   */
  get isOutdated(): boolean {
    return this.#changedAtMs !== undefined
  }

  /**
   * Records that the container has changed.
   * @param atMs the time of the change, in epoch milliseconds
   */
  changed(atMs: number): void {
    if (atMs >= this.#atMs) this.#changedAtMs = Math.max(this.#changedAtMs ?? atMs, atMs)
  }

  /**
   * Observes the container.
   * @param isAfterAction whether the agent has just acted on the container
   * @throws if the engine does not respond
   */
  async observe(isAfterAction: boolean): Promise<void> {
    const isQuiet = !isAfterAction && !this.isOutdated
    const [atMs, beganMs] = [this.#clock.now(), this.#clock.monotonic()]
    this.#changedAtMs = undefined
    this.#seen = await this.#controller.observe(isQuiet)
    this.#healthError =
      this.#seen.health === 'unhealthy' ? this.#healthError || this.#seen.error : ''
    // The engine emits the event for an action before it responds to the API call, often within the
    // same millisecond.
    this.#atMs = isAfterAction ? atMs + 1 : atMs
    this.#beganMs = beganMs
    this.#forgetSeen()
  }

  /**
   * Discards a change event that arrived during a container inspection, if the inspection result
   * already reflects it.
   */
  #forgetSeen(): void {
    if (this.#changedAtMs !== undefined && this.#changedAtMs < this.#atMs)
      this.#changedAtMs = undefined
  }
}

/** Whether the health check has begun or ceased to fail since the status was reported. */
export function hasUnreportedFailure({ container }: Observation, status: TaskStatus): boolean {
  return (container?.health === 'unhealthy') !== (status.container?.health === 'unhealthy')
}

/** Whether a running task's reported status matches the observed state of its container. */
export function isReported(
  { container, ports }: Observation,
  { container: reported, ports: reportedPorts }: TaskStatus,
): boolean {
  return (
    reported?.health === container?.health &&
    reported?.pid === container?.pid &&
    reported?.state === container?.state &&
    reported?.outdated === container?.outdated &&
    reported?.hasUnwrittenVolumes === container?.hasUnwrittenVolumes &&
    equal(reported?.crashLoop, container?.crashLoop) &&
    equal(reported?.networkIds, container?.networkIds) &&
    reported?.onDefaultBridge === container?.onDefaultBridge &&
    equal(reported?.listeners, container?.listeners) &&
    equal(reported?.sockets, container?.sockets) &&
    equal(reported?.macs, container?.macs) &&
    equal(reportedPorts, ports)
  )
}
