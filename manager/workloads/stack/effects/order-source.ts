// Says where a service's stop-first order comes from. A spec from before 0.6 does not record
// whether the user gave that order, so this reads the deploy's file.
import { type ServiceSpec, UpdateOrder } from '../../../../proto/index.ts'
import { hasDefaultOrder, suitsStartFirst } from '../../../../services/spec/default-order.ts'

const REMEDY = '(update_config.order changes it)'

/**
 * @param requested the spec as the deploy declares it
 * @param accepted includes the routes that are derived from labels
 */
export function orderSource(
  requested: ServiceSpec,
  accepted: ServiceSpec,
  isRollback = false,
): string {
  if (isRollback) {
    const isOwn = accepted.update?.order === UpdateOrder.START_FIRST
    return `the earlier revision has that order${isOwn ? ' for rollbacks (rollback_config.order)' : ''}`
  }
  if (requested.update && !hasDefaultOrder(requested.update))
    return 'the file sets it in update_config.order'
  if (suitsStartFirst(accepted)) return `that order is kept from an earlier deploy ${REMEDY}`
  const kind = accepted.routes.length > 0 ? 'with devices or local data' : 'without a route'
  return `that is the default ${kind} ${REMEDY}`
}
