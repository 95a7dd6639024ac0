import { make } from '../../../proto/codec.ts'
import {
  type Explanation,
  type ListTasksRequest,
  type Task,
  TaskState,
  v1,
  WaitReason,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { mapInSlices } from '../../../runtime/pace.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { briefTask, isInBriefList } from '../../../services/status/brief.ts'
import { crashLoopText } from '../../../services/task/crash.ts'
import { isDesired, observedState, stateName, taskName } from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { missingDataNotes } from '../../data/marks/notes.ts'
import { lostHomeNotes } from '../../data/volumes/restore/lost-home.ts'
import type { ControlDeps } from '../deps.ts'
import { resolveTask } from '../../state/resolve-task.ts'
import { ownerOf } from '../../state/owner.ts'
import { evictionNotes } from '../../scheduler/priority/notes.ts'
import { predecessorNotes, reservationNotes } from '../../../services/status/replacement.ts'
import { sparedText } from '../../../services/group/health.ts'
import { waitOf, waitText } from '../../../services/wait/wait.ts'
import { stopWait } from '../../../services/wait/stored.ts'

export async function getTask(
  deps: ControlDeps,
  request: { readonly id: string },
): Promise<{ task: Task }> {
  const task = deps.store.view(tx => resolveTask(tx, request.id))
  return { task: redact('task', task) }
}

/** Lists tasks, optionally filtered by service, by node or by both. */
export async function listTasks(
  deps: ControlDeps,
  request: ListTasksRequest,
  caller: Caller,
): Promise<{ tasks: Task[] }> {
  const tasks = deps.store.view(tx => {
    const node = request.nodeId === 'self' ? caller.nodeId || deps.nodeId() : request.nodeId
    const nodeId = node && tx.resolve('node', node).id
    const serviceId = request.serviceId && tx.resolve('service', request.serviceId).id
    const serviceIds = serviceId === '' ? request.services?.ids : [serviceId]
    if (!serviceIds) return nodeId === '' ? tx.list('task') : tx.tasksOnNode(nodeId)
    return [...new Set(serviceIds)]
      .flatMap(id => tx.tasksOfService(id))
      .filter(task => nodeId === '' || task.nodeId === nodeId)
  })
  const listed = request.brief
    ? await mapInSlices(deps.clock, tasks.filter(isInBriefList), briefTask)
    : tasks
  return { tasks: listed.map(task => redact('task', task)) }
}

/**
 * Explains why a task is in its current state. Reports a crash loop if there is one, and otherwise
 * has the scheduler evaluate the task again. Falls back to the reasons stored in the task and its
 * service.
 */
export async function explainTask(
  deps: ControlDeps,
  request: { readonly id: string },
): Promise<{ explanation: Explanation }> {
  return deps.store.view(tx => {
    const task = resolveTask(tx, request.id)
    const loop = crashLoopText(task, tx.tasksOfService(task.serviceId), deps.clock.now())
    if (loop !== undefined) return { explanation: make(v1.Explanation, { summary: loop }) }
    const mayView = (other: Task): boolean =>
      deps.permits?.('view', ownerOf(tx, 'task', other)) ?? true
    const explanation = explanationOf(tx, task, deps.explain?.(tx, task, mayView))
    const notes = isDesired(task)
      ? [
          ...lostHomeNotes(tx, task, deps.clock.now()),
          ...missingDataNotes(tx, task),
          ...predecessorNotes(tx, task),
          ...reservationNotes(tx.get('service', task.serviceId), task),
          ...[sparedText(tx, task)].filter(Boolean),
          ...tx
            .tasksOfSlot(task.serviceId, task.slot)
            .flatMap(each => stopWait(each) ?? [])
            .map(wait => waitText(wait, deps.clock.now())),
        ]
      : []
    const all = [...evictionNotes(tx, task, mayView), ...explanation.notes, ...notes]
    return { explanation: { ...explanation, notes: all } }
  })
}

/**
 * The scheduler's evaluation does not cover addresses and ports. If it finds a node for a task that
 * is still waiting, the reason is the one that the allocator or the scheduler has stored.
 */
function explanationOf(tx: ReadTx, task: Task, evaluated: Explanation | undefined): Explanation {
  if (!evaluated) return storedExplanation(tx, task)
  const state = observedState(task)
  if (state > TaskState.PENDING || !isDesired(task)) return evaluated
  const service = tx.get('service', task.serviceId)
  const error = task.status?.error || (state === TaskState.NEW && service?.blockedBy) || ''
  if (error === '' || (state === TaskState.PENDING && evaluated.rootCause !== '')) return evaluated
  if (state === TaskState.PENDING)
    return {
      ...(task.explanation ?? make(v1.Explanation, { summary: error })),
      notes: evaluated.notes,
    }
  const wait = waitOf(WaitReason.WAIT_ALLOCATION, { subject: taskName(task), detail: error })
  return make(v1.Explanation, { summary: waitText(wait) })
}

function storedExplanation(tx: ReadTx, task: Task): Explanation {
  const rootCause = tx.get('service', task.serviceId)?.blockedBy || (task.status?.error ?? '')
  if (task.explanation)
    return { ...task.explanation, rootCause: task.explanation.rootCause || rootCause }
  const message = task.status?.message ?? ''
  const summary = [stateName(observedState(task)), message].filter(Boolean).join(': ')
  return make(v1.Explanation, { summary, rootCause })
}
