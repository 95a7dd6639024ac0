// Watches whether a task listens on its routed and published ports.
import { type Listeners, type Task, TaskState } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { KernelFiles } from '../../runtime/kernel-files.ts'
import { untilTick } from '../../runtime/tick.ts'
import { closedPortsText, publishedTcpPorts, routedPorts } from '../../services/task/listening.ts'
import { isStandalone, observedState } from '../../services/task/task.ts'
import { connectionsOf } from '../usage/connections.ts'
import { readListeners } from './listeners.ts'
import type { Observation } from './types.ts'

const MIN_POLL_MS = 100
const STARTING_POLL_MS = 1_000
const RUNNING_POLL_MS = 10_000
/** A closed port is normal for this long after the start, and is not shown as an error. */
export const QUIET_MS = 15_000
/** How long further published ports are awaited after the first, since some open only on demand. */
export const FURTHER_PORTS_MS = 10_000
/** How long a busy engine may still report a container as running after its process has exited. */
const EXIT_REPORT_MS = 10_000
/** The number of undeclared ports in a report. */
const OTHER_PORTS_MAX = 16

export interface PortWatchDeps {
  readonly clock: Clock
  readonly kernelFiles: KernelFiles
}

export class PortWatch {
  readonly #task: Task
  readonly #deps: PortWatchDeps
  readonly #published: readonly number[]
  /** Kept after the container exits, because it determines what the replacement waits for. */
  #listeners: Listeners | null
  #isReady: boolean
  /** The process ID and its count of TCP resets when the socket table was last read. */
  #lastRead = ''
  #pid = 0
  #startedMs: number | undefined
  #usableMs: number | undefined
  #hiddenMs: number | undefined

  constructor(task: Task, deps: PortWatchDeps) {
    this.#task = task
    this.#deps = deps
    this.#published = isStandalone(task) ? [] : publishedTcpPorts(task)
    this.#listeners = task.status?.container?.listeners ?? null
    this.#isReady = observedState(task) >= TaskState.RUNNING
    if (this.#isReady) this.#startedMs = -Infinity
  }

  get hasPorts(): boolean {
    return this.#task.routePorts.length + this.#published.length > 0
  }

  /**
   * Adds the state of the ports to an observation.
   * @param isVisible whether the kernel's table shows the container's sockets. If it does not, the
   * task's ports are neither awaited nor reported.
   */
  annotate(seen: Observation, isVisible: boolean): Observation {
    const { container } = seen
    if (!container || !this.hasPorts) return seen
    // The engine restarts a standalone container within the same task.
    if (isStandalone(this.#task) && container.pid !== this.#pid) this.#startedMs = undefined
    this.#pid = container.pid
    const routed = routedPorts(this.#task.routePorts, container.exposedPorts)
    const listeners = isVisible && this.#read(container.pid, [...routed, ...this.#published])
    const reported = { ...seen, container: { ...container, listeners: this.#listeners } }
    if (seen.health === 'starting' || (seen.health === 'unhealthy' && !this.#isReady))
      return reported
    if (!listeners)
      return this.#mayHaveExited(seen)
        ? { ...reported, portWait: 'awaiting-port', recheckInMs: STARTING_POLL_MS }
        : reported
    this.#hiddenMs = undefined

    const nowMs = this.#deps.clock.monotonic()
    const ageMs = nowMs - (this.#startedMs ??= nowMs)
    const { ports = [], limitMs = 0, required = false, retargeted = [] } = this.#task.portWait ?? {}
    const awaited = routedPorts(ports, container.exposedPorts)
    const missing = essentialClosed(awaited, [...routed, ...retargeted], listeners)
    if (missing.length === 0) this.#usableMs ??= nowMs
    const furtherMs = this.#task.portWait?.anyPort ? 0 : FURTHER_PORTS_MS
    this.#isReady ||=
      awaited.every(port => listeners.ports.includes(port)) ||
      nowMs - (this.#usableMs ?? Infinity) >= furtherMs ||
      (ageMs >= limitMs && !required)

    const closed = this.#isReady
      ? essentialClosed([...routed, ...this.#published], routed, listeners)
      : missing
    const isOverdue = missing.length > 0 && ageMs >= limitMs
    const isError =
      closed.length > 0 && (isOverdue || ageMs >= QUIET_MS) && !isStandalone(this.#task)
    return {
      ...reported,
      recheckInMs: Math.min(
        seen.recheckInMs ?? Infinity,
        this.#isReady && closed.length === 0 ? Infinity : backoffMs(ageMs),
        this.#isReady ? untilTick(this.#deps.clock, RUNNING_POLL_MS) : STARTING_POLL_MS,
      ),
      portError: isError ? closedPortsText(closed, listeners) : '',
      ...(!this.#isReady && { portWait: isOverdue ? 'not-listening' : 'awaiting-port' }),
    }
  }

  /** The sockets of the predecessor were visible, so this task's process is probably gone. */
  #mayHaveExited({ phase }: Observation): boolean {
    if (this.#isReady || phase !== 'running' || !this.#task.portWait?.required) return false
    const nowMs = this.#deps.clock.monotonic()
    return nowMs - (this.#hiddenMs ??= nowMs) < EXIT_REPORT_MS
  }

  /**
   * Reading the table makes the kernel scan all connections of the host. Once every port is open,
   * it is therefore read only after a reset, which is how a closed port refuses a connection.
   */
  #read(pid: number, declared: readonly number[]): Listeners | null {
    const { kernelFiles } = this.#deps
    const key = `${pid} ${connectionsOf(kernelFiles.read(`/proc/${pid}/net/snmp`))?.reset}`
    const isComplete = (listeners: Listeners | null): boolean =>
      declared.length > 0 && declared.every(port => listeners?.ports.includes(port))
    if (key === this.#lastRead && isComplete(this.#listeners)) return this.#listeners
    const found = readListeners(kernelFiles, pid)
    if (!found) return this.#listeners
    this.#lastRead = key
    // Short-lived listeners on other ports are not worth a status update.
    if (isComplete(found) && isComplete(this.#listeners)) return this.#listeners
    const isKept = (port: number, at: number): boolean =>
      at < OTHER_PORTS_MAX || declared.includes(port)
    this.#listeners = {
      ports: found.ports.filter(isKept),
      loopbackPorts: found.loopbackPorts.filter(isKept),
    }
    return this.#listeners
  }
}

export function startingPollMs(ageMs: number): number {
  return Math.min(STARTING_POLL_MS, backoffMs(ageMs))
}

function backoffMs(ageMs: number): number {
  return Math.max(MIN_POLL_MS, Math.round(ageMs / 10))
}

/** Returns the closed ports that matter: those of routes, or all of them if none is open. */
function essentialClosed(
  ports: readonly number[],
  routed: readonly number[],
  listeners: Listeners,
): readonly number[] {
  const closed = ports.filter(port => !listeners.ports.includes(port))
  return [
    ...new Set(closed.filter(port => closed.length === ports.length || routed.includes(port))),
  ]
}
