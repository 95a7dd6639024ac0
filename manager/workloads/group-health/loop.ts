// Sets Task.spared on the members of groups, and clears it once an unhealthy member should fail.
// A stack's task that may be recovering its data stays spared, and gets Task.health_overdue.
// The loop also releases the groups that were kept for a change.
import type { Service, Task } from '../../../proto/index.ts'
import { mayBeRecovering } from '../../../services/data/first-health.ts'
import { groupsOf, mayBeInGroup } from '../../../services/group/group.ts'
import { failsHealthCheck, peerHealth } from '../../../services/group/health.ts'
import type { GroupMember } from '../../../services/group/members.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { holdsResources, isDesired } from '../../../services/task/task.ts'
import { storedMembers } from '../../gate/group.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import { isDeployedFromFile } from '../../state/owner.ts'
import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import { REJOIN_MS, firstCheckLimitMs, sparedForMs, hasNewPeer } from './decide.ts'
import { healthConfig } from '../../nodes/dispatcher/node-health.ts'
import { releasedServices } from '../stack/groups/kept-groups.ts'

const POLL_MS = 1_000
/** A node is lost after three periods. The rest allows for late heartbeats. */
const DETECTION_PERIODS = 5

/** Kept in memory, so a new leader starts the wait again. */
interface HealthWait {
  readonly peers: 'healthy' | 'unhealthy' | 'down'
  /** The monotonic time since which the peers have been like that. */
  readonly sinceMs: number
  readonly followsOutage: boolean
  readonly isOver: boolean
}

type HealthFlags = Pick<Task, 'id' | 'spared' | 'healthOverdue'>

export function groupHealth(deps: LoopDeps): LeaderLoop {
  const { store, clock } = deps
  /** The services that may have spared tasks. */
  let serviceIds = new Set<string>()
  let groupedIds = new Set<string>()
  let keptIds = new Set<string>()
  let waits = new Map<string, HealthWait>()
  let startedMs = 0

  const notice = ({ kind, before, after }: StoreChange): boolean => {
    if (kind === 'service')
      return [before, after].some(each => each && (mayBeInGroup(each) || each.keptGroup))
    if (kind !== 'task' || !after) return false
    if (after.serviceId && isPlaced(after) && mayBeRecovering(after))
      serviceIds.add(after.serviceId)
    if (!serviceIds.has(after.serviceId)) return false
    if (after.spared && !groupedIds.has(after.serviceId)) return true
    if (keptIds.has(after.serviceId)) return true
    return (
      isPlaced(after) &&
      (!after.spared || failsHealthCheck(after) || waits.has(after.id) || after.healthOverdue)
    )
  }

  const waitOf = (
    tx: ReadTx,
    service: Service,
    task: Task,
    members: readonly GroupMember[],
  ): HealthWait => {
    const [last, nowMs] = [waits.get(task.id), clock.monotonic()]
    const isReachable = isEngineUp(tx.get('node', task.nodeId))
    // Of members that fail together, the first to stop must not excuse the others.
    if (last?.isOver && isReachable) return last
    const peers = peerHealth(tx, members, task)
    const isDown = !isReachable || peers.down.length > 0
    const state = isDown ? 'down' : peers.unhealthy.length > 0 ? 'unhealthy' : 'healthy'
    const sinceMs = last?.peers === state ? last.sinceMs : nowMs
    const isRecent = nowMs - startedMs < REJOIN_MS || hasNewPeer(task, members, clock.now())
    const followsOutage = isDown || (last?.followsOutage ?? isRecent)
    const { heartbeatMs } = healthConfig(tx)
    const detectionMs = DETECTION_PERIODS * heartbeatMs
    const limitMs = sparedForMs({ task, service, peers, followsOutage, detectionMs })
    return {
      peers: state,
      sinceMs,
      followsOutage,
      isOver: isReachable && nowMs - sinceMs >= limitMs,
    }
  }

  const soleWaitOf = (service: Service, task: Task): HealthWait => {
    const nowMs = clock.monotonic()
    const sinceMs = waits.get(task.id)?.sinceMs ?? nowMs
    const isOver = nowMs - sinceMs >= firstCheckLimitMs(service, task)
    return { peers: 'healthy', sinceMs, followsOutage: false, isOver }
  }

  /** Returns the flags that have to change. */
  const plan = (tx: ReadTx): readonly HealthFlags[] => {
    const groups = groupsOf(tx.list('service'), tx.list('volume'))
    const next = new Map<string, HealthWait>()
    const changes: HealthFlags[] = []
    const isProtected = (service: Service | undefined, task: Task): service is Service =>
      !!service && mayBeRecovering(task) && isDeployedFromFile(tx, service)
    const want = (task: Task, spared: boolean, healthOverdue: boolean): void => {
      if (task.spared !== spared || task.healthOverdue !== healthOverdue)
        changes.push({ id: task.id, spared, healthOverdue })
    }
    for (const group of groups) {
      let members: readonly GroupMember[] | undefined
      for (const service of group.services)
        for (const task of tx.tasksOfService(service.id).filter(isPlaced)) {
          if (failsHealthCheck(task))
            next.set(task.id, waitOf(tx, service, task, (members ??= storedMembers(tx, group))))
          const isOver = next.get(task.id)?.isOver ?? false
          const isKept = isProtected(service, task)
          want(task, isKept || !isOver, isKept && isOver)
        }
    }
    groupedIds = new Set(groups.flatMap(({ services }) => services.map(({ id }) => id)))
    const others = serviceIds.difference(groupedIds)
    serviceIds = new Set(groupedIds)
    for (const id of others) {
      const service = tx.get('service', id)
      for (const task of tx.tasksOfService(id).filter(isPlaced)) {
        const isKept = isProtected(service, task)
        if (isKept && failsHealthCheck(task)) next.set(task.id, soleWaitOf(service, task))
        if (isKept || task.spared) serviceIds.add(id)
        want(task, isKept, next.get(task.id)?.isOver ?? false)
      }
    }
    keptIds = new Set(tx.list('service').flatMap(({ id, keptGroup }) => (keptGroup ? id : [])))
    waits = next
    return changes
  }

  const reconciler = new Reconciler(deps, {
    name: 'group-health',
    notice,
    scan: tx => {
      for (const task of tx.list('task'))
        if (task.spared || mayBeRecovering(task)) serviceIds.add(task.serviceId)
    },
    async pass(writer) {
      const [released] = store.view(releasedServices)
      if (released)
        await writer.one({ kind: 'service', id: released.id }, tx => {
          for (const each of releasedServices(tx))
            tx.update('service', { ...each, keptGroup: null })
        })
      await writer.all(store.view(plan), {
        subject: ({ id }) => ({ kind: 'task', id }),
        change(tx, { id, ...flags }) {
          const task = tx.get('task', id)
          if (task) tx.update('task', { ...task, ...flags })
        },
      })
      return waits.size > 0 ? clock.now() + POLL_MS : undefined
    },
  })
  return {
    name: reconciler.name,
    start() {
      waits.clear()
      startedMs = clock.monotonic()
      reconciler.start()
    },
    stop: () => reconciler.stop(),
  }
}

const isPlaced = (task: Task): boolean => isDesired(task) && holdsResources(task)
