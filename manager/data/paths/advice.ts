// Describes where services' host paths are located, for deploy plans and warnings.
import { make } from '../../../proto/codec.ts'
import { type ServiceSpec, type Task, v1 } from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { pathsOfService } from '../../../services/data/selections.ts'
import { type BoundPath, isSystemPath } from '../../../services/data/host-path.ts'
import { isGlobal } from '../../../services/service/service.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { PathIndex } from './path-index.ts'
import { hostnames, pathHome, pathLimits, type HostPathContext } from './placement.ts'
import { isAgentUp } from '../../../services/node/node.ts'

const { MISSING, EMPTY, CONTENT, NETWORK } = v1.PathCopy.State

export function pathContextOf(tx: ReadTx): HostPathContext {
  return { paths: PathIndex.of(tx), node: id => tx.get('node', id) }
}

/** Builds a placeholder for the service's first task, which may not exist yet. */
export function firstTask({ annotations, task }: ServiceSpec): Task {
  const { name: serviceName = '', labels: serviceLabels = {} } = annotations ?? {}
  return {
    ...make(v1.Task, { serviceId: serviceName, serviceName, serviceLabels, slot: 1 }),
    spec: task,
  }
}

/**
 * Describes where a path is located for the given services, for example `on h2 (to be created)`.
 */
export function describePath(
  path: string,
  users: readonly ServiceSpec[],
  context: HostPathContext,
): string {
  const copies = context.paths.copies(path)
  const locations = users.map(spec => {
    const bound = pathsOfService(spec).find(each => each.path === path)
    if (!bound || isGlobal(spec)) return "on each task's node"
    const home = pathHome(firstTask(spec), bound, context)
    if (home.is === 'open') return 'on the node where its first task starts'
    if (home.is !== 'there') return 'on no eligible node'
    const states = copies
      .filter(({ nodeId }) => home.nodeIds.includes(nodeId))
      .map(({ state }) => state)
    const [, note = ''] = NOTES.find(([state]) => states.every(each => each === state)) ?? []
    return `on ${hostnames(home.nodeIds, context)}${note}`
  })
  return [...new Set(locations)].join('; ')
}

const NOTES = [
  [MISSING, ' (to be created)'],
  [EMPTY, ' (empty)'],
  [NETWORK, ' (shared)'],
] as const

/**
 * Explains why the service's tasks are waiting for a host path, and warns if existing data might go
 * unused.
 */
export function pathAdvice(tx: ReadTx, spec: ServiceSpec): readonly string[] {
  const paths = pathsOfService(spec).filter(({ path }) => !isSystemPath(path))
  if (paths.length === 0 || isGlobal(spec)) return []
  const context = pathContextOf(tx)
  const open = paths.find(({ path }) => context.paths.surveyedAtMs(path) === 0)
  if (open) return [`some nodes have not yet reported whether they have path ${open.path}`]
  const task = firstTask(spec)
  const waits = pathLimits(task, context).filter(({ nodeIds }) => nodeIds.length === 0)
  if (waits.length > 0) return waits.map(({ reason }) => `tasks are pending: ${reason}`)
  const down = tx.list('node').filter(node => !isAgentUp(node))
  const downIds = down.map(({ id }) => id)
  return paths.flatMap(
    bound => ambiguity(spec, bound, context) ?? creation(spec, bound, downIds, context) ?? [],
  )
}

function ambiguity(
  spec: ServiceSpec,
  { path, writes }: BoundPath,
  context: HostPathContext,
): string | undefined {
  const copies = context.paths.copies(path)
  const filled = copies.filter(({ state }) => state === CONTENT)
  const isChosen = hasOneNode(spec) || copies.some(({ projectPaths }) => projectPaths.length > 0)
  const isAllUsed = filled.every(({ users }) => users.length > 0)
  if (!writes || filled.length < 2 || isChosen || isAllUsed) return undefined
  const nodeIds = filled.map(({ nodeId }) => nodeId)
  return `path ${path} has content on ${hostnames(nodeIds, context)}, and each task will keep using the copy on the node where it starts; to choose one copy, add a constraint such as node.hostname==NAME`
}

/** @param downIds the nodes that could not be queried */
function creation(
  spec: ServiceSpec,
  { path }: BoundPath,
  downIds: readonly string[],
  context: HostPathContext,
): string | undefined {
  if (context.paths.copies(path).some(({ state }) => state !== MISSING)) return undefined
  if (downIds.length > 0)
    return `path ${path} will be created because no available node has it; ${hostnames(downIds, context)} could not be checked`
  // A stack's deploy plan already shows where the path will be created.
  if (STACK_LABEL in (spec.annotations?.labels ?? {})) return undefined
  return `no node has path ${path}; it will be created on the node where the first task starts`
}

/** Whether a constraint pins the service to a specific node. */
function hasOneNode({ task }: ServiceSpec): boolean {
  return (task?.placement?.constraints ?? []).some(text =>
    /^\s*node\.(?:id|hostname)\s*==/i.test(text),
  )
}
