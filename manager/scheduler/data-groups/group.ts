// A data group is a set of services connected by shared volumes and host paths, limited to services
// whose hard requirements a single node can satisfy.
// @see docs/design/scheduler.md#data-groups
import type { Task } from '../../../proto/index.ts'
import type { ClusterView } from '../cluster-view.ts'
import { capacityFilters } from '../filters/capacity-filters.ts'
import { type Filter, passesAll } from '../filters/filter.ts'
import { nodeFilters } from '../filters/node-filters.ts'
import { boundPorts } from '../../../services/net/host-ports.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import type { DataLink } from './links.ts'
import { byName, type DataGroupMember } from './member.ts'
import { boundNodes } from '../filters/bound-nodes.ts'

/** The capacity filters that depend on the location of data rather than on free capacity. */
const DATA_FILTERS: ReadonlySet<string> = new Set(['volume', 'host-path'])

export interface DataGroup {
  /** The data group's members, beginning with the member at which the traversal started. */
  readonly members: readonly DataGroupMember[]
  /**
   * The nodes that satisfy the hard requirements of every member of the data group, including nodes
   * that are not ready.
   */
  readonly nodes: readonly SchedulerNodeInfo[]
  /**
   * The last data group member whose requirements narrowed `nodes`, or undefined if only the first
   * member restricts the set.
   */
  readonly limitedBy: DataGroupMember | undefined
}

/**
 * Collects a member's data group breadth-first, visiting each link once. A member that would
 * exclude all remaining nodes is omitted, along with any members reachable only through it. Volumes
 * are followed before host paths, because a path can be a separate directory on each node, whereas
 * a volume cannot.
 * @param task the task being placed, which belongs to the member `first`
 */
export function groupOf(first: DataGroupMember, task: Task, view: ClusterView): DataGroup {
  const all = [...view.nodes.values()]
  let nodes = filterNodes(all, hardFilters(task, view))
  let limitedBy: DataGroupMember | undefined
  const members = [first]
  const ports = new Set(boundPorts(task))
  const frontier = new Frontier(first, view)
  for (let next = frontier.next(); next && nodes.length > 0; next = frontier.next()) {
    const own = boundPorts(next.model)
    if (own.some(port => ports.has(port))) continue
    const allows = allowedNodes(next, view)
    let common: readonly SchedulerNodeInfo[] = nodes.filter(allows)
    if (common.length > 0) {
      members.push(next)
      for (const port of own) ports.add(port)
    } else if (all.some(allows)) continue
    // A data group member that cannot run on any node yet, for example because a host path is
    // missing, still links the other members together.
    else common = filterNodes(nodes, propertyFilters(next.model, view))
    if (common.length > 0 && common.length < nodes.length) [nodes, limitedBy] = [common, next]
    frontier.expand(next)
  }
  return { members, nodes, limitedBy }
}

/** Returns the filters whose result does not depend on a node's state or free capacity. */
export function hardFilters(task: Task, view: ClusterView): readonly Filter[] {
  return [
    ...propertyFilters(task, view),
    ...capacityFilters(task, view).filter(({ name }) => DATA_FILTERS.has(name)),
  ]
}

function propertyFilters(task: Task, view: ClusterView): readonly Filter[] {
  return nodeFilters(task, boundNodes(task, view)).filter(({ name }) => name !== 'ready')
}

export function filterNodes(
  nodes: readonly SchedulerNodeInfo[],
  filters: readonly Filter[],
): readonly SchedulerNodeInfo[] {
  return nodes.filter(info => passesAll(filters, info))
}

/**
 * Returns a predicate that matches the nodes that satisfy a data group member's requirements. If
 * the member is already running on some of those nodes, only those nodes match.
 */
function allowedNodes(
  { name, model }: DataGroupMember,
  view: ClusterView,
): (info: SchedulerNodeInfo) => boolean {
  const filters = hardFilters(model, view)
  const used = view
    .tasksOf(name)
    .flatMap(({ id }) => view.nodes.get(view.nodeOf(id)?.id ?? '') ?? [])
  const current = new Set(filterNodes(used, filters).filter(({ isReady }) => isReady))
  if (current.size > 0) return info => current.has(info)
  return info => passesAll(filters, info)
}

/** The data group members that have been discovered during the traversal but not visited yet. */
class Frontier {
  readonly #view: ClusterView
  readonly #seenMembers = new Set<string>()
  readonly #seenPaths = new Set<string>()
  readonly #seenLinks = new Set<DataLink>()
  readonly #strong = new Queue()
  readonly #weak = new Queue()

  constructor(first: DataGroupMember, view: ClusterView) {
    this.#view = view
    this.#seenMembers.add(first.id)
    this.expand(first)
  }

  next(): DataGroupMember | undefined {
    for (;;) {
      const member = this.#strong.shift() ?? this.#weak.shift()
      if (!member) return undefined
      if (this.#seenMembers.has(member.id)) continue
      this.#seenMembers.add(member.id)
      return member
    }
  }

  expand(member: DataGroupMember): void {
    const { links } = this.#view
    this.#strong.push(this.#membersOf(links.strongLinks(member)))
    for (const bound of member.paths) {
      const key = `${bound.writes} ${bound.path}`
      if (this.#seenPaths.has(key)) continue
      this.#seenPaths.add(key)
      this.#weak.push(this.#membersOf(links.pathLinks(bound)))
    }
  }

  /**
   * Returns the data group members of the given links, sorted by name so that the result does not
   * depend on the order in which services were created.
   */
  #membersOf(links: readonly DataLink[]): readonly DataGroupMember[] {
    const fresh = links.filter(link => !this.#seenLinks.has(link))
    for (const link of fresh) this.#seenLinks.add(link)
    return fresh.flatMap(link => [...link]).sort(byName)
  }
}

class Queue {
  readonly #members: DataGroupMember[] = []
  #at = 0

  push(members: readonly DataGroupMember[]): void {
    for (const member of members) this.#members.push(member)
  }

  shift(): DataGroupMember | undefined {
    return this.#at < this.#members.length ? this.#members[this.#at++] : undefined
  }
}
