// Creates and replaces the containers of the console's form.
// @see docs/design/console.md
import type { ContainerLaunch } from '../../../../proto/console.ts'
import { EditAction, type Task } from '../../../../proto/index.ts'
import { type Clock, sleep } from '../../../../runtime/clock.ts'
import { StatusError, hasCode, messageOf, toStatusError } from '../../../../runtime/errors.ts'
import { asObject, type JsonObject } from '../../../../runtime/json.ts'
import {
  endpointsOf,
  requireReplaceable,
} from '../../../../services/docker/containers/replacement.ts'
import { STACK_LABEL, stacksOfLabels } from '../../../../services/project/compose-project.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { spareName } from '../../../../services/task/container-edit.ts'
import type { ShutdownGuard } from '../../shutdown-guard.ts'
import { type ContainerEditDeps, EditLease } from './lease.ts'
import { settleEdit } from './settle.ts'
import { judgeReplacement } from './verdict.ts'

/** Enough for a leader election, or for a node's daemon to restart. */
const UNDO_ATTEMPTS = 10
const UNDO_RETRY_MS = 2_000
/** A new container that crashes within this time is replaced by the old one again. */
const MONITOR_MS = 3_000

export interface LaunchDeps extends ContainerEditDeps {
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
  const { docker, control, clock } = deps
  const { container, task } = await control.getContainer({ id: reference })
  const { name } = launch
  if (specName(requireReplaceable(container)) !== name)
    throw new StatusError('Aborted', `the container is no longer named ${name}; reload the page`)
  if (!container || !task?.status?.container?.containerId)
    throw new StatusError('Aborted', `container ${name} is still being created; try again`)
  const lease = new EditLease(deps, container)
  const revert = async (error: unknown): Promise<never> => {
    const failure = await undo(clock, () => settleEdit(deps, lease, EditAction.EDIT_UNDO))
    throw withOutcome(error, failure || 'The previous container was restored.')
  }
  return lease.hold(EditAction.EDIT_BEGIN, async () => {
    const body = trialBody(launch.body, container.owner || name)
    await docker
      .create({ ...launch, name: lease.edit.trialName, body })
      .then(id => docker.remove(id))
      .catch(revert)
    return deps.shutdown.run(async () => {
      const warning = await swap(deps, lease, task, launch).catch(revert)
      return settleEdit(deps, lease, EditAction.EDIT_KEEP).then(
        () => warning,
        (error: unknown) =>
          `${spareName(name, 'old', task)} could not be removed: ${messageOf(error)}`,
      )
    })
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

/** Starts the new container only after the old one has stopped. Returns a warning, or ''. */
async function swap(
  deps: LaunchDeps,
  lease: EditLease,
  old: Task,
  launch: ContainerLaunch,
): Promise<string> {
  const { docker, clock } = deps
  const Container = old.status?.container?.containerId
  const path = `/containers/${Container}`
  const post = async (
    target: string,
    body?: object,
    action: EditAction = EditAction.EDIT_RENEW,
  ): Promise<void> => {
    await lease.record(action)
    await docker.request('POST', target, body)
  }
  const stop = (): Promise<void> => post(`${path}/stop`, undefined, EditAction.EDIT_STOP)
  const { name, networks, restartsAlways } = lease.edit
  await post(`${path}/rename?name=${encodeURIComponent(spareName(name, 'old', old))}`)
  // Until the old container is removed, a restart of its engine must not start it again.
  if (restartsAlways) await post(`${path}/update`, { RestartPolicy: { Name: 'unless-stopped' } })
  // Even a stopped container holds its static addresses, until it leaves their networks.
  if (networks.length > 0) await stop()
  for (const { target } of networks) await post(`/networks/${target}/disconnect`, { Container })
  const newId = await docker.create(launch)
  lease.created(newId)
  if (networks.length === 0) await stop()
  await post(`/containers/${newId}/start`)
  if (!lease.edit.needsStart) return ''
  await sleep(clock, MONITOR_MS)
  const { failure, warning = '' } = await judgeReplacement(deps, lease, newId)
  if (failure) throw new StatusError('FailedPrecondition', failure)
  return warning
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
