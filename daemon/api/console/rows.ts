// Converts stored objects to the rows that the console displays.
import { hash } from 'node:crypto'
import type {
  ConsoleRows,
  ConsoleServiceRow,
  ConsoleTaskRow,
  RowKind,
} from '../../../proto/console.ts'
import type { Config, Secret, Service, Task, TaskSpec } from '../../../proto/index.ts'
import { sanitize } from '../../../runtime/text.ts'
import { DESCRIPTORS } from '../../../services/kinds/descriptors.ts'
import type { ObjectKind, StoreTables } from '../../../services/kinds/tables.ts'
import { crashText, hasCrashed, isCrashLooping } from '../../../services/task/crash.ts'
import { isMoving, shutdownDelayText } from '../../../services/task/shutdown.ts'
import { isStandalone, observedState, taskName } from '../../../services/task/task.ts'
import { nextRunMs } from '../../../services/schedule/ticks.ts'
import { containerFields } from './container-row.ts'
import { waitCause, waitText } from '../../../services/wait/wait.ts'
import { stopWait, updateWait } from '../../../services/wait/stored.ts'
import { pendingWait, phaseWait, queuedRunWait } from '../../../services/status/waits.ts'

const NO_BYTES = new Uint8Array()
/** A row depends only on its own object. */
const NO_NODES = new Map<string, never>()

const ROWS: { readonly [K in RowKind]: (object: StoreTables[K]) => ConsoleRows[K] } = {
  cluster: unchanged,
  node: unchanged,
  service: serviceRow,
  task: taskRow,
  network: unchanged,
  secret: withoutData,
  config: withoutData,
  volume: unchanged,
  // Checkpoints can list hundreds of volumes, and only the stack's page needs them.
  stack: stack => ({ ...stack, checkpoints: [] }),
}

/** Fingerprints are cached because the tasks of a service often share one spec object. */
const cache = new WeakMap<object, string>()

export function isRowKind(kind: ObjectKind): kind is RowKind {
  return DESCRIPTORS[kind].consoleList !== null
}

export function rowOf<K extends RowKind>(kind: K, object: StoreTables[K]): ConsoleRows[K] {
  return ROWS[kind](object)
}

function unchanged<T>(object: T): T {
  return object
}

function taskRow(task: Task): ConsoleTaskRow {
  const { status, meta } = task
  const container = status?.container
  const [held, pending] = [stopWait(task), pendingWait(task, [task], NO_NODES)]
  const waitsFor = held ? waitText(held) : pending && waitCause(pending)
  return {
    id: task.id,
    version: meta?.version ?? 0,
    name: taskName(task),
    serviceId: task.serviceId,
    service: task.serviceName,
    slot: task.slot,
    nodeId: task.nodeId,
    image: task.spec?.container?.image ?? '',
    state: observedState(task),
    desired: task.desiredState,
    sinceMs: status?.appliedAtMs || status?.observedAtMs || meta?.createdAtMs || 0,
    createdMs: meta?.createdAtMs ?? 0,
    order: task.createdOrder,
    note: noteOf(task),
    exitCode: container?.exitCode ?? 0,
    health: container?.health ?? '',
    containerId: container?.containerId ?? '',
    container: task.containerWorkloadId === '' ? '' : (container?.state ?? ''),
    fingerprint: fingerprintOf(task.spec),
    crashes: isCrashLooping(task) ? task.crashCount : 0,
    startAfterMs: task.startAfterMs,
    iteration: task.jobIteration,
    moves: isMoving(task) ? (task.move?.reason ?? '') : '',
    ...(waitsFor && { waitsFor: sanitize(waitsFor) }),
    ...(task.storage?.awaitsDataFrom && { awaitsDataFrom: task.storage.awaitsDataFrom }),
    ...(isStandalone(task) && containerFields(task)),
  }
}

function noteOf(task: Task): string {
  if (hasCrashed(task)) return sanitize(crashText(task))
  const wait = stopWait(task)
  if (wait) return sanitize(waitText(wait))
  return sanitize(task.explanation?.summary || task.status?.error || shutdownDelayText(task))
}

function serviceRow(service: Service): ConsoleServiceRow {
  const wait = phaseWait(service) ?? updateWait(service)
  const queued = queuedRunWait(service)
  return {
    ...service,
    previousSpec: null,
    hasPrevious: service.previousSpec !== null,
    fingerprint: fingerprintOf(service.spec?.task ?? null),
    nextRunAtMs: nextRunMs(service) ?? 0,
    waitsFor: wait ? sanitize(waitText(wait)) : '',
    ...(queued && { queueWaitsFor: waitCause(queued) }),
  }
}

/**
 * Hashes the spec fields that cause all tasks to be replaced when they change. Placement, log
 * driver and pull policy are excluded because changing them replaces only some tasks.
 */
function fingerprintOf(spec: TaskSpec | null): string {
  if (spec === null) return ''
  return fingerprint(spec, () => ({
    ...spec,
    placement: null,
    logDriver: null,
    container: spec.container && { ...spec.container, pull: null },
  }))
}

function withoutData<T extends Secret | Config>(object: T): T {
  return object.spec ? { ...object, spec: { ...object.spec, data: NO_BYTES } } : object
}

/**
 * Returns a short hash of a value.
 * @param key the cache key for the result
 * @param value returns the value to hash
 */
function fingerprint(key: object, value: () => unknown): string {
  return cache.getOrInsertComputed(key, () =>
    hash('sha1', JSON.stringify(value()), 'base64url').slice(0, 10),
  )
}
