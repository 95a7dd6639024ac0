// Adds to the step of each added, changed or removed service what the deploy will do to it.
// @see docs/design/stacks.md#the-plan
import { make } from '../../../../proto/codec.ts'
import { type Service, type ServiceEffects, StackChange, v1 } from '../../../../proto/index.ts'
import { rollbackTarget } from '../../../../services/release/deploy-outcome.ts'
import { groupsOf, type MemberGroup } from '../../../../services/group/group.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { hasSameImage } from '../../../../services/release/same-tasks.ts'
import { changesMode, desiredReplicas, isJob } from '../../../../services/service/service.ts'
import { dataLeftBehind, interruption } from '../../../../services/stack/step-marks.ts'
import { routeId } from '../../../../services/routes/identity.ts'
import { replacesTasks } from '../../../../services/spec/diff.ts'
import { droppedVolumeWarnings, imageVolumeWarnings } from '../../../data/image-volumes.ts'
import { abandonedData, dataMounts } from '../../../data/mount-changes.ts'
import { CONFIGURED_ORDER } from '../../../gate/handover.ts'
import { hasUnbuiltImage, imageOf } from '../../../nodes/engines/image-id.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { jointStops, oldTasks } from '../../joint-stop/find.ts'
import { isRolloutHeld } from '../../../../services/release/rollout.ts'
import { rolloutOf } from '../../../../services/release/rollout-record.ts'
import { stopsForSteps } from '../../rollout/step-data.ts'
import { leftAnonymousTexts } from '../data/checks.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { partsOf } from '../model/labels.ts'
import type { StackComparison } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { replacementOutcome, stopOutcome } from './clients.ts'
import { dataLocations, orphanedDataTexts } from './data.ts'
import { passedData, unheldBy } from '../model/holdings.ts'
import { failureOutcome } from './failure.ts'
import { addJoinedEffects } from './joined.ts'
import { modeChangeOrder, outdatedTasks, runningTasks, updateOrder } from './order.ts'
import { orderSource } from './order-source.ts'
import { addYieldingEffects } from './yielding.ts'
import { revisionsOf } from '../../../revisions/stacks.ts'
import { oneShotEffects } from './one-shot.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { sharedDataEffects } from './shared-data.ts'

const { Order, OnFailure } = v1.ServiceEffects
const STEPS_INTERRUPTION =
  'requests fail from the stop of the old task until the pre_start steps have finished and its replacement is ready'

export function addServiceEffects(
  tx: ReadTx,
  comparison: StackComparison,
  plan: StackPlanBuilder,
): void {
  const { declared, before } = comparison
  const groups = servingGroups(tx, declared.name)
  const earlierGroups = new Map(
    comparison.groups.flatMap(group => group.services.map(({ id }) => [id, group] as const)),
  )
  const passed = passedData(comparison.handovers)
  const isAtomic = rollsBackAsWhole(tx, declared)
  const requests = new Map(declared.services.map(({ spec }) => [specName(spec), spec]))
  const promoted = new Set(declared.promotion?.images.map(({ service }) => service))
  for (const [id, old] of before) {
    const service = tx.get('service', id)
    if (!service) continue
    const subject = { kind: 'service', name: nameOf(service) }
    const step = plan.step(subject)
    if (!step || step.change === StackChange.KEEP) continue
    const isUnbuilt = service.spec !== null && hasUnbuiltImage(service.spec)
    const stopsEarly = runsSteps(service) && stopsForSteps(tx, service)
    const own = old
      ? updateEffects(tx, old, service, groups.get(id), stopsEarly)
      : creationEffects()
    const imageTargets = declared.images?.get(subject.name)?.pinnedVolumeTargets
    // An earlier part of the deploy may have marked an interruption, with a more specific text.
    const isMarked = step.marks.some(({ kind }) => kind === v1.StepMark.Kind.INTERRUPTION)
    const { order, orderReason } = step.effects ?? own
    const requested = requests.get(subject.name)
    // A rollback with data restarts every service, and never falls back to the newer code.
    const isRestored = old && declared.restoredCheckpointId !== undefined
    // See outcome/changed-data.ts.
    const keepsData =
      declared.commit &&
      !declared.declaresAtomic &&
      (own.onFailure === OnFailure.DATA_MAY_BE_MIGRATED ||
        own.onFailure === OnFailure.MIGRATION_RUNS)
    const oneShot = old && oneShotEffects(tx, declared, old, service, own)
    const condition = isUnbuilt ? 'if the build changes the image, ' : ''
    const stopsWhole = changesMode(old?.spec, service.spec) && own.order === Order.STOP_FIRST
    const group = stopsWhole ? (earlierGroups.get(id) ?? groups.get(id)) : undefined
    const text =
      condition + (stopsEarly && !group ? STEPS_INTERRUPTION : interruptionText(own, group))
    const hasSuccessor =
      (own.order === Order.STOP_FIRST || own.order === Order.BY_MEMBER) &&
      !stopsEarly &&
      !changesMode(old?.spec, service.spec)
    const outcomeOf = hasSuccessor ? replacementOutcome : stopOutcome
    const gap = old && own.interrupts && !isMarked ? outcomeOf(tx, old, text) : undefined
    const effects = {
      ...own,
      data: dataLocations(tx, service, imageTargets),
      order,
      orderReason:
        orderReason === CONFIGURED_ORDER && requested && service.spec
          ? orderSource(requested, service.spec, declared.isRollback)
          : orderReason,
      interrupts: isMarked,
      ...(step.effects?.gap && { gap: step.effects.gap }),
      ...gap?.effects,
      ...oneShot?.effects,
      ...(service.spec?.schedule && order === Order.START && { awaitsTrigger: true }),
      ...(isRestored && !oneShot && { onFailure: OnFailure.NO_WORKING_REVISION }),
      ...(isRestored && !oneShot && order === Order.NO_RESTART && { order: Order.START }),
      ...(isAtomic && !keepsData && { onFailure: OnFailure.STACK_ROLLS_BACK }),
      ...((isUnbuilt || declared.isRollback || promoted.has(subject.name)) && { updatedTag: '' }),
    }
    const bypassed = old ? imageVolumeWarnings(tx, old, declared.images) : []
    const dropped = old ? droppedVolumeWarnings(tx, old, declared.images) : []
    const warnings = [...bypassed.map(change => change.text), ...dropped]
    plan.warn(warnings.map(warning => `service ${subject.name}: ${warning}`))
    const marks = [
      ...dropped.map(dataLeftBehind),
      ...bypassed.flatMap(change => (change.isEvident ? dataLeftBehind(change.text) : [])),
      ...(gap?.marks ?? []),
      ...(old && old.spec !== service.spec
        ? abandonedData(tx, old, service, {
            passed: passed.get(id),
            converted: declared.convertedSources,
          })
        : []
      ).map(dataLeftBehind),
    ]
    const routes = old ? [] : (service.spec?.routes ?? [])
    const details = routes.map(route => `serves ${routeId(route)}`)
    if (oneShot?.detail) details.push(oneShot.detail)
    if (stopsEarly)
      details.push('the old task stops before its pre_start steps, which can write to its data')
    // The running tasks may have the new spec already, as when a failed update is taken back.
    const keepsTasks = effects.order === Order.NO_RESTART
    plan.add({ ...subject, effects, marks, details, ...(keepsTasks && { replacesTasks: false }) })
    if (old) plan.add({ ...subject, ...sharedDataEffects(tx, old, service, effects.order) })
  }
  addYieldingEffects(tx, comparison, plan)
  addJoinedEffects(tx, comparison, plan)
  addRemovalEffects(tx, comparison, plan)
}

/**
 * Returns each service's group, by its ID. A joint stop ignores the group's limit, so the members
 * that it stops are left out: they cannot serve in another's place.
 */
function servingGroups(tx: ReadTx, stack: string): ReadonlyMap<string, MemberGroup> {
  const stopped = new Set(
    jointStops(tx).flatMap(stop =>
      stop.services.filter(each => oldTasks(tx, stop, each).length > 0).map(({ id }) => id),
    ),
  )
  return new Map(
    groupsOf(partsOf(tx, 'service', stack), tx.list('volume')).flatMap(group => {
      const serving = { ...group, services: group.services.filter(({ id }) => !stopped.has(id)) }
      return group.services.map(({ id }) => [id, stopped.has(id) ? group : serving] as const)
    }),
  )
}

/** A rollback and a restart skip the phases. */
function runsSteps(service: Service): boolean {
  const { open, restart } = rolloutOf(service)
  return open && !restart && isRolloutHeld(service)
}

function creationEffects(): ServiceEffects {
  return make(v1.ServiceEffects, { order: Order.START, onFailure: OnFailure.NEW_SERVICE })
}

function updateEffects(
  tx: ReadTx,
  old: Service,
  service: Service,
  group: MemberGroup | undefined,
  stopsEarly: boolean,
): ServiceEffects {
  const { spec } = service
  if (!spec || !old.spec) return make(v1.ServiceEffects, {})
  if (desiredReplicas(spec, service.scaling) === 0) {
    const interrupts = !isJob(spec) && runningTasks(tx, old).length > 0
    return make(v1.ServiceEffects, { order: Order.STOP, interrupts })
  }
  // A new spec also resumes a failed update, whose slots have fallen back.
  const isReplaced = replacesTasks(old.spec, spec) || outdatedTasks(tx, service).length > 0
  if (!isReplaced) return make(v1.ServiceEffects, {})
  const isSameName = imageOf(old.spec) === imageOf(spec)
  const update =
    modeChangeOrder(tx, old, service, group) ??
    (isJob(spec) ? { order: Order.START } : updateOrder(tx, service, group))
  const onFailure = failureOutcome(tx, service, stopsEarly)
  // If the new spec is the one that is serving already, nothing can fail, so no warning is needed.
  const isServing = update.order === Order.NO_RESTART && onFailure === OnFailure.NO_WORKING_REVISION
  return make(v1.ServiceEffects, {
    ...update,
    ...(!isServing && { onFailure }),
    updatedTag: isSameName && !hasSameImage(old.spec.task, spec.task) ? imageOf(spec) : '',
  })
}

function addRemovalEffects(
  tx: ReadTx,
  { declared, earlier }: StackComparison,
  plan: StackPlanBuilder,
): void {
  const isRemoved = (service: Service): boolean =>
    plan.step({ kind: 'service', name: nameOf(service) })?.change === StackChange.TAKE_OUT
  const remaining = partsOf(tx, 'service', declared.name).filter(each => !isRemoved(each))
  const inUse = new Set(remaining.flatMap(({ spec }) => dataMounts(spec)).map(it => it.location))
  const removed = earlier.filter(isRemoved)
  const serving = removed.filter(old => runningTasks(tx, old).length > 0)
  const closed = closedEntranceTexts(serving, remaining)
  for (const old of removed) {
    const closedText = closed.get(old.id)
    const texts = [...orphanedDataTexts(tx, old, inUse), ...leftAnonymousTexts(tx, old)]
    const effects = make(v1.ServiceEffects, {
      order: Order.STOP,
      interrupts: closedText !== undefined,
      data: dataLocations(tx, old),
      ...(rollsBackAsWhole(tx, declared) && { onFailure: OnFailure.STACK_ROLLS_BACK }),
    })
    const marks = [...(closedText ? [interruption(closedText)] : []), ...texts.map(dataLeftBehind)]
    plan.add({ kind: 'service', name: nameOf(old), effects, marks })
  }
}

/** @param group set if all of the service's members in it stop together */
function interruptionText({ order }: ServiceEffects, group: MemberGroup | undefined): string {
  if (group) {
    const extent = group.services.length === 1 ? 'the whole' : 'a part of'
    return `all of its tasks stop at the same time; ${extent} group ${group.name} stops, whatever its limit`
  }
  if (order === Order.START_FIRST)
    return 'a port is closed until a new task publishes it on its node'
  return order === Order.STOP
    ? 'the service is scaled to 0'
    : 'requests fail from the stop of an old task until its replacement is ready'
}

function rollsBackAsWhole(tx: ReadTx, { name, atomic }: DeclaredStack): boolean {
  const [stack] = atomic ? tx.byName('stack', name) : []
  return stack !== undefined && rollbackTarget(revisionsOf(tx, stack.id), Infinity) !== undefined
}

/**
 * Finds the routes and published ports that a removed service leaves unserved.
 * Returns the text of each service's interruption mark, by its ID.
 */
function closedEntranceTexts(
  removed: readonly Service[],
  remaining: readonly Service[],
): ReadonlyMap<string, string> {
  const unheld = unheldBy(remaining)
  return new Map(
    removed.flatMap(old => {
      const names = unheld(old)
        .filter(({ kind }) => kind === 'route' || kind === 'port')
        .map(({ name }) => name)
      const text = `no other service takes over ${namesText(names)}`
      return names.length > 0 ? [[old.id, text] as const] : []
    }),
  )
}
