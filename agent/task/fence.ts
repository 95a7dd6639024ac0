import { type Task, TaskState } from '../../proto/index.ts'
import { FENCE_GRACE_MS, wasFenced } from '../../services/data/fencing.ts'
import { isStandalone, isTerminal, observedState } from '../../services/task/task.ts'
import type { Controller, Observation } from '../executor/types.ts'
import type { NewStatus } from './step.ts'

export interface FenceCause {
  /** Upper limit on the container's grace period. */
  readonly graceMs: number
  /** The error in the task's status. */
  readonly error: string
}

export const LEASE_EXPIRED: FenceCause = {
  graceMs: FENCE_GRACE_MS,
  error:
    "the node lost contact with the managers, and the task's volume may be in use on another node",
}

/** The daemon must still exit within systemd's default limit of 90 s. */
export const HOST_SHUTDOWN: FenceCause = { graceMs: 50_000, error: 'the host shut down' }

/** A fenced container needs its secrets and configs if an operator overrides the fence. */
export function keepsFiles(task: Task, { phase }: Observation): boolean {
  return wasFenced(task) && phase !== 'absent'
}

/** The fencing state of one task. */
export class TaskFence {
  /** Set while the task must stop. */
  cause: FenceCause | undefined
  /** True from an override of the fence until the container is running again. */
  needsRestart = false
  #interruptStop: () => void = () => undefined

  raise(cause: FenceCause): void {
    if (this.cause && this.cause.graceMs <= cause.graceMs) return
    this.cause = cause
    this.#interruptStop()
  }

  /** @returns the status with which the task continues, or undefined if it cannot be resumed */
  lift(task: Task, { phase, container, ports }: Observation): NewStatus | undefined {
    const isFenced = isTerminal(observedState(task)) ? wasFenced(task) : this.cause !== undefined
    const wasToRun = task.desiredState === TaskState.RUNNING && phase !== 'absent'
    if (!isFenced || !wasToRun || isStandalone(task)) return undefined
    this.cause = undefined
    this.needsRestart = true
    return {
      state: TaskState.STARTING,
      message: 'starting',
      error: '',
      reason: '',
      container,
      ports,
    }
  }

  /** Stops the container. Returns early if it must be retried with a shorter grace period. */
  async stop(controller: Controller): Promise<void> {
    const interrupted = new Promise<void>(resolve => {
      this.#interruptStop = resolve
    })
    await Promise.race([controller.stop(this.cause?.graceMs), interrupted])
  }
}
