// A planned change stops a healthy member of a group only while the group can spare it. Every
// simulated service with several replicas and a volume for each slot is a group.
import type { StoreChange } from '../../../manager/state/store/types.ts'
import { type Service, type Task, TaskState } from '../../../proto/index.ts'
import { observedState, taskName } from '../../../services/task/task.ts'
import type { World } from '../cluster.ts'
import { DECIDED_MS } from '../invariants.ts'
import { bySlot, serves } from '../slots.ts'
import type { ReportViolation } from './observer.ts'
import { isDrained } from './stop-reasons.ts'

export class Groups {
  readonly stats = { 'member stops': 0 }
  readonly #world: World
  readonly #report: ReportViolation
  #stopped: Task[] = []
  /** The earlier versions of services on which a decision may still be based. */
  #former: readonly { readonly service: Service; readonly untilMs: number }[] = []

  constructor(world: World, report: ReportViolation) {
    this.#world = world
    this.#report = report
  }

  changed({ kind, before, after }: StoreChange): void {
    if (kind === 'service' && before) {
      const untilMs = this.#world.timeline.monotonic() + DECIDED_MS
      this.#former = [...this.#former, { service: before, untilMs }]
    }
    // A scale-down sets the desired state REMOVE instead.
    if (
      kind === 'task' &&
      before &&
      isHealthy(before) &&
      after?.desiredState === TaskState.SHUTDOWN
    )
      this.#stopped.push(after)
  }

  committed(): void {
    const { invariants, timeline } = this.#world
    this.#former = this.#former.filter(({ untilMs }) => untilMs >= timeline.monotonic())
    for (const task of this.#stopped.splice(0)) {
      const service = invariants.services.get(task.serviceId)
      if (!service || !this.#isPlanned(task)) continue
      const versions = [service, ...this.#former.map(each => each.service)]
      const limits = versions.filter(({ id }) => id === service.id).map(each => limitOf(each, task))
      if (limits.includes(Infinity)) continue
      this.stats['member stops'] += 1
      const down = otherSlots(this.#world, task)
        .filter(slot => !slot.some(isHealthy))
        .flatMap(slot => slot.find(({ status }) => status?.runningAtMs) ?? [])
      if (down.length >= Math.max(...limits))
        this.#report(
          `member ${taskName(task)} (${task.id}) is stopped while ${down.map(taskName).join(' and ')} of its group is down`,
        )
    }
  }

  /** Whether the managers chose to leave the slot without a running task. */
  #isPlanned(task: Task): boolean {
    const { invariants } = this.#world
    if (task.eviction || task.joinedTaskId !== '' || !invariants.works(task.nodeId)) return false
    const isReplaced = [...invariants.tasks.values()].some(
      other => other.serviceId === task.serviceId && other.slot === task.slot && serves(other),
    )
    return !isReplaced && observedState(task) === TaskState.RUNNING
  }
}

/** Whether the task reports a wait for its group, and a member is down or must leave with it. */
export function awaitsGroup(world: World, task: Task): boolean {
  if (!serves(task) || !task.groupWait) return false
  const isLeaving = isDrained(task, world.invariants.nodes.get(task.nodeId))
  const stays = (other: Task): boolean =>
    isHealthy(other) && !(isLeaving && other.nodeId === task.nodeId)
  return otherSlots(world, task).some(slot => !slot.some(stays))
}

const isHealthy = (task: Task): boolean =>
  serves(task) && task.status?.container?.health !== 'unhealthy'

function otherSlots({ invariants }: World, task: Task): readonly (readonly Task[])[] {
  const others = [...invariants.tasks.values()]
    .filter(({ serviceId, slot }) => serviceId === task.serviceId && slot !== task.slot)
    .filter(({ desiredState }) => desiredState < TaskState.REMOVE)
  return [...bySlot(others).values()]
}

/** Returns how many slots may be down once the task has stopped. */
function limitOf({ spec, previousSpec }: Service, task: Task): number {
  const hasSlotData = spec?.task?.container?.mounts.some(({ source }) => source.includes('.Slot'))
  if (spec?.mode !== 'replicated' || spec.replicated.replicas < 2 || !hasSlotData) return Infinity
  if (task.leaving?.stopFirstCause !== 'update') return 1
  const configs = [spec, previousSpec].flatMap(each => [each?.update, each?.rollback])
  return Math.max(...configs.map(config => (config?.parallelism ?? 1) || Infinity))
}
