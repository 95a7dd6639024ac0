import { make } from '../../proto/codec.ts'
import { type Service, type Task, TaskState, v1 } from '../../proto/index.ts'
import { withKeptVolumes } from '../data/inherited-volumes.ts'

/** Returns the task that would replace `old`, prepared on the same node. */
export function plannedSuccessor(old: Task, service: Service): Task {
  const endpoint = service.spec?.endpoint ?? null
  const task: Task = {
    ...old,
    id: `${old.id}/next`,
    meta: null,
    spec: service.spec?.task ?? null,
    specVersion: Infinity,
    desiredState: TaskState.READY,
    status: make(v1.TaskStatus, { state: TaskState.READY }),
    networks: [],
    endpoint: make(v1.Endpoint, { spec: endpoint, ports: endpoint?.ports ?? [] }),
  }
  return withKeptVolumes(task, service)
}
