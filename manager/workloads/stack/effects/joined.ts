// A task that joins another task's namespaces stops with it, even if its own spec is unchanged.
import { make } from '../../../../proto/codec.ts'
import { type ServiceEffects, v1 } from '../../../../proto/index.ts'
import { joinedService } from '../../../../services/service/joined.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { interruption } from '../../../../services/stack/step-marks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { type StackComparison, stagedServices } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { dataLocations } from './data.ts'
import { losesTasks, runningTasks } from './order.ts'

const { Order } = v1.ServiceEffects
const REPLACING = new Set([Order.START_FIRST, Order.STOP_FIRST, Order.BY_MEMBER])

/** Call this once the services have the effects of their own changes. */
export function addJoinedEffects(
  tx: ReadTx,
  { before, handovers }: StackComparison,
  plan: StackPlanBuilder,
): void {
  const effectsOf = (name: string): ServiceEffects | null | undefined =>
    plan.step({ kind: 'service', name })?.effects
  const yielding = new Set(
    handovers.filter(it => it.stopsFirst && losesTasks(tx, it.from)).map(it => nameOf(it.from)),
  )
  for (const service of stagedServices(tx, before)) {
    // The service that it used to join may stop for a handover, which does not wait for this one.
    const former = joinedService(before.get(service.id)?.spec?.task?.container)
    const isYielding = former !== undefined && yielding.has(former)
    const joined = isYielding ? former : joinedService(service.spec?.task?.container)
    const cause = joined === undefined ? undefined : effectsOf(joined)
    const stops = isYielding || (cause && REPLACING.has(cause.order))
    const running = stops ? runningTasks(tx, service).length : 0
    const own = effectsOf(nameOf(service))
    if (running === 0 || own?.interrupts || own?.order === Order.STOP) continue
    const interrupts = running === 1 || cause?.interrupts === true
    const effects = make(v1.ServiceEffects, {
      ...own,
      order: Order.STOP_FIRST,
      orderReason: `it joins the namespaces of ${joined}, whose tasks are replaced`,
      interrupts,
      data: dataLocations(tx, service),
    })
    const text = `it stops with the old task of ${joined}, and starts again beside the new one`
    const marks = interrupts ? [interruption(text)] : []
    plan.add({ kind: 'service', name: nameOf(service), effects, marks })
  }
}
