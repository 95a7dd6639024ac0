import { make } from '../../../proto/codec.ts'
import {
  EndpointMode,
  type Node,
  NodeState,
  type StandaloneContainer,
  type Task,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import { hasExclusiveVolume, wasFenced } from '../../../services/data/fencing.ts'
import { acceptsTasks, isEngineDown, isEngineUp } from '../../../services/node/node.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { platformCheck } from '../../../services/image/platform.ts'
import {
  appliedAtMs,
  diedWithoutEngine,
  hasProcess,
  isDesired,
  isTerminal,
  OWNER_LABEL,
  observedState,
} from '../../../services/task/task.ts'
import { satisfies } from '../../../services/task/constraints.ts'
import { isMoving } from '../../../services/task/shutdown.ts'
import { routePortsOf } from '../../../services/routes/servers.ts'
import { delayOf } from '../orchestrator/move.ts'
import { routeHoldEndMs } from '../../../services/routes/route-hold.ts'

// Reconciles standalone containers. A task represents the container on its node from creation to
// removal, while the engine runs the container and applies its restart policy. Managers only
// intervene when the container or its node is gone.

/**
 * How long the error from a failed container creation is retained so that the client can read it.
 */
export const CREATE_ERROR_RETENTION_MS = 30_000
/** Delay before retrying the creation of the container on another node. */
export const RETRY_MS = 10_000
/** How long a container that died with its engine waits for the engine to restart it. */
export const ENGINE_WAIT_MS = 30_000
/** A node that is leaving counts as ready until its session has closed, which takes less time. */
const REJOINED_MS = 60_000

export interface ContainerReconcileInput {
  readonly container: StandaloneContainer
  /** The container's current task, or undefined if the task has been deleted. */
  readonly task: Task | undefined
  /** The replacement task on the node that the container's volume is moving to. */
  readonly successor?: Task | undefined
  readonly nodes: { get(id: string): Node | undefined; values(): Iterable<Node> }
  /**
   * Whether the task's node is out of service and holds the data of a volume or host path that the
   * task mounts. Defaults to false.
   */
  readonly hasData?: boolean
  /**
   * Whether all of the task's data on the lost node is in volumes that have a backup. Defaults to
   * false.
   */
  readonly isRestorable?: boolean
  /** Whether another node has room for the container. Defaults to true. */
  readonly fitsElsewhere?: () => boolean
  /** The leader's wall-clock time, in Unix milliseconds. */
  readonly nowMs: number
}

export type ContainerDecision =
  /** Do nothing until the next change, or until `dueAtMs` if given. */
  | { readonly do: 'keep'; readonly dueAtMs?: number }
  /**
   * Delete the container's object and release its name, because the container no longer exists on
   * its node.
   */
  | { readonly do: 'forget' }
  /** Clear StandaloneContainer.staysOnHost, because the host has rejoined the cluster. */
  | { readonly do: 'adopt' }
  /** End the task's RouteHold. */
  | { readonly do: 'release' }
  /** Create a new task on any suitable node. */
  | { readonly do: 'move' }
  /** Create the task that takes over once the container's volume has moved. */
  | { readonly do: 'prepare' }
  /** Tell the volume mover that the container cannot run on the new node. */
  | { readonly do: 'stay'; readonly reason: string }

/**
 * Decides what to do with a container. This is a pure function, and returns `keep` once its
 * decision has been applied.
 */
export function decideContainer(input: ContainerReconcileInput): ContainerDecision {
  const decision = decidePlacement(input)
  const endMs = input.task && routeHoldEndMs(input.task, input.nowMs)
  if (decision.do !== 'keep' || endMs === undefined) return decision
  if (endMs <= input.nowMs) return { do: 'release' }
  return { do: 'keep', dueAtMs: Math.min(endMs, decision.dueAtMs ?? Infinity) }
}

function decidePlacement(input: ContainerReconcileInput): ContainerDecision {
  const { container, task, successor, nodes, hasData = false, nowMs } = input
  if (!task) return { do: 'forget' }
  const isRemoved = task.nodeId !== '' && !nodes.get(task.nodeId)
  if (container.staysOnHost)
    return isRemoved ? { do: 'forget' } : awaitRejoin(nodes.get(task.nodeId), nowMs)
  // The move was abandoned, so the volume stays on the old node, where the previous task has
  // already stopped.
  if (task.awaitsMove !== '' && (!isDesired(task) || isRemoved)) return { do: 'move' }
  const state = observedState(task)
  if (state !== TaskState.ORPHANED && isTerminal(state)) return ended(container, task, nowMs)
  const node = nodes.get(task.nodeId)
  // The replacement task waits until the volumes have been restored on another node.
  if (isRemoved && input.isRestorable === true && !isPinned(task)) return { do: 'move' }
  if (isRemoved && !outlivesNode(container, task, hasData)) return { do: 'forget' }
  const isLost = isRemoved || node?.status?.state === NodeState.DOWN
  if (!isLost && isMoving(task)) return follow(task, successor, nowMs)
  const isStranded = isEngineDown(node) && diedWithoutEngine(task) && !hasExclusiveVolume(task)
  const dueAtMs = appliedAtMs(task) + ENGINE_WAIT_MS
  if (isStranded && nowMs < dueAtMs) return { do: 'keep', dueAtMs }
  // A task whose data is on the lost node waits for that node to return. The engine then restarts
  // the container.
  if (!(isLost || isStranded) || hasData || !shouldRestart(container, task)) return { do: 'keep' }
  const supports = platformCheck(task.spec)
  const elsewhere = [...nodes.values()].some(
    other =>
      other.id !== task.nodeId &&
      acceptsTasks(other) &&
      supports(other) &&
      satisfies(task.spec?.placement?.constraints ?? [], other),
  )
  if (!elsewhere) return { do: 'keep' }
  // The container may still be running, so it is given up only if it can be replaced.
  if (isRemoved || (input.fitsElsewhere?.() ?? true)) return { do: 'move' }
  return { do: 'keep', dueAtMs: nowMs + RETRY_MS }
}

function awaitRejoin(node: Node | undefined, nowMs: number): ContainerDecision {
  if (!isEngineUp(node)) return { do: 'keep' }
  const dueAtMs = (node?.status?.sinceMs ?? 0) + REJOINED_MS
  return nowMs < dueAtMs ? { do: 'keep', dueAtMs } : { do: 'adopt' }
}

/**
 * Whether a container can run elsewhere after its node has been removed. It cannot if its data was
 * on that node, because it must not start with an empty volume or directory.
 */
function outlivesNode(container: StandaloneContainer, task: Task, hasData: boolean): boolean {
  return shouldRestart(container, task) && !hasData && !isPinned(task)
}

function isPinned({ spec, nodeId }: Task): boolean {
  return spec?.placement?.constraints.includes(`node.id==${nodeId}`) ?? false
}

/**
 * Prepares a replacement task for a container whose volume is being moved, in the same way as for
 * service tasks.
 */
function follow(task: Task, successor: Task | undefined, nowMs: number): ContainerDecision {
  if (!successor) return { do: hasProcess(task) ? 'prepare' : 'keep' }
  const { obstacle, dueAtMs } = task.move
    ? delayOf(task.move, [successor], nowMs)
    : { obstacle: '' }
  if (obstacle !== '') return { do: 'stay', reason: obstacle }
  return dueAtMs === undefined ? { do: 'keep' } : { do: 'keep', dueAtMs }
}

function ended(container: StandaloneContainer, task: Task, nowMs: number): ContainerDecision {
  if (wasFenced(task) && hasRestartPolicy(container)) return { do: 'move' }
  const hadContainer = (task.status?.runningAtMs ?? 0) > 0
  if (hadContainer) return { do: 'forget' }
  const sinceMs = task.status?.appliedAtMs || nowMs
  const isReturning = container.formerIds.length > 0
  const dueAtMs = sinceMs + (isReturning ? RETRY_MS : CREATE_ERROR_RETENTION_MS)
  if (nowMs < dueAtMs) return { do: 'keep', dueAtMs }
  return { do: isReturning ? 'move' : 'forget' }
}

/** Whether the container has a restart policy and was running when its node was lost. */
function shouldRestart(container: StandaloneContainer, task: Task): boolean {
  if (!hasRestartPolicy(container)) return false
  const isCreated = (task.status?.container?.containerId ?? '') !== ''
  if (observedState(task) < TaskState.RUNNING || !isCreated) return container.formerIds.length > 0
  return hasProcess(task) || diedWithoutEngine(task)
}

/**
 * Whether the engine restarts the container when it exits. Such a container is also recreated if
 * its node is lost.
 */
export function hasRestartPolicy({ spec }: StandaloneContainer): boolean {
  const policy = spec?.restartPolicy ?? ''
  return policy !== '' && policy !== 'no'
}

/**
 * Creates the task for a standalone container.
 * @param before the task that is being replaced. The new task inherits its addresses.
 */
export function taskOf(
  container: StandaloneContainer,
  id: string,
  order: number,
  before?: Task,
): Task {
  const { spec } = container
  const ports = spec?.ports ?? []
  const endpoint = {
    spec: { mode: EndpointMode.DNSRR, ports },
    ports,
    virtualIps: [],
    formerPorts: [],
  }
  return {
    ...make(v1.Task, {
      id,
      containerWorkloadId: container.id,
      serviceName: specName(spec),
      // Copy the owner to the task, because the task outlives the container object.
      serviceLabels: container.owner === '' ? {} : { [OWNER_LABEL]: container.owner },
      desiredState: TaskState.RUNNING,
      status: { state: TaskState.NEW, message: 'created' },
      createdOrder: order,
    }),
    spec: spec?.task ?? null,
    endpoint: ports.length > 0 ? endpoint : null,
    networks: before?.networks ?? [],
    ...(before?.addressGroup && { addressGroup: before.addressGroup }),
    routePorts: routePortsOf(spec?.routes ?? []),
    engine: {
      config: spec?.engineConfig ?? new Uint8Array(),
      files: spec?.files ?? [],
      start: before !== undefined && (container.stoppedForMove === true || startsAgain(before)),
      restartPolicy: spec?.restartPolicy ?? '',
      clientNodeId: spec?.clientNodeId ?? '',
      ...(spec?.uploads && { uploads: spec.uploads }),
    },
  }
}

/**
 * Whether the replacement container should be started: the previous container was either running or
 * about to be started.
 */
function startsAgain(before: Task): boolean {
  const isNew = ['', 'created'].includes(before.status?.container?.state ?? '')
  if (wasFenced(before) || diedWithoutEngine(before)) return true
  return hasProcess(before) || (isNew && (before.engine?.start ?? false))
}
