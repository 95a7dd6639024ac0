// Standalone containers. Managers decide which containers exist and on which nodes, and the engines
// run them.
import { make } from '../../../proto/codec.ts'
import {
  type GetContainerResponse,
  type PortRange,
  type StandaloneContainer,
  type StandaloneContainerSpec,
  type Task,
  type UpdateContainerRequest,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { equal } from '../../../runtime/equal.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { containerVolumeNames, pathsOfContainer } from '../../../services/data/selections.ts'
import { unstoredUpload } from '../../../services/docker/containers/stored-files.ts'
import { canonicalConfig } from '../../../services/permissions/docker-create.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { ALL_STACKS } from '../../../services/permissions/permissions.ts'
import { validateStandaloneContainer } from '../../../services/spec/validate.ts'
import { portsForNewContainer } from '../../allocator/container-ports.ts'
import { discoverPaths } from '../../data/paths/survey.ts'
import { requireEngineVolume } from '../../data/volumes/directories/limits.ts'
import { discoverVolumes } from '../../data/volumes/discovery.ts'
import { checkExclusiveLabel } from '../../data/volumes/exclusive.ts'
import { checkContainerWriters } from '../../data/volumes/exclusive-writers.ts'
import { findContainer, type ResolvedContainer } from '../../state/resolve-container.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { createdOrder } from '../../state/task-order.ts'
import { checkContainer, checkName } from '../../workloads/admission/container.ts'
import { resolveTaskReferences } from '../../workloads/admission/references.ts'
import { checkContainerRoutes } from '../../workloads/admission/route-checks.ts'
import { resolveContainerRoutes } from '../../workloads/admission/routes.ts'
import { withReplacedAddresses } from '../../workloads/containers/replaced-addresses.ts'
import { taskOf } from '../../workloads/containers/reconcile.ts'
import { removeTasks } from '../../workloads/containers/recreate.ts'
import type { ControlDeps } from '../deps.ts'
import { readCommitted, requireSpec } from '../sequence.ts'
import { untilTrue } from '../watch/until.ts'
import { claimAddresses } from './addresses.ts'
import { recordAnonymousVolumes } from './anonymous-volumes.ts'
import {
  recordReplacement,
  requireUnreservedName,
  storeEditStep,
  checkTrialPorts,
  withEditedValues,
} from './edit.ts'
import { currentFiles, withUpload } from './files.ts'
import { withRouteHold } from '../../../services/routes/route-hold.ts'
import { awaitDownNodesForContainer } from '../../data/paths/unchecked.ts'
import { withContainerPortAddresses } from '../../workloads/admission/port-addresses.ts'

/**
 * Maximum long-poll duration. A much longer poll would exceed the timeout that followers apply to
 * forwarded calls.
 */
const WAIT_MAX_MS = 5_000

/**
 * Creates a container object and its task, which is scheduled like any other task. The task state
 * shows whether the node was able to create the container: RUNNING once it exists, or FAILED or
 * REJECTED with the reason.
 *
 * @throws StatusError AlreadyExists (name conflict), InvalidArgument, NotFound (unknown network)
 */
export async function createContainer(
  deps: ControlDeps,
  request: {
    readonly spec: StandaloneContainerSpec | null
    readonly portRanges?: readonly PortRange[]
  },
  caller?: Caller,
): Promise<{ container: StandaloneContainer }> {
  const sent = requireSpec(request.spec, 'container create')
  const given = deps.store.view(tx => withEditedValues(tx, sent, caller))
  checkContainer(given)
  const engineConfig = canonicalConfig(given.engineConfig)
  const requested = { ...given, engineConfig, asked: canonicalConfig(given.asked) }
  const name = specName(requested)
  const [id, taskId] = [newId(deps.random), newId(deps.random)]
  const volumes = containerVolumeNames(requested.engineConfig)
  await discoverVolumes(deps, volumes)
  if (deps.permits?.('deploy', ALL_STACKS) === false) await recordAnonymousVolumes(deps, volumes)
  const paths = pathsOfContainer(requested.engineConfig).map(({ path }) => path)
  const mayUseHost = deps.permits?.('host') ?? true
  if (mayUseHost) await discoverPaths(deps, paths)
  await deps.store.update(tx => {
    checkName(tx, name)
    recordReplacement(tx, name, id, caller)
    checkExclusiveLabel(requested)
    for (const volume of volumes) requireEngineVolume(tx, volume)
    const what = `container ${name}`
    const task = requested.task && resolveTaskReferences(tx, requested.task, what)
    const spec = {
      ...requested,
      task,
      routes: resolveContainerRoutes(tx, requested),
      ...portsForNewContainer(
        tx,
        withContainerPortAddresses(tx, requested, false),
        request.portRanges ?? [],
      ),
    }
    const container = { ...make(v1.StandaloneContainer, { id, taskId }), spec }
    checkTrialPorts(tx, container, deps.clock.now())
    tx.create('container', container)
    const stored = tx.get('container', id) ?? container
    checkContainerRoutes(tx, stored, deps.clock.now())
    const first = withReplacedAddresses(tx, stored, taskOf(stored, taskId, createdOrder(tx)))
    tx.create('task', first)
    if (mayUseHost) awaitDownNodesForContainer(tx, first)
    checkContainerWriters(tx, stored)
  })
  return { container: redact('container', readCommitted(deps.store, 'container', id, name)) }
}

/**
 * Returns the container's state. If `seen` shows that the client already has the current state, the
 * call first waits for the next change.
 * @throws StatusError NotFound ("No such container: x"), or InvalidArgument for an ambiguous name
 * or ID prefix
 */
export async function getContainer(
  deps: ControlDeps,
  request: { readonly id: string; readonly seen?: string; readonly waitMs?: number },
): Promise<GetContainerResponse> {
  const { id, seen = '', waitMs = 0 } = request
  const hasChanged = (): boolean => stateOf(deps, id).mark !== seen
  if (seen !== '') await untilTrue(deps, Math.min(waitMs, WAIT_MAX_MS), hasChanged)
  const { container, task, served, mark } = stateOf(deps, id)
  return {
    container: container ? redact('container', container) : null,
    task: task ? redact('task', task) : null,
    served,
    mark: deps.onServed ? mark : '',
  }
}

function stateOf(
  { store, isServed, permits }: ControlDeps,
  id: string,
): ResolvedContainer & { readonly served: boolean; readonly mark: string } {
  const isVisible = (stack: string): boolean => permits?.('view', stack) ?? true
  const { container, task } = store.view(tx => findContainer(tx, id, isVisible))
  const served = task !== undefined && (isServed?.(task) ?? true)
  return { container, task, served, mark: `${task?.meta?.version ?? 0} ${served}` }
}

/**
 * Changes a container's name, restart policy or stored files, or pins it to its node. The caller is
 * responsible for updating the container in the engine.
 */
export async function updateContainer(
  deps: ControlDeps,
  request: UpdateContainerRequest,
  caller: Caller,
): Promise<{ container: StandaloneContainer }> {
  if (request.claimAddresses) {
    const container = deps.store.view(tx => requireStandaloneContainer(tx, request.id))
    await claimAddresses(deps, container.taskId)
    return { container: redact('container', container) }
  }
  const id = await deps.store.update(tx => {
    const container = requireStandaloneContainer(tx, request.id)
    const task = tx.get('task', container.taskId)
    const { spec } = container
    if (task && request.holdRoutes !== undefined) {
      const nowMs = deps.clock.now()
      tx.update(
        'task',
        request.holdRoutes ? withRouteHold(task, nowMs) : { ...task, routeHold: null },
      )
      return container.id
    }
    if (request.edit) storeEditStep(tx, container, request.edit, caller)
    if (!spec || request.edit) return container.id
    const name = request.name || specName(spec)
    if (name !== spec.annotations?.name) {
      checkName(tx, name, container.id)
      requireUnreservedName(tx, name, container.id)
    }
    const uploaded = withUpload(spec, request.upload)
    const pinTo =
      request.pinToNode || (request.upload && unstoredUpload(uploaded)) ? (task?.nodeId ?? '') : ''
    const changed = {
      ...uploaded,
      files: currentFiles(spec, caller.person ? undefined : request.originals),
      task: withNodeConstraint(spec.task, pinTo),
      annotations: { labels: {}, ...spec.annotations, name },
      restartPolicy: request.restartPolicy || spec.restartPolicy,
    }
    if (request.originals && equal(changed, spec)) return container.id
    validateStandaloneContainer(changed)
    tx.update('container', { ...container, spec: changed }, { spec: true })
    if (task && (task.serviceName !== name || pinTo !== ''))
      tx.update('task', { ...task, serviceName: name, spec: withNodeConstraint(task.spec, pinTo) })
    return container.id
  })
  return { container: redact('container', readCommitted(deps.store, 'container', id, request.id)) }
}

/**
 * Adds a placement constraint that pins the task to a node.
 * @param nodeId if empty, the spec is returned unchanged
 */
function withNodeConstraint(spec: Task['spec'], nodeId: string): Task['spec'] {
  const placement = spec?.placement ?? make(v1.Placement, {})
  const constraint = `node.id==${nodeId}`
  if (!spec || nodeId === '' || placement.constraints.includes(constraint)) return spec
  return {
    ...spec,
    placement: { ...placement, constraints: [...placement.constraints, constraint] },
  }
}

/** Deletes the container object. The node then removes the container from its engine. */
export async function removeContainer(
  deps: ControlDeps,
  request: { readonly id: string; readonly force: boolean },
): Promise<object> {
  await deps.store.update(tx => {
    const container = requireStandaloneContainer(tx, request.id)
    removeTasks(tx, container)
    tx.delete('container', container.id)
  })
  return {}
}

/** @throws StatusError NotFound, or FailedPrecondition if the container belongs to a service */
export function requireStandaloneContainer(tx: ReadTx, reference: string): StandaloneContainer {
  const { container, task } = findContainer(tx, reference)
  if (container) return container
  const service = task?.serviceName ?? 'SERVICE'
  throw failedPrecondition(
    `container ${reference} belongs to a service; use: skein service update ${service}, or skein service rm ${service}`,
  )
}
