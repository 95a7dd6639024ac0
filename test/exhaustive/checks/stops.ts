// Checks every decision to stop a healthy task against docs/design/replacement.md. A successor is
// judged by its stored state, because the managers cannot know more.
import {
  type Node,
  NodeAvailability,
  NodeState,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import type { SmallCluster } from '../cluster.ts'
import { faultOf } from '../faults.ts'
import type { ServiceShape } from '../shapes.ts'
import {
  type ReportViolation,
  isCurrent,
  isDrained,
  isUp,
  isWanted,
  labelOf,
  qualifies,
  slotOf,
  stateOf,
} from './facts.ts'
import { checkGroup } from './group.ts'

export class StopCheck {
  readonly #cluster: SmallCluster
  readonly #shape: ServiceShape
  readonly #report: ReportViolation
  /** The slots that have not served since a planned stop. */
  readonly #gaps = new Set<string>()
  /** The slots of a broken revision for which tasks were evicted. */
  readonly #evictors = new Set<string>()

  constructor(cluster: SmallCluster, shape: ServiceShape, report: ReportViolation) {
    this.#cluster = cluster
    this.#shape = shape
    this.#report = report
  }

  /** Call this for each change to a task, after its transaction has been applied. */
  notice(before: Task | undefined, after: Task | undefined): void {
    if (before && after && !isUp(before) && isUp(after)) this.#closeGap(after)
    if (!before || !isUp(before) || (after && isUp(after))) return
    const agent = this.#cluster.agent(before.nodeId)
    const container = agent?.containers.get(before.id)
    if (agent?.isLost || container?.state !== TaskState.RUNNING || container.fault !== 'sound')
      return
    if (!after?.leaving && before.desiredState === TaskState.RUNNING)
      this.#report('no-withdrawal', `${labelOf(before)} stops while nodes still send to it`)
    if (after?.eviction) this.#checkEviction(before, after.eviction.forTaskId)
    else this.#checkGate(before)
  }

  #closeGap(task: Task): void {
    if (this.#gaps.delete(slotOf(task))) return
    // With more slots than places, another slot may take the free place.
    if (this.#shape.maxPerNode) this.#gaps.clear()
  }

  #checkGate(task: Task): void {
    const peers = this.#cluster
      .tasks(task.serviceName)
      .filter(each => slotOf(each) === slotOf(task) && isWanted(each))
    if (peers.some(isUp) || this.#isRequested(task, peers)) return
    if (this.#shape.isGroup) checkGroup(this.#cluster, task, this.#report)
    if (this.#mustLeave(task, peers)) return
    if (!peers.some(peer => stateOf(peer) >= TaskState.READY))
      this.#report('unprepared', `${labelOf(task)} stops before a successor is prepared`)
    else if (!this.#mayStopFirst(task))
      this.#report('needless-gap', `${labelOf(task)} stops before its successor serves`)
    if (task.desiredState === TaskState.COMPLETE) return

    // The slot of a global service ends with its node.
    for (const { id, isLost } of this.#cluster.agents)
      if (isLost) this.#gaps.delete(`${task.serviceName}.${id}`)
    this.#gaps.add(slotOf(task))
    const gaps = [...this.#gaps].filter(slot => slot.startsWith(`${task.serviceName}.`))
    if (gaps.length > 1) this.#report('parallelism', `${gaps.join(', ')} are stopped together`)
  }

  /** A scale-down, or the end of a job's run. */
  #isRequested(task: Task, peers: readonly Task[]): boolean {
    const { spec, jobStatus } = this.#cluster.service(task.serviceName)
    if (spec?.mode !== 'replicated') return task.jobIteration !== (jobStatus?.iteration ?? 0)
    const kept = this.#cluster
      .tasks(task.serviceName)
      .filter(each => each.desiredState < TaskState.REMOVE && each.slot !== task.slot)
    return peers.length === 0 && new Set(kept.map(slotOf)).size >= spec.replicated.replicas
  }

  /** The row "nowhere to go", an excluded global task, and data that may be left behind. */
  #mustLeave(task: Task, peers: readonly Task[]): boolean {
    const [cluster, shape] = [this.#cluster, this.#shape]
    const [node, service] = [cluster.node(task.nodeId), cluster.service(task.serviceName)]
    const isUnfit = isDrained(node) || !qualifies(node, task.spec)
    const isExcluded = !qualifies(node, service.spec?.task)
    const servesNewRevision = (other: Task): boolean =>
      isUp(other) &&
      isCurrent(other, service) &&
      qualifies(cluster.node(other.nodeId), service.spec?.task)
    if (task.slot === 0)
      return isUnfit || (isExcluded && cluster.tasks(task.serviceName).some(servesNewRevision))
    if (shape.movesData) return node.dispensable?.slots.includes(task.serviceId) ?? false
    if (!isDrained(node)) return false
    const failures = cluster.containers().filter(({ state }) => state >= TaskState.FAILED).length
    if (shape.maxAttempts && failures >= shape.maxAttempts) return peers.length === 0
    // An exclusive volume fits nowhere until a lost node that had it is fenced.
    const awaitsFence = cluster.hasLostNode && shape.mounts?.[0]?.volumeExclusive === true
    return (shape.hasLocalData || awaitsFence) && peers.every(({ nodeId }) => nodeId === '')
  }

  #mayStopFirst(task: Task): boolean {
    const { isExclusive, isTight, startsFirst, setsOrder } = this.#shape
    if (isExclusive || isTight || setsOrder) return true
    const service = this.#cluster.service(task.serviceName)
    const node = this.#cluster.node(task.nodeId)
    // A task that leaves its node leaves its data, and a faulty revision adds an unshared mount.
    const isLeaving = node.spec?.availability === NodeAvailability.DRAIN || task.move !== null
    const mounts = service.spec?.task?.container?.mounts ?? []
    if (
      this.#shape.sharesData &&
      (isLeaving || mounts.some(it => !it.readOnly && !it.volumeShared))
    )
      return true
    const isExcluded = qualifies(node, task.spec) && !qualifies(node, service.spec?.task)
    return !startsFirst && (isExcluded || !isCurrent(task, service))
  }

  #checkEviction(victim: Task, forTaskId: string): void {
    const tasks = this.#cluster.store.view(tx => tx.list('task'))
    const priority = (task: Task): number =>
      this.#cluster.service(task.serviceName).spec?.priority ?? 0
    const evictor = tasks.find(({ id }) => id === forTaskId)
    if (!evictor || priority(evictor) <= priority(victim))
      return this.#report('eviction-priority', `${labelOf(victim)} yields to no higher priority`)
    const isOpen = (node: Node): boolean =>
      node.status?.state === NodeState.NODE_READY &&
      !isDrained(node) &&
      qualifies(node, evictor.spec)
    // In every shape, a replica frees at least as much as a global task.
    const movable = tasks.find(
      task =>
        task.slot > 0 &&
        isUp(task) &&
        isOpen(this.#cluster.node(task.nodeId)) &&
        priority(task) <= priority(victim),
    )
    if (victim.slot === 0 && movable)
      this.#report('global-evicted', `${labelOf(victim)} is evicted, not ${labelOf(movable)}`)
    // A revision has passed its trial once a task has outlasted the monitoring period.
    if (faultOf(evictor) === 'sound' || faultOf(evictor) === 'crashes-late') return
    // A task that was lost with its node has not shown that its revision is broken.
    if (this.#evictors.add(slotOf(evictor)).size > 1 + Number(this.#cluster.hasLostNode))
      this.#report(
        'eviction-limit',
        `a broken revision evicts for ${[...this.#evictors].join(', ')}`,
      )
  }
}
