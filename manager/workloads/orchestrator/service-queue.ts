import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import type { Service, Task } from '../../../proto/index.ts'
import { isReady } from '../../../services/node/node.ts'
import { UnfitTasks } from './unfit.ts'
import { isGlobal } from '../../../services/service/service.ts'
import { priorityOf } from '../../../services/service/priority.ts'
import { SetMap } from '../../../runtime/collections.ts'
import { joinedService } from '../../../services/service/joined.ts'

/**
 * An index that maps a service's name to the IDs of the services whose containers join that
 * service's namespaces.
 */
class JoiningServices {
  readonly #byName = new SetMap<string>()
  readonly #names = new Map<string, string>()

  put(id: string, service: Service | undefined): void {
    const before = this.#names.get(id)
    const name = joinedService(service?.spec?.task?.container)
    if (name === before) return
    if (before !== undefined) this.#byName.remove(before, id)
    this.#names.delete(id)
    if (name === undefined) return
    this.#names.set(id, name)
    this.#byName.add(name, id)
  }

  of(name: string): Iterable<string> {
    return this.#byName.get(name) ?? []
  }
}

/** Tracks which services the orchestrator has to reconcile, and when. */
export class ServiceQueue {
  readonly joining = new JoiningServices()
  readonly unfitTasks = new UnfitTasks()
  readonly #dirty = new Set<string>()
  readonly #dirtyNodes = new Set<string>()
  /** The time at which each service must be reconciled even if nothing changes. */
  readonly #due = new Map<string, number>()
  /** IDs of services that are waiting for nodes to apply their endpoint tables. */
  readonly #awaiting = new Set<string>()

  get dueMs(): number | undefined {
    return this.#due.size === 0 ? undefined : Math.min(...this.#due.values())
  }

  add(id: string): void {
    this.#dirty.add(id)
  }

  setDue(id: string, atMs: number | undefined): void {
    if (atMs === undefined) this.#due.delete(id)
    else this.#due.set(id, atMs)
  }

  awaitTables(id: string): void {
    this.#awaiting.add(id)
  }

  /** Queues the services that were waiting for endpoint tables. Returns whether there were any. */
  tablesApplied(): boolean {
    if (this.#awaiting.size === 0) return false
    for (const id of this.#awaiting) this.#dirty.add(id)
    this.#awaiting.clear()
    return true
  }

  /** Queues every service. */
  scan(tx: ReadTx): void {
    for (const { id } of tx.list('node')) this.unfitTasks.check(tx, id)
    for (const service of tx.list('service')) {
      this.#dirty.add(service.id)
      this.joining.put(service.id, service)
    }
  }

  /** Queues the services that a change affects. Returns whether a pass is needed. */
  notice(change: StoreChange): boolean {
    if (change.kind === 'service') {
      const id = (change.after ?? change.before)?.id
      if (id === undefined) return false
      this.#dirty.add(id)
      this.joining.put(id, change.after)
      return true
    }
    if (change.kind === 'node') {
      const id = (change.after ?? change.before)?.id
      if (id !== undefined) this.#dirtyNodes.add(id)
      // A rejected task's retry may now be due sooner. See slot/retry.ts.
      if (isReady(change.after) && !isReady(change.before))
        for (const serviceId of this.#due.keys()) this.#dirty.add(serviceId)
      return true
    }
    if (change.kind !== 'task') return false
    const { before, after } = change
    const serviceId = (after ?? before)?.serviceId
    if (isSameForPlanning(before, after) || !serviceId) return false
    this.#dirty.add(serviceId)
    for (const id of this.joining.of((after ?? before)?.serviceName ?? '')) this.#dirty.add(id)
    return true
  }

  /** Empties the queue and returns the services to reconcile now, highest priority first. */
  take(tx: ReadTx, nowMs: number): string[] {
    if (this.#dirtyNodes.size > 0)
      for (const service of tx.list('service'))
        if (service.spec && isGlobal(service.spec)) this.#dirty.add(service.id)
    for (const nodeId of this.#dirtyNodes) {
      this.unfitTasks.check(tx, nodeId)
      for (const task of tx.tasksOnNode(nodeId)) this.#dirty.add(task.serviceId)
    }
    for (const [id, atMs] of this.#due) if (atMs <= nowMs) this.#dirty.add(id)
    this.#dirtyNodes.clear()
    // Clear the set first, so that services that change during this iteration are marked dirty
    // again.
    const ids = [...this.#dirty]
    this.#dirty.clear()
    // New tasks are placed as they are created, so higher priorities must come first.
    return ids.sort((a, b) => priorityOf(tx.get('service', b)) - priorityOf(tx.get('service', a)))
  }
}

function isSameForPlanning(before: Task | undefined, after: Task | undefined): boolean {
  return (
    before?.status?.state === after?.status?.state &&
    before?.status?.reason === after?.status?.reason &&
    !before?.status?.error === !after?.status?.error &&
    before?.status?.monitoring === after?.status?.monitoring &&
    before?.status?.filesVersion === after?.status?.filesVersion &&
    !before?.status?.anonymousVolumes === !after?.status?.anonymousVolumes &&
    before?.desiredState === after?.desiredState &&
    before?.displaced === after?.displaced &&
    before?.healthOverdue === after?.healthOverdue &&
    before?.move?.sinceMs === after?.move?.sinceMs
  )
}
