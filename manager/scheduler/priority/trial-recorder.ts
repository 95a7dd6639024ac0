// Stores the outcome of trials, so that it outlasts the tasks and the leader.
import { type RevisionTrial, type Service, type Task, TaskState } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import type { ClusterView } from '../cluster-view.ts'
import { lowestPriority } from './evictions.ts'
import { needsCapacity } from './place.ts'
import { provenAtMs, revisionOf, trialOf, trialState } from './trial.ts'
import { priorityOf } from '../../../services/service/priority.ts'

/** Number of records that are kept for revisions without tasks, to which a rollback may return. */
const UNUSED_MAX = 3

export class TrialRecorder {
  readonly #deps: Pick<LoopDeps, 'store' | 'clock'>
  readonly #view: ClusterView
  /** When to examine each service, in Unix ms. */
  readonly #due = new Map<string, number>()
  /** The last state of the trials' deleted tasks, until their outcome is stored. */
  readonly #deleted = new Map<string, Task>()

  constructor(deps: Pick<LoopDeps, 'store' | 'clock'>, view: ClusterView) {
    this.#deps = deps
    this.#view = view
  }

  /** When to call write(), in Unix ms, or Infinity. */
  get dueMs(): number {
    return [...this.#due.values()].reduce((a, b) => Math.min(a, b), Infinity)
  }

  /** Marks all services for examination. */
  scan(): void {
    if (this.#view.priorities.size === 0) return
    for (const { id } of this.#deps.store.view(tx => tx.list('service'))) this.#due.set(id, 0)
  }

  /** @returns whether write() has become due */
  notice({ kind, before, after }: StoreChange): boolean {
    if (kind === 'service' && (before?.spec?.priority ?? 0) !== (after?.spec?.priority ?? 0)) {
      this.scan()
      return true
    }
    const task = kind === 'task' ? (after ?? before) : undefined
    if (!task || (!task.claim && this.#view.priorities.size === 0) || !needsCapacity(task))
      return false
    const trial = this.#deps.store.view(tx => trialOf(tx.get('service', task.serviceId), task))
    const isTrial = trial?.taskId === task.id
    if (trial?.worked || (!isTrial && provenAtMs(task) === Infinity)) return false
    if (isTrial && !after) this.#deleted.set(task.id, { ...task, desiredState: TaskState.REMOVE })
    this.#due.set(task.serviceId, 0)
    return true
  }

  async write(writer: LoopWriter): Promise<void> {
    const { store, clock } = this.#deps
    const deleted = [...this.#deleted.keys()]
    const ids = [...this.#due].filter(([, atMs]) => atMs <= clock.now()).map(([id]) => id)
    for (const id of ids) this.#due.delete(id)
    const lowest = lowestPriority(this.#view)
    const changed = store.view(tx => ids.filter(id => this.#updated(tx, id, lowest)))
    await writer.all(changed, {
      subject: id => ({ kind: 'service', id }),
      change: (tx, id) => {
        const service = this.#updated(tx, id, lowest)
        if (service) tx.update('service', service)
      },
    })
    for (const id of deleted) this.#deleted.delete(id)
  }

  /** Returns the service if its records have to change, and schedules its next examination. */
  #updated(tx: ReadTx, id: string, lowest: number): Service | undefined {
    const service = tx.get('service', id)
    if (!service || (priorityOf(service) <= lowest && service.trials.length === 0)) return undefined
    const deleted = service.trials.flatMap(({ taskId }) => this.#deleted.get(taskId) ?? [])
    const tasks = [...tx.tasksOfService(id).filter(needsCapacity), ...deleted]
    const records = new Map<string, RevisionTrial>()
    for (const trial of service.trials)
      if (trialState(tx, trial, this.#deleted.get(trial.taskId)) !== 'abandoned')
        records.set(trial.revision, trial)
    for (const task of tasks) {
      const [revision, atMs] = [revisionOf(task), provenAtMs(task)]
      if (atMs === Infinity || records.get(revision)?.worked) continue
      if (atMs > this.#deps.clock.now())
        this.#due.set(id, Math.min(atMs, this.#due.get(id) ?? atMs))
      else records.set(revision, { revision, worked: true, taskId: '', nodeId: '', victims: [] })
    }
    const used = new Set(tasks.map(revisionOf))
    const unused = [...records.keys()].filter(revision => !used.has(revision))
    for (const revision of unused.slice(0, -UNUSED_MAX)) records.delete(revision)
    const trials = [...records.values()]
    return equal(trials, service.trials) ? undefined : { ...service, trials }
  }
}
