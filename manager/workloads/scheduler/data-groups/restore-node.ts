// Chooses the node on which to restore volumes after the node that held their data is lost.
import type { Task, Volume } from '../../../../proto/index.ts'
import { RESTORE_IN_PLACE_FORMAT } from '../../../../proto/log-format.ts'
import { isDesired, taskName } from '../../../../services/model/task.ts'
import { addResources, fits, NO_RESOURCES } from '../../../../services/resource/resource.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { mountedVolumes } from '../../../data/volumes/mounted.ts'
import { ClusterView } from '../cluster-view.ts'
import { relocationObstacle } from '../../../data/volumes/directories/limits.ts'
import { capacityFilters } from '../filters/capacity-filters.ts'
import { nodeFilters } from '../filters/node-filters.ts'
import { boundPorts } from '../host-ports.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { demandTimes } from './best-node.ts'
import { memberOf } from './member.ts'

export interface RestoreNode {
  /** The ID of the chosen node, or an empty string if no node is suitable. */
  readonly nodeId: string
  /** The reason why no node is suitable, or an empty string if a node was chosen. */
  readonly problem: string
}

interface Mounter {
  readonly task: Task
  readonly count: number
}

/**
 * Chooses a ready node that can run every task that mounts the volumes. Nodes that already hold the
 * tasks' other volumes rank first, then the `preferred` nodes, then nodes with fewer tasks.
 * @param options.among IDs of the candidate nodes; defaults to all nodes
 */
export function chooseRestoreNode(
  tx: ReadTx,
  volumes: readonly Volume[],
  options: { readonly among?: readonly string[]; readonly preferred?: readonly string[] } = {},
): RestoreNode {
  const view = ClusterView.of(tx)
  const mounters = mountersOf(tx, volumes)
  const ready = [...view.nodes.values()].filter(
    ({ isReady, node }) => isReady && (options.among?.includes(node.id) ?? true),
  )
  const problems = ready.map(
    info =>
      volumes.map(volume => relocationObstacle(tx, volume, info.node)).find(Boolean) ??
      problemOn(info, mounters, view),
  )
  const otherHomes = mounters
    .flatMap(({ task }) => mountedVolumes(task))
    .flatMap(({ name }) => tx.byName('volume', name))
    .filter(({ id }) => !volumes.some(volume => volume.id === id))
    .flatMap(({ copies, move }) =>
      move ? [move.toNodeId] : copies.filter(copy => !copy.unclaimed).map(copy => copy.nodeId),
    )
  const rank = ({ node: { id } }: SchedulerNodeInfo): number =>
    otherHomes.includes(id) ? 0 : options.preferred?.includes(id) ? 1 : 2
  const load = ({ node }: SchedulerNodeInfo): number =>
    tx.tasksOnNode(node.id).filter(isDesired).length
  const [best] = ready
    .filter((_, at) => problems[at] === '')
    .toSorted((a, b) => rank(a) - rank(b) || load(a) - load(b))
  if (best) return { nodeId: best.node.id, problem: '' }
  return {
    nodeId: '',
    problem: [...new Set(problems)].slice(0, 3).join('; ') || 'no node is available',
  }
}

/**
 * Returns a synthetic task for each service that mounts one of the volumes, and the actual task of
 * each standalone container that mounts one.
 */
function mountersOf(tx: ReadTx, volumes: readonly Volume[]): readonly Mounter[] {
  const names = new Set(volumes.map(volume => nameOf('volume', volume)))
  const mounts = (task: Task): boolean => mountedVolumes(task).some(({ name }) => names.has(name))
  const services = tx.list('service').flatMap(service => {
    const member = memberOf(service)
    if (!member) return []
    const { model, replicas, isJob } = member
    const tasks = tx.tasksOfService(service.id).filter(task => isDesired(task) && mounts(task))
    const slots = new Set(tasks.map(({ slot }) => slot)).size
    if (slots === 0 && !mounts(model)) return []
    return [{ task: model, count: isJob ? 0 : slots || Math.min(replicas, 1) }]
  })
  const containers = tx
    .list('container')
    .flatMap(({ taskId }) => tx.get('task', taskId) ?? [])
    .filter(mounts)
  return [...services, ...containers.map(task => ({ task, count: 1 }))]
}

function problemOn(
  info: SchedulerNodeInfo,
  mounters: readonly Mounter[],
  view: ClusterView,
): string {
  const { hostname, node } = info
  if ((node.description?.logFormat ?? 0) < RESTORE_IN_PLACE_FORMAT)
    return `${hostname} is running an older version of Skein`
  for (const { task, count } of mounters) {
    const paths = capacityFilters(task, view).filter(({ name }) => name === 'host-path')
    const reason = [...nodeFilters(task), ...paths].map(filter => filter.check(info)).find(Boolean)
    if (reason !== undefined) return `${taskName(task)} cannot run on ${hostname}: ${reason}`
    if (count > 0 && boundPorts(task).some(port => info.holdersOfPort(port)))
      return `a host port required by ${taskName(task)} is already in use on ${hostname}`
  }
  const demand = mounters.reduce(
    (sum, { task, count }) => addResources(sum, demandTimes(task, count)),
    NO_RESOURCES,
  )
  return fits(demand, info.available)
    ? ''
    : `${hostname} has insufficient resources for the tasks' reservations`
}
