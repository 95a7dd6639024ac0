// Reads UpdateConfig and RollbackConfig. Docker's JSON does not show whether a value is a default,
// so a value that a client sends back unchanged keeps the meaning that it had.
import { type ServiceSpecInit, type UpdateConfig, UpdateOrder } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { hasDefaultOrder, orderFields } from '../../spec/default-order.ts'
import { hasDefaultMonitor, MONITOR_MS } from '../../spec/default-monitor.ts'
import { monitorFields } from '../../spec/defaults.ts'
import type { JsonFieldReader } from '../fields.ts'
import { updateObject } from './write-service.ts'
import { readDockerFields } from '../../spec/field-table.ts'
import { UPDATE_FIELDS } from '../../spec/service-fields.ts'

export function readUpdate(
  fields: JsonFieldReader,
  before: UpdateConfig | null | undefined,
): ServiceSpecInit['update'] {
  // These keep their nanoseconds. A field is read only once, so the table then skips them.
  const [delay, monitor] = [fields.duration('Delay'), fields.duration('Monitor')]
  const values = readDockerFields(UPDATE_FIELDS, fields, before)
  const { failureAction, order } = values
  // With any --update-* flag, `docker service create` fills in the defaults of all other fields.
  const isComplete = failureAction !== undefined && order !== undefined
  const isFilledIn =
    isComplete && monitor?.ms === MONITOR_MS && (!before || hasDefaultMonitor(before))
  // A complete config may have been filled in, or read and sent back, so it declares no order.
  const mayBeDefault = isComplete && (monitor !== undefined || before?.monitorMs === 0)
  const { orderSet, ...orders } = orderFields(order)
  return {
    ...values,
    delayMs: delay?.ms ?? 0,
    delayNs: delay?.ns ?? 0,
    // As in Docker, both an absent value and 0 mean the default.
    ...monitorFields(isFilledIn ? undefined : monitor?.ms || undefined),
    monitorNs: monitor?.ns ?? 0,
    ...orders,
    ...(orderSet && (!mayBeDefault || before?.orderSet) && { orderSet }),
  }
}

/**
 * Keeps what the JSON of an unchanged config, or of an unchanged order, cannot express.
 * @param isSameTask if false, `stop-first` is explicit, because a default could become start-first
 */
export function preserveUpdate(
  config: UpdateConfig | null,
  before: UpdateConfig | null,
  isSameTask: boolean,
): UpdateConfig | null {
  if (!config || !before) return config
  const { order, monitorSet, orderSet } = config
  const wasDefault = hasDefaultOrder(before) && order === before.order
  if (wasDefault && order === UpdateOrder.STOP_FIRST && !isSameTask) return config
  const setsSameFields = monitorSet === before.monitorSet && orderSet === before.orderSet
  if (setsSameFields && equal(updateObject(config), updateObject(before))) return before
  return wasDefault && !orderSet ? { ...config, defaultOrder: order } : config
}
