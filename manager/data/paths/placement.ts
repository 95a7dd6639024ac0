// Pure functions that combine the locations of a task's host paths to determine the nodes on which
// it may run.
import { NodeState, type PathCopy, type Task, v1 } from '../../../proto/index.ts'
import { pathsOfTask } from '../../../services/data/selections.ts'
import { namesText } from '../../../services/format/counted.ts'
import { nodeStateName } from '../../../services/kinds/enum-names.ts'
import { type BoundPath, isSystemPath } from '../../../services/data/host-path.ts'
import { missingDataAdvice, replaceAdvice } from '../../../services/data/missing-data.ts'
import { acceptsTasks, isLostNode } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { createdAtMs, isPerNode } from '../../../services/task/task.ts'
import { satisfies } from '../../../services/task/constraints.ts'
import { homeOfPath, homeOnNode, ownCopy, type PathConsumer, type PathHome } from './home.ts'
import type { PathIndex } from './path-index.ts'
import { homeOfFile } from './stored-files.ts'
import { serviceOfUser, userOf } from './users.ts'
import { uncheckedReason } from './unchecked.ts'
import { lastWriteMs, nodesOfOtherWriters, type WriterContext } from './writers.ts'

/**
 * Maximum age of a host path check, measured at the task's creation time. Older results are not
 * used to schedule the task.
 */
const SURVEY_AGE_MS = 10_000

export interface HostPathContext extends WriterContext {
  readonly paths: PathIndex
}

/** A restriction on the nodes where a task can run. */
export interface PathLimit {
  readonly path: string
  /** The allowed nodes. Empty if the task cannot run anywhere. */
  readonly nodeIds: readonly string[]
  readonly reason: string
}

/**
 * Returns the restrictions that the task's paths impose. A node must satisfy all of them. An
 * existing but empty directory only restricts the task if that does not conflict with the location
 * of its other data.
 * @param within the nodes that have the task's volumes, or undefined if it has none yet
 */
export function pathLimits(
  task: Task,
  context: HostPathContext,
  within?: readonly string[],
): readonly PathLimit[] {
  const homes = pathsOfTask(task).map(bound => ({ bound, home: pathHome(task, bound, context) }))
  const limits = homes.flatMap(
    ({ bound, home }) =>
      writerLimit(task, bound, context) ??
      uncheckedLimit(task, bound, context) ??
      (awaitsSurvey(task, bound, context)
        ? { path: bound.path, nodeIds: [], reason: surveyReason(bound, context) }
        : (withAdvice(limitOf(bound.path, home, context), task, context) ?? [])),
  )
  const consumer = consumerOf(task, context)
  for (const file of task.engine?.files ?? []) {
    const { path } = file
    const nodeIds = homeOfFile(task, file, context.paths.copies(path), consumer)
    if (nodeIds.length === 0) continue
    const reason = `${describeLocation(`writable file ${path}`, nodeIds, context)} (if no container writes to it, mount it with :ro)`
    limits.push({ path, nodeIds, reason })
  }
  let open = task.nodeId === '' ? within : [task.nodeId]
  for (const { nodeIds } of limits) open = intersectIds(open, nodeIds)
  const narrow = (path: string, preferred: readonly string[], isThere: boolean): void => {
    const nodeIds = intersectIds(open, preferred).filter(id => consumer.allows(id))
    if (nodeIds.length === 0) return
    open = nodeIds
    const what = isThere ? `path ${path}` : `data shared with path ${path}`
    limits.push({ path, nodeIds, reason: describeLocation(what, nodeIds, context) })
  }
  const free = homes.filter(({ bound }) => !isSystemPath(bound.path))
  for (const { bound } of free.filter(({ bound }) => !bound.isOptional))
    narrow(bound.path, context.paths.usedAround(bound.path, task.engine?.clientNodeId), false)
  // A path that no node reports may be on a disk that is not mounted.
  for (const { bound, home } of free) {
    if (home.is !== 'open' || !bound.writes || task.engine) continue
    const marked = context.paths.marks(bound.path).map(({ nodeId }) => nodeId)
    narrow(
      bound.path,
      marked.filter(id => acceptsTasks(context.node(id))),
      true,
    )
  }
  // A slot stays with its own preferred data, even if other nodes have files at the path.
  const hasHome = acceptsTasks(context.node(task.storage?.lastNodeId ?? ''))
  for (const { bound, home } of free)
    if (home.is === 'open' && !(bound.isOptional && hasHome))
      narrow(
        bound.path,
        home.nodeIds.filter(id => acceptsTasks(context.node(id))),
        true,
      )
  return limits
}

function surveyReason({ path, writes }: BoundPath, { paths }: HostPathContext): string {
  const advice = '; to start empty without waiting for all nodes, create the directory on one'
  return `checking which nodes have path ${path}${writes && paths.copies(path).length === 0 ? advice : ''}`
}

/** See unchecked.ts. A node that was removed since then is no longer awaited. */
function uncheckedLimit(
  task: Task,
  { path, writes, mayCreate, isOptional }: BoundPath,
  context: HostPathContext,
): PathLimit | undefined {
  const unchecked = context.paths.uncheckedNodeIds(path)
  if (unchecked.length === 0 || !writes || !mayCreate || isOptional || isPerNode(task))
    return undefined
  const { allows } = consumerOf(task, context)
  const nodeIds = unchecked.filter(allows)
  const exists = context.paths.copies(path).some(({ state }) => state !== v1.PathCopy.State.MISSING)
  if (nodeIds.length === 0 || exists || allows(task.engine?.clientNodeId ?? '')) return undefined
  const service = task.engine ? undefined : task.serviceName
  const reason = uncheckedReason(path, hostnames(nodeIds, context), service)
  return { path, nodeIds: [], reason }
}

/** Replicas that share an empty directory would split its data if they left it one at a time. */
function writerLimit(
  task: Task,
  { path }: BoundPath,
  context: HostPathContext,
): PathLimit | undefined {
  const left = copiesLeftAsEmpty(task, context.paths.copies(path), context)
  const nodeIds = nodesOfOtherWriters(task, left, context)
  if (nodeIds.length === 0) return undefined
  const reason = `other replicas can still write to path ${path} on ${hostnames(nodeIds, context)}; to move the service, scale it to 0 first`
  return { path, nodeIds: [], reason }
}

export function pathHome(task: Task, bound: BoundPath, context: HostPathContext): PathHome {
  const copies = context.paths.copies(bound.path)
  return isPerNode(task)
    ? homeOnNode(copies, bound, task.nodeId)
    : homeOfPath(copies, bound, consumerOf(task, context))
}

/**
 * Whether the stored record of the host path may be so outdated that the task could start without
 * its data.
 */
function awaitsSurvey(task: Task, { path }: BoundPath, context: HostPathContext): boolean {
  // A placeholder task is not in the store, and the caller has already checked its host paths on
  // the nodes.
  if (task.meta === null) return false
  const surveyedAtMs = context.paths.surveyedAtMs(path)
  const left = copiesLeftAsEmpty(task, context.paths.copies(path), context)
  if (isSurveyCurrent(task, surveyedAtMs, left, context)) return false
  if (left.length > 0) return true
  const { allows, user } = consumerOf(task, context)
  const copies = context.paths.copies(path).filter(({ nodeId }) => allows(nodeId))
  const { MISSING, EMPTY } = v1.PathCopy.State
  if (isPerNode(task))
    return !copies.some(({ nodeId, state }) => nodeId === task.nodeId && state !== MISSING)
  return !ownCopy(copies, user) && copies.every(({ state }) => state === MISSING || state === EMPTY)
}

/**
 * Returns the copies that the task's service writes to, that the task's constraints exclude, and
 * that had no data at the last check. The service may have written data since then.
 */
export function copiesLeftAsEmpty(
  task: Task,
  copies: readonly PathCopy[],
  context: Pick<HostPathContext, 'node'>,
): readonly PathCopy[] {
  if (isPerNode(task)) return []
  const { MISSING, EMPTY } = v1.PathCopy.State
  const { allows, user } = consumerOf(task, context)
  return copies.filter(
    ({ nodeId, state, users }) =>
      (state === MISSING || state === EMPTY) &&
      users.some(other => serviceOfUser(other) === serviceOfUser(user)) &&
      !allows(nodeId),
  )
}

/** @param left the result of copiesLeftAsEmpty(), which needs a check that is newer than the task */
export function isSurveyCurrent(
  task: Task,
  surveyedAtMs: number,
  left: readonly PathCopy[],
  context: WriterContext,
): boolean {
  if (surveyedAtMs < lastWriteMs(task, left, context)) return false
  const maxAgeMs = left.length > 0 ? 0 : SURVEY_AGE_MS
  return surveyedAtMs !== 0 && surveyedAtMs >= createdAtMs(task) - maxAgeMs
}

function consumerOf(task: Task, context: Pick<HostPathContext, 'node'>): PathConsumer {
  const { constraints = [], maxReplicasPerNode = 0 } = task.spec?.placement ?? {}
  return {
    user: userOf(task),
    isSpread: maxReplicasPerNode > 0,
    allows: nodeId => {
      const node = context.node(nodeId)
      return node !== undefined && satisfies(constraints, node)
    },
  }
}

/** Adds the remedy for a path that only the task's slot uses, if its node is lost. */
function withAdvice(
  limit: PathLimit | undefined,
  task: Task,
  context: HostPathContext,
): PathLimit | undefined {
  if (!limit || task.slot === 0) return limit
  const own = ownCopy(context.paths.copies(limit.path), userOf(task))
  if (own?.users.length !== 1 || !isLostNode(context.node(own.nodeId))) return limit
  return { ...limit, reason: `${limit.reason}; ${replaceAdvice(userOf(task))}` }
}

function limitOf(path: string, home: PathHome, context: HostPathContext): PathLimit | undefined {
  if (home.is === 'open') return undefined
  if (home.is === 'there')
    return {
      path,
      nodeIds: home.nodeIds,
      reason: describeLocation(`path ${path}`, home.nodeIds, context),
    }
  return { path, nodeIds: [], reason: blockedReason(path, home, context) }
}

function blockedReason(
  path: string,
  home: Exclude<PathHome, { readonly is: 'there' | 'open' }>,
  context: HostPathContext,
): string {
  if (home.is === 'missing')
    return `path ${path} does not exist on any eligible node; create it where the task should run`
  const host = hostnames([home.nodeId], context)
  if (home.is === 'vanished')
    return `path ${path} no longer exists on node ${host}; ${missingDataAdvice(path, host)}`
  if (context.node(home.nodeId) === undefined)
    return `path ${path} is on node ${host}, which was removed; restore the path on another node, or remove and recreate the service to start without its data`
  const empty = home.isOwn ? `rename it on ${host}` : 'create the directory there'
  return `path ${path} is on node ${host}, which the placement constraints exclude; stop its writers and copy it to an eligible node, or ${empty} to start without its data`
}

function describeLocation(
  what: string,
  nodeIds: readonly string[],
  context: HostPathContext,
): string {
  const hosts = hostnames(nodeIds, context)
  if (nodeIds.length > 1) return `${what} is on nodes ${hosts}`
  const node = context.node(nodeIds[0] ?? '')
  if (acceptsTasks(node)) return `${what} is on node ${hosts}`
  const state = node?.status?.state ?? NodeState.UNKNOWN
  const word = state === NodeState.NODE_READY ? 'not available' : nodeStateName(state)
  return `${what} is on node ${hosts}, which is ${word}`
}

/** Formats the first few node names for use in a message. */
export function hostnames(
  nodeIds: readonly string[],
  context: Pick<HostPathContext, 'node'>,
): string {
  return namesText(nodeIds.map(id => nodeName(context.node(id) ?? { id })).toSorted())
}

/** Returns the IDs that are in both lists. An undefined list means all nodes. */
export function intersectIds(
  ids: readonly string[] | undefined,
  others: readonly string[],
): readonly string[] {
  if (ids === undefined) return others
  const known = new Set(ids)
  return others.filter(id => known.has(id))
}
