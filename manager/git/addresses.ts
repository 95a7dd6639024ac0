import { allClaims } from '../nodes/routes/claims.ts'
import type { ReadTx } from '../state/store/types.ts'
import { servicesOf } from '../workloads/revisions/stacks.ts'

/**
 * Returns each route of a stack as `host/path`, which any user who can view the stack sees, and the
 * host names of other stacks, which a conflict reveals.
 */
export function addressesOf(tx: ReadTx, stack: string): readonly string[] {
  const own = servicesOf(tx, stack).flatMap(
    ({ spec }) => spec?.routes.map(({ host, path }) => host + path) ?? [],
  )
  const others = allClaims(tx)
    .filter(({ owner }) => owner !== stack)
    .flatMap(({ routes, heldRoutes }) => [...routes, ...heldRoutes].map(({ host }) => host))
  return [...new Set([...own, ...others])]
}
