import type {
  Node,
  Service,
  Task,
  TaskSpec,
  TaskStorage,
  UpdateConfig,
  Wait,
  WaitReason,
} from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import { NodeState, TaskState, v1 } from '../../../proto/index.ts'
import { activeConfig, isPaused, isUpdating } from '../../../services/release/update.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isRolloutHeld, releasedService } from '../../../services/release/rollout.ts'
import { isJob } from '../../../services/service/service.ts'
import { appliedAtMs, createdAtMs, observedState } from '../../../services/task/task.ts'
import { CLOCK_TOLERANCE_MS } from '../../controller/past-times.ts'
import { hasOldFiles, isDirty } from '../../../services/task/outdated.ts'
import { TABLE_LIMIT_MS } from '../../../services/task/withdrawal.ts'
import {
  type PlannedStop,
  type StopContext,
  stopIfSpared,
  stopTask,
  type TaskStop,
  type UncheckedCause,
  asSuspended,
} from '../../gate/stop.ts'
import { awaitsPredecessor } from '../../gate/predecessors.ts'
import { nodeMatches } from '../../../services/task/constraints.ts'
import type { CapacityOutlook } from '../../scheduler/room.ts'
import type { ReconcileInput, ReconcilePlan, RestartCause } from './plan.ts'
import { type NewTask, TaskBuilder } from './new-task.ts'
import { onLostNode } from './task-node.ts'
import type { SlotKey, TaskSlot } from './slots.ts'
import { hasMovedPort } from '../../../services/routes/moving.ts'
import { storedWaitText, type WaitFacts, waitOf, waitToStore } from '../../../services/wait/wait.ts'
import { equal } from '../../../runtime/equal.ts'
import { awaitGroup } from './group-check.ts'
import { servesErrors } from '../../../services/release/working-revision.ts'

type SlotAddress = Pick<Task, 'slot' | 'nodeId'>

/** The working copy that all steps of one reconciliation write to. The input is never modified. */
export class PlanDraft {
  readonly situation: ReconcileInput
  readonly nowMs: number
  /** The service with the newest revision that may replace tasks. See releasedService(). */
  service: Service
  /** Whether the newest revision may not replace tasks yet. Canary slots already run it. */
  readonly isHeld: boolean
  /** The tasks of the service's former mode, which `tasks` leaves out. See former-mode.ts. */
  readonly formerTasks: readonly Task[]
  readonly #builder: TaskBuilder
  /** The slots that run the working revision. See update/slot-revision.ts. */
  readonly #working = new Map<SlotKey, Service>()
  rolledBack = false
  #awaitsTables = false
  readonly causes: RestartCause[] = []
  /** The tasks that this plan creates or changes. */
  readonly #tasks = new Map<string, Task>()
  #list: readonly Task[] | undefined
  readonly #created = new Set<string>()
  readonly #updated = new Set<string>()
  readonly #replacedBy = new Map<string, string>()
  readonly #hasMatchingNode = new Map<Service['spec'], boolean>()
  #dueAtMs: number | undefined
  #lastConnectionMs: number | undefined
  readonly #isDirty = new Map<Task, boolean>()

  constructor(input: ReconcileInput, formerTasks: readonly Task[] = []) {
    this.formerTasks = formerTasks
    this.situation = input
    this.isHeld = isRolloutHeld(input.service)
    this.service = releasedService(input.service)
    this.nowMs = input.nowMs
    this.#list = input.tasks
    this.#builder = new TaskBuilder(input)
  }

  get tasks(): readonly Task[] {
    this.#list ??= [
      ...this.situation.tasks.map(task => this.latest(task)),
      ...this.#pick(this.#created),
    ]
    return this.#list
  }

  node(id: string): Node | undefined {
    return this.situation.nodes.get(id)
  }

  /** When the most recent of the ready nodes became ready. */
  get lastConnectionMs(): number {
    this.#lastConnectionMs ??= [...this.situation.nodes.values()]
      .filter(({ status }) => status?.state === NodeState.NODE_READY)
      .reduce((atMs, { status }) => Math.max(atMs, status?.sinceMs ?? 0), -Infinity)
    return this.#lastConnectionMs
  }

  /** Returns the task with the changes that this plan has made to it. */
  latest(task: Task): Task {
    return this.#tasks.get(task.id) ?? task
  }

  /** Returns the slot with the changes that this plan has made to its existing tasks. */
  reread(slot: TaskSlot): TaskSlot {
    if (slot.tasks.every(task => task === this.latest(task))) return slot
    const all = slot.tasks.map(task => this.latest(task))
    const tasks = all.filter(task => task.desiredState < TaskState.REMOVE)
    return { ...slot, tasks, leaving: [...slot.leaving, ...all.filter(t => !tasks.includes(t))] }
  }

  get isJob(): boolean {
    return this.service.spec !== null && isJob(this.service.spec)
  }

  /** The settings of the update or rollback in progress, or else those of the next update. */
  get updateConfig(): UpdateConfig | null | undefined {
    return isUpdating(this.service) ? activeConfig(this.service) : this.service.spec?.update
  }

  /** The state that a task should reach: RUNNING, or COMPLETE for a job. */
  #goalOf(task: Pick<Task, 'slot' | 'nodeId' | 'specVersion'>): TaskState {
    const { predecessors, awaitsFormerMode } = this.situation
    if (this.service.rollout?.preparesOnly) return TaskState.READY
    if (awaitsFormerMode?.(task.nodeId) || awaitsPredecessor(predecessors, task))
      return TaskState.READY
    return this.isJob ? TaskState.COMPLETE : TaskState.RUNNING
  }

  /** Returns the service with the spec that the given slot should currently run. */
  serviceOf(slot: SlotAddress): Service {
    return this.#working.get(slot.slot || slot.nodeId) ?? this.releasedFor(slot)
  }

  releasedFor({ slot }: SlotAddress): Service {
    return this.isHeld ? releasedService(this.situation.service, slot) : this.service
  }

  /** Judges and creates the slot's tasks by the working revision for the rest of this plan. */
  runWorking({ slot, nodeId, tasks }: Omit<TaskSlot, 'leaving'>, working: Service): void {
    this.#working.set(slot || nodeId, working)
    for (const task of tasks) this.#isDirty.delete(task)
  }

  runsWorking({ slot, nodeId }: SlotAddress): boolean {
    return this.#working.has(slot || nodeId)
  }

  /** Whether this plan creates a task of the working revision. */
  get isReturning(): boolean {
    return this.tasks.some(task => this.#created.has(task.id) && this.runsWorking(task))
  }

  /** Whether a pause keeps the slot's tasks from being replaced. It never prevents a return. */
  isPausedAt(slot: SlotAddress): boolean {
    return isPaused(this.service) && !this.runsWorking(slot)
  }

  /** Whether the task is outdated and must be replaced by a task with its slot's current spec. */
  isDirty(task: Task): boolean {
    const service = this.serviceOf(task)
    if (task.specVersion === service.meta?.specVersion) return hasMovedPort(task, service)
    // A program that new files have broken may not load the earlier ones without a restart.
    const known =
      this.#isDirty.get(task) ??
      (isDirty(task, service, this.node(task.nodeId)) ||
        (this.runsWorking(task) && hasOldFiles(task, service)))
    this.#isDirty.set(task, known)
    return known
  }

  /**
   * Returns whether an up-to-date task can be placed. Each lookup scans the whole cluster, so it is
   * skipped if no node satisfies the constraints, in which case every slot may be waiting.
   */
  roomFor(task: Task, predecessors: readonly Task[]): CapacityOutlook {
    const service = this.serviceOf(task)
    const hasNode =
      this.#hasMatchingNode.get(service.spec) ??
      [...this.situation.nodes.values()].some(node => nodeMatches(service, node))
    this.#hasMatchingNode.set(service.spec, hasNode)
    return hasNode ? this.situation.roomFor(task, predecessors) : 'none'
  }

  create(init: NewTask): Task {
    const service = this.serviceOf(init)
    const goal = this.#goalOf({ ...init, specVersion: service.meta?.specVersion ?? 0 })
    const desired = init.desired === TaskState.RUNNING ? goal : init.desired
    const task = this.#builder.build(service, { ...init, desired })
    this.#created.add(task.id)
    this.#put(task)
    return task
  }

  /** Creates a task like one of the former mode that has exited, on the same node. */
  createFormer(exited: Task, crashCount: number): void {
    const { spec, meta } = this.service
    const { slot, nodeId, specVersion, jobIteration, routePorts, portWait } = exited
    const service = {
      ...this.service,
      spec: spec && { ...spec, task: exited.spec, endpoint: exited.endpoint?.spec ?? null },
      meta: meta && { ...meta, specVersion },
    }
    const init = { slot, nodeId, desired: TaskState.RUNNING, startAfterMs: 0, crashCount }
    const task = { ...this.#builder.build(service, init), jobIteration, routePorts, portWait }
    this.#created.add(task.id)
    this.#put(task)
  }

  /** Allows a prepared task to run. */
  start(task: Task): void {
    const current = this.latest(task)
    if (current.desiredState >= this.#goalOf(current)) return
    const startAfterMs = Math.min(current.startAfterMs, this.nowMs)
    this.#put({ ...current, desiredState: this.#goalOf(current), startAfterMs })
  }

  /**
   * Begins the task's shutdown sequence.
   * @param because the task that takes over. If it changes before the stop is committed, the plan
   * is recomputed.
   */
  stop(task: Task, stop: TaskStop<UncheckedCause>, because?: Task): void {
    const context = this.#stopContext(task, stop, because)
    this.#stopped(task, stopTask(this.latest(task), stop, context), because)
  }

  /** Like stop(), for any cause. Returns the wait if the gate keeps the task for its group. */
  stopIfSpared(task: Task, stop: PlannedStop): Wait | undefined {
    const context = this.#stopContext(task, stop, stop.because)
    const result = stopIfSpared(this.latest(task), stop, context, {
      obstacle: options => awaitGroup(this, task, options),
      servesErrors: servesErrors(this.service),
    })
    if ('reason' in result) return result
    this.#stopped(task, result, stop.because)
    return undefined
  }

  #stopContext(task: Task, stop: TaskStop, because: Task | undefined): StopContext {
    // Other nodes may still reach a task on a DOWN node, so it is drained if the two may overlap.
    const isLost = onLostNode(this, task) && (!because || stop.stopFirst !== undefined)
    return { nowMs: this.nowMs, spec: this.service.spec, isLost, isFallback: !stop.removes }
  }

  #stopped(before: Task, after: Task, because: Task | undefined): void {
    if (after === this.latest(before)) return
    this.#put(after)
    if (because) this.#replacedBy.set(after.id, because.id)
  }

  /**
   * Updates a running task to the service's current spec, so that its agent replaces the secrets
   * and configs in place.
   */
  refresh(task: Task): void {
    const current = this.latest(task)
    const { nowMs } = this
    const service = this.serviceOf(task)
    if (!service.spec?.task) return
    this.#put({
      ...current,
      spec: this.#builder.withLogDriver(service.spec.task),
      specVersion: service.meta?.specVersion ?? 0,
      refreshedAtMs: nowMs,
    })
  }

  /** Only for a change that does not concern the task's agent. */
  setSpec(task: Task, spec: TaskSpec): void {
    this.#put({ ...task, spec })
  }

  /** Returns a wait of this service. Its subject defaults to the service. */
  waitFor(reason: WaitReason, facts: Partial<WaitFacts> = {}): Wait {
    const service = nameOf(this.service)
    return waitOf(reason, { subject: service, service, ...facts })
  }

  /** Stores why the task has to keep running, once that wait is lasting. */
  setWait(task: Task, current: Wait | undefined): void {
    const wait = waitToStore(current, this.nowMs)
    const groupWait = storedWaitText(wait)
    if (task.groupWait !== groupWait || !equal(task.wait, wait))
      this.#put({ ...this.latest(task), wait, groupWait })
  }

  /** Stores a routine wait for its deadline. Without a text, nothing reports it as a problem. */
  setRoutineWait(task: Task, wait: Wait): void {
    if (!equal(task.wait, wait)) this.#put({ ...this.latest(task), wait, groupWait: '' })
  }

  setStorage(task: Task, change: Partial<TaskStorage>): void {
    this.#put({ ...task, storage: make(v1.TaskStorage, { ...task.storage, ...change }) })
  }

  /** Records that a stopping task must never get traffic again. */
  endFallback(task: Task): void {
    if (task.leaving === null) return
    const { fallback: _, ...leaving } = task.leaving
    this.#put({ ...task, leaving })
  }

  /** Records that a task was stopped with its stack, and must never get traffic again. */
  suspend(task: Task): void {
    this.#put(asSuspended(this.latest(task), this.nowMs))
  }

  /** Cancels the task's move to another node. */
  cancelMove(task: Task, givenUp: string): void {
    const current = this.latest(task)
    if (current.move) this.#put({ ...current, move: { ...current.move, givenUp } })
  }

  setService(service: Service): void {
    this.service = service
  }

  /**
   * Whether the task is running and receiving traffic, so that its predecessor may stop.
   * A task is considered to be receiving traffic once every node has
   * added it to its endpoint table, or after TABLE_LIMIT_MS. A slower node does not drop requests,
   * because the old task keeps running until that node has both added the new task to its table and
   * removed the old one.
   */
  serves(task: Task): boolean {
    if (observedState(task) !== TaskState.RUNNING) return false
    const limitMs = (task.status?.runningAtMs || appliedAtMs(task)) + TABLE_LIMIT_MS
    if (this.nowMs >= limitMs || this.situation.isServed(task)) return true
    this.#awaitsTables = true
    this.due(limitMs)
    return false
  }

  /** Requests another reconciliation at `atMs`. */
  due(atMs: number): void {
    this.#dueAtMs = Math.min(this.#dueAtMs ?? Infinity, atMs)
  }

  plan(): ReconcilePlan {
    // While a rollout is held, the draft has an earlier spec, and only a job's runs are written.
    const [stored, { runs }] = [this.situation.service, this.service]
    const withRuns = runs === stored.runs ? stored : { ...stored, runs }
    const service = this.isHeld ? withRuns : this.service
    return {
      created: this.#pick(this.#created),
      updated: this.#pick(this.#updated),
      replacedBy: this.#replacedBy,
      service: service === stored ? undefined : service,
      rolledBack: this.rolledBack,
      dueAtMs: this.#dueAtMs,
      awaitsTables: this.#awaitsTables,
      causes: this.causes,
    }
  }

  #pick(ids: ReadonlySet<string>): Task[] {
    return [...ids].flatMap(id => this.#tasks.get(id) ?? [])
  }

  #put(task: Task): void {
    this.#tasks.set(task.id, task)
    this.#list = undefined
    if (!this.#created.has(task.id)) this.#updated.add(task.id)
  }
}

/**
 * Whether the task's timestamps are in the future because the clock has since been set back. Its
 * delays are then treated as expired, because they could otherwise last for years.
 */
export function isFromFuture(draft: PlanDraft, task: Task): boolean {
  return createdAtMs(task) > draft.nowMs + CLOCK_TOLERANCE_MS
}
