// Checks what a plan says about the order in which each service's tasks are replaced.
import { type StackStep, v1 } from '../../proto/index.ts'
import { taskName } from '../../services/task/task.ts'
import { type Container, overlap } from './containers.ts'
import {
  containersOf,
  type Evidence,
  fewestReady,
  hasConverged,
  inSameSlot,
  isRolledBack,
  pendingSteps,
  readyAt,
  serviceSteps,
} from './evidence.ts'

const { Order } = v1.ServiceEffects

export function checkOrder(evidence: Evidence): readonly string[] {
  return serviceSteps(evidence).flatMap(step => {
    // The rollback of an atomic deploy is a deploy of its own, with another order.
    if (isRolledBack(evidence) && step.effects) return []
    if (pendingSteps(evidence, step).length > 0) return []
    const fault = orderFault(evidence, step)
    const said = step.effects ? Order[step.effects.order] : 'unchanged'
    return fault ? `order: the plan says ${said} for ${step.name}, but ${fault}` : []
  })
}

function orderFault(evidence: Evidence, step: StackStep): string | false {
  const { name, effects } = step
  const { startMs, endMs, crashing } = evidence
  const own = containersOf(evidence, name)
  const [before, after] = [readyAt(own, startMs), readyAt(own, endMs)]
  const stopped = before.filter(each => !after.includes(each))
  const replacements = stopped.flatMap(old =>
    own
      .filter(next => next.startedMs > startMs && inSameSlot(old, next))
      .map(next => ({ old, next })),
  )
  if (!effects) return stopped.length > 0 && 'a container stopped'
  const lostCapacity = fewestReady(evidence, own) < Math.min(before.length, after.length)
  const isFinished = hasConverged(evidence)
  const remains = before.some(old => isToBeReplaced(step, old) && !stopped.includes(old))
  switch (effects.order) {
    case Order.NO_RESTART:
    case Order.START:
      return (replacements.length > 0 || lostCapacity) && 'a container was replaced'
    case Order.STOP:
      return !crashing && after.length > 0 && 'a container still runs'
    case Order.START_FIRST:
      if (isFinished && remains) return 'an old container still runs'
      // A crashing container without a health check counts as ready until it exits.
      return lostCapacity && name !== crashing && 'a container stopped before another was ready'
    case Order.STOP_FIRST:
    case Order.BY_MEMBER:
      if (isFinished && remains) return 'an old container still runs'
      return replacements.some(({ old, next }) => overlap(old, next)) && 'two containers overlapped'
  }
}

/** A step that keeps the service's spec may name the only tasks that it replaces. */
function isToBeReplaced({ replacesTasks, details }: StackStep, { task }: Container): boolean {
  const named = details.flatMap(text => /^replaces (\S+), because/.exec(text)?.[1] ?? [])
  return replacesTasks || named.length === 0 || named.includes(taskName(task))
}
