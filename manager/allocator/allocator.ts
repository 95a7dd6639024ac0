import { addTo } from '../../runtime/collections.ts'
import { type Service, type Task, TaskState } from '../../proto/index.ts'
import { isDesired, observedState } from '../../services/model/task.ts'
import { newId } from '../../runtime/random.ts'
import type { LoopDeps, LeaderLoop } from '../loops/loop.ts'
import type { LoopWriter, WriteWork } from '../loops/writer.ts'
import { incrementCounter } from '../metrics/instruments.ts'
import { Reconciler } from '../loops/reconciler.ts'
import type { WriteSubject } from '../loops/rejection.ts'
import type { StoreChange } from '../state/store/types.ts'
import type { Addresses } from './addresses.ts'
import { GATEWAY_IDLE_MS, idleGateways, releaseGateways } from './gateways.ts'
import { allocateService, blockForTasks, servicesToAllocate } from './endpoints.ts'
import {
  ensureIngressGateways,
  ensureIngressNetwork,
  needsIngressNetwork,
  removeRetiredNetwork,
} from './ingress.ts'
import { mayHaveIdentities, newMembers, recordIdentities, recordSlotOf } from './identities.ts'
import { allocateNetwork, unallocated } from './networks.ts'
import { allocateTask } from './tasks.ts'

/** Minimum interval between scans for unused gateways. Each scan reads the tasks of every node. */
const GATEWAY_SCAN_MIN_MS = 1_000
/**
 * Maximum interval between scans for unused gateways. Periodic scans are needed because stopping a
 * task does not trigger one.
 */
const GATEWAY_SCAN_MAX_MS = GATEWAY_IDLE_MS / 2

/**
 * Allocates subnets and VXLAN IDs for networks, ports and virtual IPs for services, and addresses
 * for tasks. Also releases unused gateways. A failed allocation is recorded on the object and
 * retried after any change that might let it succeed.
 */
export function allocator(deps: LoopDeps, addresses: Addresses): LeaderLoop {
  const { store, clock, random, registry } = deps
  const waiting = new Set<string>()
  /**
   * The time at which each gateway became unused, keyed by "network/address". This uses the
   * monotonic clock so that a clock jump cannot release a gateway early. An early release would be
   * unsafe because, when a task's endpoints are withdrawn, the leader does not wait for nodes that
   * have no gateway.
   */
  const idle = new Map<string, number>()
  /** Time of the last gateway scan, in monotonic milliseconds. */
  let examinedMs = -Infinity
  let retiringId: string | undefined
  /** IDs of the services whose slots may have identities, and of those with unrecorded changes. */
  const identified = new Set<string>()
  const unrecorded = new Set<string>()

  const noticeService = (id: string, service: Service | undefined): void => {
    if (!service || !mayHaveIdentities(service)) identified.delete(id)
    else for (const ids of [identified, unrecorded]) ids.add(id)
  }

  const notice = (change: StoreChange): boolean => {
    if (change.kind === 'node' && !change.after) examinedMs = -Infinity
    if (change.kind === 'service')
      noticeService((change.after ?? change.before)?.id ?? '', change.after)
    if (change.kind === 'cluster' && change.before?.logFormat !== change.after?.logFormat)
      for (const id of identified) unrecorded.add(id)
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
        (waiting.size > 0 && change.before?.description !== change.after.description)
      )
    if (change.kind !== 'task') return false
    const { before, after } = change
    if (after && isNew(after)) {
      waiting.add(after.id)
      return true
    }
    if (after && identified.has(after.serviceId) && affectsIdentity(before, after)) {
      unrecorded.add(after.serviceId)
      return true
    }
    // A stopped or deleted task has released its addresses.
    if (!before || (after && observedState(after) < TaskState.COMPLETE)) return false
    return waiting.size > 0 || before.networks.some(({ networkId }) => networkId === retiringId)
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    await allocateNetworks(writer)
    await allocateEndpoints(writer)
    await allocateIdentities(writer)
    await allocateTasks(writer)
    return releaseIdleGateways(writer)
  }

  const allocateNetworks = async (writer: LoopWriter): Promise<void> => {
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

  const allocateEndpoints = async (writer: LoopWriter): Promise<void> => {
    const work = addresses.locked<WriteSubject, void>({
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
    retiringId = ingress.find(({ retiring }) => retiring)?.id
    const subjects = store
      .view(servicesToAllocate)
      .map((id): WriteSubject => ({ kind: 'service', id }))
    for (const { id } of ingress) subjects.unshift({ kind: 'network', id })
    await writer.all(subjects, work)
  }

  const allocateIdentities = async (writer: LoopWriter): Promise<void> => {
    const ids = [...new Set([...unrecorded, ...store.view(newMembers)])]
    unrecorded.clear()
    const work = addresses.locked<string, void>({
      subject: id => ({ kind: 'service', id }),
      change: (tx, id, held) => recordIdentities(tx, held, id),
    })
    try {
      await writer.all(ids, work)
    } catch (error) {
      for (const id of ids) unrecorded.add(id)
      throw error
    }
  }

  const allocateTasks = async (writer: LoopWriter): Promise<void> => {
    /**
     * Maps each service ID to the reason why address allocation failed for that service's tasks in
     * the current transaction.
     */
    const reasons = new Map<string, string>()
    const work = addresses.locked<string, string>({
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
    for await (const done of writer.write([...waiting], work))
      for (const { item: id, value: reason } of done) {
        if (reason === '') waiting.delete(id)
        else
          incrementCounter(registry, 'skein_allocator_failures_total', {
            kind: 'task',
            reason: 'network',
          })
      }
  }

  const releaseIdleGateways = async (writer: LoopWriter): Promise<number> => {
    const nowMs = clock.monotonic()
    const wallTimeOf = (dueMs: number): number => clock.now() + Math.ceil(dueMs - nowMs)
    if (nowMs < examinedMs + GATEWAY_SCAN_MIN_MS)
      return wallTimeOf(examinedMs + GATEWAY_SCAN_MIN_MS)
    examinedMs = nowMs
    const due = new Map<string, string[]>()
    const seen = new Set<string>()
    store.view(tx => {
      for (const network of tx.list('network'))
        for (const { nodeId, address } of idleGateways(tx, network)) {
          const key = `${network.id}/${address}`
          seen.add(key)
          const sinceMs = idle.get(key) ?? nowMs
          idle.set(key, sinceMs)
          if (nowMs - sinceMs < GATEWAY_IDLE_MS && tx.get('node', nodeId)) continue
          addTo(due, network.id, address)
        }
    })
    for (const key of idle.keys()) if (!seen.has(key)) idle.delete(key)
    const work = addresses.locked<[string, readonly string[]], void>({
      subject: ([id]) => ({ kind: 'network', id }),
      change: (tx, [id, idleAddresses]) => releaseGateways(tx, id, idleAddresses),
    })
    await writer.all([...due], work)
    const releaseMs = Math.min(...idle.values()) + GATEWAY_IDLE_MS + 1
    return wallTimeOf(Math.min(releaseMs, nowMs + GATEWAY_SCAN_MAX_MS))
  }

  return new Reconciler(deps, {
    name: 'allocator',
    gauges: {
      skein_allocator_pending: () => [
        [{ kind: 'task' }, waiting.size],
        [{ kind: 'network' }, store.view(unallocated).length],
      ],
    },
    notice,
    reset: () => {
      examinedMs = -Infinity
    },
    scan: tx => {
      for (const service of tx.list('service')) noticeService(service.id, service)
      for (const task of tx.list('task')) if (isNew(task)) waiting.add(task.id)
    },
    pass,
  })
}

function affectsIdentity(before: Task | undefined, after: Task): boolean {
  return (
    before?.desiredState !== after.desiredState ||
    observedState(before) !== observedState(after) ||
    before.status?.container?.hostname !== after.status?.container?.hostname
  )
}

function isNew(task: Task): boolean {
  return observedState(task) === TaskState.NEW && isDesired(task)
}
