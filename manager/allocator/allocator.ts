import { type Task, TaskState } from '../../proto/index.ts'
import { isDesired, observedState } from '../../services/task/task.ts'
import { newId } from '../../runtime/random.ts'
import type { LoopDeps, LeaderLoop } from '../controller/loop.ts'
import type { LoopWriter, WriteWork } from '../controller/writer.ts'
import { incrementCounter } from '../metrics/instruments.ts'
import { Reconciler } from '../controller/reconciler.ts'
import type { WriteSubject } from '../controller/rejection.ts'
import type { StoreChange } from '../state/store/types.ts'
import type { Addresses } from './addresses.ts'
import { allocateService, blockForTasks, servicesToAllocate } from './endpoints.ts'
import {
  ensureIngressGateways,
  ensureIngressNetwork,
  needsIngressNetwork,
  removeRetiredNetwork,
} from './ingress.ts'
import { recordSlotOf } from './identities.ts'
import { allocateNetwork, unallocated } from './networks.ts'
import { allocateTask } from './tasks.ts'
import { GatewayCollector } from './gateway-collector.ts'
import { IdentityRecorder } from './identity-recorder.ts'

/**
 * Allocates subnets and VXLAN IDs for networks, ports and virtual IPs for services, and addresses
 * for tasks. Also releases unused gateways. A failed allocation is recorded on the object and
 * retried after any change that might let it succeed.
 */
export class Allocator {
  readonly loop: LeaderLoop
  readonly #deps: LoopDeps
  readonly #addresses: Addresses
  readonly #identities: IdentityRecorder
  readonly #gateways: GatewayCollector
  /** IDs of the tasks that have no addresses yet. */
  readonly #waiting = new Set<string>()
  /** The ingress network that is being replaced, and can be removed once no task uses it. */
  #retiringId: string | undefined

  constructor(deps: LoopDeps, addresses: Addresses) {
    this.#deps = deps
    this.#addresses = addresses
    this.#identities = new IdentityRecorder(deps, addresses)
    this.#gateways = new GatewayCollector(deps, addresses)
    this.loop = new Reconciler(deps, {
      name: 'allocator',
      gauges: {
        skein_allocator_pending: () => [
          [{ kind: 'task' }, this.#waiting.size],
          [{ kind: 'network' }, deps.store.view(unallocated).length],
        ],
      },
      notice: change => this.#notice(change),
      reset: () => this.#gateways.requestScan(),
      scan: tx => {
        for (const service of tx.list('service'))
          this.#identities.noticeService(service.id, service)
        for (const task of tx.list('task')) if (isNew(task)) this.#waiting.add(task.id)
      },
      pass: writer => this.#pass(writer),
    })
  }

  #notice(change: StoreChange): boolean {
    if (change.kind === 'node' && !change.after) this.#gateways.requestScan()
    if (change.kind === 'service')
      this.#identities.noticeService((change.after ?? change.before)?.id ?? '', change.after)
    if (change.kind === 'network' || change.kind === 'service' || change.kind === 'cluster')
      return true
    if (change.kind === 'container')
      return change.before
        ? change.before.portsTakenAtMs < (change.after?.portsTakenAtMs ?? 0)
        : !!change.after?.spec?.routes.length
    if (change.kind === 'node')
      return (
        !change.after ||
        !change.before ||
        (this.#waiting.size > 0 && change.before?.description !== change.after.description)
      )
    if (change.kind !== 'task') return false
    const { before, after } = change
    if (after && isNew(after)) {
      this.#waiting.add(after.id)
      return true
    }
    if (after && this.#identities.noticeTask(before, after)) return true
    // A stopped or deleted task has released its addresses.
    if (!before || (after && observedState(after) < TaskState.COMPLETE)) return false
    return (
      this.#waiting.size > 0 ||
      before.networks.some(({ networkId }) => networkId === this.#retiringId)
    )
  }

  async #pass(writer: LoopWriter): Promise<number | undefined> {
    await this.#allocateNetworks(writer)
    await this.#allocateEndpoints(writer)
    await this.#identities.record(writer)
    await this.#allocateTasks(writer)
    return this.#gateways.release(writer)
  }

  async #allocateNetworks(writer: LoopWriter): Promise<void> {
    const { store, random } = this.#deps
    const clusterId = store.view(tx => tx.list('cluster')[0]?.id)
    if (clusterId !== undefined && store.view(needsIngressNetwork))
      await writer.one({ kind: 'cluster', id: clusterId }, tx =>
        ensureIngressNetwork(tx, () => newId(random)),
      )
    const ids = store.view(unallocated)
    const work: WriteWork<string, boolean> = {
      subject: id => ({ kind: 'network', id }),
      change: allocateNetwork,
    }
    await writer.all(ids, work)
  }

  async #allocateEndpoints(writer: LoopWriter): Promise<void> {
    const { store } = this.#deps
    const work = this.#addresses.locked<WriteSubject, void>({
      subject: subject => subject,
      change: (tx, { kind, id }, held) => {
        const service = kind === 'service' ? tx.get(kind, id) : undefined
        if (service) allocateService(tx, held, service)
        if (kind !== 'network') return
        removeRetiredNetwork(tx, id)
        ensureIngressGateways(tx, held, id)
      },
    })
    const ingress = store.view(tx => tx.list('network').filter(({ spec }) => spec?.ingress))
    this.#retiringId = ingress.find(({ retiring }) => retiring)?.id
    const subjects = store
      .view(servicesToAllocate)
      .map((id): WriteSubject => ({ kind: 'service', id }))
    for (const { id } of ingress) subjects.unshift({ kind: 'network', id })
    await writer.all(subjects, work)
  }

  async #allocateTasks(writer: LoopWriter): Promise<void> {
    const { clock, registry } = this.#deps
    /**
     * Maps each service ID to the reason why address allocation failed for that service's tasks in
     * the current transaction.
     */
    const reasons = new Map<string, string>()
    const work = this.#addresses.locked<string, string>({
      subject: id => ({ kind: 'task', id }),
      begin: () => reasons.clear(),
      change: (tx, id, held) => {
        const serviceId = tx.get('task', id)?.serviceId ?? ''
        recordSlotOf(tx, held, id)
        const reason = allocateTask(tx, held, id, clock.now())
        const known = reasons.get(serviceId)
        if (serviceId !== '' && (known === undefined || (known === '' && reason !== ''))) {
          reasons.set(serviceId, reason)
          blockForTasks(tx, serviceId, reason)
        }
        return reason
      },
    })
    for await (const done of writer.write([...this.#waiting], work))
      for (const { item: id, value: reason } of done) {
        if (reason === '') this.#waiting.delete(id)
        else
          incrementCounter(registry, 'skein_allocator_failures_total', {
            kind: 'task',
            reason: 'network',
          })
      }
  }
}

function isNew(task: Task): boolean {
  return observedState(task) === TaskState.NEW && isDesired(task)
}
