import { make } from '../proto/codec.ts'
import {
  type Assignments,
  type ContainerStatus,
  type NodeWork,
  type Task,
  TaskState,
  v1,
} from '../proto/index.ts'
import { messageOf } from '../runtime/errors.ts'
import { Loop } from '../runtime/loop.ts'
import { writtenVolumes } from '../services/task/shutdown.ts'
import { writtenSources } from '../services/data/selections.ts'
import {
  isStandalone,
  isTerminal,
  isDesired,
  observedState,
  taskName,
} from '../services/task/task.ts'
import type { Executor } from './executor/types.ts'
import type { ObjectStore } from './objects.ts'
import type { Reporter } from './reporter.ts'
import { Fencer } from './fencer.ts'
import { StrayContainers } from './strays.ts'
import { TableKeeper, type TableKeeperDeps } from './tables/table-keeper.ts'
import { TaskJournal } from './task-journal.ts'
import { blockingCommand, writersOf } from './task/database-users.ts'
import { earlierWriter, matchesObservation, unlessOrphaned } from './task/node-tasks.ts'
import { isNewerThanBackup, mayServe, type NewerReport, newerReport } from './task/newer-tasks.ts'
import { TaskManager } from './task/task-manager.ts'
import { hasVanishedContainer, reportWithoutEngine } from './task/without-engine.ts'
import type { Watchdog } from './watchdog.ts'

/** Interval at which containers are reconciled with tasks, in case an engine event was missed. */
const RECONCILE_MS = 30_000

export interface WorkerDeps extends TableKeeperDeps {
  readonly executor: Executor
  readonly reporter: Reporter
  readonly watchdog?: Watchdog
  readonly objects: ObjectStore
  /** Schedules a refresh of the node description after a possible change. */
  describe(): void
  /** Adds the ids of the stored volume leases to the node's description. */
  confirmLeases(ids: readonly string[]): void
  reportNewer(report: NewerReport): void
}

interface Entry {
  readonly manager: TaskManager
  /**
   * True if the managers have removed the task. The entry is deleted once the task's container is
   * gone.
   */
  dropped: boolean
  /** True for a dropped task whose stopped container is kept. See isNewerThanBackup(). */
  isKept?: boolean
  /** True if the task was loaded from disk. */
  readonly isRestored: boolean
  /** See ManagedTask.reported. */
  reported?: ContainerStatus | undefined
}

/**
 * Applies the managers' assignments: runs a TaskManager for each task, passes on the endpoint and
 * route tables, and cleans up containers that have no task.
 */
export class Worker {
  readonly fencer: Fencer
  readonly tables: TableKeeper
  readonly #deps: WorkerDeps
  readonly #journal: TaskJournal
  readonly #reconcileLoop: Loop
  readonly #entries = new Map<string, Entry>()
  readonly #strays: StrayContainers
  /**
   * Assignment revision in this session. Undefined until the first complete set of assignments
   * arrives.
   */
  #revision: number | undefined
  /**
   * Whether a manager has sent a complete set of assignments since this process started. Unknown
   * containers may be removed only after that.
   */
  #complete = false
  #unwatch: (() => void) | undefined
  #stopped = false

  constructor(deps: WorkerDeps) {
    this.#deps = deps
    deps.metrics.countTasksOf(() => this.tasks())
    this.#journal = new TaskJournal(deps.storage, deps.log, deps.clock)
    this.#reconcileLoop = new Loop({
      ...deps,
      name: 'container reconcile',
      pass: () => this.#reconcile(),
      tickMs: RECONCILE_MS,
    })
    this.#strays = new StrayContainers(deps)
    this.tables = new TableKeeper(deps)
    this.fencer = new Fencer(deps, () => Array.from(this.#entries.values(), each => each.manager))
  }

  /**
   * Restores the state saved by the previous process. Tasks adopt their existing containers, and
   * DNS is served from the saved tables.
   */
  async start(): Promise<void> {
    const { storage, executor, reporter } = this.#deps
    await this.fencer.load()
    await this.tables.start()
    for (const task of await storage.loadTasks()) {
      reporter.report(task)
      this.#add(task, true).poke()
    }
    this.#unwatch = executor.watch(
      (taskId, atMs) => this.#changed(taskId, atMs),
      () => this.#deps.describe(),
      containerId => this.#bridgeChanged(containerId),
    )
    this.#reconcileLoop.trigger()
    await this.fencer.begin()
  }

  /**
   * Stops without touching containers. Resolves when pending work has finished and the latest state
   * is on disk.
   */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#unwatch?.()
    await Promise.all([this.fencer.stop(), this.#reconcileLoop.stop()])
    await Promise.all([...this.#entries.values()].map(({ manager }) => manager.stop()))
    await this.tables.stop()
    await this.#journal.settled()
  }

  /** All tasks that the managers assigned, with their latest status. */
  tasks({ withDropped = false } = {}): readonly Task[] {
    return [...this.#entries.values()]
      .filter(entry => withDropped || !entry.dropped)
      .map(entry => entry.manager.task)
  }

  /** Returns undefined until the stored tasks and tables are loaded. */
  work(): NodeWork | undefined {
    const taskIds = [...this.#entries]
      .filter(([, entry]) => !entry.dropped && mayServe(entry.manager.task, entry.isRestored))
      .map(([id]) => id)
    return this.#unwatch && { taskIds, ...this.tables.remoteWork() }
  }

  task(id: string): Task | undefined {
    return this.#entries.get(id)?.manager.task
  }

  /** Reconfigures the networks if the node's data-path address has changed. */
  checkAddress(): void {
    if (!this.#stopped) this.tables.checkAddress()
  }

  /** Called when a session opens. The first assignments in a session must be a complete set. */
  sessionOpened(): void {
    this.#revision = undefined
    this.tables.sessionOpened()
    this.#reconcileLoop.trigger()
  }

  /**
   * Applies assignments.
   * @returns false if an earlier update was missed
   */
  apply(assignments: Assignments): boolean {
    const { complete, appliesTo, revision } = assignments
    if (!complete && (this.#revision === undefined || appliesTo !== this.#revision)) return false
    if (!this.tables.apply(assignments)) return false
    this.#revision = revision
    this.#deps.reporter.slowDown(assignments.reportWithinMs)
    this.#deps.objects.apply(assignments)
    for (const task of assignments.tasks) this.#assign(task)
    for (const id of assignments.removedTasks) this.#drop(id)
    if (complete) {
      this.#keepOnly(new Set(assignments.tasks.map(task => task.id)))
      this.#deps.reporter.compare(assignments.tasks)
    }
    this.acknowledged(assignments.tablesVersion)
    return true
  }

  /**
   * Records a response (a heartbeat acknowledgement or assignments) from this session's manager.
   * The manager's assignments may not have arrived yet.
   * @param tablesVersion the store version up to which the manager has sent changes, or 0 if
   * unknown
   */
  acknowledged(tablesVersion: number): void {
    if (this.#revision === undefined) return
    this.fencer.renew()
    this.tables.setVersion(tablesVersion)
  }

  /**
   * Stops all tasks and leaves the overlay networks, whose addresses and keys belong to another
   * host. Containers and volumes are kept.
   */
  stopTasks(): void {
    for (const { manager } of this.#entries.values()) manager.fence()
    this.tables.apply(make(v1.Assignments, { complete: true }))
  }

  hasVanishedContainer(): Promise<boolean> {
    return hasVanishedContainer(this.#deps.executor, this.#entries.values())
  }

  reportWithoutEngine(): Promise<void> {
    return reportWithoutEngine(this.#deps.executor, this.#entries.values())
  }

  #assign(task: Task): void {
    const known = this.#entries.get(task.id)
    if (known) {
      // A later backup has been restored, which contains the task.
      if (known.isKept) {
        Object.assign(known, { isKept: false, dropped: false })
        this.#onStatus(known.manager.task)
      }
      if (observedState(task) > observedState(known.manager.task))
        known.reported = task.status?.container ?? undefined
      if (known.manager.desire(task)) this.#inBackground(this.#journal.save(known.manager.task))
      return
    }
    const manager = this.#add(unlessOrphaned(task))
    // Save the task first, because the ACCEPTED state guarantees that it survives an agent restart.
    this.#inBackground(this.#journal.save(manager.task).then(() => manager.poke()))
  }

  #add(task: Task, isRestored = false): TaskManager {
    const { clock, random, executor, objects, log, metrics } = this.#deps
    this.tables.taskAdded(task)
    const manager = new TaskManager(task, {
      clock,
      random,
      log: log.child({ task_id: task.id, service: task.serviceName }),
      controller: executor.controller(task, objects, location =>
        writersOf(location, objects.node(), this.#othersThan(task)),
      ),
      waitsFor: () => this.#obstacleOf(task),
      onStatus: changed => this.#onStatus(changed),
      onPhase: (action, seconds) => metrics.phase(action, seconds),
    })
    this.#entries.set(task.id, { manager, dropped: false, isRestored })
    return manager
  }

  #onStatus(task: Task): void {
    const entry = this.#entries.get(task.id)
    if (!entry || entry.dropped || !task.status) return
    const { reporter, metrics, log } = this.#deps
    reporter.report(task)
    this.fencer.statusChanged(entry.manager)
    this.tables.taskChanged(task)
    const { state, error } = task.status
    metrics.transition(state)
    if (state === TaskState.FAILED || state === TaskState.REJECTED) {
      metrics.taskFailed(task.status)
      log.warn('task failed', { task_id: task.id, service: task.serviceName, error })
    }
    if (isTerminal(state)) {
      const isWriter = writtenVolumes(task).length > 0
      for (const { manager } of this.#entries.values())
        if (manager.task.id !== task.id && (isWriter || taskName(manager.task) === taskName(task)))
          manager.poke()
    }
    // States before RUNNING do not need to be saved, because they are derived from the container
    // after a restart. The exception is an unfenced task, whose stored state is terminal.
    if (state > TaskState.RUNNING || this.fencer.isOverridden)
      this.#inBackground(this.#journal.save(task))
    else if (state === TaskState.RUNNING) this.#journal.saveSoon(task)
  }

  /**
   * Returns what the task is waiting for before it can start, or an empty string if it can start
   * now.
   */
  #obstacleOf(task: Task): string {
    const lease = this.fencer.blockingCondition(task)
    if (lease !== '') return lease
    const node = this.#deps.objects.node()
    const writer =
      earlierWriter(task, node, this.#entries.values()) ||
      blockingCommand(task, node, this.#othersThan(task))
    if (writer !== '') return `${writer} has stopped`
    const inherited = Object.values(task.storage?.inheritedVolumes ?? {})
    return this.#strays.blockingCondition([...writtenSources(task, node), ...inherited])
  }

  #othersThan({ id }: Task): readonly TaskManager[] {
    const own = this.#entries.get(id)
    return [...this.#entries.values()].filter(each => each !== own).map(each => each.manager)
  }

  #keepOnly(ids: ReadonlySet<string>): void {
    for (const [id, { manager }] of this.#entries) {
      if (ids.has(id)) continue
      if (isStandalone(manager.task) && isDesired(manager.task)) this.#disown(id, manager)
      else this.#drop(id, isNewerThanBackup(manager.task, this.#deps.objects.node()))
    }
    this.#strays.expect()
    this.#complete = true
    this.#reconcileLoop.trigger()
  }

  /**
   * Treats a standalone container as a stray (a container without a task) if it is no longer
   * assigned but its removal was never requested. The managers may have been restored from an older
   * backup, and removing the container would destroy its data.
   */
  #disown(id: string, manager: TaskManager): void {
    this.#entries.delete(id)
    this.tables.taskRemoved(id)
    this.#deps.reporter.forget(id)
    this.#inBackground(manager.stop().then(() => this.#journal.remove(id)))
  }

  #drop(id: string, isKept = false): void {
    const entry = this.#entries.get(id)
    if (!entry || entry.dropped) return
    entry.dropped = true
    this.tables.taskRemoved(id)
    this.#deps.reporter.forget(id)
    entry.isKept = isKept
    // This is not saved, so that the next process keeps the container for the same reason.
    if (isKept) entry.manager.desire({ desiredState: TaskState.SHUTDOWN, leaving: null })
    else this.#remove(id, entry)
  }

  #remove(id: string, entry: Entry): void {
    entry.isKept = false
    this.#inBackground(
      entry.manager.remove().then(async () => {
        this.#entries.delete(id)
        await this.#journal.remove(id)
      }),
    )
  }

  #changed(taskId: string | undefined, atMs: number | undefined): void {
    if (taskId !== undefined) {
      this.#entries.get(taskId)?.manager.poke(atMs)
      return
    }
    for (const { manager } of this.#entries.values()) manager.poke()
    this.#reconcileLoop.trigger()
  }

  /** A user may connect a container to the default bridge besides its cluster networks. */
  #bridgeChanged(containerId: string): void {
    for (const { manager } of this.#entries.values()) {
      const { networks, status } = manager.task
      if (networks.length > 0 && status?.container?.containerId === containerId) manager.poke()
    }
  }

  /**
   * Reconciles the engine's containers with the assigned tasks, checking for mismatches in both
   * directions.
   */
  async #reconcile(): Promise<void> {
    const { executor, metrics } = this.#deps
    const { round } = this.#strays
    const listed = await executor.list()
    if (this.#stopped) return
    const phases = new Map(listed.map(container => [container.taskId, container.phase]))
    for (const [id, { manager }] of this.#entries) {
      const phase = phases.get(id) ?? 'absent'
      if (matchesObservation(manager, phase)) {
        // Recheck a draining task, in case the notification for the end of its drain period was
        // missed.
        if (phase === 'running' && !isDesired(manager.task)) manager.poke()
        continue
      }
      const state = observedState(manager.task)
      if (state >= TaskState.RUNNING) metrics.drift(phase === 'absent' ? 'missing' : 'unexpected')
      manager.poke()
    }
    if (!this.#complete) return
    for (const [id, entry] of this.#entries)
      if (entry.isKept && !phases.has(id)) this.#remove(id, entry)
    const node = this.#deps.objects.node()
    // A new session delivers the node before the assignments that drop the newer tasks.
    if (node.lostChanges && this.#revision !== undefined)
      this.#deps.reportNewer(newerReport(node, listed, this.#entries))
    const strays = listed.filter(({ taskId }) => !this.#entries.has(taskId))
    for (const work of this.#strays.clear(strays, round)) this.#inBackground(work)
    // A stray container still reads its files while it shuts down.
    const stopping = strays.filter(({ phase }) => phase === 'running').map(({ taskId }) => taskId)
    await executor.cleanUp(new Set([...this.#entries.keys(), ...stopping]))
  }

  #inBackground(work: Promise<void>): void {
    work.catch((error: unknown) =>
      this.#deps.log.error('agent background operation failed', { error: messageOf(error) }),
    )
  }
}
