// Copies and comparisons of tasks by fields. Sets of fields are numbers: bit n stands for the field
// with number n in proto/objects.proto, which is at most 31.
import type { Task, TaskStatus } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'

/** The fields of Task with their numbers. Others never change, or are written with a whole task. */
export const TASK_FIELDS = {
  specVersion: 4,
  serviceId: 5,
  slot: 6,
  nodeId: 7,
  serviceName: 8,
  desiredState: 10,
  status: 11,
  networks: 12,
  endpoint: 13,
  assignedGeneric: 14,
  jobIteration: 15,
  explanation: 16,
  containerWorkloadId: 17,
  startAfterMs: 18,
  createdOrder: 19,
  crashCount: 20,
  leaving: 21,
  move: 22,
  localNetworks: 24,
  volumes: 25,
  awaitsMove: 26,
  joinedTaskId: 27,
  monitorMs: 28,
  refreshedAtMs: 29,
  newPaths: 30,
} satisfies Numbers<Omit<Task, 'id' | 'meta' | 'spec' | 'serviceLabels' | 'engine'>>

export const STATUS_FIELDS = {
  state: 1,
  observedAtMs: 2,
  message: 3,
  error: 4,
  container: 5,
  ports: 6,
  appliedAtMs: 7,
  runningAtMs: 8,
  monitoring: 9,
  filesVersion: 10,
} satisfies Numbers<TaskStatus>

type Numbers<T> = Readonly<Record<keyof T, number>>
type Values = Record<string, unknown>
export type Mutable<T> = { -readonly [K in keyof T]: T[K] }

/** The set of fields in which two messages differ. @param numbers TASK_FIELDS or STATUS_FIELDS */
export function differing<T extends object>(
  numbers: Readonly<Record<string, number>>,
  before: T,
  after: T,
): number {
  const [old, now] = [before as Values, after as Values]
  let fields = 0
  for (const name in numbers)
    if (now[name] !== old[name] && !equal(now[name], old[name])) fields |= 1 << (numbers[name] ?? 0)
  return fields >>> 0
}

/** The times of a status: that of the observation, and those that the managers add. */
const STATUS_TIMES =
  (1 << STATUS_FIELDS.observedAtMs) |
  (1 << STATUS_FIELDS.appliedAtMs) |
  (1 << STATUS_FIELDS.runningAtMs)

/** Whether two statuses differ at most in their times. */
export function isSameStatus(a: TaskStatus, b: TaskStatus): boolean {
  return (differing(STATUS_FIELDS, a, b) & ~STATUS_TIMES) === 0
}

/**
 * A copy of the task, with default values in a set of fields. All copies have the shape of decoded
 * tasks. V8 gives the results of each `{ ...task }` another one, and after a few such steps copies
 * and reads them several times slower. So this is for tasks that are kept, or copied again.
 */
export function copyOfTask(task: Task, without = 0): Mutable<Task> {
  const has = (field: number): boolean => ((without >>> field) & 1) === 1
  return {
    id: task.id,
    meta: task.meta,
    spec: task.spec,
    specVersion: has(TASK_FIELDS.specVersion) ? 0 : task.specVersion,
    serviceId: has(TASK_FIELDS.serviceId) ? '' : task.serviceId,
    slot: has(TASK_FIELDS.slot) ? 0 : task.slot,
    nodeId: has(TASK_FIELDS.nodeId) ? '' : task.nodeId,
    serviceName: has(TASK_FIELDS.serviceName) ? '' : task.serviceName,
    serviceLabels: task.serviceLabels,
    desiredState: has(TASK_FIELDS.desiredState) ? 0 : task.desiredState,
    status: has(TASK_FIELDS.status) ? null : task.status,
    networks: has(TASK_FIELDS.networks) ? [] : task.networks,
    endpoint: has(TASK_FIELDS.endpoint) ? null : task.endpoint,
    assignedGeneric: has(TASK_FIELDS.assignedGeneric) ? null : task.assignedGeneric,
    jobIteration: has(TASK_FIELDS.jobIteration) ? 0 : task.jobIteration,
    explanation: has(TASK_FIELDS.explanation) ? null : task.explanation,
    containerWorkloadId: has(TASK_FIELDS.containerWorkloadId) ? '' : task.containerWorkloadId,
    startAfterMs: has(TASK_FIELDS.startAfterMs) ? 0 : task.startAfterMs,
    createdOrder: has(TASK_FIELDS.createdOrder) ? 0 : task.createdOrder,
    crashCount: has(TASK_FIELDS.crashCount) ? 0 : task.crashCount,
    leaving: has(TASK_FIELDS.leaving) ? null : task.leaving,
    move: has(TASK_FIELDS.move) ? null : task.move,
    engine: task.engine,
    localNetworks: has(TASK_FIELDS.localNetworks) ? [] : task.localNetworks,
    volumes: has(TASK_FIELDS.volumes) ? [] : task.volumes,
    awaitsMove: has(TASK_FIELDS.awaitsMove) ? '' : task.awaitsMove,
    joinedTaskId: has(TASK_FIELDS.joinedTaskId) ? '' : task.joinedTaskId,
    monitorMs: has(TASK_FIELDS.monitorMs) ? 0 : task.monitorMs,
    refreshedAtMs: has(TASK_FIELDS.refreshedAtMs) ? 0 : task.refreshedAtMs,
    newPaths: has(TASK_FIELDS.newPaths) ? [] : task.newPaths,
  }
}

/** The same for its status. */
export function copyOfStatus(status: TaskStatus, without = 0): Mutable<TaskStatus> {
  const has = (field: number): boolean => ((without >>> field) & 1) === 1
  return {
    state: has(STATUS_FIELDS.state) ? 0 : status.state,
    observedAtMs: has(STATUS_FIELDS.observedAtMs) ? 0 : status.observedAtMs,
    message: has(STATUS_FIELDS.message) ? '' : status.message,
    error: has(STATUS_FIELDS.error) ? '' : status.error,
    container: has(STATUS_FIELDS.container) ? null : status.container,
    ports: has(STATUS_FIELDS.ports) ? [] : status.ports,
    appliedAtMs: has(STATUS_FIELDS.appliedAtMs) ? 0 : status.appliedAtMs,
    runningAtMs: has(STATUS_FIELDS.runningAtMs) ? 0 : status.runningAtMs,
    monitoring: has(STATUS_FIELDS.monitoring) ? 0 : status.monitoring,
    filesVersion: has(STATUS_FIELDS.filesVersion) ? 0 : status.filesVersion,
  }
}
