import type { ListRoutesRequest } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { routesAt } from '../../../services/routes/lookup.ts'
import { userOf } from '../../access/principal.ts'
import { mayView } from '../../access/response-filter.ts'
import { type ResolvedRoute, resolveRoutes } from '../../routes/entries.ts'
import type { ReadTx } from '../../state/store/types.ts'

const OWNERS_MAX = 10_000

type RouteSelection = Pick<ListRoutesRequest, 'address' | 'ownerIds'>

/**
 * Returns the selected routes of the workloads that the caller may view.
 * @throws StatusError InvalidArgument if the selection is invalid
 */
export function visibleRoutes(
  tx: ReadTx,
  selection: RouteSelection,
  caller: Caller,
  nowMs: number,
): readonly ResolvedRoute[] {
  const user = userOf(tx, caller, nowMs)
  return selected(tx, selection).filter(({ workload: { kind, id } }) => {
    const object = tx.get(kind, id)
    return !user || (object !== undefined && mayView(tx, user, kind, object))
  })
}

function selected(tx: ReadTx, { address, ownerIds }: RouteSelection): readonly ResolvedRoute[] {
  if (ownerIds.length > OWNERS_MAX)
    throw new StatusError(
      'InvalidArgument',
      `owner_ids has ${ownerIds.length} entries, but the limit is ${OWNERS_MAX}`,
    )
  const all = resolveRoutes(tx)
  const routes = address === '' ? all : routesAt(all, address)
  if (ownerIds.length === 0) return routes
  const owners = new Set(ownerIds)
  return routes.filter(({ workload, peers }) =>
    [workload, ...peers].some(({ id }) => owners.has(id)),
  )
}
