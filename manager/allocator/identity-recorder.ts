import type { Service, Task } from '../../proto/index.ts'
import { observedState } from '../../services/task/task.ts'
import type { LoopDeps } from '../controller/loop.ts'
import type { LoopWriter } from '../controller/writer.ts'
import type { Addresses } from './addresses.ts'
import { mayHaveIdentities, newMembers, recordIdentities } from './identities.ts'

/** Keeps the stored identities of slots up to date as their services and tasks change. */
export class IdentityRecorder {
  readonly #deps: LoopDeps
  readonly #addresses: Addresses
  /** IDs of the services whose slots may have identities. */
  readonly #identified = new Set<string>()
  /** IDs of the services with unrecorded changes. */
  readonly #unrecorded = new Set<string>()

  constructor(deps: LoopDeps, addresses: Addresses) {
    this.#deps = deps
    this.#addresses = addresses
  }

  noticeService(id: string, service: Service | undefined): void {
    if (!service || !mayHaveIdentities(service)) this.#identified.delete(id)
    else for (const ids of [this.#identified, this.#unrecorded]) ids.add(id)
  }

  /** Returns whether the change has to be recorded. */
  noticeTask(before: Task | undefined, after: Task): boolean {
    if (!this.#identified.has(after.serviceId) || !affectsIdentity(before, after)) return false
    this.#unrecorded.add(after.serviceId)
    return true
  }

  async record(writer: LoopWriter): Promise<void> {
    const { store } = this.#deps
    const ids = [...new Set([...this.#unrecorded, ...store.view(newMembers)])]
    this.#unrecorded.clear()
    const work = this.#addresses.locked<string, void>({
      subject: id => ({ kind: 'service', id }),
      change: (tx, id, held) => recordIdentities(tx, held, id),
    })
    try {
      await writer.all(ids, work)
    } catch (error) {
      for (const id of ids) this.#unrecorded.add(id)
      throw error
    }
  }
}

function affectsIdentity(before: Task | undefined, after: Task): boolean {
  return (
    before?.desiredState !== after.desiredState ||
    observedState(before) !== observedState(after) ||
    before.status?.container?.hostname !== after.status?.container?.hostname
  )
}
