import type { ReadTx } from '../state/store/types.ts'
import { servicesOf } from '../workloads/stack/history.ts'

/** Returns each route of a stack as `host/path`. Any user who can view the stack sees them. */
export function addressesOf(tx: ReadTx, stack: string): readonly string[] {
  return servicesOf(tx, stack).flatMap(
    ({ spec }) => spec?.routes.map(({ host, path }) => host + path) ?? [],
  )
}
