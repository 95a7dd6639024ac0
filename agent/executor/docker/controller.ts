import { make } from '../../../proto/codec.ts'
import { type Task, type TaskSpec, TaskState, v1 } from '../../../proto/index.ts'
import { detach } from '../../../runtime/detach.ts'
import { StatusError, messageOf, toStatusError, failAs } from '../../../runtime/errors.ts'
import { liveSignals } from '../../../services/project/live-files.ts'
import { containerName, isJobTask, observedState } from '../../../services/task/task.ts'
import { reportedHostname } from '../../../services/task/identity.ts'
import { expandTask } from '../../../services/template/expand.ts'
import { untilAccepted } from '../backlog.ts'
import { acceptedIfIdle, hasRoutedRequest } from '../idle-sockets.ts'
import { OpenRequests } from '../open-requests.ts'
import {
  ABSENT,
  type Controller,
  type HeldLocations,
  type Observation,
  type TaskObjects,
} from '../types.ts'
import type { ContainerInspectData } from './adapter.ts'
import { withUnboundMounts } from '../../../services/data/bound-volume.ts'
import { observedVolumes } from './anonymous-volumes.ts'
import { containerSpec, stopTimeoutSeconds } from './convert.ts'
import {
  LAST_LINES,
  containerStatus,
  exitFailure,
  healthFailure,
  healthOf,
  phaseOf,
  runFailure,
} from './failure.ts'
import { confirmedHealth, probedHealth } from './health.ts'
import { LifecycleHooks } from './lifecycle-hooks.ts'
import { chosenMacs } from './macs.ts'
import { missingObjects, payloadFiles } from './payloads.ts'
import { boundPorts, hasVisibleSockets, routablePorts } from './ports.ts'
import { markDeps } from './task-mounts.ts'
import type { TaskDeps } from './controller-deps.ts'
import { hasFinishedWork, hasFailedByItself } from './exit-witness.ts'
import { shutdownFailure } from './host-shutdown.ts'
import { ContainerInspector } from './inspector.ts'
import { markVolume } from '../../volumes/marks.ts'
import { PortWatch } from '../port-watch.ts'
import { SocketSurvey } from '../socket-survey.ts'
import { StartupProbe } from './startup-probe.ts'
import { NETWORKS_TIMEOUT_MS } from './task-networks.ts'
import { ContainerPreparer } from './preparer.ts'
import { VolumeWriteWatch } from './volume-writes.ts'
import { KeptCopies, usesKeptCopies } from '../../bundles/kept-copies.ts'

/**
 * How long to wait for a server to accept its pending connections before the stop signal is sent.
 */
const ACCEPT_LIMIT_MS = 10_000

/**
 * Controls one task's container on a Docker Engine. The container's name is unique to the task, so
 * the agent adopts any existing container with that name.
 */
export class DockerController implements Controller {
  readonly #deps: TaskDeps
  #task: Task
  /**
   * The previous task spec, retained while the running container still uses its secrets and
   * configs. Null if the container is up to date.
   */
  #olderSpec: TaskSpec | null = null
  readonly #objects: TaskObjects
  readonly #name: string
  /**
   * The container's last log lines. They are read only once, because an exited container produces
   * no more output.
   */
  #lastLines: readonly string[] | undefined
  #stopping = false
  readonly #inspector: ContainerInspector
  /** The phase from the last `observe` call, or undefined before the first call. */
  #phase: Observation['phase'] | undefined
  /** The container's process ID if it was last observed running and not unhealthy, otherwise 0. */
  #servingPid = 0
  #isPaused = false
  /** Whether the container has passed its health check. */
  #wasHealthy: boolean
  /**
   * The last observation, if the container runs without a health check, or is healthy and has its
   * ports polled. It stays valid until the engine reports a change or the process exits.
   */
  #running: Observation | undefined
  readonly #hooks: LifecycleHooks
  readonly #ports: PortWatch
  readonly #sockets: SocketSurvey
  #hasVisibleSockets = false
  /** The container's ID, if it is on the host's network. */
  #hostContainerId: string | undefined
  #requests: OpenRequests | undefined
  #probe: StartupProbe
  readonly #preparer: ContainerPreparer
  /**
   * True if no agent has accepted the task before, in which case the task should have no container
   * yet. If an agent did create a container without reporting it, `create` gets a name conflict and
   * adopts that container.
   */
  #isNew: boolean
  /** True until the anonymous volumes that the task keeps have been marked. */
  #needsMarks: boolean
  readonly #writes: VolumeWriteWatch
  readonly #copies: KeptCopies | undefined

  constructor(task: Task, objects: TaskObjects, deps: TaskDeps) {
    this.#task = withUnboundMounts(task)
    this.#objects = objects
    this.#needsMarks = task.storage?.keepsVolumes ?? false
    this.#writes = new VolumeWriteWatch(task, deps)
    this.#copies = usesKeptCopies(task) ? new KeptCopies(task, deps) : undefined
    this.#deps = deps
    this.#name = containerName(task)
    this.#inspector = new ContainerInspector(task, deps, () => this.#stopping)
    this.#preparer = new ContainerPreparer(() => this.#task, objects, deps)
    this.#ports = new PortWatch(task, deps)
    this.#sockets = new SocketSurvey(task, deps)
    this.#probe = new StartupProbe(deps)
    this.#hooks = new LifecycleHooks(task, deps)
    this.#wasHealthy = observedState(task) === TaskState.RUNNING
    this.#isNew = observedState(task) < TaskState.ACCEPTED && task.desiredState < TaskState.SHUTDOWN
  }

  async observe(isQuiet = false): Promise<Observation> {
    const seen = await this.#writes.annotate(await this.#observe(isQuiet))
    const isVisible = seen.phase === 'running' && !this.#stopping && this.#hasVisibleSockets
    return this.#sockets.annotate(this.#ports.annotate(seen, isVisible), isVisible)
  }

  async #observe(isQuiet: boolean): Promise<Observation> {
    const { pid = 0, containerId = '' } = this.#running?.container ?? {}
    if (isQuiet && this.#running && this.#deps.processes.isRunning(pid, containerId))
      return this.#running
    this.#running = undefined
    const known = this.#known()
    if (known) {
      this.#phase = known.phase
      this.#deps.databases?.observed(undefined)
      return known
    }
    const inspect = await this.#inspector.inspect()
    this.#phase = inspect ? phaseOf(inspect.State.Status) : 'absent'
    this.#deps.databases?.observed(inspect?.Config.Labels)
    if (!inspect) return ABSENT
    await this.#deps.sharedNetworks?.observed(this.#task, inspect)
    const phase = phaseOf(inspect.State.Status)
    const health = probedHealth(inspect, this.#wasHealthy || this.#probe.hasPassed)
    this.#hasVisibleSockets =
      (this.#ports.hasPorts || this.#sockets.hasPorts || this.#task.networks.length > 0) &&
      hasVisibleSockets(inspect, this.#deps.processes)
    if (containerSpec(this.#task).networkMode === 'host') this.#hostContainerId = inspect.Id
    this.#wasHealthy ||= health === 'healthy'
    this.#isPaused = inspect.State.Status === 'paused'
    const isServing = phase === 'running' && health !== 'unhealthy'
    this.#servingPid = isServing ? inspect.State.Pid : 0
    const error = await this.#errorOf(inspect, phase, health)
    const outdated = await this.#copies?.observe(inspect).catch((error: unknown) => {
      // The copies of a task that has ended are deleted, so its end waits for another attempt.
      if (phase !== 'running') throw error
    })
    const finishedWork = await hasFinishedWork(this.#deps.witness, this.#task, inspect)
    const failedByItself = await hasFailedByItself(this.#deps.witness, this.#task, inspect)
    const observed: Observation = {
      phase,
      health: phase !== 'running' ? '' : this.#hooks.isStarting ? 'starting' : health,
      needsHealthPolling:
        !this.#isPaused && health !== 'unhealthy' && healthOf(inspect) === 'unhealthy',
      ...(isServing && health === 'starting' && { recheckInMs: this.#probe.poll(inspect) }),
      exitCode: inspect.State.ExitCode,
      ...(inspect.oomCause === 'neighbours' && { isShortageVictim: true }),
      error,
      container: {
        ...containerStatus(inspect, this.#lastLines ?? []),
        health: confirmedHealth(inspect, health),
        ...(outdated && { outdated }),
        ...(finishedWork && { finishedWork }),
        ...(failedByItself && { failedByItself }),
        macs: chosenMacs(this.#task, inspect),
        exposedPorts: routablePorts(this.#task, inspect),
        ...reportedHostname(this.#task, inspect.Id, inspect.Config.Hostname),
      },
      ports: boundPorts(this.#task, inspect.NetworkSettings.Ports),
      ...observedVolumes(this.#task, inspect),
    }
    if (observed.anonymousVolumes || observed.ownVolumes) this.#writes.inspected(inspect)
    if (this.#needsMarks) await this.#markVolumes(observed)
    const isPolled =
      this.#ports.hasPorts && this.#hasVisibleSockets && observed.health === 'healthy'
    const isStable = observed.health === '' || (isPolled && healthOf(inspect) !== 'unhealthy')
    if (phase === 'running' && isStable) this.#running = observed
    return observed
  }

  /**
   * Returns the container's state if it can be determined without calling the engine: before the
   * container exists, and immediately after it is created.
   */
  #known(): Observation | undefined {
    const [isNew, containerId] = [this.#isNew, this.#preparer.takeCreatedId()]
    this.#isNew = false
    if (isNew) return ABSENT
    if (containerId === undefined) return undefined
    const container = make(v1.ContainerStatus, { containerId })
    return { ...ABSENT, phase: 'created', container }
  }

  keepVolumes(): void {
    this.#writes.keep()
    this.#needsMarks = true
    this.#running = undefined
  }

  /** The marks protect the volumes if the container outlives its task. */
  async #markVolumes({ anonymousVolumes = {} }: Observation): Promise<void> {
    const { adapter, log } = this.#deps
    try {
      for (const name of Object.values(anonymousVolumes))
        await markVolume(markDeps(this.#deps, adapter), name)
      this.#needsMarks = false
    } catch (error) {
      log.warn('failed to mark an anonymous volume; will retry', { error: messageOf(error) })
    }
  }

  heldLocations(): HeldLocations {
    return this.#deps.databases?.held ?? []
  }

  missing(): readonly string[] {
    return missingObjects(this.#task, this.#objects)
  }

  amend(task: Task): void {
    this.#olderSpec ??= this.#task.spec
    this.#task = withUnboundMounts({ ...this.#task, spec: task.spec })
  }

  async refresh(): Promise<void> {
    const { adapter, files } = this.#deps
    const missing = this.missing()
    if (missing.length > 0)
      throw new StatusError('Unavailable', `waiting for ${missing.join(', ')} from the managers`)
    const task = { ...this.#task, spec: expandTask(this.#task, this.#objects.node()) }
    await files.refresh(task.id, payloadFiles(task, this.#objects), containerSpec(task).usernsMode)
    const signals = liveSignals(this.#olderSpec?.container, containerSpec(task))
    for (const signal of signals) await adapter.kill(this.#name, signal)
    this.#olderSpec = null
  }

  async prepare(signal: AbortSignal): Promise<void> {
    await this.#preparer.prepare(this.#phase === 'absent', signal)
    await this.#copies?.prepare(await this.#deps.adapter.inspect(this.#name)).catch(failAs('mount'))
  }

  async start(again = false): Promise<void> {
    const { adapter, networks, log } = this.#deps
    if (again) {
      this.#stopping = false
      this.#wasHealthy = false
      this.#probe = new StartupProbe(this.#deps)
      this.#lastLines = undefined
      // The host may have rebooted since the task was prepared, and a network must be sealed first.
      if (this.#task.networks.length > 0)
        await networks.prepare(this.#task, NETWORKS_TIMEOUT_MS).catch(failAs('network'))
    } else if (!(await this.#isFresh())) return
    await this.#preparer.provideMounts().catch(failAs('mount'))
    await this.#copies?.link(await adapter.inspect(this.#name)).catch(failAs('mount'))
    try {
      await adapter.start(this.#name)
    } catch (error) {
      throw runFailure(containerSpec(this.#task).image, toStatusError(error))
    }
    detach(log, 'post_start hooks', this.#setUp())
    if (this.#task.networks.length === 0) return
    // Do not wait for the bridge port flags to be set. If setting them fails, the next network
    // reconciliation retries.
    networks.started(this.#task).catch((error: unknown) =>
      log.warn('failed to set bridge port flags for started task; will retry', {
        error: messageOf(error),
      }),
    )
  }

  /**
   * Runs the post_start commands, and stops the container if one fails. The task stays in STARTING
   * while they run.
   */
  async #setUp(): Promise<void> {
    if (containerSpec(this.#task).postStart.length === 0) return
    await this.#hooks.postStart(this.#task, () => this.#stopping)
    if (this.#hooks.error !== '') await this.stop().catch(() => undefined)
    this.#deps.changed()
  }

  /**
   * Whether the container has never been started. The first call after an inspection skips querying
   * the engine if that inspection found the container in the `created` phase.
   */
  async #isFresh(): Promise<boolean> {
    const observed = this.#phase
    this.#phase = undefined
    if (observed === 'created') return true
    const inspect = await this.#deps.adapter.inspect(this.#name)
    return inspect !== undefined && phaseOf(inspect.State.Status) === 'created'
  }

  acceptedIfIdle(): number | undefined {
    if (!this.#hasVisibleSockets) return undefined
    return acceptedIfIdle(this.#deps.kernelFiles, this.#servingPid)
  }

  hasRequest(): boolean {
    this.#requests ??= new OpenRequests(this.#deps)
    const [pid, id] = [this.#servingPid, this.#hostContainerId]
    const isVisible = id ? this.#deps.processes.isRunning(pid, id) : this.#hasVisibleSockets
    if (isVisible && this.#requests.poll(pid, id)) return true
    return hasRoutedRequest(this.#deps.kernelFiles, pid, this.#task)
  }

  async stop(maxGraceMs = Infinity): Promise<void> {
    this.#stopping = true
    // Unpause first, because a paused container cannot accept connections or run pre_stop commands.
    // If unpausing fails, the engine's stop call resumes the container anyway.
    if (this.#isPaused && maxGraceMs === Infinity)
      await this.#deps.adapter.unpause(this.#name).catch(() => undefined)
    // Other nodes have stopped sending new connections, but on a busy host some connections may
    // still be waiting to be accepted.
    if (this.#task.networks.length > 0 && this.#servingPid > 0 && maxGraceMs === Infinity)
      await untilAccepted(this.#deps, this.#servingPid, ACCEPT_LIMIT_MS)
    const graceMs = stopTimeoutSeconds(containerSpec(this.#task)) * 1_000
    const leftMs = await this.#hooks.preStop(this.#task, Math.min(graceMs, maxGraceMs))
    await this.#deps.adapter.stop(this.#name, leftMs, leftMs < graceMs)
  }

  async release(): Promise<void> {
    this.#deps.sharedNetworks?.release()
    await this.#deps.localNetworks.leave(this.#task)
    await this.#deps.files.wipe(this.#task.id)
    await this.#deps.unpacked?.release(this.#task)
    if (this.#preparer.hasSubpaths) await this.#deps.subpaths.release(this.#task.id)
  }

  async remove(keepsVolumes = false, latest = this.#task): Promise<void> {
    await this.#deps.archiveLog?.(this.#name, latest)
    await this.#deps.adapter.remove(this.#name, keepsVolumes)
    // The engine removes either all of a container's anonymous volumes, or none.
    for (const name of keepsVolumes ? this.#writes.disposableVolumes(latest) : [])
      await this.#deps.adapter.removeVolume(name).catch((error: unknown) => {
        this.#deps.log.warn('failed to remove unused volume', { name, error: messageOf(error) })
      })
    this.#deps.outOfMemory.delete(this.#task.id)
    await this.release()
  }

  async #errorOf(
    inspect: ContainerInspectData,
    phase: Observation['phase'],
    health: Observation['health'],
  ): Promise<string> {
    if (phase === 'running') return health === 'unhealthy' ? healthFailure(inspect) : ''
    if (phase !== 'exited') return ''
    const error =
      this.#hooks.error ||
      exitFailure(inspect) ||
      (await shutdownFailure(this.#deps.fs, this.#task, inspect.State.FinishedAt))
    // Also read the logs of jobs that succeeded, because a job's run history shows the output of
    // every run.
    if (error !== '' || isJobTask(this.#task))
      this.#lastLines ??= await this.#deps.adapter.lastLines(inspect, LAST_LINES)
    return this.#deps.databases?.explain(error) ?? error
  }
}
