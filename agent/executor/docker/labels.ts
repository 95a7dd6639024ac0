import type { Task } from '../../../proto/index.ts'
import { recordedOwner } from '../../../services/project/compose-project.ts'
import { taskName } from '../../../services/task/task.ts'

/**
 * Labels that identify a task's container. They correspond to the labels that Docker Swarm sets.
 */
export const TASK_ID = 'io.skein.task.id'
export const TASK_NAME = 'io.skein.task.name'
export const SERVICE_ID = 'io.skein.service.id'
export const SERVICE_NAME = 'io.skein.service.name'
/** The stack that may read the log of a service's container after its task is gone. */
export const OWNER = 'io.skein.owner'
export const NODE_ID = 'io.skein.node.id'
export const CLUSTER = 'io.skein.cluster'
/** The name of the service, on the container of a one-off command. */
export const ONE_OFF = 'io.skein.one-off'
/**
 * Lists the container's volumes and their subpaths as JSON pairs. Set only on engines that do not
 * support subpaths.
 */
export const SUBPATHS = 'io.skein.subpaths'

/**
 * Returns the container labels from the task's spec, plus Skein's system labels, which take
 * precedence.
 */
export function containerLabels(task: Task, clusterId: string): Record<string, string> {
  return {
    ...task.spec?.container?.labels,
    [TASK_ID]: task.id,
    [TASK_NAME]: taskName(task),
    [SERVICE_ID]: task.serviceId,
    [SERVICE_NAME]: task.serviceName,
    ...(task.serviceId !== '' && { [OWNER]: recordedOwner(task) }),
    [NODE_ID]: task.nodeId,
    [CLUSTER]: clusterId,
    ...(task.oneOffSource && { [ONE_OFF]: task.oneOffSource.serviceName }),
  }
}
