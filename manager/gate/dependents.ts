// A drain interrupts a task only after the tasks on its node that depend on it have stopped.
// @see docs/design/replacement.md#the-gate
import { type Service, type Task, TaskState, type Wait, WaitReason } from '../../proto/index.ts'
import { byId, groupByEach, memoized } from '../../runtime/collections.ts'
import { migrationDeadlineMs, migrationNames } from '../../services/release/migrations.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { exclusiveReason } from '../../services/task/overlap.ts'
import { isDesired, isSameSlot, observedState, taskName } from '../../services/task/task.ts'
import type { ReadTx } from '../state/store/types.ts'
import { isDrainedFor } from '../../services/node/node.ts'
import { waitOf } from '../../services/wait/wait.ts'
import { trusts, referencedService } from '../state/name-binding.ts'
import { labelledStack, storedOwner } from '../state/owner.ts'
import { joinedService } from '../../services/service/joined.ts'

/** How long a dependent may take to be replaced, and to exit after its grace period. */
const LIMIT_MS = 120_000

/**
 * @param stopping tasks of one node that stop together, and leave a gap
 * @param isDrainMove whether they stop for a volume move that precedes the node's drain
 */
export function dependentWait(
  tx: ReadTx,
  stopping: readonly Task[],
  nowMs: number,
  isDrainMove = false,
): Wait | undefined {
  const node = tx.get('node', stopping[0]?.nodeId ?? '')
  if (!node || !(isDrainMove || stopping.some(each => isDrainedFor(node, each.serviceId))))
    return undefined
  const own = stopping.flatMap(({ serviceId }) => tx.get('service', serviceId) ?? [])
  const { drain, meta } = node
  for (const service of drainDependents(tx, own)) {
    // A dependent is told to leave only once its stack's moves are prepared.
    const beganMs =
      drain?.failed === false ? (drain.turnAtMs[service.id] ?? nowMs) : meta?.updatedAtMs
    const tasks = tx.tasksOfService(service.id)
    for (const task of tasks.filter(each => each.nodeId === node.id)) {
      if (observedState(task) !== TaskState.RUNNING) continue
      if (isDesired(task) && !isAboutToLeave(service, task, tasks)) continue
      const sinceMs = task.leaving?.sinceMs ?? beganMs ?? 0
      const graceMs = isDesired(task) ? 0 : (task.spec?.container?.stopGraceMs ?? 0)
      const limitMs = sinceMs + graceMs + LIMIT_MS
      const deadlineMs = Math.max(
        limitMs,
        isMigrating(tx, task, nowMs) ? migrationDeadlineMs(task) : 0,
      )
      if (nowMs >= deadlineMs) continue
      return waitOf(WaitReason.WAIT_DEPENDENT, {
        subject: taskName(task),
        deadlineMs,
        progressAtMs: sinceMs,
      })
    }
  }
  return undefined
}

/** Returns the dependents that a drain stops first. One stack never delays another's drain. */
export function drainDependents(tx: ReadTx, services: readonly Service[]): readonly Service[] {
  return dependentsAmong(tx.list('service'), services, (dependent, service) => {
    const [theirs, own] = [storedOwner(dependent), storedOwner(service)]
    if (theirs === own) return true
    // A service outside any stack is its own owner.
    const hasStack = [dependent, service].some(({ spec }) => labelledStack(spec?.annotations))
    return !hasStack && trusts(tx.list('role'), own, theirs)
  })
}

/** Returns the candidates that depend on one of the services, even indirectly. */
export function dependentsAmong(
  candidates: readonly Service[],
  services: readonly Service[],
  counts: (dependent: Service, service: Service) => boolean = () => true,
): readonly Service[] {
  const chain = new Set(services)
  for (const each of chain)
    for (const other of byDependency(candidates).get(nameOf(each)) ?? [])
      if (counts(other, each)) chain.add(other)
  const own = byId(services)
  return [...chain].filter(({ id }) => !own.has(id))
}

const byDependency = memoized((services: readonly Service[]) =>
  groupByEach(services, ({ spec }) => spec?.rollout?.dependsOn.map(each => each.service) ?? []),
)

/** Returns the services, and all that they depend on or join, even indirectly. */
export function withPrerequisites(tx: ReadTx, services: readonly Service[]): readonly Service[] {
  const found = new Map(services.map(service => [service.id, service]))
  for (const client of found.values()) {
    const { task, rollout } = client.spec ?? {}
    const names = rollout?.dependsOn.map(each => each.service) ?? []
    for (const name of names.concat(joinedService(task?.container) ?? [])) {
      const server = referencedService(tx, client, name)
      if (server && !found.has(server.id)) found.set(server.id, server)
    }
  }
  return [...found.values()]
}

/** Whether the client depends on another service or joins it, even indirectly. */
export function needsService(tx: ReadTx, client: Service, { id }: Service): boolean {
  return id !== client.id && withPrerequisites(tx, [client]).some(each => each.id === id)
}

export function dependsOn({ spec }: Service, other: Service): boolean {
  return spec?.rollout?.dependsOn.some(each => each.service === nameOf(other)) ?? false
}

/** A joining task leaves last. One that overlaps stays while its successor has no node. */
function isAboutToLeave({ spec }: Service, task: Task, tasks: readonly Task[]): boolean {
  if (task.joinedTaskId !== '') return false
  const isUnplaced = tasks.some(
    each => isSameSlot(each, task) && isDesired(each) && each.nodeId === '' && each.status?.error,
  )
  return !isUnplaced || exclusiveReason(spec, task.spec) !== ''
}

function isMigrating(tx: ReadTx, task: Task, nowMs: number): boolean {
  if (nowMs >= migrationDeadlineMs(task)) return false
  return migrationNames(tx.list('service').flatMap(({ spec }) => spec ?? [])).has(task.serviceName)
}
