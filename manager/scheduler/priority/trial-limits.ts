// What the pending tasks of a revision may not do while its trial runs, or after it has failed.
import type { RevisionTrial, Service, Task } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { holdsResources, isDesired } from '../../../services/task/task.ts'
import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import type { Filter } from '../filters/filter.ts'
import { awaitsNode, tasksInSlot } from './place.ts'
import { revisionOf, trialState } from './trial.ts'

export interface TrialLimit {
  readonly revision: string
  /** The only task that may evict. */
  readonly taskId: string
  readonly hasFailed: boolean
  /** The node that the revision stays off until its victims have a node again, or ''. */
  readonly yieldedNodeId: string
}

/** The limits of a cluster view. Changes take effect in refresh(). */
export class TrialLimits {
  /** The records of the revisions that have not worked, by service ID. */
  readonly #trials = new Map<string, readonly RevisionTrial[]>()
  #limits = new Map<string, readonly TrialLimit[]>()
  readonly #victimServices = new Set<string>()

  clear(): void {
    this.#trials.clear()
  }

  putService(id: string, service: Service | undefined): void {
    const open = service?.trials.filter(({ worked }) => !worked) ?? []
    if (open.length > 0) this.#trials.set(id, open)
    else this.#trials.delete(id)
  }

  /** Whether the change may affect a limit. TrialRecorder watches the tasks of the trials. */
  dependsOn({ kind, before, after }: StoreChange): boolean {
    if (kind === 'service') return !equal(before?.trials ?? [], after?.trials ?? [])
    return kind === 'task' && this.#victimServices.has((after ?? before)?.serviceId ?? '')
  }

  /** @returns the IDs of the services whose limits have changed */
  refresh(tx: ReadTx): ReadonlySet<string> {
    const before = this.#limits
    this.#limits = new Map()
    this.#victimServices.clear()
    for (const [id, trials] of this.#trials)
      this.#limits.set(
        id,
        trials.flatMap(trial => this.#limitOf(tx, trial) ?? []),
      )
    const ids = [...before.keys(), ...this.#limits.keys()]
    return new Set(ids.filter(id => !equal(before.get(id), this.#limits.get(id))))
  }

  /** Returns the limit that keeps the task from evicting, if there is one. */
  of(task: Task): TrialLimit | undefined {
    return this.#limits
      .get(task.serviceId)
      ?.find(({ revision, taskId }) => taskId !== task.id && revision === revisionOf(task))
  }

  /** Returns the text to append to the reason why the task is pending. */
  note(task: Task): string {
    const limit = this.of(task)
    if (!limit) return ''
    return limit.hasFailed
      ? `; this revision evicts no more tasks, because it has never worked and failed after an eviction; fix the service, or try again: skein service update --force ${task.serviceName}`
      : '; this revision evicts more tasks only after one of its tasks has run through its monitoring period'
  }

  filter(task: Task): Filter | undefined {
    const nodeId = this.of(task)?.yieldedNodeId
    if (!nodeId) return undefined
    const reason = 'the capacity is being returned to evicted tasks'
    return {
      name: 'evicted-tasks',
      check: ({ node }) => (node.id === nodeId ? reason : undefined),
      explain: () => reason,
    }
  }

  #limitOf(tx: ReadTx, trial: RevisionTrial): TrialLimit | undefined {
    const state = trialState(tx, trial)
    if (state === 'abandoned') return undefined
    const { revision, taskId, nodeId, victims } = trial
    const hasFailed = state === 'failed'
    const waiting = victims.filter(
      victim => hasFailed && isWaiting(tasksInSlot(tx, { ...victim, nodeId })),
    )
    for (const { serviceId } of waiting) this.#victimServices.add(serviceId)
    return { revision, taskId, hasFailed, yieldedNodeId: waiting.length > 0 ? nodeId : '' }
  }
}

function isWaiting(slot: readonly Task[]): boolean {
  return slot.some(awaitsNode) && !slot.some(task => isDesired(task) && holdsResources(task))
}
