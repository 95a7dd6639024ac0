// Groups problems into conditions, which are what an alert reports, and finds their causes.
import {
  type AlertItem,
  type GitLink,
  GitState,
  type Node,
  NodeState,
  type Problem,
  type RouteStatus,
} from '../../proto/index.ts'
import { isAgentUp } from '../../services/node/node.ts'
import { sharedCause } from '../../services/status/causes.ts'
import type { ProblemCode } from '../../services/status/problem.ts'
import { NOT_RUNNING } from '../../services/status/causes.ts'
import type { ReadTx } from '../state/store/types.ts'

/** The related problems of one object. */
export interface Condition {
  readonly key: string
  /** The most specific problem, with the highest severity of them all. */
  readonly item: AlertItem
  /** The stack, or the name of an object that is in none. Empty for nodes and the cluster. */
  readonly owner: string
  /** The condition of the failed node that explains this one. */
  readonly cause?: Condition | undefined
}

/** The codes that replace each other in one incident share a topic. Any other is its own topic. */
const TOPICS: Readonly<Record<string, readonly ProblemCode[]>> = {
  lost: ['node-down', 'node-unresponsive', 'manager-unreachable'],
  unable: ['node-unable', 'node-disk-pressure'],
  backup: ['backup-failed', 'backup-overdue'],
  certificate: ['certificate-invalid', 'certificate-expiring'],
  health: [...NOT_RUNNING, 'route-failing'],
}

const codes = (...list: readonly ProblemCode[]): ReadonlySet<string> => new Set(list)
const NODE_FAILURES = codes('node-down', 'node-unresponsive', 'node-unable')
const TASK_SHORTAGES = codes('replicas-missing', 'tasks-pending', 'route-failing')
const TASK_FAILURES = codes('crash-loop', 'unhealthy', 'tasks-starting', 'route-failing')
const VOLUME_FAILURES = codes('failover-blocked', 'backup-failed', 'backup-overdue')
/** Problems whose cause has already been sent as a completed change. */
const ANNOUNCED = codes('git-rolled-back', 'update-rolled-back')
/** Lost redundancy, which is normal for a while after a node has failed or was drained. */
export const ADVISORIES = codes(
  'replicas-on-one-node',
  'content-copies-missing',
  'backup-unprotected',
)

/** A workload's problem that starts later than this after a node failed is a separate incident. */
const CAUSE_WINDOW_MS = 120_000
const TEXT_CHARACTERS_MAX = 500
export const AFFECTED_MAX = 100

export function conditionsOf(
  problems: readonly Problem[],
  routes: readonly RouteStatus[],
): readonly Condition[] {
  const routesById = new Map(routes.map(route => [route.id, route]))
  const routeOf = ({ kind, id }: Problem): RouteStatus | undefined =>
    kind === 'route' ? routesById.get(id) : undefined
  const unannounced = problems.filter(({ code }) => !ANNOUNCED.has(code))
  const alike = Map.groupBy(
    problems.filter(({ code }) => ADVISORIES.has(code)),
    sharedCause,
  )
  const groups = Map.groupBy(unannounced, problem => {
    const { code, kind, id } = alike.get(sharedCause(problem))?.[0] ?? problem
    const topic = Object.keys(TOPICS).find(name => TOPICS[name]?.some(each => each === code))
    const route = routeOf(problem)
    return `${route?.ownerKind ?? kind}/${route?.ownerId ?? id}/${topic ?? code}`
  })
  return [...groups].flatMap(([key, group]) => {
    const first = group.find(({ kind }) => kind !== 'route') ?? group[0]
    if (!first) return []
    const others = group.filter(({ id }) => id !== first.id)
    const isOwned = ['service', 'container', 'volume', 'network'].includes(first.kind)
    const owner = first.stack || (isOwned ? first.name : (routeOf(first)?.ownerName ?? ''))
    return { key, owner, item: withAffected(itemOf(first), others) }
  })
}

export function itemOf({ output: _output, fields: _fields, ...problem }: Problem): AlertItem {
  const [message, remedy] = [shortened(problem.message), shortened(problem.remedy)]
  return { ...problem, state: 'firing', message, remedy, affected: [] }
}

function shortened(text: string): string {
  return text.length > TEXT_CHARACTERS_MAX ? `${text.slice(0, TEXT_CHARACTERS_MAX)}…` : text
}

/** Adds the names of other problems to an item, and raises its severity to theirs. */
export function withAffected(
  item: AlertItem,
  others: readonly Pick<AlertItem, 'name' | 'severity'>[],
): AlertItem {
  const names = new Set([...item.affected, ...others.map(({ name }) => name)])
  const severity = others.some(isCritical) ? 'critical' : item.severity
  return { ...item, severity, affected: [...names].slice(0, AFFECTED_MAX) }
}

export function isCritical({ severity }: Pick<AlertItem, 'severity'>): boolean {
  return severity === 'critical'
}

/** @param startOf returns when a condition was first seen */
export function withCauses(
  tx: ReadTx,
  conditions: readonly Condition[],
  startOf: (key: string) => number,
): readonly Condition[] {
  const failures = conditions.filter(({ item }) => NODE_FAILURES.has(item.code))
  if (failures.length === 0) return conditions
  const byNode = new Map(failures.map(each => [each.item.id, each]))
  const isTimely = ({ key }: Condition, cause: Condition): boolean =>
    Math.abs(startOf(key) - startOf(cause.key)) <= CAUSE_WINDOW_MS
  const directCause = (condition: Condition): Condition | undefined => {
    const { code, id } = condition.item
    if (ADVISORIES.has(code)) return failures[0]
    if (VOLUME_FAILURES.has(code))
      return tx.get('volume', id)?.copies.flatMap(({ nodeId }) => byNode.get(nodeId) ?? [])[0]
    if (!TASK_SHORTAGES.has(code)) return undefined
    const causes = nodesOfWorkload(tx, condition).flatMap(nodeId => byNode.get(nodeId) ?? [])
    return causes.find(cause => isTimely(condition, cause))
  }
  const direct = conditions.map(each => ({ ...each, cause: directCause(each) }))
  // A service that crashes when another service of its stack is lost probably depends on it.
  const byOwner = new Map(
    direct
      .filter(({ item, cause }) => cause && TASK_SHORTAGES.has(item.code))
      .map(({ owner, cause }) => [owner, cause]),
  )
  return direct.map(each => {
    const cause = TASK_FAILURES.has(each.item.code) ? byOwner.get(each.owner) : undefined
    return !each.cause && cause && isTimely(each, cause) ? { ...each, cause } : each
  })
}

function nodesOfWorkload(tx: ReadTx, { key }: Condition): readonly string[] {
  const [, id = ''] = key.split('/')
  const task = tx.get('task', tx.get('container', id)?.taskId ?? '')
  return (task ? [task] : tx.tasksOfService(id)).map(({ nodeId }) => nodeId)
}

/**
 * Whether a condition that is not listed may still exist, because its node is not reporting or its
 * link has not deployed a commit since.
 */
export function isUnknown(tx: ReadTx, key: string): boolean {
  const [kind, id = '', topic] = key.split('/')
  if (topic === 'lost') return tx.get('node', id)?.status?.state === NodeState.UNKNOWN
  if (topic === 'git-deploy-failed') return awaitsGoodCommit(tx.get('link', id))
  if (kind === 'node') return isSilent(tx.get('node', id))
  const task = tx.get('task', tx.get('container', id)?.taskId ?? '')
  return isSilent(tx.get('node', task?.nodeId ?? ''))
}

function awaitsGoodCommit(link: GitLink | undefined): boolean {
  return link?.paused === '' && link.attempt?.state !== GitState.GIT_SUCCEEDED
}

function isSilent(node: Node | undefined): boolean {
  return node !== undefined && !isAgentUp(node)
}
