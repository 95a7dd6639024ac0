// Pure functions that select the tasks whose logs are requested, and the nodes to fetch them from.
import { addTo } from '../../../runtime/collections.ts'
import { NodeState, TaskState, type Node, type Task } from '../../../proto/index.ts'
import { StatusError, hasCode } from '../../../runtime/errors.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { isDesired, keepsLog, observedState, taskName } from '../../../services/task/task.ts'
import { requireUnambiguousName, type StackVisibility } from '../../state/generated-names.ts'
import { storedOwner } from '../../state/owner.ts'
import { resolveTask } from '../../state/resolve-task.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** The IDs of the requested services and tasks. IDs stay valid across updates. */
export interface LogTargets {
  readonly serviceIds: ReadonlySet<string>
  readonly taskIds: ReadonlySet<string>
  /** The stacks whose services and containers are requested, including future ones. */
  readonly stacks: readonly string[]
}

export interface NodePlan {
  readonly nodeId: string
  readonly taskIds: readonly string[]
}

export interface LogPlan {
  /** Reachable nodes with the tasks to request from each. */
  readonly nodes: readonly NodePlan[]
  /** Warnings about logs that are unavailable. */
  readonly warnings: readonly string[]
}

const MAX_TARGETS = 100

/**
 * Resolves services and tasks by ID, name, prefix or "service.slot".
 * @param isResumed if true, skips targets that were removed since the previous subscription
 * @throws StatusError NotFound or InvalidArgument, with the target in the message
 */
export function resolveTargets(
  tx: ReadTx,
  references: readonly string[],
  isResumed = false,
  isVisible?: StackVisibility,
): LogTargets {
  requireTargetCount(references.length, isResumed)
  const serviceIds = new Set<string>()
  const taskIds = new Set<string>()
  for (const reference of references) {
    const [service] = tx.byName('service', reference)
    // Full IDs come first, because authorization replaces each target with its ID.
    if (tx.get('service', reference)) serviceIds.add(reference)
    else if (tx.get('task', reference)) taskIds.add(reference)
    else if (service) {
      requireUnambiguousName(tx, { kind: 'service', object: service }, reference, isVisible)
      serviceIds.add(service.id)
    } else {
      try {
        resolveTaskOrPrefix(tx, reference, serviceIds, taskIds)
      } catch (error) {
        if (!isResumed || !hasCode(error, 'NotFound')) throw error
      }
    }
  }
  return { serviceIds, taskIds, stacks: [] }
}

export function requireTargetCount(count: number, isResumed: boolean): void {
  if ((count > 0 || isResumed) && count <= MAX_TARGETS) return
  throw new StatusError(
    'InvalidArgument',
    `logs: specify between 1 and ${MAX_TARGETS} services or tasks (got ${count})`,
  )
}

export function notFound(reference: string): StatusError {
  return new StatusError(
    'NotFound',
    `service or task ${reference} not found; list services with "skein service ls" and their tasks with "skein service ps SERVICE"`,
  )
}

/** Lists the services and standalone containers that belong to the stacks. */
export function workloadsOf(
  tx: ReadTx,
  stacks: readonly string[],
): readonly { readonly kind: 'service' | 'container'; readonly id: string }[] {
  if (stacks.length === 0) return []
  const wanted = new Set(stacks.map(stack => stack.toLowerCase()))
  return (['service', 'container'] as const).flatMap(kind =>
    tx
      .list(kind)
      .filter(workload => wanted.has(storedOwner(workload).toLowerCase()))
      .map(({ id }) => ({ kind, id })),
  )
}

/** Resolves a task reference, or an ID prefix of a task or service. */
function resolveTaskOrPrefix(
  tx: ReadTx,
  reference: string,
  serviceIds: Set<string>,
  taskIds: Set<string>,
): void {
  try {
    taskIds.add(resolveTask(tx, reference).id)
  } catch (thrown) {
    if (!hasCode(thrown, 'NotFound')) throw thrown
    try {
      serviceIds.add(tx.resolve('service', reference).id)
    } catch (other) {
      if (!hasCode(other, 'NotFound')) throw other
      throw notFound(reference)
    }
  }
}

/**
 * Finds the requested tasks that have, or will have, log lines, and groups them by node.
 * @param withStarting whether to include tasks that are not running yet
 */
export function planLogs(
  tx: ReadTx,
  targets: LogTargets,
  follow: boolean,
  withStarting = follow,
): LogPlan {
  const perNode = new Map<string, string[]>()
  const warnings: string[] = []
  for (const task of tasksOf(tx, targets)) {
    const state = observedState(task)
    if (task.nodeId === '') {
      if (!follow && isDesired(task)) {
        warnings.push(`${taskName(task)}: not assigned to a node yet`)
      }
      continue
    }
    if (state < TaskState.RUNNING && !withStarting) continue
    const node = tx.get('node', task.nodeId)
    const reason = unreachableReason(node)
    if (reason !== undefined) {
      const name = nodeName(node ?? { id: task.nodeId })
      warnings.push(`${taskName(task)}: logs are unavailable because node ${name} ${reason}`)
      continue
    }
    addTo(perNode, task.nodeId, task.id)
  }
  return {
    nodes: [...perNode].map(([nodeId, taskIds]) => ({ nodeId, taskIds })),
    warnings: [...new Set(warnings)],
  }
}

export function tasksOf(tx: ReadTx, { serviceIds, taskIds, stacks }: LogTargets): readonly Task[] {
  const ofStacks = workloadsOf(tx, stacks)
    .flatMap(({ kind, id }) =>
      kind === 'service'
        ? tx.tasksOfService(id)
        : (tx.get('task', tx.get('container', id)?.taskId ?? '') ?? []),
    )
    .filter(keepsLog)
  const ofServices = [...serviceIds].flatMap(id => tx.tasksOfService(id))
  const single = [...taskIds].flatMap(id => tx.get('task', id) ?? [])
  return [...new Map([...ofServices, ...ofStacks, ...single].map(task => [task.id, task])).values()]
}

/** Returns why a node is unreachable, or undefined if it is reachable. */
function unreachableReason(node: Node | undefined): string | undefined {
  if (!node) return 'was removed'
  if (node.status?.state === NodeState.DOWN) return 'is down'
  return node.status?.state === NodeState.DISCONNECTED ? 'is disconnected' : undefined
}
