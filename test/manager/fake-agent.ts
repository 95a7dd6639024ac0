// An in-memory agent, and the tables that it has received.
import { type AgentEndpointTables, applyNetworks, NO_TABLES } from '../../agent/tables/tables.ts'
import { type InitOf, make } from '../../proto/codec.ts'
import {
  type AgentMessage,
  type ManagerMessage,
  type StreamRequest,
  type Task,
  TaskState,
  v1,
} from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { type Duplex, duplexPair } from '../../runtime/duplex.ts'
import { isJobTask, isStandalone } from '../../services/task/task.ts'
import type { World } from './world.ts'

const HEARTBEAT_MS = 1_000

export function aDescription(hostname: string): InitOf<typeof v1.NodeDescription> {
  return {
    hostname,
    platform: { architecture: 'x86_64', os: 'linux' },
    resources: { nanoCpus: 4e9, memoryBytes: 8 * 2 ** 30 },
    dataPathAddress: `192.168.0.${1 + (Number(hostname.replace(/\D/g, '')) % 250)}`,
    engine: { version: '28.5.2' },
    logFormat: LOG_FORMAT,
  }
}

/** An agent that carries out its assignments immediately. */
export class FakeAgent {
  readonly nodeId: string
  readonly world: World
  readonly tasks = new Map<string, Task>()
  readonly messages: ManagerMessage[] = []
  ended: string | undefined
  /**
   * Returns the state reached by a task whose desired state is running. Defaults to RUNNING, or
   * COMPLETE for a job's task.
   */
  outcome: (task: Task) => TaskState = task =>
    task.desiredState === TaskState.COMPLETE ? TaskState.COMPLETE : TaskState.RUNNING
  /** Returns how the pull of a task's image goes. A slow one lasts until finishPulls(). */
  pull: (task: Task) => 'done' | 'slow' | 'missing' = () => 'done'
  /** Returns additional fields for a status report. */
  details: (task: Task, state: TaskState) => InitOf<typeof v1.TaskStatus> = () => ({})
  /** If true, the agent sends nothing, not even heartbeats. */
  silent = false
  /** If true, the agent's engine is hung, so no more tasks start. */
  hangs = false
  /** Called when the manager requests a stream. By default, the request is ignored. */
  onStream: (request: StreamRequest) => void = () => undefined
  /** Whether the agent applies its tables to the kernel and acknowledges them. */
  applies = true
  /** Whether the agent reports a running task's anonymous volumes as soon as it is asked to. */
  reportsVolumes = true
  #revision = 0
  #stream: Duplex<ManagerMessage, AgentMessage> | undefined
  #sequence = 0
  readonly #reported = new Map<string, TaskState>()
  /** The tasks whose anonymous volumes have been reported. */
  readonly #volumesReported = new Set<string>()

  constructor(world: World, nodeId: string) {
    this.world = world
    this.nodeId = nodeId
  }

  connect(hello: InitOf<typeof v1.Hello> = {}): void {
    const [ours, theirs] = duplexPair<ManagerMessage, AgentMessage>()
    this.#stream = ours
    this.ended = undefined
    ours.onMessage(message => this.#receive(message))
    ours.onEnd(error => {
      if (this.#stream === ours) this.ended = error ? error.message : 'clean'
    })
    this.world.dispatcher.session({ nodeId: this.nodeId, address: '127.0.0.1:1' }, theirs)
    const description = aDescription(this.nodeId)
    this.send({ hello: { description, protocol: 1, takesPatches: true, ...hello } })
    this.#beat(ours)
  }

  /** Breaks the connection. */
  cut(): void {
    this.#stream?.end()
    this.#stream = undefined
  }

  /** Stops reading messages until resume() is called. */
  pause(): void {
    this.#stream?.pause?.()
  }

  resume(): void {
    this.#stream?.resume?.()
  }

  send(init: InitOf<typeof v1.AgentMessage>): void {
    if (!this.silent) this.#stream?.send(make(v1.AgentMessage, init))
  }

  report(task: Task, state: TaskState, reason = '', error = ''): void {
    this.#reported.set(task.id, state)
    const engine = state === TaskState.RUNNING ? 'running' : 'created'
    const container = { container: { containerId: `c-${task.id}`, state: engine } }
    const observedAtMs = this.world.clock.now()
    const hasVolumes = task.storage?.keepsVolumes && state === TaskState.RUNNING
    if (hasVolumes) this.#volumesReported.add(task.id)
    const said = {
      state,
      reason,
      error,
      observedAtMs,
      message: 'said the agent',
      ...(hasVolumes && { anonymousVolumes: { names: {} } }),
      ...this.details(task, state),
    }
    const status = isStandalone(task) ? { ...said, ...container } : said
    this.send({ report: { sequence: ++this.#sequence, tasks: [{ taskId: task.id, status }] } })
  }

  /** A real agent does this when it connects, because the last leader may have lost a report. */
  repeatReports(): void {
    for (const task of this.tasks.values()) {
      const state = this.#reported.get(task.id)
      if (state !== undefined) this.report(task, state)
    }
  }

  finishPulls(): void {
    this.pull = () => 'done'
    for (const task of this.tasks.values()) this.#work(task)
  }

  /** Acknowledges that the kernel has applied all received tables. */
  acknowledge(): void {
    this.send({ applied: { revision: this.#revision } })
  }

  #beat(stream: Duplex<ManagerMessage, AgentMessage>): void {
    this.world.clock.after(HEARTBEAT_MS, () => {
      if (this.#stream !== stream || this.ended !== undefined) return
      this.send({ heartbeat: { sequence: ++this.#sequence } })
      this.#beat(stream)
    })
  }

  #receive(message: ManagerMessage): void {
    this.messages.push(message)
    if (message.message === 'stream') this.onStream(message.stream)
    if (message.message !== 'assignments') return
    this.#revision = message.assignments.revision
    if (this.applies) this.acknowledge()
    if (message.assignments.complete) this.tasks.clear()
    for (const id of message.assignments.removedTasks) this.tasks.delete(id)
    for (const task of message.assignments.tasks) {
      this.tasks.set(task.id, task)
      if (!this.silent) this.#work(task)
    }
  }

  #work(task: Task): void {
    const state = this.#reported.get(task.id) ?? TaskState.ASSIGNED
    if (state > TaskState.RUNNING || this.hangs) return
    const pull = state < TaskState.READY ? this.pull(task) : 'done'
    if (task.desiredState > TaskState.COMPLETE) this.#stop(task)
    else if (pull === 'slow') this.report(task, TaskState.PREPARING)
    else if (pull === 'missing')
      this.report(task, TaskState.REJECTED, 'image', `${task.spec?.container?.image} was not found`)
    else if (task.desiredState === TaskState.READY) this.report(task, TaskState.READY)
    else if (state < TaskState.RUNNING) {
      this.report(task, TaskState.STARTING)
      const last = this.outcome(task)
      if (last >= TaskState.RUNNING) this.report(task, TaskState.RUNNING)
      if (last > TaskState.RUNNING) this.report(task, last)
    } else if (
      this.reportsVolumes &&
      task.storage?.keepsVolumes &&
      !this.#volumesReported.has(task.id)
    )
      this.report(task, TaskState.RUNNING)
  }

  /**
   * Simulates stopping a task. A planned stop happens only after all nodes have stopped sending
   * connections to the task and its drain period has ended.
   */
  #stop(task: Task): void {
    const { leaving } = task
    const hasStarted = (this.#reported.get(task.id) ?? TaskState.ASSIGNED) >= TaskState.READY
    if (leaving === null || (leaving.waitMs > 0 && !hasStarted && isJobTask(task)))
      this.report(task, TaskState.SHUTDOWN)
    else if (leaving.withdrawnAtMs > 0)
      this.world.clock.after(leaving.waitMs, () => this.report(task, TaskState.SHUTDOWN))
  }
}

/** Returns the endpoint tables that a node has after applying all messages sent to it. */
export function tablesAt({ messages }: FakeAgent): AgentEndpointTables {
  let tables = NO_TABLES
  for (const message of messages)
    if (message.message === 'assignments') tables = applyNetworks(tables, message.assignments)
  return tables
}
