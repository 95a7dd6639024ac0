// Finds out how a task listens where no declared TCP port shows it, and keeps a replacement
// STARTING until it listens as its predecessor did. Only a published port can fail its update.
// @see docs/design/tasks.md#readiness
import { type OpenSockets, type Task, TaskState } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { namesText } from '../../services/format/counted.ts'
import { isReachedOnlyByName, surveyedUdpSockets } from '../../services/task/listening.ts'
import { isJobTask, isStandalone, observedState } from '../../services/task/task.ts'
import { type BoundSockets, readSockets } from './listeners.ts'
import { FURTHER_PORTS_MS, type PortWatchDeps, QUIET_MS, startingPollMs } from './port-watch.ts'
import type { Observation } from './types.ts'

/** The sockets of a ready task are read each time that its age doubles, between these ages. */
const FIRST_READ_MS = 1_000
const LAST_READ_MS = 300_000
/** Sockets that are found by this age leave a replacement ample time within its limit. */
const PROMPT_MS = 70_000
const SOCKETS_MAX = 16

export class SocketSurvey {
  readonly #task: Task
  readonly #deps: PortWatchDeps
  /** Undefined if the task is reached only by name, so that every socket counts. */
  readonly #published: readonly string[] | undefined
  readonly #isAgeKnown: boolean
  /** Kept after the container exits, because it determines what the replacement waits for. */
  #sockets: OpenSockets | undefined
  #isWaiting: boolean
  #nextReadAgeMs: number
  #startedMs: number | undefined
  #usableAgeMs: number | undefined

  constructor(task: Task, deps: PortWatchDeps) {
    this.#task = task
    this.#deps = deps
    this.#published = isReachedOnlyByName(task) ? undefined : surveyedUdpSockets(task)
    this.#sockets = task.status?.container?.sockets ?? undefined
    this.#isAgeKnown = observedState(task) < TaskState.RUNNING
    this.#isWaiting = this.#isAgeKnown && Boolean(task.portWait?.inherited)
    this.#nextReadAgeMs = this.#sockets ? Infinity : FIRST_READ_MS
  }

  get hasPorts(): boolean {
    return Boolean(this.#published?.length)
  }

  get #applies(): boolean {
    return this.#published?.length !== 0 && !isStandalone(this.#task) && !isJobTask(this.#task)
  }

  /** @param isVisible whether the kernel's tables show the container's sockets */
  annotate(seen: Observation, isVisible: boolean): Observation {
    const { container } = seen
    if (!container || !this.#applies) return seen
    const { recheckInMs, ...wait } = isVisible ? this.#survey(container.pid, seen) : {}
    return {
      ...seen,
      ...(!seen.portWait && wait),
      ...(recheckInMs && { recheckInMs: Math.min(recheckInMs, seen.recheckInMs ?? Infinity) }),
      ...(this.#sockets && { container: { ...container, sockets: this.#sockets } }),
    }
  }

  #survey(pid: number, { health }: Observation): Partial<Observation> {
    if (health === 'starting' || health === 'unhealthy') return {}
    const nowMs = this.#deps.clock.monotonic()
    const ageMs = nowMs - (this.#startedMs ??= nowMs)
    // A health check defines readiness better than ports that nobody has declared.
    const isChecked = health === 'healthy' && !this.#published
    const isDue = isChecked ? this.#nextReadAgeMs < Infinity : ageMs >= this.#nextReadAgeMs
    if (this.#isWaiting || isDue) {
      const found = readSockets(this.#deps.kernelFiles, pid, this.#published)
      const wait = found && this.#isWaiting && !isChecked && this.#waitFor(found, ageMs)
      if (wait) return wait
      this.#isWaiting = false
      if (found) this.#record(found.open.slice(0, SOCKETS_MAX), ageMs)
      const isLast = !found || isChecked || 2 * ageMs > LAST_READ_MS
      this.#nextReadAgeMs = isLast ? Infinity : Math.max(FIRST_READ_MS, 2 * ageMs)
    }
    const recheckInMs = Math.ceil(this.#nextReadAgeMs - ageMs)
    return recheckInMs < Infinity ? { recheckInMs } : {}
  }

  #record(names: readonly string[], ageMs: number): void {
    if (equal(names, this.#sockets?.names ?? [])) return
    this.#sockets = { names, isPrompt: this.#isAgeKnown && ageMs <= PROMPT_MS }
  }

  /** Sockets are counted and not compared, because a port may be random or changed on purpose. */
  #waitFor({ open, loopback }: BoundSockets, ageMs: number): Partial<Observation> | undefined {
    const { inherited, limitMs = 0 } = this.#task.portWait ?? {}
    if (!inherited || open.length >= inherited.names.length) return undefined
    const closed = inherited.names.filter(name => !open.includes(name))
    const local = closed.filter(name => loopback.includes(name))
    const isUnreachable = open.length === 0
    if (this.#published && !isUnreachable) this.#usableAgeMs ??= ageMs
    if (ageMs - (this.#usableAgeMs ?? ageMs) >= FURTHER_PORTS_MS) return undefined
    const fails = local.length > 0 ? inherited.failsAtLoopback : inherited.failsIfClosed
    if (ageMs >= limitMs && !(isUnreachable && fails)) return undefined
    const problem =
      local.length > 0
        ? `the container listens on ${namesText(local)} only at localhost; make it listen on 0.0.0.0`
        : `nothing listens on ${namesText(closed)}, where the previous task listened`
    return {
      portWait: ageMs >= limitMs && fails ? 'not-listening' : 'awaiting-port',
      portError: ageMs >= QUIET_MS ? problem : '',
      recheckInMs: startingPollMs(ageMs),
    }
  }
}
