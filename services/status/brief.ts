// The parts of services and tasks that `service ls` and `ps` show. Decoding specs is most of the
// work of these commands. Both must print the same for the whole objects, which older managers
// send.
import { make } from '../../proto/codec.ts'
import { type Service, type Task, type TaskSpec, TaskState, v1 } from '../../proto/index.ts'
import { isDesired, isStandalone, observedState } from '../task/task.ts'

/** Keeps only the image and the placement of the task spec, and drops the earlier specs. */
export function briefService(service: Service): Service {
  const { spec } = service
  const task = spec?.task ? { ...imageOnly(spec.task), placement: spec.task.placement } : null
  return { ...service, spec: spec && { ...spec, task }, previousSpec: null, workingSpec: null }
}

/** False for a task that has stopped for good, unless a job counts it as completed. */
export function isInBriefList(task: Task): boolean {
  return isDesired(task) || observedState(task) <= TaskState.COMPLETE
}

export function briefTask(task: Task): Task {
  // The spec determines a container's owner, and explains why a task is slow to stop.
  if (!task.spec || isStandalone(task) || task.leaving) return task
  return { ...task, spec: imageOnly(task.spec), networks: [], endpoint: null, volumes: [] }
}

function imageOnly({ container }: TaskSpec): TaskSpec {
  return make(v1.TaskSpec, { container: container && { image: container.image } })
}
