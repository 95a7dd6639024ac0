// An agent worker that uses the real executor and a host's Docker Engine. The test supplies the
// network attachments.
import Dockerode from 'dockerode'
import { Registry } from 'prom-client'
import { DockerExecutor } from '../../agent/executor/docker/executor.ts'
import { serveLogs } from '../../agent/logs/serve.ts'
import { AgentMetrics } from '../../agent/metrics.ts'
import { ObjectStore } from '../../agent/objects.ts'
import { Reporter } from '../../agent/reporter.ts'
import { Storage } from '../../agent/storage.ts'
import { Worker } from '../../agent/worker.ts'
import { make } from '../../proto/codec.ts'
import {
  type Assignments,
  type StreamFrame,
  type Task,
  type TaskState,
  type TaskStatus,
  v1,
} from '../../proto/index.ts'
import { systemClock } from '../../runtime/clock.ts'
import { duplexPair } from '../../runtime/duplex.ts'
import { systemFs } from '../../runtime/fs.ts'
import { systemHostFiles } from '../../runtime/host-files.ts'
import { systemHostPaths } from '../../runtime/host-paths.ts'
import { systemKernelFiles } from '../../runtime/kernel-files.ts'
import { MemoryLog } from '../../runtime/log.ts'
import { hostCommands } from '../../agent/tools/commands.ts'
import { systemPinDirectory } from '../../runtime/pinned-file.ts'
import { systemPrivateFiles } from '../../runtime/private-files.ts'
import { newId, systemRandom } from '../../runtime/random.ts'
import { RegistryRateLimits } from '../../services/docker/images/rate-limits.ts'
import { stateName } from '../../services/task/task.ts'
import { anAssignment, FakeNetworks } from '../agent/builders.ts'

type Networking = Awaited<ReturnType<FakeNetworks['prepare']>>

export const NO_NETWORKING: Networking = { attachments: [], dns: [], resolvConf: undefined }
const STATE_LIMIT_MS = 40_000

/** State that is lost when the agent restarts. */
interface AgentInstance {
  readonly worker: Worker
  readonly executor: DockerExecutor
  readonly log: MemoryLog
}

export class RealAgent {
  readonly docker = new Dockerode({ socketPath: '/run/docker.sock' })
  readonly clusterId = newId(systemRandom)
  readonly nodeId = newId(systemRandom)
  readonly runDir = `/run/skein-e2e-${process.pid}`
  /** All tasks assigned since the last complete assignment set. */
  readonly held = new Map<string, Task>()
  /** Network configuration for the tasks that are started next. */
  networking = NO_NETWORKING
  readonly #stateDir: string
  #revision = 0
  #life: AgentInstance

  constructor(stateDir: string) {
    this.#stateDir = stateDir
    this.#life = this.#begin()
  }

  get worker(): Worker {
    return this.#life.worker
  }

  get executor(): DockerExecutor {
    return this.#life.executor
  }

  /** Replaces a stopped worker with a new one that uses the same state directory and engine. */
  async restart(): Promise<void> {
    this.#life = this.#begin()
    await this.worker.start()
  }

  assign(...tasks: readonly Task[]): void {
    for (const one of tasks) this.held.set(one.id, one)
    this.apply({ tasks })
  }

  /**
   * Applies assignments as if the managers had sent them. The update is incremental unless
   * `complete` is set.
   */
  apply(assignments: Partial<Assignments>): void {
    const appliesTo = assignments.complete === true ? 0 : this.#revision
    this.worker.apply(anAssignment({ appliesTo, ...assignments, revision: ++this.#revision }))
  }

  /**
   * Waits for the task to reach one of `states`.
   * @throws Error with the task's current state after 40 s
   */
  async until(id: string, ...states: readonly TaskState[]): Promise<TaskStatus> {
    const deadlineMs = Date.now() + STATE_LIMIT_MS
    for (;;) {
      const status = this.worker.task(id)?.status
      if (status && states.includes(status.state)) return status
      if (Date.now() > deadlineMs) {
        throw new Error(
          `task is ${stateName(status?.state ?? 0)} (${status?.error}), expected ${states.map(stateName).join()}`,
        )
      }
      await new Promise(resolve => setTimeout(resolve, 25))
    }
  }

  /** Returns the first `count` lines of a task's log, or all lines if no count is given. */
  async readLog(
    one: Task,
    query: { readonly tail: number; readonly stdout?: boolean; readonly follow?: boolean },
    count = Infinity,
  ): Promise<string[]> {
    const [agent, manager] = duplexPair<StreamFrame, StreamFrame>()
    const logs = make(v1.LogsQuery, { taskIds: [one.id], stdout: true, stderr: true, ...query })
    const lines: string[] = []
    const ended = new Promise<void>(resolve => manager.onEnd(() => resolve()))
    manager.onMessage(frame => {
      if (frame.error) lines.push(`ERROR ${frame.error}`)
      if (frame.log) lines.push(Buffer.from(frame.log.data).toString())
      if (lines.length >= count) manager.end()
    })
    const { log, executor, worker } = this.#life
    const task = (id: string): Task | undefined => worker.task(id)
    const deps = { clock: systemClock, log, executor, task, allTasks: () => worker.tasks() }
    await serveLogs({ id: 'l', kind: 'logs', logs }, logs, agent, deps)
    await ended
    return lines
  }

  #begin(): AgentInstance {
    const { docker, clusterId, nodeId, runDir } = this
    const log = new MemoryLog()
    const metrics = new AgentMetrics(new Registry())
    const networks = new FakeNetworks()
    networks.prepare = async () => this.networking
    const base = { clock: systemClock, random: systemRandom, log, metrics, networks, nodeId }
    const executor = new DockerExecutor({
      fs: systemFs,
      genericResources: [],
      rateLimits: new RegistryRateLimits(base),
      ...base,
      docker,
      privateFiles: systemPrivateFiles,
      hostFiles: systemHostFiles,
      hostPaths: systemHostPaths(),
      kernelFiles: systemKernelFiles,
      commands: hostCommands,
      pinDirectory: systemPinDirectory,
      clusterId,
      runDir,
      stateDir: this.#stateDir,
    })
    const worker = new Worker({
      reportNewer: () => undefined,
      ...base,
      executor,
      storage: new Storage({ fs: systemFs, log, dir: this.#stateDir }),
      reporter: new Reporter(systemClock),
      objects: new ObjectStore(nodeId),
      describe: () => undefined,
      confirmLeases: () => undefined,
      address: () => '127.0.0.1',
    })
    return { worker, executor, log }
  }
}
