// Checks rollout hooks: a migration runs once and only after the previous migration has finished,
// and no container runs a revision whose migration did not succeed.
import { type Service, type ServiceSpecInit, type Task } from '../../proto/index.ts'
import { isTerminal, observedState, taskName } from '../../services/task/task.ts'
import type { World } from './cluster.ts'
import type { Host } from './host.ts'

const COMMAND = 'migrate'
const LIMIT_MS = 4_000

/**
 * Enables hooks for about 3% of seeds, without using the simulation's shared random generator.
 * These seeds also use canaries.
 */
export function hookOf(seed: number): ServiceSpecInit['rollout'] {
  if (seed % 30 !== 19) return undefined
  return { before: { command: [COMMAND], timeoutMs: LIMIT_MS } }
}

/** Tracks the containers of one simulated cluster and checks the hook invariants. */
export class Hooks {
  /** Maps each migration that has started to the container that runs it. */
  readonly #begun = new Map<string, string>()
  /** Service revisions whose migration succeeded. */
  readonly #migrated = new Set<string>()
  readonly #world: World

  constructor(world: World) {
    this.#world = world
  }

  get count(): number {
    return this.#begun.size
  }

  /** Called when a service has changed in the store. */
  changed(before: Service | undefined, after: Service | undefined): void {
    if (!after?.rollout?.hookOf || before?.jobStatus?.iteration === after.jobStatus?.iteration)
      return
    const going = goingTask(this.#world, after)
    if (going) this.#world.fail(`a migration begins while ${taskName(going)} (${going.id}) goes on`)
  }

  /** Called when a container has changed. */
  watch(host: Host, taskId: string): void {
    const container = host.engine.containers.get(taskId)
    const task = this.#world.invariants.tasks.get(taskId)
    if (!task || !container || container.phase === 'created') return
    const service = this.#world.invariants.services.get(task.serviceId)
    if (!isMigration(task)) return this.#runs(task, service)
    const owner = service?.rollout?.hookOf ?? ''
    const run = `${task.serviceId}/${task.jobIteration}`
    const other = this.#begun.get(run)
    if (other !== undefined && other !== container.id)
      this.#world.fail(`${taskName(task)}: the migration runs a second time`)
    this.#begun.set(run, container.id)
    if (container.phase === 'exited' && container.exitCode === 0)
      this.#migrated.add(`${owner}/${revision(task)}`)
  }

  /** Checks a running container whose service has hooks. */
  #runs(task: Task, service: Service | undefined): void {
    if (!service?.spec?.rollout?.before) return
    if (!this.#migrated.has(`${service.id}/${revision(task)}`))
      this.#world.fail(`${taskName(task)} runs ${revision(task)}, whose migration did not succeed`)
  }
}

/**
 * Describes a hook job that is still active after the cluster should have converged. A failed job
 * is acceptable.
 */
export function unfinishedHook(world: World, service: Service): string | undefined {
  const going = goingTask(world, service)
  return going && `the migration ${taskName(going)} (${going.id}) goes on`
}

/** Returns one of the job's tasks that may still be running. */
export function goingTask({ invariants }: World, { id }: Service): Task | undefined {
  return [...invariants.tasks.values()].find(
    task => task.serviceId === id && task.nodeId !== '' && !isTerminal(observedState(task)),
  )
}

export const isMigration = (task: Task): boolean => task.spec?.container?.args[0] === COMMAND

/**
 * Returns the task's revision. A migration task has the same environment variables as the revision
 * that it belongs to.
 */
const revision = (task: Task): string => task.spec?.container?.env[0] ?? ''
