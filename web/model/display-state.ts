// Display states of tasks and nodes. Each state has its own icon and label, so that it never
// depends on colour alone.
import type { ConsoleTaskRow } from '../../proto/console.ts'
import { type Node, NodeAvailability, NodeState, TaskState } from '../../proto/index.ts'
import { isUnreachable } from '../../services/status/replicas.ts'

export type DisplayState =
  'running' | 'starting' | 'waiting' | 'stopping' | 'failed' | 'lost' | 'done' | 'off'

const TASK_STATE_LABELS = new Map<number, string>([
  [TaskState.ASSIGNED, 'assigned'],
  [TaskState.PREPARING, 'pulling image'],
  [TaskState.READY, 'ready to start'],
  [TaskState.STARTING, 'starting'],
])
const CONTAINER_LOOKS: Readonly<Record<string, DisplayState>> = {
  running: 'running',
  restarting: 'starting',
  dead: 'failed',
}

/** Whether the task's node is unreachable, so that the task's state is unknown. */
function isLost(task: ConsoleTaskRow, node: Node | undefined): boolean {
  return task.state >= TaskState.ASSIGNED && task.state <= TaskState.RUNNING && isUnreachable(node)
}

export function displayStateOf(task: ConsoleTaskRow, node: Node | undefined): DisplayState {
  if (task.state === TaskState.FAILED || task.state === TaskState.REJECTED) return 'failed'
  if (task.state === TaskState.ORPHANED || isLost(task, node)) return 'lost'
  if (task.state === TaskState.COMPLETE) return 'done'
  if (task.state > TaskState.RUNNING) return 'off'
  if (task.desired > TaskState.COMPLETE) return 'stopping'
  if (task.container !== '') return containerLook(task)
  if (task.state === TaskState.RUNNING) return task.health === 'unhealthy' ? 'failed' : 'running'
  if (task.state < TaskState.ASSIGNED) return 'waiting'
  return task.crashes > 0 ? 'failed' : 'starting'
}

function containerLook({ container, crashes, health }: ConsoleTaskRow): DisplayState {
  // The engine also marks paused and stopped containers as unhealthy.
  if (crashes > 0 || (container === 'running' && health === 'unhealthy')) return 'failed'
  return CONTAINER_LOOKS[container] ?? 'off'
}

/** Returns a task's status label, e.g. `running`, `pulling image` or `failed`. */
export function taskStatusLabel(task: ConsoleTaskRow, look: DisplayState): string {
  if (
    task.container !== '' &&
    task.container !== 'running' &&
    look !== 'lost' &&
    (task.crashes === 0 || task.container === 'exited')
  )
    return task.container
  if (look === 'failed' && task.container !== '' && task.crashes > 0) return 'crash-looping'
  if (look === 'starting') return TASK_STATE_LABELS.get(task.state) ?? 'accepted'
  if (look === 'failed' && task.state < TaskState.RUNNING) return 'crash-looping'
  if (look === 'failed' && task.state === TaskState.RUNNING) return 'unhealthy'
  if (look === 'off') return task.container || 'stopped'
  if (look === 'done') return 'finished'
  return look
}

export const needsAttention = (look: DisplayState): boolean =>
  look === 'failed' || look === 'lost' || look === 'waiting'

/** Whether the task is active: it should be running and has not terminated. */
export function isWanted(task: ConsoleTaskRow): boolean {
  return task.desired <= TaskState.COMPLETE && task.state <= TaskState.RUNNING
}

const NODE_LOOKS = new Map<number, readonly [DisplayState, string]>([
  [NodeState.NODE_READY, ['running', 'ready']],
  [NodeState.SUSPECT, ['waiting', 'not responding']],
  [NodeState.DISCONNECTED, ['lost', 'disconnected']],
  [NodeState.DOWN, ['lost', 'down']],
  [NodeState.UNABLE, ['failed', 'unable to start tasks']],
])

/**
 * Returns a node's display state and label. A drained or paused node is labelled with its
 * availability.
 */
export function nodeDisplayState(node: Node): readonly [DisplayState, string] {
  const [look, text] = NODE_LOOKS.get(node.status?.state ?? 0) ?? ['waiting', 'not yet connected']
  if (look !== 'running') return [look, text]
  if (node.spec?.availability === NodeAvailability.DRAIN) return ['off', 'drained']
  return node.spec?.availability === NodeAvailability.PAUSE ? ['off', 'paused'] : [look, text]
}
