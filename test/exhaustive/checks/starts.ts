// Checks each starting process against the processes that really exist.
import type { Task } from '../../../proto/index.ts'
import { type ModelContainer, hasProcess } from '../agent.ts'
import type { SmallCluster } from '../cluster.ts'
import type { ServiceShape } from '../shapes.ts'
import { type ReportViolation, cpusOf, isApp, isWanted, labelOf, slotOf } from './facts.ts'

const NODE_CPUS = 4

export function startCheck(
  cluster: SmallCluster,
  shape: ServiceShape,
  report: ReportViolation,
): (container: ModelContainer) => void {
  const data = new Map<string, { nodeId: string; volume: string | undefined }>()
  const isGivenUp = (id: string): boolean | undefined =>
    (cluster.agent(id)?.isLost && !shape.keepsVolumes) ||
    Boolean(cluster.node(id).dispensable?.slots.length)
  return ({ task, volume, fault }) => {
    const running = cluster.processes().map(each => each.task)
    const local = running.filter(({ nodeId }) => nodeId === task.nodeId)
    const forbid = (check: string, other: Task | undefined): void => {
      if (other) report(check, `${labelOf(task)} starts while ${labelOf(other)} is running`)
    }
    const cpus = [task, ...local].reduce((sum, { spec }) => sum + cpusOf(spec), 0)
    if (cpus > NODE_CPUS) report('overcommit', `${labelOf(task)} brings its node to ${cpus} CPUs`)
    forbid(
      'address-clash',
      running.find(other => addressOf(other) === addressOf(task)),
    )
    if (!isApp(task.serviceName)) return

    const replicas = local.filter(({ serviceId }) => serviceId === task.serviceId)
    if (shape.hostPort) forbid('port-clash', replicas[0])
    // As in Swarm, a task that was told to stop does not count towards the limit.
    if (shape.maxPerNode) forbid('per-node-limit', replicas.filter(isWanted)[shape.maxPerNode - 1])
    // Tasks with different anonymous volumes share nothing.
    // Several replicas on one volume declare several writers.
    const isSoleWriter = shape.isUnfenced && cluster.tasks('app').every(({ slot }) => slot === 1)
    const writers = isSoleWriter ? cluster.containers().filter(hasProcess) : cluster.processes()
    const rivals = writers.flatMap(each => (each.volume === volume ? each.task : []))
    if (shape.isExclusive)
      forbid(
        'overlap',
        rivals.find(other => slotOf(other) === slotOf(task)),
      )
    if (shape.sharesData)
      forbid(
        'overlap',
        rivals.find(other => slotOf(other) === slotOf(task) && other.nodeId !== task.nodeId),
      )
    if (!shape.hasLocalData) return

    const known = data.get(slotOf(task))
    const isThere =
      known?.nodeId === task.nodeId ||
      cluster.copies.has(`${volume ?? shape.mounts?.[0]?.source} ${task.nodeId}`)
    const isEmpty = known && (!isThere || known.volume !== volume)
    const name = known?.volume ?? shape.mounts?.[0]?.source
    const homes = cluster.nodeIds.filter(
      id => id === known?.nodeId || cluster.copies.has(`${name} ${id}`),
    )
    if (isEmpty && !(shape.movesData && homes.some(isGivenUp)))
      report('data-left', `${labelOf(task)} starts without the data on ${known.nodeId}`)
    // A new volume has no data until its task has served.
    if (isEmpty && fault === 'never-healthy') return
    data.set(slotOf(task), { nodeId: task.nodeId, volume })
  }
}

const addressOf = (task: Task): string => String(task.networks[0]?.address)
