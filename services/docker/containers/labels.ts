// Translates container labels for the Docker API. In the engine, containers are identified by
// Skein's labels. Clients expect Swarm's labels on service containers, and only user-defined labels
// on other containers.
import type { Task } from '../../../proto/index.ts'
import { containerName, isStandalone } from '../../task/task.ts'
import { DockerFilters } from '../filters.ts'

export type ContainerLabels = Readonly<Record<string, string>>

const SWARM = 'com.docker.swarm.'
const OURS = 'io.skein.'
/** The agent sets this label, overriding any user label with the same name. */
export const TASK_ID_LABEL = 'io.skein.task.id'

/**
 * Converts the labels of an engine container, or the attributes of its events, to the labels that
 * clients see.
 */
export function shownLabels(labels: ContainerLabels): ContainerLabels {
  const entries = Object.entries(labels)
  if ((labels[`${OURS}service.id`] ?? '') === '')
    return Object.fromEntries(entries.filter(([key]) => !key.startsWith(OURS)))
  const renamed = entries
    .filter(([key]) => key.startsWith(OURS))
    .map(([key, value]) => [SWARM + key.slice(OURS.length), value] as const)
  const [name, id] = [labels[`${OURS}task.name`], labels[`${OURS}task.id`]]
  return {
    ...labels,
    ...Object.fromEntries(renamed),
    [`${SWARM}task`]: '',
    // In Swarm, the task name ends with the task ID.
    ...(name && id && { [`${SWARM}task.name`]: `${name}.${id}` }),
  }
}

/** The labels to report for a task's container when its engine is unreachable. */
export function labelsOfTask(task: Task): ContainerLabels {
  const labels = task.spec?.container?.labels ?? {}
  if (isStandalone(task)) return labels
  return {
    ...labels,
    [`${SWARM}node.id`]: task.nodeId,
    [`${SWARM}service.id`]: task.serviceId,
    [`${SWARM}service.name`]: task.serviceName,
    [`${SWARM}task`]: '',
    [`${SWARM}task.id`]: task.id,
    [`${SWARM}task.name`]: containerName(task),
  }
}

/**
 * The filter values that can be passed to the engine. Filters on Swarm's labels are excluded,
 * because engine containers do not have those labels.
 */
export function engineFilterValues(filters: DockerFilters, key: string): readonly string[] {
  return filters.of(key).filter(value => key !== 'label' || !value.startsWith(SWARM))
}

/**
 * Matches the result of shownLabels() against the `label` filters that engineFilterValues() omits.
 */
export function matchesSwarmLabels(filters: DockerFilters, labels: ContainerLabels): boolean {
  const values = filters.of('label').filter(value => value.startsWith(SWARM))
  return (
    values.length === 0 || new DockerFilters(new Map([['label', values]])).labels('label', labels)
  )
}
