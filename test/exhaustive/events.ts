// The further events that can interrupt a replacement.
import { TaskState } from '../../proto/index.ts'
import { type ModelContainer, hasProcess } from './agent.ts'
import type { CaseStage, CauseScript } from './causes.ts'

type Action = () => unknown

/**
 * Returns the events that can happen now, by name.
 * @param earlier the containers that existed before the case began
 */
export function possibleEvents(
  stage: CaseStage,
  cause: CauseScript,
  earlier: readonly ModelContainer[],
): ReadonlyMap<string, Action> {
  const { cluster, user } = stage
  const name = cause.deploys ?? 'app'
  const live = cluster.containers().filter(({ state }) => state <= TaskState.RUNNING)
  const successor = live.findLast(each => each.task.serviceName === name && !earlier.includes(each))
  const old = live.filter(each => each.task.serviceName === 'app' && earlier.includes(each))
  const isReplaced = ({ task }: ModelContainer): boolean =>
    task.slot > 0 ? task.slot === successor?.task.slot : task.nodeId === successor?.task.nodeId
  const predecessor = old.find(isReplaced) ?? old[0]
  const peer = stage.shape.isGroup
    ? live.find(each => each !== predecessor && earlier.includes(each))
    : undefined

  const events = new Map<string, Action>()
  for (const [role, container] of [
    ['old', predecessor],
    ['new', successor],
    ['peer', peer],
  ] as const) {
    const agent = container && cluster.agent(container.task.nodeId)
    if (!container || !agent) continue
    if (hasProcess(container)) events.set(`crash-${role}`, () => agent.crash(container))
    if (role === 'old' || agent.id !== predecessor?.task.nodeId)
      events.set(`lose-${role}`, () => (agent.isLost = true))
  }
  events.set('new-leader', () => cluster.elect())
  events.set('second-change', () => {
    cluster.hostFaults.clear()
    return user.deploy(name, { revision: 3 })
  })
  // An automatic rollback leaves no spec to roll back to.
  const isRolledBack = stage.shape.rollsBack && !cluster.service('app').previousSpec
  if (cause.undo && !isRolledBack) events.set('undo', () => cause.undo?.(stage))
  return events
}
