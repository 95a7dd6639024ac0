// Field-by-field copying and comparison of tasks.
import type { Task, TaskStatus } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'

/**
 * Maps task fields to their protobuf field numbers. Unlisted fields either never change or are
 * written only when the whole task is written.
 */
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
  routePorts: 140,
  groupWait: 177,
  wait: 1150,
  storage: 220,
  portWait: 221,
  oneOffSource: 520,
  claim: 560,
  spared: 731,
  healthOverdue: 732,
  routeHold: 841,
  ignoresFailure: 1110,
  isMigration: 1871,
  displaced: 1331,
  keepsOutput: 3282,
  priority: 782,
  stackCreatedAtMs: 783,
  eviction: 561,
  addressGroup: 2863,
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
  reason: 11,
  anonymousVolumes: 12,
} satisfies Numbers<TaskStatus>

type Numbers<T> = Readonly<Record<keyof T, number>>
export type Mutable<T> = { -readonly [K in keyof T]: T[K] }

/**
 * Returns the fields that differ between two messages.
 * @param numbers TASK_FIELDS or STATUS_FIELDS
 */
export function differing<Name extends string>(
  numbers: Readonly<Record<Name, number>>,
  before: NoInfer<Readonly<Partial<Record<Name, unknown>>>>,
  after: NoInfer<Readonly<Partial<Record<Name, unknown>>>>,
): Name[] {
  const names: Name[] = []
  for (const name in numbers)
    if (after[name] !== before[name] && !equal(after[name], before[name])) names.push(name)
  return names
}

/**
 * The timestamp fields of a task status: the observation time and the times that the managers add.
 */
const STATUS_TIMES = new Set<keyof TaskStatus>(['observedAtMs', 'appliedAtMs', 'runningAtMs'])

/** Whether two statuses are equal apart from their timestamps. */
export function isSameStatus(a: TaskStatus, b: TaskStatus): boolean {
  return differing(STATUS_FIELDS, a, b).every(name => STATUS_TIMES.has(name))
}

/**
 * Copies a task into an object that has the same V8 hidden class as a decoded task. Each `{ ...task
 * }` spread produces a different hidden class, and after a few such spreads, copying or reading the
 * result becomes several times slower. Use this function for tasks that will be retained or copied
 * again.
 */
export function copyOfTask(task: Task): Mutable<Task> {
  return {
    id: task.id,
    meta: task.meta,
    spec: task.spec,
    specVersion: task.specVersion,
    serviceId: task.serviceId,
    slot: task.slot,
    nodeId: task.nodeId,
    serviceName: task.serviceName,
    serviceLabels: task.serviceLabels,
    desiredState: task.desiredState,
    status: task.status,
    networks: task.networks,
    endpoint: task.endpoint,
    assignedGeneric: task.assignedGeneric,
    jobIteration: task.jobIteration,
    explanation: task.explanation,
    containerWorkloadId: task.containerWorkloadId,
    startAfterMs: task.startAfterMs,
    createdOrder: task.createdOrder,
    crashCount: task.crashCount,
    leaving: task.leaving,
    move: task.move,
    engine: task.engine,
    localNetworks: task.localNetworks,
    volumes: task.volumes,
    awaitsMove: task.awaitsMove,
    joinedTaskId: task.joinedTaskId,
    monitorMs: task.monitorMs,
    refreshedAtMs: task.refreshedAtMs,
    newPaths: task.newPaths,
    routePorts: task.routePorts,
    storage: task.storage,
    portWait: task.portWait,
    oneOffSource: task.oneOffSource,
    claim: task.claim,
    eviction: task.eviction,
    spared: task.spared,
    healthOverdue: task.healthOverdue,
    priority: task.priority,
    groupWait: task.groupWait,
    routeHold: task.routeHold,
    ignoresFailure: task.ignoresFailure,
    wait: task.wait,
    displaced: task.displaced,
    keepsOutput: task.keepsOutput,
    ...(task.isMigration !== undefined && { isMigration: task.isMigration }),
    ...(task.addressGroup !== undefined && { addressGroup: task.addressGroup }),
  }
}

/** Like copyOfTask(), for a task status. */
export function copyOfStatus(status: TaskStatus): Mutable<TaskStatus> {
  return {
    state: status.state,
    observedAtMs: status.observedAtMs,
    message: status.message,
    error: status.error,
    container: status.container,
    ports: status.ports,
    appliedAtMs: status.appliedAtMs,
    runningAtMs: status.runningAtMs,
    monitoring: status.monitoring,
    filesVersion: status.filesVersion,
    reason: status.reason,
    anonymousVolumes: status.anonymousVolumes,
  }
}
