// Simulated jobs. Their containers exit after a while, and their completion is checked at the end
// of the run.
import { type Service, TaskState } from '../../proto/index.ts'
import { isTerminal, observedState, taskName } from '../../services/task/task.ts'
import { matchesAll } from '../../services/constraint/match.ts'
import { parseConstraint } from '../../services/constraint/parse.ts'
import type { World } from './cluster.ts'
import { lacksImage } from './engine.ts'
import { Feasibility } from './feasibility.ts'
import { isMigration } from './hooks.ts'
import type { Host } from './host.ts'
import { type Invariants, takesTasks } from './invariants.ts'

/** Maximum time that a job's container runs. */
const WORK_MS = 1_500
const FAILURE = 0.3

/**
 * Lets a job's container run for a while and then exit. During the fault period the container may
 * fail.
 */
export function workAt(world: World, host: Host, taskId: string, begun: Set<string>): void {
  const container = host.engine.containers.get(taskId)
  const task = world.invariants.tasks.get(taskId)
  if (container?.phase !== 'running' || !task) return
  // A hook that its node starts just before it is cancelled is allowed to finish.
  if (task.desiredState !== TaskState.COMPLETE && !isMigration(task)) return
  const key = `${host.id}/${container.id}`
  if (begun.has(key)) return
  begun.add(key)
  const code = !world.calm && world.chance(FAILURE) ? 1 : 0
  world.timeline.after(1 + world.below(WORK_MS), () => {
    if (host.engine.containers.get(taskId)?.id === container.id && container.phase === 'running')
      host.engine.exit(taskId, code)
  })
}

/** Describes any work that a job should have been able to complete but has not. */
export function unfinished(world: World, service: Service): string | undefined {
  const { spec } = service
  const iteration = service.jobStatus?.iteration ?? 0
  const all = [...world.invariants.tasks.values()].filter(task => task.serviceId === service.id)
  const old = all.find(task => task.jobIteration !== iteration)
  if (old) return `task ${taskName(old)} (${old.id}) of run ${old.jobIteration} is still there`
  if (all.some(lacksImage)) return undefined
  const going = all.filter(task => !isTerminal(observedState(task)))
  const feasibility = new Feasibility(world.invariants)
  for (const task of going) {
    const state = observedState(task)
    if (state >= TaskState.ASSIGNED)
      return `task ${taskName(task)} (${task.id}) is in state ${state}`
    const node = feasibility.nodeFor(task)
    if (node) return `task ${taskName(task)} (${task.id}) in state ${state} could run on ${node}`
  }
  const done = all.filter(task => observedState(task) === TaskState.COMPLETE)
  if (spec?.mode === 'replicatedJob') {
    const slots = new Set(done.map(task => task.slot)).size
    const { maxConcurrent, totalCompletions } = spec.replicatedJob
    const waiting = Math.min(maxConcurrent, totalCompletions - slots)
    return going.length === waiting ? undefined : `${slots} completed, ${going.length} under way`
  }
  const constraints = (spec?.task?.placement?.constraints ?? []).map(parseConstraint)
  const begun = new Set([...done, ...going].map(task => task.nodeId))
  const missing = nodesOf(world.invariants).find(
    node => takesTasks(node) && matchesAll(constraints, node) && !begun.has(node.id),
  )
  return missing ? `it has not run on ${missing.id}` : undefined
}

function nodesOf(invariants: Invariants) {
  return [...invariants.nodes.values()]
}
