// Waits for the tasks and containers that a restore has stopped. Unlike the wait after an update,
// this ignores earlier failures and paused updates, which are often the reason for the restore.
import { type Node, type Service, type Task, TaskState, type Volume } from '../../proto/index.ts'
import { hasCrashed } from '../../services/model/crash.ts'
import { isLostNode } from '../../services/model/node.ts'
import { nameOf } from '../../services/model/object-names.ts'
import { isJob } from '../../services/model/service.ts'
import {
  isRunningAsDesired,
  isDesired,
  isStandalone,
  observedState,
  taskName,
} from '../../services/model/task.ts'
import type { Api } from '../connection.ts'
import { Failure } from '../failure.ts'
import { SAME_FAILURES } from '../wait/memory.ts'
import type { WatchedOperation } from '../wait/operation.ts'
import { failureReason, slotsOf } from '../wait/view.ts'

/**
 * The result has a note for each service or container that needs another volume to be restored.
 * @param initial the volume as it was when the restore began
 */
export function restoredTasks(api: Api, initial: Volume): WatchedOperation<readonly string[]> {
  const name = nameOf(initial)
  const restored = [initial.id, ...(initial.move?.together ?? [])]
  const failures = new Map<string, Set<string>>()
  const failure = (user: string, task: Task): Failure =>
    new Failure(`volume ${name} was restored, but ${user} is not running`, {
      why: [failureReason(task)],
      next: [`skein why ${user}`],
    })

  async function isServiceUp(
    service: Service | undefined,
    nodes: readonly Node[],
    sinceMs: number,
  ): Promise<boolean> {
    if (!service?.spec || isJob(service.spec)) return true
    const { tasks } = await api.control.listTasks({ serviceId: service.id })
    const waiting = slotsOf({ service, tasks, nodes }).filter(
      // During a paused update, a slot can run a task that has the previous spec.
      ({ isDone, isSurplus, newest }) =>
        !isDone && !isSurplus && !(newest && isRunningAsDesired(newest)),
    )
    for (const slot of waiting) {
      if (slot.abandoned) throw failure(slot.name, slot.abandoned)
      const failed = slot.current.filter(
        task => hasCrashed(task) && (task.meta?.createdAtMs ?? 0) >= sinceMs,
      )
      const seen = new Set([...(failures.get(slot.name) ?? []), ...failed.map(task => task.id)])
      failures.set(slot.name, seen)
      if (failed[0] && seen.size >= SAME_FAILURES) throw failure(slot.name, failed[0])
    }
    return waiting.length === 0
  }

  /** A container that has failed is no longer listed as a user of the volume. */
  const containers = new Set<string>()
  async function areContainersUp(): Promise<boolean> {
    if (containers.size === 0) return true
    const own = (await api.control.listTasks({})).tasks.filter(
      task => isStandalone(task) && isDesired(task) && containers.has(taskName(task)),
    )
    const failed = own.find(hasCrashed)
    if (failed) throw failure(taskName(failed), failed)
    return own.every(
      task => task.engine?.start === false || observedState(task) >= TaskState.RUNNING,
    )
  }

  return {
    name,
    continues: `volume ${name} was restored, but its tasks are not running yet`,
    next: ['skein ps'],
    async poll() {
      const { volumes, users } = await api.control.listVolumes({})
      const { nodes } = await api.control.listNodes({})
      const usersOf = (kind: 'services' | 'containers', ids: readonly string[]): Set<string> =>
        new Set(users.flatMap(use => (ids.includes(use.volumeId) ? use[kind] : [])))
      const lost = volumes.filter(each => !restored.includes(each.id) && isLost(each, nodes))
      const { endedAtMs = 0, settlingMs = 0 } =
        volumes.find(({ id }) => id === initial.id)?.lastMove ?? {}
      const { services } = await api.control.listServices({})
      const byName = new Map(services.map(service => [nameOf(service), service]))
      const notes: string[] = []
      let isDone = true
      for (const kind of ['services', 'containers'] as const)
        for (const user of usersOf(kind, restored)) {
          const needed = lost.find(({ id }) => usersOf(kind, [id]).has(user))
          if (needed) notes.push(`${user} is still waiting for volume ${nameOf(needed)}`)
          else if (kind === 'containers') containers.add(user)
          else if (!(await isServiceUp(byName.get(user), nodes, endedAtMs - settlingMs)))
            isDone = false
        }
      return (await areContainersUp()) && isDone ? { result: notes } : { note: 'starting tasks' }
    },
  }
}

function isLost({ copies, marks }: Volume, nodes: readonly Node[]): boolean {
  return copies.some(
    ({ nodeId, unclaimed }) =>
      !unclaimed &&
      (isLostNode(nodes.find(({ id }) => id === nodeId)) ||
        marks.some(mark => mark.nodeId === nodeId && mark.missing !== '')),
  )
}
