// Finds services that the loss of one node would stop, although their replicas could be spread.
import { MountType, type Node, type Service } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { acceptsTasks } from '../node/node.ts'
import { displayName, nodeName } from '../kinds/object-names.ts'
import { platformCheck } from '../image/platform.ts'
import { immovableReason, isSpread } from '../service/rebalance.ts'
import { nodeMatches } from '../task/constraints.ts'
import { isMoving } from '../task/shutdown.ts'
import { isRunnable, isServing } from '../task/task.ts'
import type { Finding, StatusState } from './problem.ts'
import type { NodesById } from './replicas.ts'

/** A constraint that selects a single node. */
const PINNED = /^\s*node\.(id|hostname)\s*==/

export function spreadCheck(
  state: StatusState,
  nodes: NodesById,
): (service: Service) => Finding | undefined {
  const open = [...nodes.values()].filter(
    node => acceptsTasks(node) && !node.description?.diskPressure && !node.status?.unstable,
  )
  // Services with the same constraints share one pass over the nodes.
  const matching = new Map<string, readonly Node[]>()
  const nodesFor = (service: Service): readonly Node[] => {
    const constraints = service.spec?.task?.placement?.constraints ?? []
    if (constraints.some(text => PINNED.test(text))) return []
    const key = constraints.join('\n')
    return matching.getOrInsertComputed(key, () => open.filter(node => nodeMatches(service, node)))
  }
  return service => {
    const tasks = state.tasksOfService(service.id).filter(isRunnable)
    const node = nodes.get(tasks[0]?.nodeId ?? '')
    if (!node || tasks.length < 2 || !isMovable(service)) return undefined
    if (!tasks.every(task => task.nodeId === node.id && isServing(task) && !isMoving(task)))
      return undefined
    if (new Set(tasks.map(({ slot }) => slot)).size < 2) return undefined
    const supports = platformCheck(service.spec?.task)
    if (!nodesFor(service).some(other => other !== node && supports(other))) return undefined
    return {
      code: 'replicas-on-one-node',
      message: `has all of its ${tasks.length} replicas on ${nodeName(node)}`,
      remedy: `skein rebalance ${shellQuote(displayName(service))}`,
      running: tasks.length,
      nodes: [nodeName(node)],
    }
  }
}

/** Even a volume or host path that is only read may tie the tasks to its node. */
function isMovable(service: Service): boolean {
  const mounts = service.spec?.task?.container?.mounts ?? []
  const hasData = mounts.some(({ type, source }) => source !== '' && type !== MountType.TMPFS)
  return !hasData && isSpread(service) && immovableReason(service) === ''
}
