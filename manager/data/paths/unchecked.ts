// A node that is down cannot report its host paths, so a new directory could stand in for its data.
// A task that would create one therefore waits until that node has responded.
import { make } from '../../../proto/codec.ts'
import { type Node, NodeState, type Service, type Task, v1 } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { pathsOfTask } from '../../../services/data/selections.ts'
import { namesText } from '../../../services/format/counted.ts'
import {
  type BoundPath,
  boundPaths,
  isVolatile,
  isWithin,
  normalPath,
} from '../../../services/data/host-path.ts'
import { isAgentUp } from '../../../services/node/node.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { isGlobal } from '../../../services/service/service.ts'
import { nodeMatches, satisfies } from '../../../services/task/constraints.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { type DataMount, dataMounts } from '../mount-changes.ts'
import { createdAtMs, isPerNode } from '../../../services/task/task.ts'
import type { PathSurvey } from './surveyed.ts'

/** A service that mounts a new path, which a node that is down may have. */
export interface UncheckedPath {
  readonly service: string
  readonly text: string
}

/**
 * Call this after the nodes have been queried for the paths, and the services have been written.
 * @param changed each service's earlier version, by ID
 * @param force whether the services start with empty directories instead, even if they are waiting
 */
export function awaitDownNodes(
  tx: Tx,
  changed: ReadonlyMap<string, Service | undefined>,
  force = false,
): readonly UncheckedPath[] {
  return [...changed].flatMap(([id, before]) => {
    const service = tx.get('service', id)
    if (!service?.spec || isGlobal(service.spec)) return []
    const known = dataMounts(before?.spec ?? null).map(({ location }) => location)
    const isUnchecked = ({ location }: DataMount): boolean =>
      !known.includes(location) || Boolean(tx.get('path', location)?.uncheckedNodeIds.length)
    const created = dataMounts(service.spec).filter(it => isUnchecked(it) && isCreated(tx, it))
    return created.flatMap(({ location: path }) => {
      const down = downNodes(tx.list('node').filter(node => nodeMatches(service, node)))
      recordUnchecked(tx, path, force ? [] : down)
      if (down.length === 0) return []
      const names = namesText(down.map(nodeName))
      const text = force
        ? `path ${path} starts empty, although ${names} could not be checked for its data`
        : uncheckedReason(path, names, nameOf(service))
      return { service: nameOf(service), text }
    })
  })
}

/** Like awaitDownNodes(). As on one engine, a client on a node gets a new directory on that node. */
export function awaitDownNodesForContainer(tx: Tx, task: Task): void {
  for (const { path } of pathsOfTask(task).filter(bound => isNewPath(tx, bound)))
    if (!isOnClientNode(tx, task)) recordUnchecked(tx, path, downNodes(eligibleNodes(tx, task)))
}

export function uncheckedReason(path: string, nodes: string, service?: string): string {
  const force = service ? `, or run: skein service update --force ${service}` : ''
  return `no available node has path ${path}, and ${nodes} could not be checked; wait until all nodes are up or, to start empty, create the directory on the node where it should run${force}`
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

function downNodes(eligible: readonly Node[]): readonly Node[] {
  if (eligible.length === 1) return []
  // The scheduler waits for nodes that are reconnecting after an election.
  return eligible.filter(
    node => !isAgentUp(node) && (node.status?.state ?? NodeState.UNKNOWN) !== NodeState.UNKNOWN,
  )
}

function recordUnchecked(tx: Tx, path: string, nodes: readonly Node[]): void {
  const uncheckedNodeIds = nodes.map(({ id }) => id)
  const record = tx.get('path', path)
  if (equal(uncheckedNodeIds, record?.uncheckedNodeIds ?? [])) return
  if (record) tx.update('path', { ...record, uncheckedNodeIds })
  else tx.create('path', make(v1.HostPath, { id: path, uncheckedNodeIds }))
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
