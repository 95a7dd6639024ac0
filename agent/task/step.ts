// Decides a task's next step: report a new status, act on the container, or wait for a change. No
// step returns a task to an earlier state. Once the managers have told the task to shut down, every
// path leads to a terminal state.
import { type ContainerStatus, type Port, TaskState } from '../../proto/index.ts'
import { hasCode, type StatusError, type Reason } from '../../runtime/errors.ts'
import { isTerminal } from '../../services/task/task.ts'
import type { Observation } from '../executor/types.ts'

/** Maximum number of attempts for an action that fails with a transient error. */
export const MAX_ATTEMPTS = 10
/** Delay before an action is retried. */
export const RETRY_MS = 1_000
/** How often a task that is waiting for a registry checks whether another node has its image. */
export const RATE_LIMITED_RETRY_MS = 30_000

/** The inputs used to decide a task's next step. */
export interface TaskStepInput {
  readonly state: TaskState
  readonly desired: TaskState
  readonly seen: Observation
  /**
   * True if the task is due to stop but must keep running, because other nodes may still send it
   * traffic or its drain period has not elapsed. Also true for a short time after a failed health
   * check.
   */
  readonly lingers: boolean
  /** Why the task must release its volumes, if it is fenced (see agent/fencer.ts). */
  readonly fenceError?: string | undefined
  /** True if an operator has overridden the fence that stopped the container. */
  readonly needsRestart?: boolean
  /** True if prepare() has succeeded in this agent process. */
  readonly prepared: boolean
  /** True if start() has succeeded in this agent process. */
  readonly started: boolean
  /**
   * Output of the failed health check, if that failure is the reason for stopping the container.
   */
  readonly condemned: string | undefined
  /** See Task.spared. */
  readonly isSpared?: boolean
  /** Secrets and configs that the managers have not sent yet. */
  readonly missing: readonly string[]
  /** True if release() has succeeded. */
  readonly released: boolean
  /** True if remove() has succeeded. */
  readonly removed: boolean
  /** True if the running container still has the secrets and configs of an earlier spec. */
  readonly isOutdated?: boolean
  /** True if the task belongs to a job and its container has not been told to stop. */
  readonly worksOn?: boolean
  /** True if the container belongs to no service, so the user removes it through the engine. */
  readonly isStandalone?: boolean
  /** The error from the last action, if that action must not be retried. */
  readonly failure: StatusError | undefined
}

export type TaskAction =
  'connect' | 'reinstate' | 'refresh' | 'prepare' | 'start' | 'stop' | 'release' | 'remove'

export interface NewStatus {
  readonly state: TaskState
  readonly message: string
  readonly error: string
  readonly reason: Reason | ''
  readonly container: ContainerStatus | null
  readonly ports: readonly Port[]
}

export type TaskStep =
  | { readonly do: 'report'; readonly status: NewStatus }
  | { readonly do: TaskAction }
  /**
   * Stop the container because its health check failed. `reason` is passed to later steps in the
   * `condemned` field.
   */
  | { readonly do: 'condemn'; readonly reason: string }
  /** Wait until the container or the desired state changes. */
  | { readonly do: 'wait' }
  /** The task has finished, and no further steps are needed. */
  | { readonly do: 'finish' }

/** Returns a task's next step. This is a pure function and is called again after each step. */
export function step(facts: TaskStepInput): TaskStep {
  if (facts.desired >= TaskState.REMOVE) return remove(facts)
  if (isTerminal(facts.state)) return afterTermination(facts)
  if (facts.desired >= TaskState.SHUTDOWN) return shutDown(facts)
  return advance(facts)
}

function remove(facts: TaskStepInput): TaskStep {
  if (facts.seen.phase === 'running') return stop(facts)
  if (!facts.removed || facts.seen.phase !== 'absent') return { do: 'remove' }
  if (!isTerminal(facts.state)) return report(facts, TaskState.SHUTDOWN, 'shutdown')
  return { do: 'finish' }
}

/**
 * The stopped container of a finished task is retained for its logs until the managers delete the
 * task.
 */
function afterTermination(facts: TaskStepInput): TaskStep {
  if (facts.seen.phase === 'running') return { do: 'stop' }
  return facts.released ? { do: 'wait' } : { do: 'release' }
}

function shutDown(facts: TaskStepInput): TaskStep {
  const { seen, worksOn } = facts
  if (seen.phase === 'running') return stop(facts)
  // Report a job task that has finished as complete. Otherwise, a replacement task would repeat the
  // work.
  if (worksOn && hasFinished(seen)) return report(facts, TaskState.COMPLETE, 'finished')
  return report(facts, TaskState.SHUTDOWN, 'shutdown')
}

function hasFinished({ phase, exitCode, error }: Observation): boolean {
  return phase === 'exited' && exitCode === 0 && error === ''
}

/**
 * Stops the container after waiting for its connections to drain. An unhealthy container receives
 * no connections, so it is stopped immediately.
 */
function stop({ lingers, fenceError, seen }: TaskStepInput): TaskStep {
  return { do: lingers && !fenceError && seen.health !== 'unhealthy' ? 'wait' : 'stop' }
}

function advance(facts: TaskStepInput): TaskStep {
  const { state, seen } = facts
  if (facts.fenceError && seen.phase === 'running') return { do: 'stop' }
  if (facts.fenceError) return report(facts, TaskState.SHUTDOWN, 'stopped', facts.fenceError)
  if (state < TaskState.ACCEPTED) return report(facts, TaskState.ACCEPTED, 'accepted')
  switch (seen.phase) {
    case 'exited':
      return exited(facts)
    case 'running':
      return running(facts)
    case 'absent':
    case 'created':
      return notStarted(facts)
  }
}

function exited(facts: TaskStepInput): TaskStep {
  const { seen, condemned } = facts
  if (condemned !== undefined) return fail(facts, 'unhealthy', `unhealthy container: ${condemned}`)
  if (facts.needsRestart)
    return facts.failure ? fail(facts, 'start', facts.failure.message) : { do: 'start' }
  if (hasFinished(seen)) return report(facts, TaskState.COMPLETE, 'finished')
  return fail(facts, 'exit', seen.error)
}

function running(facts: TaskStepInput): TaskStep {
  const { state, seen, condemned, lingers } = facts
  if (condemned !== undefined) return { do: lingers ? 'wait' : 'stop' }
  if (state < TaskState.STARTING) return report(facts, TaskState.STARTING, 'starting')
  if (seen.isSetAside) return { do: 'reinstate' }
  const isUnhealthy = seen.health === 'unhealthy'
  if (isUnhealthy && !facts.isSpared) return { do: 'condemn', reason: seen.error }
  if (seen.isMisconnected) return { do: 'connect' }
  if (facts.isOutdated) return { do: 'refresh' }
  if (state < TaskState.RUNNING && seen.health !== 'starting' && !isUnhealthy && !seen.portWait) {
    return report(facts, TaskState.RUNNING, 'started', seen.portError)
  }
  return { do: 'wait' }
}

function notStarted(facts: TaskStepInput): TaskStep {
  const { state, desired, seen } = facts
  if (facts.isStandalone && state >= TaskState.RUNNING && seen.phase === 'absent')
    return report(facts, TaskState.SHUTDOWN, 'removed')
  if (state >= TaskState.STARTING && seen.phase === 'absent')
    return fail(facts, 'exit', "the task's container was removed by a user or another program")
  if (state >= TaskState.RUNNING)
    return fail(
      facts,
      'exit',
      "the task's container was replaced by a container that never started",
    )
  if (facts.failure) {
    const { reason, message } = facts.failure
    return state < TaskState.STARTING
      ? report(facts, TaskState.REJECTED, 'preparing', message, reason ?? 'create')
      : report(facts, TaskState.FAILED, 'starting', message, reason ?? 'start')
  }
  if (state < TaskState.PREPARING) return report(facts, TaskState.PREPARING, 'preparing')
  if (!facts.prepared || seen.phase === 'absent') {
    return facts.missing.length > 0 ? { do: 'wait' } : { do: 'prepare' }
  }
  if (state < TaskState.READY) return report(facts, TaskState.READY, 'prepared')
  if (desired < TaskState.RUNNING) return { do: 'wait' }
  if (state < TaskState.STARTING) return report(facts, TaskState.STARTING, 'starting')
  return facts.started ? { do: 'wait' } : { do: 'start' }
}

/** Reports the failure of a container that had already started. */
function fail(facts: TaskStepInput, reason: Reason, error: string): TaskStep {
  const isOom = facts.seen.container?.oomKilled === true
  const cause = facts.seen.isShortageVictim ? 'node-memory' : isOom ? 'oom' : reason
  return report(facts, TaskState.FAILED, 'stopped', error, cause)
}

function report(
  facts: TaskStepInput,
  state: TaskState,
  message: string,
  error = '',
  reason: Reason | '' = '',
): TaskStep {
  const { container, ports } = facts.seen
  return { do: 'report', status: { state, message, error, reason, container, ports } }
}

/**
 * Whether to retry an action that has failed `attempts` times. Cleanup and repair actions are
 * always retried.
 */
export function shouldRetry(action: TaskAction, error: StatusError, attempts: number): boolean {
  if (action !== 'prepare' && action !== 'start') return true
  const isTransient = hasCode(
    error,
    'Unavailable',
    'DeadlineExceeded',
    'Aborted',
    'ResourceExhausted',
  )
  return isTransient && attempts < MAX_ATTEMPTS
}
