import { type Node, NodeAvailability, type Service, type Task } from '../../../proto/index.ts'
import { matchesAll } from '../../../services/constraint/match.ts'
import { type Constraint, parseConstraint } from '../../../services/constraint/parse.ts'
import { isServing, isStandalone } from '../../../services/task/task.ts'
import { NO_ROUTES, type RouteTable } from '../../../services/routes/table.ts'
import { routeMoves } from '../../routes/moves.ts'
import { buildRouteTable } from '../../routes/table.ts'
import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import { claimedRoutes } from '../../../services/routes/claims.ts'
import { takesRequests } from '../../routes/in-force.ts'
import { outgoingSpec } from '../../../services/release/working-revision.ts'
import { trafficSpec } from '../../../services/routes/working.ts'
import { equal } from '../../../runtime/equal.ts'

/**
 * The nodes' route tables. They differ only in two flags, so all nodes share at most four table
 * objects, and the difference between two of them is computed and encoded once.
 */
export class RouteTables {
  #table = NO_ROUTES
  #constraints: readonly Constraint[] = []
  #floatingNodeId = ''
  /** The variants of `#table`, keyed by their flags. */
  readonly #variants = new Map<string, RouteTable>()
  #isStale = true
  /** The services whose routes depend on which of their tasks are ready. */
  #changing: ReadonlySet<string> = new Set()
  #authServices: ReadonlySet<string> = new Set()

  reset(): void {
    this.#isStale = true
  }

  /** Returns whether the change may affect the tables, in which case refresh() must be called. */
  notice(change: StoreChange): boolean {
    const isAffected =
      affectsRoutes(change, this.#table.routes.size > 0) || this.#shiftsTraffic(change)
    this.#isStale ||= isAffected
    return isAffected
  }

  #shiftsTraffic({ kind, before, after }: StoreChange): boolean {
    if (kind !== 'task') return false
    const serviceId = (after ?? before)?.serviceId ?? ''
    const [was, is] = [before, after].map(task => task?.status?.container?.listeners)
    if (this.#authServices.has(serviceId) && !equal(was, is)) return true
    if (!this.#changing.has(serviceId)) return false
    // The proxies must have a new task's protocol before it is ready.
    return !before || takesRequests(before) !== (!!after && takesRequests(after))
  }

  /** Rebuilds the tables if necessary. Returns whether any node's table may have changed. */
  refresh(tx: ReadTx): boolean {
    if (!this.#isStale) return false
    this.#isStale = false
    const changing = tx.list('service').filter(changesRoutes)
    const moving = routeMoves(tx).flatMap(({ from, to }) => [from, to])
    this.#changing = new Set([...changing, ...moving].map(({ id }) => id))
    const before = this.#table
    this.#table = buildRouteTable(tx, before)
    this.#authServices = new Set(
      [...this.#table.routes.values()].flatMap(it => it.authOwnerId || []),
    )
    if (this.#table !== before) this.#variants.clear()
    const [cluster] = tx.list('cluster')
    this.#constraints = (cluster?.spec?.proxy?.constraints ?? []).map(text => parseConstraint(text))
    this.#floatingNodeId = cluster?.floating?.nodeId ?? ''
    return before !== NO_ROUTES || this.#table !== NO_ROUTES
  }

  /** Returns the node's table as of the last refresh. */
  of(node: Node | undefined): RouteTable {
    const table = this.#table
    if (table === NO_ROUTES || !node || !matchesAll(this.#constraints, node)) return NO_ROUTES
    const draining = node.spec?.availability === NodeAvailability.DRAIN
    const holdsFloatingAddress = node.id === this.#floatingNodeId
    const key = `${draining} ${holdsFloatingAddress}`
    const variant = this.#variants.get(key) ?? {
      ...table,
      frame: { ...table.frame, draining, holdsFloatingAddress },
    }
    this.#variants.set(key, variant)
    return variant
  }
}

function changesRoutes(service: Service): boolean {
  const outgoing = outgoingSpec(service)
  return outgoing !== null && !equal(outgoing.routes, trafficSpec(service)?.routes)
}

/** @param hasRoutes if true, any workload matters, because routes may refer to other workloads */
function affectsRoutes(change: StoreChange, hasRoutes: boolean): boolean {
  const { kind, before, after } = change
  if (kind === 'service') return hasRoutes || Boolean(after && claimedRoutes(after).length)
  if (kind === 'container') return hasRoutes || Boolean(after?.spec?.routes.length)
  if (kind === 'task') return hasRoutes && isRunningContainer(before) !== isRunningContainer(after)
  if (kind === 'role' || kind === 'stack') return hasRoutes
  return kind === 'certificate' || kind === 'cluster'
}

/** Of the containers that declare the same route, a running one provides its settings. */
function isRunningContainer(task: Task | undefined): boolean {
  return task !== undefined && isStandalone(task) && isServing(task)
}
