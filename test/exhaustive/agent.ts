// A model of an agent and its engine. It speaks the session protocol, and every step takes time.
import { type InitOf, make } from '../../proto/codec.ts'
import type { AgentMessage, ManagerMessage, Task } from '../../proto/index.ts'
import { Monitoring, TaskState, v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { type Duplex, duplexPair } from '../../runtime/duplex.ts'
import { aDescription } from '../manager/fake-agent.ts'
import type { SmallCluster } from './cluster.ts'
import { type SuccessorFault, faultOf } from './faults.ts'
import { serveVolumeOrder } from './volume-orders.ts'

/** Longer than the default, because heartbeats would otherwise be most of the work. */
export const HEARTBEAT_MS = 10_000
const STEP_MS = 500
const UNHEALTHY_MS = 20_000
const LATE_CRASH_MS = 15_000
const JOB_MS = 30_000
const { ASSIGNED, PREPARING, READY, STARTING, RUNNING, COMPLETE, SHUTDOWN, FAILED } = TaskState

export interface ModelContainer {
  task: Task
  state: TaskState
  readonly fault: SuccessorFault
  isStopping: boolean
  /** The name of its kept anonymous volume, once it has started. */
  volume?: string
}

export const hasProcess = ({ state }: ModelContainer): boolean =>
  state === STARTING || state === RUNNING

export class ModelAgent {
  readonly id: string
  readonly containers = new Map<string, ModelContainer>()
  /** The host has lost power. It does not return. */
  isLost = false
  /** The user reactivated the drained node after it had lost power. */
  wasLostInDrain = false
  readonly #cluster: SmallCluster
  readonly #reports = new Map<string, InitOf<typeof v1.TaskReport>>()
  #stream: Duplex<ManagerMessage, AgentMessage> | undefined
  #sequence = 0

  constructor(cluster: SmallCluster, id: string) {
    this.#cluster = cluster
    this.id = id
    this.#beat()
  }

  /** Opens a session, and returns the manager's end of it. */
  connect(): Duplex<AgentMessage, ManagerMessage> {
    const [ours, theirs] = duplexPair<ManagerMessage, AgentMessage>()
    this.#stream = ours
    ours.onMessage(message => this.#receive(message))
    const description = { ...aDescription(this.id), logFormat: LOG_FORMAT, hasWatchdog: true }
    this.#send({ hello: { description, protocol: 1, takesPatches: true } })
    return theirs
  }

  crash(container: ModelContainer): void {
    const monitoring =
      this.#reports.get(container.task.id)?.status?.monitoring ?? Monitoring.UNMONITORED
    this.#report(container, FAILED, { reason: 'exit', error: 'exit code 1', monitoring })
  }

  #beat(): void {
    this.#send({ heartbeat: { sequence: ++this.#sequence } })
    this.#cluster.clock.after(HEARTBEAT_MS, () => this.#beat())
  }

  #send(message: InitOf<typeof v1.AgentMessage>): void {
    if (!this.isLost) this.#stream?.send(make(v1.AgentMessage, message))
  }

  #receive(message: ManagerMessage): void {
    if (!this.isLost && message.message === 'stream')
      serveVolumeOrder(this.#cluster, this.id, message.stream)
    if (this.isLost || message.message !== 'assignments') return
    const { complete, revision, tasks, removedTasks } = message.assignments
    this.#send({ applied: { revision } })
    if (complete)
      this.#send({ report: { sequence: ++this.#sequence, tasks: [...this.#reports.values()] } })
    for (const [id, container] of this.containers)
      if (complete ? !tasks.some(task => task.id === id) : removedTasks.includes(id))
        this.#stop(container, 0)
    for (const task of tasks) {
      const fault = this.#cluster.hostFaults.get(task.serviceName) ?? faultOf(task)
      const fresh = { task, fault, state: ASSIGNED, isStopping: false }
      const container = this.containers.get(task.id) ?? fresh
      container.task = task
      this.containers.set(task.id, container)
      this.#advance(container)
    }
  }

  #advance(container: ModelContainer): void {
    const { desiredState, leaving, status } = container.task
    if ((status?.state ?? 0) > RUNNING) this.#stop(container, 0)
    else if (desiredState > COMPLETE) {
      if (leaving?.withdrawnAtMs !== 0) this.#stop(container, leaving?.waitMs ?? 0)
    } else if (container.state === ASSIGNED) this.#prepare(container)
    else if (container.state === READY && desiredState > READY) this.#start(container)
  }

  #prepare(container: ModelContainer): void {
    // Agents batch their reports, so the managers need not see this state.
    container.state = PREPARING
    this.#after(container, STEP_MS, () => {
      const { fault, task } = container
      if (fault === 'no-image' || fault === 'no-bind-source') {
        const reason = fault === 'no-image' ? 'image' : 'mount'
        this.#report(container, TaskState.REJECTED, { reason, error: fault })
      } else if (task.desiredState === READY) this.#report(container, READY)
      else if (task.desiredState <= COMPLETE) this.#start(container)
    })
  }

  #start(container: ModelContainer): void {
    const { storage, id } = container.task
    if (storage?.keepsVolumes) container.volume = storage.inheritedVolumes['/data'] ?? id
    this.#cluster.onStart(container)
    this.#report(container, STARTING)
    if (container.fault !== 'never-healthy')
      this.#after(container, STEP_MS, () => this.#serve(container))
    else
      this.#after(container, UNHEALTHY_MS, () =>
        this.#report(container, FAILED, { reason: 'unhealthy', error: 'unhealthy container' }),
      )
  }

  #serve(container: ModelContainer): void {
    const { monitorMs, desiredState } = container.task
    this.#report(container, RUNNING)
    if (container.fault === 'crashes') this.#after(container, STEP_MS, () => this.crash(container))
    if (container.fault === 'crashes-late')
      this.#after(container, LATE_CRASH_MS, () => this.crash(container))
    if (desiredState === COMPLETE)
      this.#after(container, JOB_MS, () => this.#report(container, COMPLETE))
    if (monitorMs > 0)
      this.#after(container, monitorMs, () =>
        this.#report(container, RUNNING, { monitoring: Monitoring.PROVEN }),
      )
  }

  /** A process uses half of its grace period. */
  #stop(container: ModelContainer, drainMs: number): void {
    if (container.isStopping || container.state > RUNNING) return
    container.isStopping = true
    const graceMs = container.task.spec?.container?.stopGraceMs ?? 0
    this.#cluster.clock.after(hasProcess(container) ? drainMs + graceMs / 2 : 0, () => {
      if (container.state <= RUNNING) this.#report(container, SHUTDOWN)
    })
  }

  /** Runs `next` later, unless something else has happened to the container by then. */
  #after(container: ModelContainer, delayMs: number, next: () => void): void {
    const { state } = container
    this.#cluster.clock.after(delayMs, () => {
      if (!this.isLost && !container.isStopping && container.state === state) next()
    })
  }

  #report(container: ModelContainer, state: TaskState, rest?: InitOf<typeof v1.TaskStatus>): void {
    const { task, volume } = container
    const isMonitored = task.monitorMs > 0 && (state === RUNNING || container.state === RUNNING)
    container.state = state
    const status = {
      state,
      observedAtMs: this.#cluster.clock.now(),
      monitoring: isMonitored ? Monitoring.MONITORED : Monitoring.UNMONITORED,
      ...(volume && { anonymousVolumes: { names: { '/data': volume } } }),
      ...rest,
    }
    const report = { taskId: task.id, status }
    this.#reports.set(task.id, report)
    this.#send({ report: { sequence: ++this.#sequence, tasks: [report] } })
  }
}
