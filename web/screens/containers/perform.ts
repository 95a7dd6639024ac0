// Performs operations on containers and Compose projects through the Docker API.
import { StatusError, ignoreCodes, messageOf } from '../../../runtime/errors.ts'
import { COMPOSE_LABEL } from '../../../services/project/compose-project.ts'
import { apiRequest, control } from '../../live/call.ts'
import { containers } from '../../live/containers.ts'
import { named } from '../../live/store.ts'
import type { ComposeProjectView, ContainerView } from '../../model/containers.ts'
import { inheritedVolumes } from './inherited-volumes.ts'
import type { InspectedContainer } from './inspect.ts'
import {
  type ContainerOperation,
  appliesTo,
  dependenciesOf,
  fulfils,
  operationRequest,
  startOrder,
} from './operations.ts'

/** Browsers open six connections per host, and the page needs some of them for other requests. */
const CONCURRENCY = 4
const DEPENDENCY_TIMEOUT_MS = 120_000
const DEPENDENCY_POLL_MS = 500

/**
 * Performs the operation on every container to which it applies, even if it fails for some.
 * @throws StatusError that lists the failed containers, each with its reason
 */
export async function perform(
  operation: ContainerOperation,
  views: readonly ContainerView[],
  withVolumes = false,
): Promise<void> {
  const queue = views.filter(view => appliesTo(operation, view)).values()
  const failures: string[] = []
  const work = async (): Promise<void> => {
    for (const view of queue) {
      // A container that its node has not created yet exists only on the managers.
      const request =
        view.task.containerId === ''
          ? control.removeContainer({ id: view.id, force: true })
          : operation === 'rm' && withVolumes
            ? removeWithVolumes(view)
            : apiRequest(...operationRequest(operation, view))
      await request.catch((error: unknown) =>
        failures.push(`container ${view.name}: ${messageOf(error)}`),
      )
    }
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, work))
  if (failures.length > 0) throw new StatusError('Unknown', failures.join('; '))
}

/** As with `docker rm --volumes`, a volume that something else uses is kept. */
async function removeWithVolumes(view: ContainerView): Promise<void> {
  const inherited = await inheritedVolumesOf(view)
  await apiRequest(...operationRequest('rm', view, true))
  for (const name of inherited)
    await apiRequest('DELETE', `/api/docker/volumes/${encodeURIComponent(name)}`).catch(
      ignoreCodes('NotFound', 'AlreadyExists'),
    )
}

/** The volumes of a lost node cannot be removed. */
export async function inheritedVolumesOf({
  task,
  look,
}: ContainerView): Promise<readonly string[]> {
  if (task.containerId === '' || look === 'lost') return []
  const path = `/api/docker/containers/${task.containerId}/json`
  const { Config, Mounts } = await apiRequest<InspectedContainer>('GET', path)
  return inheritedVolumes(Config.Labels ?? {}, Mounts ?? [])
}

/** Performs a `docker compose` command, in the order given by the services' `depends_on`. */
export async function performOnProject(
  command: 'start' | 'stop' | 'restart' | 'down',
  project: ComposeProjectView,
): Promise<void> {
  const groups = startOrder(project.containers.filter(({ isOneOff }) => !isOneOff))
  const isStopping = command === 'stop' || command === 'down'
  for (const group of isStopping ? groups.toReversed() : groups) {
    if (command === 'start') await untilDependenciesAreReady(group)
    await perform(isStopping ? 'stop' : command, group)
  }
  if (command !== 'down') return
  await perform('rm', project.containers)
  for (const { id, spec } of named('network'))
    if (spec?.annotations?.labels[COMPOSE_LABEL] === project.name)
      await apiRequest('DELETE', `/api/docker/networks/${id}`)
}

async function untilDependenciesAreReady(group: readonly ContainerView[]): Promise<void> {
  const deadlineMs = performance.now() + DEPENDENCY_TIMEOUT_MS
  for (const view of group.filter(each => appliesTo('start', each)))
    for (const { service, condition } of dependenciesOf(view)) {
      if (condition === 'service_started') continue
      const isBlocking = (other: ContainerView): boolean =>
        other.project === view.project &&
        other.composeService === service &&
        !other.isOneOff &&
        !fulfils(condition, other)
      do {
        if (performance.now() > deadlineMs)
          throw new StatusError(
            'DeadlineExceeded',
            `container ${view.name} was not started, because ${service} did not reach the condition ${condition} within 2 minutes; check the logs of ${service}`,
          )
        // Wait before the first check too, so that the dependency's start has reached this page.
        await new Promise(resolve => setTimeout(resolve, DEPENDENCY_POLL_MS))
      } while (containers.value.some(isBlocking))
    }
}
