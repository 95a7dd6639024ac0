// A revision that has never worked evicts for one task, its trial. These functions read and change
// the records in Service.trials.
// @see docs/design/scheduler.md#trials
import { hash } from 'node:crypto'
import {
  Monitoring,
  type RevisionTrial,
  type Service,
  type Task,
  type TaskSpec,
  TaskState,
} from '../../../proto/index.ts'
import { memoized } from '../../../runtime/collections.ts'
import { withoutCompletion } from '../../../services/task/completion.ts'
import { withoutBindVolumes } from '../../../services/data/bound-volume.ts'
import { withoutLiveFiles } from '../../../services/project/live-files.ts'
import { SETTLE_MS } from '../../../services/release/monitor.ts'
import { isLostNode } from '../../../services/node/node.ts'
import {
  hasCompleted,
  appliedAtMs,
  isActive,
  isJobTask,
  isTerminal,
  observedState,
} from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isShortageVictim } from '../../../services/task/crash.ts'

/** Identifies what the task runs. Unlike the spec version, it does not change with a scale. */
export function revisionOf({ spec }: Task): string {
  return spec ? digestOf(spec) : ''
}

const digestOf = memoized((spec: TaskSpec): string => {
  const { container, ...rest } = withoutCompletion(withoutBindVolumes(withoutLiveFiles(spec)))
  const image = { pull: null, imagePlatforms: null, imageEmulated: null }
  const essence = { ...rest, placement: null, container: { ...container, ...image } }
  return hash('sha256', JSON.stringify(essence, sortKeys)).slice(0, 16)
})

function sortKeys(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
}

export function trialOf(service: Service | undefined, task: Task): RevisionTrial | undefined {
  return service?.trials.find(({ revision }) => revision === revisionOf(task))
}

/** `abandoned` means that the task lost its room through no fault of its own. */
export type TrialState = 'worked' | 'running' | 'failed' | 'abandoned'

/** A deleted task counts as failed, because the record of an abandoned trial is removed. */
export function trialState(
  tx: ReadTx,
  trial: RevisionTrial,
  task = tx.get('task', trial.taskId),
): TrialState {
  if (trial.worked) return 'worked'
  if (!task || (hasExited(task) && !isShortageVictim(task))) return 'failed'
  const nodeId = observedState(task) < TaskState.ASSIGNED ? task.claim?.nodeId : task.nodeId
  return isActive(task) && !isLostNode(tx.get('node', nodeId ?? '')) ? 'running' : 'abandoned'
}

function hasExited(task: Task): boolean {
  const state = observedState(task)
  return state === TaskState.FAILED || state === TaskState.REJECTED || state === TaskState.COMPLETE
}

/**
 * Returns the time from which the task shows that its revision works, in Unix ms, or Infinity if
 * that depends on a further report. A task that its agent does not monitor is timed here.
 */
export function provenAtMs(task: Task): number {
  const { monitoring, runningAtMs = 0 } = task.status ?? {}
  const state = observedState(task)
  if (monitoring === Monitoring.PROVEN || (isJobTask(task) && hasCompleted(task))) return 0
  if (monitoring === Monitoring.MONITORED || runningAtMs === 0) return Infinity
  const atMs = runningAtMs + Math.max(task.monitorMs, SETTLE_MS)
  return isTerminal(state) && appliedAtMs(task) < atMs ? Infinity : atMs
}

/** Returns the service with the eviction recorded, or unchanged if the revision has worked. */
export function withTrial(
  service: Service,
  task: Task,
  nodeId: string,
  evicted: readonly Task[],
): Service {
  const before = trialOf(service, task)
  if (before?.worked) return service
  const earlier = before?.taskId === task.id && before.nodeId === nodeId ? before.victims : []
  const victims = [...earlier, ...evicted.map(({ serviceId, slot }) => ({ serviceId, slot }))]
  const trial = { revision: revisionOf(task), worked: false, taskId: task.id, nodeId, victims }
  return { ...service, trials: [...service.trials.filter(each => each !== before), trial] }
}
