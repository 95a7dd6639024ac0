import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import {
  STATUS_FIELDS,
  TASK_FIELDS,
  copyOfStatus,
  copyOfTask,
  differing,
} from '../../../services/task/fields.ts'
import { wireNumbers } from '../../support/wire-fields.ts'

const task = make(v1.Task, {
  id: 't1',
  slot: 3,
  nodeId: 'n1',
  status: { state: TaskState.RUNNING, message: 'started', container: { pid: 7 } },
  networks: [{ networkId: 'a' }],
  spec: { container: { image: 'web' } },
})

t.test('every task field has its wire format number', t => {
  const { id, meta, spec, serviceLabels, engine, ...others } = wireNumbers('Task')
  t.same(TASK_FIELDS, others)
  t.ok(id && meta && spec && serviceLabels && engine)
  t.same(STATUS_FIELDS, wireNumbers('TaskStatus'))
  t.end()
})

t.test('a copy has all fields', t => {
  t.same(copyOfTask(task), task)
  t.ok(task.status)
  if (task.status) {
    t.same(copyOfStatus(task.status), task.status)
  }
  t.end()
})

t.test('differences are found by value', t => {
  const other = { ...task, slot: 4, networks: [...task.networks], status: null }
  t.same(differing(TASK_FIELDS, task, other), ['slot', 'status'])
  t.same(differing(TASK_FIELDS, task, { ...task }), [])
  t.end()
})
