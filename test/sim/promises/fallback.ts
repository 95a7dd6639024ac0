// A slot returns only to a revision that has run, never to old code on data that another image has
// used, and never once the new revision's watch is over.
import type { StoreChange } from '../../../manager/state/store/types.ts'
import { type Service, type Task, UpdateState } from '../../../proto/index.ts'
import { isRollback } from '../../../services/release/update.ts'
import { taskName } from '../../../services/task/task.ts'
import { sharedSources, slotOf } from '../slots.ts'
import type { ReportViolation } from './observer.ts'

export interface FallbackDeps {
  readonly services: ReadonlyMap<string, Service>
  readonly reportData: ReportViolation
  readonly reportRevision: ReportViolation
}

export class Fallbacks {
  readonly stats = { fallbacks: 0 }
  readonly #deps: FallbackDeps
  /** The task that last started on the data, by slot and mount. */
  readonly #writers = new Map<string, Task>()
  readonly #revisionsRun = new Set<string>()
  /** The newest spec version whose update and watch have ended, by service. */
  readonly #proven = new Map<string, number>()
  /** The revisions that rollbacks have restored, from which a slot may return. */
  readonly #restored = new Set<string>()

  constructor(deps: FallbackDeps) {
    this.#deps = deps
  }

  changed(change: StoreChange): void {
    if (change.kind === 'task' && change.after && !change.before) this.#created(change.after)
    if (change.kind !== 'service' || !change.after) return
    const { id, meta, watch, updateStatus } = change.after
    if (isRollback(change.after)) this.#restored.add(`${id} ${meta?.specVersion}`)
    if (!watch && updateStatus?.state === UpdateState.UPDATE_COMPLETED)
      this.#proven.set(id, meta?.specVersion ?? 0)
  }

  started({ task }: { readonly task: Task }): void {
    this.#revisionsRun.add(revisionKey(task))
    for (const { source, readOnly } of task.spec?.container?.mounts ?? []) {
      if (readOnly) continue
      const key = `${slotOf(task)} ${source}`
      const last = this.#writers.get(key) ?? task
      this.#writers.set(key, task)
      if (this.#restored.has(`${last.serviceId} ${last.specVersion}`)) continue
      if (sharedSources(this.#deps.services.get(task.serviceId)?.spec).includes(source)) continue
      // A rollback that a user has requested or configured gets a new spec version.
      if (task.specVersion < last.specVersion && tagOf(task) !== tagOf(last))
        this.#deps.reportData(
          `task ${taskName(task)} (${task.id}) starts ${tagOf(task)} on data that ${tagOf(last)} has migrated`,
        )
    }
  }

  #created(task: Task): void {
    const { services, reportRevision } = this.#deps
    const name = `task ${taskName(task)} (${task.id})`
    if (task.specVersion < (this.#proven.get(task.serviceId) ?? 0))
      reportRevision(`${name} gets an earlier revision after the watch has ended`)
    if (task.specVersion !== services.get(task.serviceId)?.watch?.workingVersion) return
    this.stats.fallbacks += 1
    if (!this.#revisionsRun.has(revisionKey(task)))
      reportRevision(`${name} returns to a revision that never ran`)
  }
}

const revisionKey = ({ serviceId, spec }: Task): string => `${serviceId} ${spec?.container?.env[0]}`
const tagOf = ({ spec }: Task): string => spec?.container?.image.split('@')[0] ?? ''
