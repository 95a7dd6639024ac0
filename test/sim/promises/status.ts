// Status is true. Compares the store, from which all status is derived, with the hosts' engines.
import { NodeState, type Task, TaskState, UpdateState } from '../../../proto/index.ts'
import { isUnresponsiveNode } from '../../../services/node/node.ts'
import { isDesired, observedState, taskName } from '../../../services/task/task.ts'
import type { World } from '../cluster.ts'
import { same } from '../history.ts'
import {
  describeReplica,
  Durations,
  type Replica,
  type ReportViolation,
  runningReplicas,
} from './observer.ts'

const LIMIT_SECONDS = 30
/** In these states, the status shows that some tasks may still run another revision. */
const UNFINISHED: readonly (UpdateState | undefined)[] = [
  UpdateState.UPDATING,
  UpdateState.UPDATE_PAUSED,
  UpdateState.ROLLBACK_STARTED,
  UpdateState.ROLLBACK_PAUSED,
]

export class StatusIsTrue {
  readonly #world: World
  readonly #report: ReportViolation
  readonly #durations = new Durations()

  constructor(world: World, report: ReportViolation) {
    this.#world = world
    this.#report = report
  }

  sample(replicas: readonly Replica[]): void {
    const world = this.#world
    this.#durations.advance()
    // Without a leader, status requests fail.
    if (!world.leader()) return
    for (const host of world.hosts) {
      const status = world.invariants.nodes.get(host.id)?.status
      if (!status || (status.state !== NodeState.NODE_READY && status.message !== '')) continue
      if (world.sessionOf(host) === '')
        this.#observe(`${host.id} is disconnected, and its status reports no problem`)
      else if (!host.engine.isResponsive)
        this.#observe(`the engine of ${host.id} hangs, and the node is in state ${status.state}`)
    }
    const running = new Set(replicas.map(({ task }) => task.id))
    for (const task of world.invariants.tasks.values())
      if (isDesired(task) && !running.has(task.id)) this.#notRunning(task)
  }

  /** Checks that every container runs the revision that its service shows. */
  settled(): void {
    for (const replica of runningReplicas(this.#world)) {
      const service = this.#world.invariants.services.get(replica.task.serviceId)
      if (!service || UNFINISHED.includes(service.updateStatus?.state)) continue
      const [runs, shown] = [replica.task.spec?.container, service.spec?.task?.container]
      const skipped = /unavailable nodes.*: (.*)/.exec(service.updateStatus?.message ?? '')?.[1]
      if (!same(runs, shown) && !skipped?.split(', ').includes(replica.host.id))
        this.#report(
          `${describeReplica(replica)} runs ${runs?.image} ${runs?.env[0]}, but its service shows ${shown?.image} ${shown?.env[0]}`,
        )
    }
  }

  #notRunning(task: Task): void {
    const { nodes, services } = this.#world.invariants
    const name = `task ${taskName(task)} (${task.id})`
    const state = observedState(task)
    const node = nodes.get(task.nodeId)
    const isCounted = node === undefined || !isUnresponsiveNode(node)
    // Replica counts omit the tasks of an unresponsive node. A job that waits for its exit code
    // reports that as an error.
    if (state === TaskState.RUNNING && isCounted && !task.status?.error)
      this.#observe(`${name} is shown as running, but its container is not running`)
    const cause = task.status?.error || task.explanation || services.get(task.serviceId)?.blockedBy
    if (state < TaskState.ASSIGNED && !cause)
      this.#observe(`${name} is waiting for a node, and its status gives no cause`)
  }

  #observe(evidence: string): void {
    if (this.#durations.observe(evidence) >= LIMIT_SECONDS) this.#report(evidence)
  }
}

/** Checks that the running containers on every host match the tasks in the store. */
export function misreportedContainer(world: World): string | undefined {
  for (const host of world.hosts) {
    for (const { taskId, phase, name } of host.engine.containers.values()) {
      const task = world.invariants.tasks.get(taskId)
      if (!task) return `container ${name} on ${host.id} belongs to no task`
      const state = observedState(task)
      if ((phase === 'running') !== (state === TaskState.RUNNING))
        return `container ${name} on ${host.id} is ${phase}, its task ${state}`
    }
  }
  for (const task of world.invariants.tasks.values()) {
    if (observedState(task) !== TaskState.RUNNING) continue
    const host = world.hosts.find(({ id }) => id === task.nodeId)
    if (!host?.engine.containers.has(task.id))
      return `task ${taskName(task)} (${task.id}) is RUNNING without a container on ${task.nodeId}`
  }
  return undefined
}
