// Simulates containers that exit just after they start, on hosts whose engines report the exit
// late. A completed update guarantees that its tasks ran for the whole monitoring period, so the
// update must not measure that period by when status reports arrive.
import { type Service, type Task, TaskState, UpdateState } from '../../proto/index.ts'
import { observedState, taskName } from '../../services/task/task.ts'
import type { World } from './cluster.ts'
import type { Host } from './host.ts'

const CHANCE = 0.04
const HANGING_CHANCE = 0.25
const RUN_MS = 40
const LATE_MS = 3_000

const COMPLETED: readonly UpdateState[] = [
  UpdateState.UPDATE_COMPLETED,
  UpdateState.ROLLBACK_COMPLETED,
]

/** Makes some service containers exit just after they start. */
export function endEarly(world: World, host: Host, taskId: string, begun: Set<string>): void {
  const container = host.engine.containers.get(taskId)
  const task = world.invariants.tasks.get(taskId)
  if (world.calm || container?.phase !== 'running' || task?.desiredState !== TaskState.RUNNING)
    return
  const key = `${host.id}/${container.id}`
  if (begun.has(key)) return
  begun.add(key)
  // For some seeds, the engine also hangs until it reports the container's exit, so the agent
  // cannot inspect the container in the meantime.
  const hangs = world.seed % 30 === 17
  if (!world.chance(hangs ? HANGING_CHANCE : CHANCE)) return
  const lateMs = world.below(LATE_MS)
  world.timeline.after(1 + world.below(RUN_MS), () => {
    host.engine.exit(taskId, 1, lateMs)
    // Do not make the engine hang after heal() has run, because nothing would end the hang.
    if (!hangs || world.calm) return
    host.engine.setHanging(true)
    // If fault injection has ended, heal() has already cleared the hang.
    world.timeline.after(lateMs, () => {
      if (!world.calm) host.engine.setHanging(false)
    })
  })
}

/**
 * Describes a task that exited during its monitoring period even though the service update was
 * reported as completed.
 */
export function falselyCompleted(
  world: World,
  before: Service | undefined,
  after: Service | undefined,
): string | undefined {
  const [was, is] = [before?.updateStatus?.state, after?.updateStatus]
  if (!after || !is || was === is.state || !COMPLETED.includes(is.state)) return undefined
  // If the update message contains a semicolon, it lists tasks that no node has confirmed as
  // running. Global services are skipped because their updates omit nodes that are not accepting
  // tasks.
  if (after.spec?.mode !== 'replicated' || is.message.includes(';')) return undefined
  for (const task of firstOfSlots(world, after)) {
    const isBelieved =
      observedState(task) === TaskState.RUNNING && task.desiredState === TaskState.RUNNING
    const host = world.hosts.find(({ id }) => id === task.nodeId)
    const container = host?.engine.containers.get(task.id)
    if (!isBelieved || !container || !world.invariants.works(task.nodeId)) continue
    const ranMs = container.endedMs - container.startedMs
    if (ranMs < task.monitorMs)
      return `its update completed although ${taskName(task)} (${task.id}) ended after ${ranMs} ms`
  }
  return undefined
}

/** Returns the tasks that the update created, excluding their later replacements. */
function firstOfSlots(world: World, { id, meta }: Service): readonly Task[] {
  const first = new Map<string, Task>()
  for (const task of world.invariants.tasks.values()) {
    if (task.serviceId !== id || task.specVersion !== meta?.specVersion) continue
    const slot = task.slot === 0 ? task.nodeId : String(task.slot)
    const other = first.get(slot)
    if (!other || task.createdOrder < other.createdOrder) first.set(slot, task)
  }
  return [...first.values()]
}
