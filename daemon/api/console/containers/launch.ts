// Creates and replaces the containers of the console's form.
// @see docs/design/console.md
import type { ContainerLaunch } from '../../../../proto/console.ts'
import { type Clock, sleep } from '../../../../runtime/clock.ts'
import { StatusError, hasCode, messageOf, toStatusError } from '../../../../runtime/errors.ts'
import { asObject, type JsonObject } from '../../../../runtime/json.ts'
import {
  currentEndpoints,
  endpointsOf,
  requireReplaceable,
} from '../../../../services/docker/containers/replacement.ts'
import { STACK_LABEL, stacksOfLabels } from '../../../../services/model/compose-project.ts'
import { specName } from '../../../../services/model/object-names.ts'
import type { Control } from '../../docker/backend.ts'
import type { ShutdownGuard } from '../../shutdown-guard.ts'
import type { UserDockerClient } from './client.ts'

/** Enough for a leader election, or for a node's daemon to restart. */
const UNDO_ATTEMPTS = 10
const UNDO_RETRY_MS = 2_000
/** A new container that crashes within this time is replaced by the old one again. */
const MONITOR_MS = 3_000

export interface LaunchDeps {
  readonly docker: UserDockerClient
  readonly control: Pick<Control, 'getContainer'>
  readonly clock: Clock
  readonly shutdown: ShutdownGuard
}

/**
 * Creates and starts a container, in the place of another one if `replaces` is set.
 * @returns a warning, or ''
 * @throws StatusError of the step that failed, with the outcome of undoing the earlier steps
 */
export async function launchContainer(deps: LaunchDeps, given: JsonObject): Promise<string> {
  const text = (key: string): string => (typeof given[key] === 'string' ? given[key] : '')
  const launch = { name: text('name'), platform: text('platform'), body: asObject(given['body']) }
  if (text('replaces') !== '') return replace(deps, text('replaces'), launch)
  const { docker, clock } = deps
  const id = await docker.create(launch)
  // Removing a container that cannot start frees its name.
  await docker.request('POST', `/containers/${id}/start`).catch(async (error: unknown) => {
    throw withOutcome(error, await undo(clock, () => docker.remove(id)))
  })
  return ''
}

async function replace(
  deps: LaunchDeps,
  reference: string,
  launch: ContainerLaunch,
): Promise<string> {
  const { docker, control } = deps
  const { container, task } = await control.getContainer({ id: reference })
  const { name } = launch
  if (specName(requireReplaceable(container)) !== name)
    throw new StatusError('Aborted', `the container is no longer named ${name}; reload the page`)
  const id = task?.status?.container?.containerId || reference
  const inspected = await docker.request('GET', `/containers/${encodeURIComponent(id)}/json`)
  const spareName = (role: string): string => `${name.slice(0, 46)}-${role}-${id.slice(0, 12)}`
  const body = trialBody(launch.body, container?.owner || name)
  await docker.remove(await docker.create({ ...launch, name: spareName('new'), body }))
  return deps.shutdown.run(async () => {
    await swap(deps, { id, inspected, spareName: spareName('old') }, launch)
    return docker.remove(id).then(
      () => '',
      (error: unknown) => `${spareName('old')} could not be removed: ${messageOf(error)}`,
    )
  })
}

/**
 * The trial container pulls the image and tests the settings while the old one is untouched. It
 * never starts. It has the same owner as the old container, but no static addresses.
 */
function trialBody(body: JsonObject, owner: string): JsonObject {
  const labels = asObject(body['Labels']) as Readonly<Record<string, string>>
  const endpoints = Object.entries(endpointsOf(body)).map(
    ([network, endpoint]) => [network, { ...asObject(endpoint), IPAMConfig: null }] as const,
  )
  return {
    ...body,
    Labels: stacksOfLabels(labels).length > 0 ? labels : { ...labels, [STACK_LABEL]: owner },
    NetworkingConfig: { EndpointsConfig: Object.fromEntries(endpoints) },
  }
}

interface OldContainer {
  readonly id: string
  readonly inspected: JsonObject
  /** Its name while the new container is being started. */
  readonly spareName: string
}

/** Starts the new container only after the old one has stopped, and the reverse after a failure. */
async function swap(
  { docker, clock }: LaunchDeps,
  old: OldContainer,
  launch: ContainerLaunch,
): Promise<void> {
  const post = (action: string, body?: object): Promise<unknown> =>
    docker.request('POST', `/containers/${old.id}/${action}`, body)
  const rename = (name: string): Promise<unknown> => post(`rename?name=${encodeURIComponent(name)}`)
  const { RestartPolicy } = asObject(old.inspected['HostConfig'])
  const wasRunning = asObject(old.inspected['State'])['Running'] === true
  // This fails if another request is already replacing the container.
  await rename(old.spareName)
  const restore = [() => rename(launch.name)]
  let [newId, isStopped] = ['', false]
  const stop = async (): Promise<void> => {
    if (isStopped) return
    isStopped = true
    await post('stop')
  }
  try {
    // If the old container cannot be removed, a restart of its engine must not start it again.
    if (asObject(RestartPolicy)['Name'] === 'always') {
      restore.push(() => post('update', { RestartPolicy }))
      await post('update', { RestartPolicy: { Name: 'unless-stopped' } })
    }
    // Even a stopped container holds its static addresses, until it leaves their networks.
    for (const [network, EndpointConfig] of staticEndpoints(old.inspected)) {
      const path = `/networks/${encodeURIComponent(network)}`
      await stop()
      restore.push(() =>
        docker.request('POST', `${path}/connect`, { Container: old.id, EndpointConfig }),
      )
      await docker.request('POST', `${path}/disconnect`, { Container: old.id })
    }
    newId = await docker.create(launch)
    await stop()
    await docker.request('POST', `/containers/${newId}/start`)
    if (wasRunning) await requireNoCrash({ docker, clock }, newId)
  } catch (error) {
    const failure = newId && (await undo(clock, () => docker.remove(newId)))
    if (failure)
      throw withOutcome(
        error,
        `${failure} The new container may be running, so ${old.spareName} was not restored.`,
      )
    if (isStopped && wasRunning) restore.push(() => post('start'))
    const failures: string[] = []
    for (const step of restore) failures.push(await undo(clock, step))
    throw withOutcome(error, failures.find(Boolean) ?? 'The previous container was restored.')
  }
}

async function requireNoCrash(
  { docker, clock }: Pick<LaunchDeps, 'docker' | 'clock'>,
  id: string,
): Promise<void> {
  await sleep(clock, MONITOR_MS)
  const { State, RestartCount } = await docker.request('GET', `/containers/${id}/json`)
  const { ExitCode, Restarting } = asObject(State)
  if (!ExitCode && !Restarting && !RestartCount) return
  const how = typeof ExitCode === 'number' && ExitCode ? `with code ${ExitCode}` : 'and restarted'
  throw new StatusError('FailedPrecondition', `the new container exited ${how} after its start`)
}

function staticEndpoints(inspected: JsonObject): readonly (readonly [string, unknown])[] {
  return Object.entries(currentEndpoints({}, inspected)).filter(
    ([, endpoint]) => 'IPAMConfig' in asObject(endpoint),
  )
}

/** Runs a step that undoes a change. Returns a description of its failure, or ''. */
async function undo(clock: Clock, step: () => Promise<unknown>): Promise<string> {
  for (let attempt = 1; ; attempt++) {
    try {
      await step()
      return ''
    } catch (error) {
      if (attempt === UNDO_ATTEMPTS || !hasCode(error, 'Unavailable', 'Aborted'))
        return `Undoing the change also failed: ${messageOf(error)}. Check the list of containers.`
      await sleep(clock, UNDO_RETRY_MS)
    }
  }
}

function withOutcome(thrown: unknown, outcome: string): StatusError {
  const error = toStatusError(thrown)
  return error.withMessage(`${error.message}\n${outcome}`.trim())
}
