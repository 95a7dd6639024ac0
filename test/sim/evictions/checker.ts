// Checks held places and evictions against its own copy of the store. It shares no code with the
// scheduler, so wherever it cannot know what a slot holds, it assumes the most that it might hold.
import type { StoreChange } from '../../../manager/state/store/types.ts'
import {
  type Node,
  NodeAvailability,
  NodeState,
  RestartCondition,
  type Service,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import {
  holdsResources,
  isDesired,
  isTerminal,
  observedState,
  taskName,
} from '../../../services/task/task.ts'

/**
 * How often a slot may evict while no service or node changes. It can take more than one attempt if
 * a task of even higher priority takes the room.
 */
const EVICTIONS_MAX = 3

export class EvictionChecker {
  readonly stats = { evictions: 0, 'held places': 0 }
  readonly #fail: (what: string) => void
  readonly #tasks = new Map<string, Task>()
  readonly #services = new Map<string, Service>()
  readonly #nodes = new Map<string, Node>()
  /** How often each slot has evicted since a service or node last changed. */
  readonly #rounds = new Map<string, number>()
  /** The crashed tasks whose slots have no node yet, by task name. */
  readonly #crashed = new Map<string, Task>()
  /** The last task that has claimed room, by revision. */
  readonly #trials = new Map<string, Task>()

  constructor(fail: (what: string) => void) {
    this.#fail = fail
  }

  /** Applies the changes of one transaction. */
  committed(changes: readonly StoreChange[]): void {
    const victims: Task[] = []
    for (const change of changes) {
      if (change.kind === 'service') this.#put(this.#services, change, ({ spec }) => spec)
      else if (change.kind === 'node') this.#put(this.#nodes, change, takesTasks)
      else if (change.kind === 'task') {
        const { before, after } = change
        if (!after) this.#tasks.delete(before?.id ?? '')
        else this.#putTask(before, after)
        if (after?.eviction && !before?.eviction) victims.push(after)
      }
    }
    for (const id of new Set(victims.map(({ eviction }) => eviction?.forTaskId))) {
      const evictor = this.#tasks.get(id ?? '')
      const own = victims.filter(({ eviction }) => eviction?.forTaskId === id)
      if (evictor) this.#evicted(evictor, own)
      else this.#fail(`a task is evicted for ${id}, which does not exist`)
    }
  }

  /** Returns a task that waits although it fits, or would fit by evicting. */
  starved(): string | undefined {
    for (const task of this.#all().filter(each => isWaiting(each) && !this.#mayBeOnTrial(each)))
      for (const node of this.#nodesFor(task)) {
        // A place is protected if the task that left it was.
        const keepsPlace = (other: Task): boolean =>
          !holdsResources(other) &&
          this.#all().some(
            each => isInSlotOf(other, each) && each.nodeId === node.id && !isRestarted(each),
          )
        const stays = (other: Task): boolean => !this.#mayEvict(task, other) || keepsPlace(other)
        if (fits(node, [task, ...this.#mayOccupy(node, task).filter(stays)]))
          return `${taskName(task)} waits (${task.status?.error}) but could run on ${node.id}`
      }
    return undefined
  }

  /** Whether the task's revision has claimed room, and none of its tasks is running. */
  #mayBeOnTrial(task: Task): boolean {
    const revision = revisionOf(task)
    const runs = (each: Task): boolean =>
      observedState(each) === TaskState.RUNNING && revisionOf(each) === revision
    return this.#trials.has(revision) && !this.#all().some(runs)
  }

  #followTrial(before: Task | undefined, task: Task): void {
    const revision = revisionOf(task)
    const trial = this.#trials.get(revision)
    if (task.claim && !before?.claim) {
      if (trial && trial.id !== task.id && task.spec?.container?.image !== 'good')
        if (observedState(trial) === TaskState.FAILED || (trial.claim && this.#isReachable(trial)))
          this.#fail(`${taskName(task)} is the second task of a broken revision to evict`)
      this.#trials.set(revision, task)
    } else if (trial?.id === task.id && observedState(trial) !== TaskState.FAILED) {
      if (isDesired(task) && task.claim) this.#trials.set(revision, task)
      else this.#trials.delete(revision)
    }
  }

  #isReachable({ id, nodeId, claim }: Task): boolean {
    const node = this.#nodes.get(nodeId || (claim?.nodeId ?? ''))
    return this.#tasks.has(id) && node?.status?.state !== NodeState.DOWN
  }

  #put<T extends { readonly id: string }>(
    all: Map<string, T>,
    { before, after }: { readonly before?: T | undefined; readonly after?: T | undefined },
    essence: (object: T) => unknown,
  ): void {
    if (after) all.set(after.id, after)
    else all.delete(before?.id ?? '')
    if (before && after && essence(before) === essence(after)) return
    this.#rounds.clear()
    this.#crashed.clear()
  }

  #putTask(before: Task | undefined, task: Task): void {
    this.#tasks.set(task.id, task)
    this.#followTrial(before, task)
    const hasStopped = before && holdsResources(before) && !holdsResources(task)
    const hasRoom = (each: Task): boolean =>
      holdsResources(each) || (isWaiting(each) && !!each.claim)
    const isAlone = !this.#all().some(each => isInSlotOf(task, each) && hasRoom(each))
    if (hasStopped && isDesired(task) && isAlone && isRestarted(task))
      this.#crashed.set(taskName(task), task)
    const isAssigned = holdsResources(task) && !(before && holdsResources(before))
    if (isAssigned && this.#crashed.delete(taskName(task))) this.stats['held places'] += 1
    if (task.claim && task.claim !== before?.claim) this.#crashed.clear()
    if (isAssigned) this.#assigned(task)
  }

  #assigned(task: Task): void {
    const node = this.#nodes.get(task.nodeId)
    const running = this.#all().filter(each => each.nodeId === task.nodeId && holdsResources(each))
    if (!node || !fits(node, running)) return this.#fail(`${task.nodeId} is overcommitted`)
    for (const [name, owner] of this.#crashed) {
      if (owner.nodeId !== node.id || this.#trials.has(revisionOf(owner))) continue
      // Replicas may exchange places, and the next task of an outdated one may be smaller.
      const isCurrent = owner.specVersion === this.#services.get(owner.serviceId)?.meta?.specVersion
      if (owner.serviceId === task.serviceId || !isCurrent || this.#mayEvict(task, owner))
        this.#crashed.delete(name)
      else if (!fits(node, [...running, owner]))
        this.#fail(`${taskName(task)} takes the place of ${name}, which is restarting`)
    }
  }

  #evicted(evictor: Task, victims: readonly Task[]): void {
    const name = taskName(evictor)
    this.stats.evictions += victims.length
    const rounds = (this.#rounds.get(name) ?? 0) + 1
    this.#rounds.set(name, rounds)
    if (rounds > EVICTIONS_MAX) this.#fail(`eviction cycle: ${name} has evicted ${rounds} times`)
    const node = this.#nodes.get(evictor.claim?.nodeId ?? '')
    if (!node) return this.#fail(`${name} evicts without claiming a node`)
    const staying = this.#all().filter(
      each => each.nodeId === node.id && holdsResources(each) && isDesired(each),
    )
    if (!fits(node, [evictor, ...staying])) this.#fail(`useless eviction: ${name} does not fit`)
    const others = this.#mayOccupy(node, evictor).filter(each => !victims.includes(each))
    for (const victim of victims) {
      if (!this.#mayEvict(evictor, victim))
        this.#fail(
          `${name} evicts ${taskName(victim)}, which is protected or not of lower priority`,
        )
      if (fits(node, [evictor, ...victims.filter(each => isInSlotOf(victim, each)), ...others]))
        this.#fail(`needless eviction: ${name} fits beside ${taskName(victim)}`)
    }
  }

  #mayEvict(task: Task, other: Task): boolean {
    const priorityOf = ({ serviceId }: Task): number =>
      this.#services.get(serviceId)?.spec?.priority ?? 0
    return priorityOf(other) < priorityOf(task) && isRestarted(other)
  }

  /** Returns the node's tasks, and one task for each other slot that might hold a place there. */
  #mayOccupy(node: Node, asking: Task): readonly Task[] {
    const all = this.#all()
    const hasRunHere = (task: Task): boolean =>
      all.some(each => isInSlotOf(task, each) && each.nodeId === node.id && !holdsResources(each))
    const mayHoldPlace = (task: Task): boolean =>
      isDesired(task) &&
      !holdsResources(task) &&
      !isInSlotOf(asking, task) &&
      (task.claim?.nodeId === node.id || hasRunHere(task))
    return all.filter(
      task => (task.nodeId === node.id && holdsResources(task)) || mayHoldPlace(task),
    )
  }

  #nodesFor({ nodeId }: Task): readonly Node[] {
    return [...this.#nodes.values()].filter(
      node => takesTasks(node) && ['', node.id].includes(nodeId),
    )
  }

  #all(): readonly Task[] {
    return [...this.#tasks.values()]
  }
}

function takesTasks({ status, spec }: Node): boolean {
  const isActive = spec?.availability === NodeAvailability.ACTIVE
  return status?.state === NodeState.NODE_READY && !status.unstable && isActive
}

function isWaiting(task: Task): boolean {
  const state = observedState(task)
  return isDesired(task) && !isTerminal(state) && state < TaskState.ASSIGNED
}

const isInSlotOf = (a: Task, b: Task): boolean => taskName(a) === taskName(b)

const isRestarted = ({ spec }: Task): boolean => spec?.restart?.condition !== RestartCondition.NONE

const revisionOf = ({ serviceId, spec }: Task): string =>
  JSON.stringify([
    serviceId,
    spec?.container?.image,
    spec?.resources,
    spec?.restart,
    spec?.forceUpdate,
  ])

/** A task that is only prepared, or was given up in that state, shares the room of its slot. */
function fits({ description }: Node, tasks: readonly Task[]): boolean {
  const isPrepared = (task: Task): boolean =>
    task.desiredState === TaskState.READY ||
    (!isDesired(task) && observedState(task) <= TaskState.READY)
  const slots = [...Map.groupBy(tasks, taskName).values()]
  return (['nanoCpus', 'memoryBytes'] as const).every(kind => {
    const size = ({ spec }: Task): number => spec?.resources?.reservations?.[kind] ?? 0
    const sizeOf = (slot: readonly Task[]): number =>
      Math.max(
        slot.reduce((sum, task) => sum + (isPrepared(task) ? 0 : size(task)), 0),
        ...slot.map(size),
      )
    return (
      slots.reduce((sum, slot) => sum + sizeOf(slot), 0) <= (description?.resources?.[kind] ?? 0)
    )
  })
}
