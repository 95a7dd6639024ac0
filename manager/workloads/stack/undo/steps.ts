// Adapts the plan of a rollback to one with data, which stops and starts every service.
import { make } from '../../../../proto/codec.ts'
import { type StackStep, v1 } from '../../../../proto/index.ts'
import { isJob } from '../../../../services/service/service.ts'
import { interruption } from '../../../../services/stack/step-marks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { dataLocations } from '../effects/data.ts'
import { runningTasks } from '../effects/order.ts'

const { Order, OnFailure } = v1.ServiceEffects

export function withStackStop(tx: ReadTx, steps: readonly StackStep[]): StackStep[] {
  return steps.map(step => {
    const [service] = step.kind === 'service' ? tx.byName('service', step.name) : []
    if (!service?.spec || isJob(service.spec) || step.effects?.order === Order.STOP) return step
    if (runningTasks(tx, service).length === 0 && !step.effects) return step
    const onFailure = OnFailure.NO_WORKING_REVISION
    // A service that is already stopped only starts.
    if (service.stopped && runningTasks(tx, service).length === 0)
      return { ...step, effects: make(v1.ServiceEffects, { ...step.effects, onFailure }) }
    const effects = make(v1.ServiceEffects, {
      data: dataLocations(tx, service),
      ...step.effects,
      order: Order.STOP_FIRST,
      orderReason: 'the whole stack stops',
      interrupts: true,
      onFailure,
    })
    const marks = [
      interruption('it is down while the data is restored'),
      ...step.marks.filter(({ kind }) => kind !== v1.StepMark.Kind.INTERRUPTION),
    ]
    return { ...step, replacesTasks: true, effects, marks }
  })
}
