// Marks the services that a joint stop interrupts, including one that an earlier deploy has begun.
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { StackComparison } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { jointStops, oldTasks } from '../../joint-stop/find.ts'
import { stopOutcome } from './clients.ts'

export function describeJointStops(
  tx: ReadTx,
  { groups }: StackComparison,
  plan: StackPlanBuilder,
): void {
  const groupById = new Map(groups.flatMap(group => group.services.map(({ id }) => [id, group])))
  for (const stop of jointStops(tx)) {
    const stopped = stop.services.filter(service => oldTasks(tx, stop, service).length > 0)
    const ids = new Set(stopped.map(({ id }) => id))
    const order = {
      order: v1.ServiceEffects.Order.STOP_FIRST,
      orderReason: `${stop.subject} is created again`,
    }
    for (const service of stopped) {
      const subject = { kind: 'service', name: nameOf(service) }
      if (!plan.step(subject)) continue
      const group = groupById.get(service.id)
      const extent = group?.services.every(({ id }) => ids.has(id)) ? 'the whole' : 'a part of'
      const suffix = group ? `; ${extent} group ${group.name} stops, whatever its limit` : ''
      const text = `all of its tasks stop at the same time, so that ${stop.subject} can be created again${suffix}`
      const { effects, marks } = stopOutcome(tx, service, text)
      plan.add({ ...subject, effects: make(v1.ServiceEffects, { ...order, ...effects }), marks })
    }
  }
}
