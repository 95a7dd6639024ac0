// Makes one engine hang in an otherwise healthy cluster. Other nodes must take over its tasks.
import { NodeState, RestartCondition, TaskState } from '../../proto/index.ts'
import { observedState, taskName } from '../../services/task/task.ts'
import type { World } from './cluster.ts'
import { runsAlone } from './slots.ts'

/**
 * Duration of the hang. It exceeds the eviction pause, the agent's engine timeout and the task
 * restart delay.
 */
const HANG_MS = 60_000

/** Makes one node's engine hang. @throws Error if a task is still waiting on that node */
export async function hangOn(world: World): Promise<void> {
  const host = world.pick(world.hosts)
  world.trace(`calm: the engine of ${host.id} hangs`)
  host.engine.setHanging(true)
  for (const other of world.hosts)
    if (other !== host)
      for (const { taskId } of other.engine.containers.values()) other.engine.exit(taskId, 1)
  await world.run(HANG_MS)
  const { nodes, services, tasks } = world.invariants
  const state = nodes.get(host.id)?.status?.state
  if (state !== NodeState.UNABLE)
    throw new Error(`the engine of ${host.id} hangs, and the node is in state ${state}`)
  for (const task of tasks.values()) {
    const spec = services.get(task.serviceId)?.spec
    const isFree = spec?.mode === 'replicated' && !runsAlone(task)
    const isWaiting =
      task.desiredState === TaskState.RUNNING && observedState(task) < TaskState.STARTING
    if (
      isFree &&
      isWaiting &&
      task.nodeId === host.id &&
      task.spec?.restart?.condition === RestartCondition.ANY
    )
      throw new Error(`task ${taskName(task)} waits on ${host.id}, whose engine hangs`)
  }
  host.engine.setHanging(false)
}
