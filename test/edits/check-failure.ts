// Checks what a plan says about a failure, in a deploy that has a crashing image.
import { v1 } from '../../proto/index.ts'
import { type Container, crashes, imageOf } from './containers.ts'
import { containersOf, type Evidence, inSameSlot, readyAt, serviceSteps } from './evidence.ts'

const { OnFailure } = v1.ServiceEffects
const UNDONE = [OnFailure.FALLS_BACK, OnFailure.ROLLS_BACK, OnFailure.STACK_ROLLS_BACK]

export function checkFailure(evidence: Evidence): readonly string[] {
  const { startMs, endMs, samples } = evidence
  const step = serviceSteps(evidence).find(({ name }) => name === evidence.crashing)
  const own = containersOf(evidence, step?.name ?? '')
  const crashed = own.filter(each => crashes(each) && each.startedMs > startMs)
  if (!step?.effects || crashed.length === 0) return []
  const { onFailure } = step.effects
  const said = `failure: the plan says ${OnFailure[onFailure]} for ${step.name}, but`
  if (evidence.exit === 0) return [`${said} the command succeeded`]
  // The plan promises neither outcome.
  if (onFailure === OnFailure.HANDED_OVER) return []
  const working = own.filter(each => !crashes(each))
  if (!UNDONE.includes(onFailure)) {
    const isReturn = (next: Container): boolean =>
      crashed.some(bad => inSameSlot(bad, next) && next.startedMs > bad.startedMs)
    return working.some(isReturn) ? [`${said} the earlier image was started again`] : []
  }
  if (onFailure !== OnFailure.STACK_ROLLS_BACK)
    return readyAt(working, endMs).length > 0 ? [] : [`${said} no working container runs`]
  // If an earlier deploy had failed too, the stack returns to a state from before that one.
  if (evidence.unfinished.length > 0) return []
  const stateAt = (ms: number, sample: number): string => {
    const running = readyAt(evidence.containers, ms).map(
      each => `${each.task.serviceName} (${imageOf(each)})`,
    )
    return [...running, ...(samples.at(sample)?.served.keys() ?? [])].toSorted().join(', ')
  }
  const [before, after] = [stateAt(startMs, 0), stateAt(endMs, -1)]
  return before === after ? [] : [`${said} the stack had ${before} and now has ${after}`]
}
