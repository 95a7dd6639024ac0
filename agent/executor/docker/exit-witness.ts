// A server exits with 0 when it is told to stop, just like a script that has done its work. The
// engine's state of the container is the same, and only its events show the signal.
// @see docs/design/tasks.md#completion
import type { Task } from '../../../proto/index.ts'
import { type Clock, sleep } from '../../../runtime/clock.ts'
import type { ContainerInspectData } from './adapter.ts'

/** How long the events from before a connection may take to arrive. */
const REPLAY_MS = 3_000
/** How long a busy engine's exit event may lag behind the container's state. */
const EXIT_LAG_MS = 10_000
const POLL_MS = 50

/** Follows each task's container from its start to its exit. Any gap in the events is doubt. */
export class ExitWitness {
  readonly #clock: Clock
  readonly #runs = new Map<string, 'running' | 'exited' | 'signalled'>()
  #connectedMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#connectedMs = clock.monotonic()
  }

  /** Call this whenever the event stream opens. The engine then repeats the events that it has. */
  connected(): void {
    this.#runs.clear()
    this.#connectedMs = this.#clock.monotonic()
  }

  observed(taskId: string, action: string): void {
    const run = this.#runs.get(taskId)
    if (action === 'destroy') this.#runs.delete(taskId)
    else if (action === 'kill') this.#runs.set(taskId, 'signalled')
    else if (action === 'start' && run !== 'signalled') this.#runs.set(taskId, 'running')
    else if (action === 'die' && run === 'running') this.#runs.set(taskId, 'exited')
  }

  /** Whether the task's container, which has exited, certainly got no signal from the engine. */
  async exitedByItself(taskId: string): Promise<boolean> {
    const untilMs = this.#clock.monotonic() + EXIT_LAG_MS
    for (;;) {
      const [run, nowMs] = [this.#runs.get(taskId), this.#clock.monotonic()]
      // The engine emits a signal's event before that of the exit, so the exit has to be awaited.
      const isOpen = run ? run === 'running' : nowMs < this.#connectedMs + REPLAY_MS
      if (!isOpen || nowMs >= untilMs) return run === 'exited'
      await sleep(this.#clock, POLL_MS)
    }
  }
}

/** See ContainerStatus.finishedWork. A health check, even the image's own, declares a server. */
export async function hasFinishedWork(
  witness: ExitWitness,
  { id, spec }: Task,
  { State: state, Config: config }: ContainerInspectData,
): Promise<boolean> {
  if (!spec?.restart?.unlessCompleted || state.Status !== 'exited' || state.ExitCode !== 0)
    return false
  const [check = 'NONE'] = config.Healthcheck?.Test ?? []
  return check === 'NONE' && witness.exitedByItself(id)
}

/** See ContainerStatus.failedByItself. A reboot or `docker stop` also causes an error code. */
export async function hasFailedByItself(
  witness: ExitWitness,
  { id, spec }: Task,
  { State: state }: ContainerInspectData,
): Promise<boolean> {
  if (!spec?.restart?.unlessFailed || state.Status !== 'exited' || state.ExitCode === 0)
    return false
  return witness.exitedByItself(id)
}
