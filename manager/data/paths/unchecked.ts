// A node that is down cannot report its host paths, so a new directory could stand in for its data.
import { type Node, NodeState, type Service, type Task, v1 } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { namesText } from '../../../services/format/counted.ts'
import {
  type BoundPath,
  boundPaths,
  isVolatile,
  isWithin,
  normalPath,
} from '../../../services/model/host-path.ts'
import { isAgentUp } from '../../../services/model/node.ts'
import { nameOf, nodeName } from '../../../services/model/object-names.ts'
import { isGlobal } from '../../../services/model/service.ts'
import { nodeMatches, satisfies } from '../../../services/model/task-constraints.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type DataMount, dataMounts } from '../mount-changes.ts'
import { createdAtMs } from '../../../services/model/task.ts'
import type { PathSurvey } from './surveyed.ts'
import { isPerNode, pathsOfTask } from './task-paths.ts'

/**
 * Call this after the nodes have been queried for the paths, and the services have been written.
 * @param changed each service's earlier version, by ID
 * @throws StatusError FailedPrecondition if a directory would be created that such a node may have
 */
export function checkNewPaths(tx: ReadTx, changed: ReadonlyMap<string, Service | undefined>): void {
  for (const [id, before] of changed) {
    const service = tx.get('service', id)
    if (!service?.spec || isGlobal(service.spec)) continue
    const known = dataMounts(before?.spec ?? null).map(({ location }) => location)
    const created = dataMounts(service.spec).find(
      each => !known.includes(each.location) && isCreated(tx, each),
    )
    if (!created) continue
    const eligible = tx.list('node').filter(node => nodeMatches(service, node))
    requireChecked(`service ${nameOf(service)}`, created.location, eligible)
  }
}

/** Like checkNewPaths(). As on one engine, a client on a node gets a new directory on that node. */
export function checkNewContainerPaths(tx: ReadTx, task: Task): void {
  const created = pathsOfTask(task).find(bound => isNewPath(tx, bound))
  if (!created || isOnClientNode(tx, task)) return
  requireChecked(`container ${task.serviceName}`, created.path, eligibleNodes(tx, task))
}

/** Whether the task would create a path before a node that was up has responded. */
export function awaitsResponse(tx: ReadTx, task: Task, path: string, survey: PathSurvey): boolean {
  const bound = pathsOfTask(task).find(each => each.path === path)
  if (!bound || !isNewPath(tx, bound) || isPerNode(task) || isOnClientNode(tx, task)) return false
  const mounts = task.spec?.container?.mounts ?? []
  if (mounts.some(each => each.bindCreateSource && normalPath(each.source) === path)) return false
  const eligible = eligibleNodes(tx, task)
  const wasUp = (node: Node): boolean =>
    isAgentUp(node) || (node.status?.sinceMs ?? 0) > createdAtMs(task)
  return eligible.length > 1 && eligible.some(node => wasUp(node) && !survey.states.has(node.id))
}

function isOnClientNode(tx: ReadTx, task: Task): boolean {
  return eligibleNodes(tx, task).some(({ id }) => id === task.engine?.clientNodeId)
}

function eligibleNodes(tx: ReadTx, { spec }: Task): readonly Node[] {
  return tx.list('node').filter(node => satisfies(spec?.placement?.constraints ?? [], node))
}

function requireChecked(what: string, path: string, eligible: readonly Node[]): void {
  // The scheduler waits for nodes that are reconnecting after an election.
  const down = eligible.filter(
    node => !isAgentUp(node) && (node.status?.state ?? NodeState.UNKNOWN) !== NodeState.UNKNOWN,
  )
  if (down.length === 0 || eligible.length === 1) return
  throw objectError(
    'FailedPrecondition',
    what,
    `no available node has path ${path}, and ${namesText(down.map(nodeName))} could not be checked; retry when all nodes are up or, to start empty, create the directory on the node where it should run`,
  )
}

function isCreated(tx: ReadTx, { mount }: DataMount): boolean {
  return !mount.bindCreateSource && boundPaths([mount]).some(bound => isNewPath(tx, bound))
}

function isNewPath(tx: ReadTx, { path, writes, mayCreate, isOptional }: BoundPath): boolean {
  if (!writes || !mayCreate || isOptional || isVolatile(path)) return false
  if (tx.get('path', path)?.copies.some(({ state }) => state !== v1.PathCopy.State.MISSING))
    return false
  // A relative path belongs to the node from which it is deployed.
  return !tx
    .list('path')
    .some(
      ({ id, copies }) => isWithin(path, id) && copies.some(copy => copy.projectPaths.length > 0),
    )
}
