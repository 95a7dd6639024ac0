import type { Service, Task } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { OWNER_LABEL, isStandalone } from '../task/task.ts'

// Finds the stack or Compose project that a service or task belongs to. When several projects use
// the same DNS name on a shared network, the name is resolved within the container's own project
// first.

/** The label in which Swarm records the stack that an object belongs to. */
export const STACK_LABEL = 'com.docker.stack.namespace'
/** Label that Docker Compose sets on a project's containers. */
export const COMPOSE_LABEL = 'com.docker.compose.project'
export const COMPOSE_SERVICE_LABEL = 'com.docker.compose.service'

/** Returns the command with which Docker Compose recreates the container with these labels. */
export function recreateCommand(labels: Readonly<Record<string, string>> | undefined): string {
  return `docker compose up -d --force-recreate ${shellQuote(labels?.[COMPOSE_SERVICE_LABEL] ?? 'SERVICE')}`
}

/** The stack names found in the labels, in order of precedence. */
export function stacksOfLabels(labels: Readonly<Record<string, string>>): readonly string[] {
  return [STACK_LABEL, COMPOSE_LABEL].flatMap(label => labels[label] || [])
}

/** The name of the service's stack, or '' if it has none. */
export function projectOfService(service: Pick<Service, 'spec'>): string {
  return service.spec?.annotations?.labels[STACK_LABEL] ?? ''
}

/** The name of the task's stack or Compose project, or '' if it has none. */
export function projectOfTask(task: Task): string {
  const labels = isStandalone(task) ? task.spec?.container?.labels : task.serviceLabels
  return labels?.[STACK_LABEL] ?? labels?.[COMPOSE_LABEL] ?? ''
}

/** Returns the owner that a task's service had when it created the task. */
export function recordedOwner(task: Pick<Task, 'serviceLabels' | 'serviceName'>): string {
  const { serviceLabels, serviceName } = task
  return serviceLabels[OWNER_LABEL] ?? stacksOfLabels(serviceLabels)[0] ?? serviceName
}

/** Returns the `serviceLabels` of a new task, from which recordedOwner() gets the true owner. */
export function labelsForTask(service: Pick<Service, 'spec' | 'owner'>): Task['serviceLabels'] {
  const { labels = {}, name = '' } = service.spec?.annotations ?? {}
  const owner = service.owner || (stacksOfLabels(labels)[0] ?? name)
  const isImplied = recordedOwner({ serviceLabels: labels, serviceName: name }) === owner
  return isImplied ? labels : { ...labels, [OWNER_LABEL]: owner }
}
