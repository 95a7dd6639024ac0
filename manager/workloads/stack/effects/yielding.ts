// Adds the effects of a handover to the step of an old holder that stays in its stack.
// @see docs/design/handover.md#between-services
import { v1 } from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { interruption } from '../../../../services/stack/step-marks.ts'
import { isMeshPort } from '../../../allocator/ingress.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { StackComparison } from '../model/comparison.ts'
import type { ServiceHandover } from '../model/holdings.ts'
import { dataKey, tasksWithOtherData } from '../../../routes/served-data.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { stopOutcome } from './clients.ts'
import { losesTasks } from './order.ts'

const { Order, OnFailure } = v1.ServiceEffects

/** Call this once the services have the effects of their own changes. */
export function addYieldingEffects(
  tx: ReadTx,
  { handovers, before }: StackComparison,
  plan: StackPlanBuilder,
): void {
  for (const { from, to, holdings, stopsFirst } of handovers) {
    const subject = { kind: 'service', name: nameOf(from) }
    const own = before.has(from.id) ? plan.step(subject)?.effects : undefined
    const givesHostPort = holdings.some(([{ port }]) => port && !isMeshPort(port))
    if (!own || !(stopsFirst || givesHostPort)) continue
    const isUndone = [OnFailure.FALLS_BACK, OnFailure.ROLLS_BACK].includes(own.onFailure)
    const onFailure = isUndone ? OnFailure.HANDED_OVER : own.onFailure
    // The members of a group stop only as the group allows.
    const stopsAll =
      stopsFirst &&
      (!own.interrupts || own.order === Order.START_FIRST) &&
      own.order !== Order.BY_MEMBER &&
      losesTasks(tx, from)
    const orderReason = `${nameOf(to)} takes over what its tasks hold`
    const text = `all of its tasks stop before ${nameOf(to)} starts`
    const stop = stopsAll ? stopOutcome(tx, from, text) : undefined
    const order = stop && { order: Order.STOP_FIRST, orderReason, ...stop.effects }
    plan.add({ ...subject, effects: { ...own, ...order, onFailure }, marks: stop?.marks ?? [] })
  }
  for (const handover of handovers) if (before.has(handover.from.id)) markClosed(tx, handover, plan)
}

/** See manager/routes/served-data.ts. */
function markClosed(
  tx: ReadTx,
  { from, to, holdings }: ServiceHandover,
  plan: StackPlanBuilder,
): void {
  const subject = { kind: 'service', name: nameOf(from) }
  const effects = plan.step(subject)?.effects
  const names = holdings.flatMap(([{ kind, port, name }]) =>
    kind === 'route' || (port && isMeshPort(port)) ? name : [],
  )
  const key = dataKey(tx.get('service', from.id)?.spec?.task)
  if (!effects || names.length === 0 || tasksWithOtherData(tx, from, key).length === 0) return
  const marks = names.map(name =>
    interruption(
      `its new revision may use other data, so ${name} is closed until ${nameOf(to)} serves it`,
    ),
  )
  plan.add({ ...subject, effects: { ...effects, interrupts: true }, marks })
}
