// The update order of a service whose user gave none. Clients mark such an order with
// `defaultOrder`, and the manager chooses it, because only the manager derives routes from labels.
import {
  type ServiceSpec,
  type ServiceSpecInit,
  type UpdateConfig,
  UpdateOrder,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { exclusiveUpdateReason } from '../task/overlap.ts'
import { maxReplicas } from '../service/service.ts'
import { defaultUpdate } from './defaults.ts'
import { sharesAllMounts, withSharing } from '../data/shared-data.ts'

const { START_FIRST, STOP_FIRST } = UpdateOrder

/** Returns the fields of an update config for the order that the user gave, if any. */
export function orderFields(
  given?: UpdateOrder,
): Pick<UpdateConfig, 'order' | 'defaultOrder' | 'orderSet'> {
  if (given === undefined) return { order: STOP_FIRST, defaultOrder: STOP_FIRST }
  return { order: given, ...(given === STOP_FIRST && { orderSet: true }) }
}

/** False for a spec from before 0.6, which does not show whether stop-first is a default. */
export function isExplicitStopFirst(config: UpdateConfig | null | undefined): boolean {
  return config?.order === STOP_FIRST && config.orderSet === true
}

/**
 * Whether a task stops first when it leaves its node, as it does in an update. Other default orders
 * do not count, because the service would lose requests without having asked to.
 * @param isFromFile whether Skein deployed the service from a Compose file. Compose never runs a
 * sole replica twice, and without a route or a port, it may be a scheduler that relies on that.
 */
export function movesStopFirst(spec: ServiceSpec | null, isFromFile: boolean): boolean {
  if (isExplicitStopFirst(spec?.update)) return true
  if (!isFromFile || spec?.mode !== 'replicated' || maxReplicas(spec) !== 1) return false
  const isPublished = spec.routes.length > 0 || Boolean(spec.endpoint?.ports.length)
  return !isPublished && spec.update?.order !== START_FIRST
}

export function hasDefaultOrder(config: UpdateConfig | null | undefined): boolean {
  return config?.defaultOrder !== undefined && config.defaultOrder === config.order
}

export function isExplicitStartFirst(config: UpdateConfig | null): boolean {
  return config?.order === START_FIRST && !hasDefaultOrder(config)
}

/** Whether the spec says that two versions may use its data at once. */
export function declaresSharedData(spec: ServiceSpec): boolean {
  return isExplicitStartFirst(spec.update) && sharesAllMounts(spec.task)
}

/** Like exclusiveUpdateReason(), for a spec that the managers have not accepted yet. */
export function declaredExclusiveReason(spec: ServiceSpec): string {
  return exclusiveUpdateReason(withSharing(spec, { sharesData: declaresSharedData(spec) }))
}

/** Adds the update configs that a request omits, and leaves their orders to the manager. */
export function withUpdateConfigs<T extends ServiceSpec | ServiceSpecInit>(spec: T): T {
  if (spec.replicatedJob || spec.globalJob) return spec
  const omitted = (): UpdateConfig => ({ ...defaultUpdate(), ...orderFields() })
  return { ...spec, update: spec.update ?? omitted(), rollback: spec.rollback ?? omitted() }
}

/** Whether a new service with this spec is start-first by default. */
export function suitsStartFirst(spec: ServiceSpec): boolean {
  return spec.routes.length > 0 && mayOverlap(spec)
}

/** Whether a service that would be start-first if it were new is stop-first without saying so. */
export function hasKeptOrder(spec: ServiceSpec): boolean {
  const { update } = spec
  return update?.order === STOP_FIRST && !update.orderSet && suitsStartFirst(spec)
}

/** Unlike a drain, an update can put both tasks on one node, where they would share devices. */
function mayOverlap(spec: ServiceSpec): boolean {
  const { devices = [], deviceRequests = [] } = spec.task?.container ?? {}
  return devices.length + deviceRequests.length === 0 && declaredExclusiveReason(spec) === ''
}

/**
 * Chooses the orders that the user left open. `defaultOrder` is stored only for a service that has
 * been start-first by default. Such a service is stop-first while its tasks must not overlap.
 * @param spec includes the routes that are derived from labels
 * @param stored null for a new service
 */
export function withChosenOrders(spec: ServiceSpec, stored: ServiceSpec | null): ServiceSpec {
  const choose = (kind: 'update' | 'rollback', isAllowed: boolean): UpdateConfig | null => {
    const [given, before] = [spec[kind], stored?.[kind]]
    if (given?.defaultOrder === undefined) return given
    const { defaultOrder: _defaultOrder, ...unmarked } = given
    if (!hasDefaultOrder(given)) return unmarked
    // A rollback to an earlier revision requests a default that has already been chosen.
    const wasChosen = hasDefaultOrder(before) || given.order === START_FIRST
    const isStopFirst = stored !== null && before?.order !== START_FIRST
    if (!wasChosen && (isStopFirst || !isAllowed || spec.routes.length === 0)) return unmarked
    const order = isAllowed ? START_FIRST : STOP_FIRST
    return { ...given, order, defaultOrder: order }
  }
  const update = choose('update', mayOverlap(spec))
  // A rollback without an order of its own overlaps two versions only if an update does.
  const rollback =
    spec.rollback && hasDefaultOrder(spec.rollback) && update?.order === START_FIRST
      ? { ...spec.rollback, order: START_FIRST, defaultOrder: START_FIRST }
      : choose('rollback', false)
  if (!rollback?.orderSet) return { ...spec, update, rollback }
  // Drains follow only the update config, so the mark would be a change without any effect.
  const { orderSet: _orderSet, ...unmarked } = rollback
  return { ...spec, update, rollback: unmarked }
}

/**
 * Keeps a stored stop-first order for rollbacks if the default order would be the only change, so
 * that deploying an unchanged file changes nothing.
 * @param spec has its chosen orders and its pinned images
 */
export function withKeptRollbackOrder(spec: ServiceSpec, stored: ServiceSpec | null): ServiceSpec {
  const before = stored?.rollback
  if (before?.order !== STOP_FIRST || spec.rollback?.defaultOrder !== START_FIRST) return spec
  const following = { ...before, order: START_FIRST, defaultOrder: START_FIRST }
  const kept = { ...spec, rollback: before }
  return equal(spec.rollback, following) && equal(kept, stored) ? kept : spec
}

/** Suggests start-first for a service that is stop-first only because it already exists. */
export function orderSuggestions(requested: ServiceSpec, accepted: ServiceSpec): readonly string[] {
  const isKept = hasDefaultOrder(requested.update) && accepted.update?.order === STOP_FIRST
  return isKept && suitsStartFirst(accepted)
    ? ['to keep each old task until its replacement is ready, set update_config.order: start-first']
    : []
}
