// Encodes a task update in the log by storing only the fields that changed. A task is written three
// or four times before it runs, and each write changes only its node or status.
import protobuf from 'protobufjs/minimal.js'
import { codec, make } from '../../../proto/codec.ts'
import {
  ActionKind,
  type StoreAction,
  type Task,
  type TaskChange,
  v1,
} from '../../../proto/index.ts'
import {
  copyOfStatus,
  copyOfTask,
  differing,
  type Mutable,
  STATUS_FIELDS,
  TASK_FIELDS,
} from '../../../services/task/fields.ts'
import { FieldSets } from './field-sets.ts'
import type { TableSet } from './tables.ts'

const tasks = codec(v1.Task)
const taskSets = new FieldSets(TASK_FIELDS)
const statusSets = new FieldSets(STATUS_FIELDS)

const NO_TASK = make(v1.Task, {})
const NO_STATUS = make(v1.TaskStatus, {})

/**
 * Builds the action that updates a stored task.
 * @param task must have the same spec, labels and engine configuration as `stored`
 */
export function changeOf(baseVersion: number, task: Task, stored: Task): StoreAction {
  const { id, meta, status } = task
  // Diff the status field by field as well, because an update leaves most of its fields unchanged.
  const ofStatus = stored.status && status ? differing(STATUS_FIELDS, stored.status, status) : []
  const isPartial = ofStatus.length > 0
  const ofTask = differing(TASK_FIELDS, stored, task).filter(
    name => !isPartial || name !== 'status',
  )
  const values = assign(copyOfTask(NO_TASK), task, ofTask)
  if (isPartial && status) values.status = assign(copyOfStatus(NO_STATUS), status, ofStatus)
  const [fields, moreFields] = taskSets.setOf(ofTask)
  const [statusFields, moreStatusFields] = statusSets.setOf(ofStatus)
  const changed = {
    id,
    updatedAtMs: meta?.updatedAtMs ?? 0,
    fields,
    statusFields,
    moreFields,
    moreStatusFields,
    task: tasks.encode(values),
  }
  const kind = ActionKind.UPDATE
  return { kind, baseVersion, like: 0, object: 'changedTask', changedTask: changed }
}

/**
 * Returns the complete task after an update. Unchanged parts are shared with the stored task.
 * @throws Error on malformed bytes
 */
export function changedTask(tables: TableSet, change: TaskChange): Task {
  const { id, updatedAtMs, task: bytes } = change
  const stored = tables.of('task').get(id)
  if (!stored) return make(v1.Task, { id })
  const ofTask = taskSets.namesOf([change.fields, change.moreFields])
  const ofStatus = statusSets.namesOf([change.statusFields, change.moreStatusFields])
  // The encoding omits default values, so reset the changed fields to their defaults first.
  const task = assign(copyOfTask(stored), NO_TASK, ofTask)
  if (stored.status && ofStatus.length > 0)
    task.status = assign(copyOfStatus(stored.status), NO_STATUS, ofStatus)
  const reader = protobuf.Reader.create(bytes)
  tasks.merge(reader, reader.len, task)
  task.meta = stored.meta && { ...stored.meta, updatedAtMs }
  return task
}

function assign<T>(target: Mutable<T>, source: T, names: readonly (keyof T)[]): Mutable<T> {
  for (const name of names) target[name] = source[name]
  return target
}
