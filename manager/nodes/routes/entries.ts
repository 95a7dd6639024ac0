// Resolves the routes of all workloads into the entries that the proxies receive.
import type { RouteEntry, WebRoute } from '../../../proto/index.ts'
import { groupBy } from '../../../runtime/collections.ts'
import { isServing } from '../../../services/model/task.ts'
import { routeId } from '../../../services/routes/identity.ts'
import { type RoutedWorkload, routedWorkloads } from '../routed-workloads.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { areRivals } from './claims.ts'
import { authResolver } from './forward-auth.ts'
import { middlewareResolver } from './middlewares.ts'

/** A route as one workload declares it. */
interface Declaration {
  readonly workload: RoutedWorkload
  readonly route: WebRoute
}

export interface ResolvedRoute extends Declaration {
  readonly entry: RouteEntry
  /** The other containers that declare the route and share its requests. */
  readonly peers: readonly RoutedWorkload[]
}

/** Returns the cluster's routes. A route whose references cannot be resolved is closed. */
export function resolveRoutes(tx: ReadTx): readonly ResolvedRoute[] {
  const workloads = routedWorkloads(tx)
  const declarations = workloads.flatMap(workload =>
    workload.routes.map(route => ({ workload, route })),
  )
  const withMiddlewares = middlewareResolver(tx)
  const withAuthOwner = authResolver(tx, workloads)
  return [...groupBy(declarations, ({ route }) => routeId(route))].flatMap(([id, all]) => {
    const [first, ...others] = all.toSorted((a, b) => precedence(tx, a.workload, b.workload))
    if (!first) return []
    const { workload } = first
    const peers = others
      .map(other => other.workload)
      .filter(other => other.id !== workload.id && !areRivals(workload, other))
    const { route, authStack } = withMiddlewares(first.route, workload.owner)
    const entry = {
      id,
      ownerId: workload.id,
      ownerName: workload.name,
      stack: workload.owner,
      peerIds: peers.map(peer => peer.id).sort(),
      ...withAuthOwner({ ...route, certificate: [] }, workload, authStack),
    }
    return [{ ...first, entry, peers }]
  })
}

/**
 * Orders the workloads that declare the same route. The first one's settings apply. Compose creates
 * a container before it removes the one that it replaces, so a running container comes first, and
 * then the newest.
 */
function precedence(tx: ReadTx, a: RoutedWorkload, b: RoutedWorkload): number {
  const createdAtMs = ({ kind, id }: RoutedWorkload): number =>
    tx.get(kind, id)?.meta?.createdAtMs ?? 0
  return (
    Number(isUp(tx, b)) - Number(isUp(tx, a)) ||
    createdAtMs(b) - createdAtMs(a) ||
    (a.id < b.id ? -1 : 1)
  )
}

function isUp(tx: ReadTx, { kind, id }: RoutedWorkload): boolean {
  if (kind === 'service') return true
  const task = tx.get('task', tx.get('container', id)?.taskId ?? '')
  return task !== undefined && isServing(task)
}
