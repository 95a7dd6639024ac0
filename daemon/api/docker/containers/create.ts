// Implements `docker create` and the first half of `docker run`. The managers schedule the
// container, and the agent on the chosen node creates it.
import { type StandaloneContainerSpec, type Task, TaskState } from '../../../../proto/index.ts'
import { StatusError, hasCode } from '../../../../runtime/errors.ts'
import { randomName } from '../../../../services/task/random-name.ts'
import { isTerminal, observedState } from '../../../../services/task/task.ts'
import {
  readRun,
  type RunRequest,
  withPorts,
} from '../../../../services/docker/containers/read-run.ts'
import { changedFields } from '../../../../services/docker/containers/client-body.ts'
import { type HttpResponse, created } from '../../http/response.ts'
import { requestNode, isUp } from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { untagStaleImages } from '../images/name.ts'
import { bindWarnings } from './binds.ts'
import { follow } from './follow.ts'
import { locateManagedContainer } from './owner.ts'
import { resolveLinks, type CrossNodeLinks, withLinks } from './links.ts'
import { type ContainerPlacement, asBadParameter } from './placement.ts'
import { withImagePlatforms } from './platforms.ts'

/**
 * If a container is still unscheduled after this time, the request fails with the scheduler's
 * explanation.
 */
const SCHEDULE_TIMEOUT_MS = 3_000
/**
 * Timeout for creating the container on its node. It includes the image pull, which can be slow.
 */
const CREATE_LIMIT_MS = 600_000

/**
 * @throws StatusError NotFound "No such image: x", which makes clients pull the image;
 * AlreadyExists if the name is in use; or the node's error if it cannot create the container
 */
export async function createContainer(
  backend: Backend,
  call: DockerApiCall,
): Promise<HttpResponse> {
  const { control, random } = backend
  const requested = readRun(await call.json())
  // Report a missing image before any other missing object, because clients respond by pulling the
  // image.
  const copies = await untagStaleImages(backend, call, requested.image)
  const [image = {}] = copies
  const run = withPorts(requested, image.Config?.ExposedPorts ?? {})
  const name = call.text('name').replace(/^\//, '') || randomName(random)
  const { place: placement, links } = await resolveLinks(backend, call, run)
  const bodies = withLinks(run, links, name, image.Config?.Env ?? [])
  const clientNodeId = backend.clientNodeId()
  const given = specOf(call, { ...run, ...bodies }, name, placement, links)
  const placed = given.task && (await withImagePlatforms(backend, call, given.task, copies))
  // The empty list distinguishes the container from one whose uploads were not recorded.
  const spec = { ...given, task: placed, clientNodeId, uploads: { archives: [] } }
  const { portRanges } = run
  const { container } = await control
    .createContainer({ spec, portRanges })
    .catch(async (error: unknown) => {
      if (!hasCode(error, 'AlreadyExists')) return asBadParameter(error)
      if (!(await isGone(backend, call, name))) throw error
      await control.removeContainer({ id: name, force: true })
      return control.createContainer({ spec, portRanges })
    })
  const id = container?.id ?? ''
  try {
    const task = await untilCreated(backend, call, id)
    const { containerId = '', warnings = [] } = task.status?.container ?? {}
    const mountWarnings = await bindWarnings(backend, run, placement, task)
    return created({ Id: containerId, Warnings: [...warnings, ...mountWarnings] })
  } catch (error) {
    await control.removeContainer({ id, force: true }).catch(() => undefined)
    throw error
  }
}

function specOf(
  call: DockerApiCall,
  run: RunRequest,
  name: string,
  placement: ContainerPlacement,
  links: CrossNodeLinks,
): StandaloneContainerSpec {
  const { spec, config, body } = run
  const { task } = spec
  const pull = { registryAuth: call.registryAuth, policy: '' }
  return {
    ...spec,
    annotations: { labels: spec.annotations?.labels ?? {}, name },
    task: task && {
      ...task,
      networks: [...task.networks, ...links.networks],
      container: task.container && { ...task.container, platform: call.text('platform'), pull },
      placement: {
        constraints: [...run.constraints, ...placement.constraints],
        preferences: [],
        maxReplicasPerNode: 0,
        platforms: [],
        strategy: 0,
      },
    },
    engineConfig: Buffer.from(JSON.stringify(config)),
    asked: Buffer.from(JSON.stringify(changedFields(body, config))),
    files: placement.files,
  }
}

/**
 * Whether the named container no longer exists on its node, although the managers still list it.
 */
async function isGone(backend: Backend, call: DockerApiCall, name: string): Promise<boolean> {
  const owner = await locateManagedContainer(backend, call, name)
  if (!owner || !isUp(owner.node)) return false
  const { status } = await requestNode(backend, call, owner.node, `/containers/${owner.id}/json`)
  return status === 404
}

/** Waits until the node has created the container. */
async function untilCreated(backend: Backend, call: DockerApiCall, id: string): Promise<Task> {
  const { clock } = backend
  const scheduleDeadlineMs = clock.monotonic() + SCHEDULE_TIMEOUT_MS
  let problem = ''
  const createdTask = await follow(backend, call, id, CREATE_LIMIT_MS, ({ task }) => {
    if (!task)
      throw new StatusError('NotFound', 'the container was removed while it was being created')
    const { containerId = '' } = task.status?.container ?? {}
    problem = task.status?.error ?? ''
    if (observedState(task) === TaskState.RUNNING && containerId !== '') return task
    if (isTerminal(observedState(task))) throw creationFailure(task)
    if (task.status?.reason === 'rate-limited') throw new StatusError('ResourceExhausted', problem)
    if (task.nodeId === '' && problem !== '' && clock.monotonic() > scheduleDeadlineMs)
      throw new StatusError('FailedPrecondition', problem)
    return undefined
  })
  if (createdTask !== undefined) return createdTask
  if (call.signal.aborted) throw new StatusError('Cancelled', 'the client disconnected')
  throw new StatusError(
    'DeadlineExceeded',
    `timed out waiting for the container to be created: ${problem}`,
  )
}

function creationFailure({ status }: Task): StatusError {
  const message = status?.error || 'the node could not create the container'
  const reason = status?.reason
  // Return NotFound, which makes clients pull the image for the requested platform.
  if (reason === 'other-platform') return new StatusError('NotFound', message)
  const code = reason === 'in-use' || reason === 'port' ? 'AlreadyExists' : 'Unknown'
  return new StatusError(code, message)
}
