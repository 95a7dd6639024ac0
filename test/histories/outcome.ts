// Runs a deploy on a simulated cluster, and establishes from the store how it ended.
import { type Service, type StackStep, TaskState, UpdateState } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isDesired, observedState, taskName } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import type { CommandResult } from './client.ts'
import { type SimulatedCluster, STACK } from './cluster.ts'

const WATCH_MS = 65 * SECOND
const START_LIMIT_MS = 120 * SECOND
/** Longer than the longest watch. */
const SETTLE_LIMIT_MS = 720 * SECOND

export interface Outcome extends CommandResult {
  /** `blocked` is a stuck deploy whose plan said so. */
  readonly state: 'converged' | 'rejected' | 'blocked' | 'stuck' | 'undone'
  readonly warnings: readonly string[]
  readonly why: readonly string[]
}

/** Runs `skein deploy --prune`. With `--detach`, waits only until the tasks run. */
export function deployOutcome(
  cluster: SimulatedCluster,
  flags: readonly string[],
): Promise<Outcome> {
  return commandOutcome(cluster, ['deploy', '--prune', '--name', STACK, ...flags])
}

/** @param argv a deploy or a rollback of the stack */
export async function commandOutcome(
  cluster: SimulatedCluster,
  argv: readonly string[],
): Promise<Outcome> {
  const earlier = cluster.accepted.length
  const statuses = new Map(servicesOf(cluster).map(({ id, updateStatus }) => [id, updateStatus]))
  const { exit, output } = await cluster.skein(...argv)
  const lines = output.split('\n').filter(line => line !== '')
  const warnings = lines.flatMap(line => /^Warning: (.*)/.exec(line)?.[1] ?? [])
  const errorAt = lines.findIndex(line => line.startsWith('Error: '))
  const error = errorAt < 0 ? [] : lines.slice(errorAt).filter(line => !line.startsWith('Warning'))
  const result = { exit, output, warnings }
  const plan = cluster.accepted[earlier]
  if (!plan) return { ...result, state: 'rejected', why: error }

  const awaitsWatch = exit === 0 && !argv.includes('--detach')
  if (awaitsWatch) await settle(cluster)
  else if (exit === 0) await runUntilFinished(cluster, false, START_LIMIT_MS)
  const blocked = blockedServices(cluster, plan.steps)
  const undone = servicesOf(cluster)
    .filter(({ id, updateStatus }) => !equal(updateStatus, statuses.get(id)))
    .flatMap(service => whyUndone(service, argv.includes('rollback')))
  const faults = cluster.nodes.flatMap(node => node.faults.splice(0))
  const waiting = unfinished(cluster, awaitsWatch)
  const why = [...undone, ...faults, ...[...waiting.values()].flat(), ...error]
  if (undone.length > 0) return { ...result, state: 'undone', why }
  if (exit === 0 && why.length === 0) return { ...result, state: 'converged', why }
  const isAnnounced = [...waiting.keys()].every(service => blocked.has(nameOf(service)))
  const isBlocked = faults.length === 0 && waiting.size > 0 && isAnnounced
  return { ...result, state: isBlocked ? 'blocked' : 'stuck', why }
}

/** Runs for at least the one-minute watch, and then until nothing is in progress. */
export async function settle(cluster: SimulatedCluster): Promise<void> {
  await cluster.run(WATCH_MS)
  await runUntilFinished(cluster, true, SETTLE_LIMIT_MS)
}

async function runUntilFinished(
  cluster: SimulatedCluster,
  includesWatch: boolean,
  limitMs: number,
): Promise<void> {
  for (let ms = 0; ms < limitMs && unfinished(cluster, includesWatch).size > 0; ms += SECOND)
    await cluster.run(SECOND)
}

const servicesOf = ({ store }: SimulatedCluster): readonly Service[] =>
  store.view(tx => tx.list('service'))

function whyUndone(service: Service, isRollback: boolean): readonly string[] {
  const { state = UpdateState.UPDATE_NONE, message } = service.updateStatus ?? {}
  if (isRollback && state === UpdateState.ROLLBACK_COMPLETED) return []
  const isUndone = state === UpdateState.UPDATE_PAUSED || state >= UpdateState.ROLLBACK_STARTED
  return isUndone ? [`${nameOf(service)}: ${UpdateState[state]}: ${message}`] : []
}

/** Returns the services that have not converged, with the reasons. */
function unfinished(cluster: SimulatedCluster, includesWatch: boolean): Map<Service, string[]> {
  const found = new Map<Service, string[]>()
  for (const service of servicesOf(cluster)) {
    const name = nameOf(service)
    const tasks = cluster.tasks(service.id)
    const done = tasks.filter(task =>
      [TaskState.RUNNING, TaskState.COMPLETE].includes(observedState(task)),
    )
    const reasons = tasks
      .filter(task => isDesired(task) && !done.includes(task))
      .map(task => `${taskName(task)} is ${TaskState[observedState(task)]}: ${task.status?.error}`)
    if (done.length < (service.spec?.replicated?.replicas ?? 1))
      reasons.push(`${name} lacks tasks: ${service.blockedBy || service.rollout?.message || ''}`)
    if (includesWatch && service.updateStatus?.state === UpdateState.UPDATING)
      reasons.push(`${name} is updating`)
    if (includesWatch && service.watch) reasons.push(`${name} is still watched`)
    if (reasons.length > 0) found.set(service, reasons)
  }
  return found
}

/** Returns the names of the services that the plan says are blocked, and of their dependents. */
function blockedServices(
  cluster: SimulatedCluster,
  steps: readonly StackStep[],
): ReadonlySet<string> {
  const blocked = new Set(steps.flatMap(step => (step.blocked ? step.name : [])))
  // The iteration includes the names that it adds.
  for (const name of blocked)
    for (const service of servicesOf(cluster))
      if (service.spec?.rollout?.dependsOn.some(each => each.service === name))
        blocked.add(nameOf(service))
  return blocked
}
