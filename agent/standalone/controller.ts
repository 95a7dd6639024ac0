import type { ContainerSpec, NetworkAttachment, Task } from '../../proto/index.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { failAs, hasCode, messageOf, toStatusError } from '../../runtime/errors.ts'
import { writtenPaths } from '../../services/docker/containers/written-files.ts'
import { wasFenced } from '../../services/data/fencing.ts'
import { setAsideSuffix } from '../../services/data/set-aside.ts'
import { hasProcess } from '../../services/task/task.ts'
import { type ContainerInspectData, graceMsOf } from '../executor/docker/adapter.ts'
import { observedVolumes } from '../executor/docker/anonymous-volumes.ts'
import type { TaskDeps } from '../executor/docker/controller-deps.ts'
import { containerSpec } from '../executor/docker/convert.ts'
import { createContainer } from '../executor/docker/create.ts'
import { containerStatus, healthOf, LAST_LINES, runFailure } from '../executor/docker/failure.ts'
import { withOomCause } from '../executor/docker/inspector.ts'
import { chosenMacs } from '../executor/docker/macs.ts'
import { createdVolumeBody } from '../executor/docker/mounts.ts'
import { RESOLV_CONF, resolvFile } from '../executor/docker/payloads.ts'
import { boundPorts, hasVisibleSockets, routablePorts } from '../executor/docker/ports.ts'
import { requireNativeSubpaths } from '../executor/docker/subpath-body.ts'
import { requireTaskData } from '../executor/docker/task-mounts.ts'
import { NETWORKS_TIMEOUT_MS, prepareNetworks } from '../executor/docker/task-networks.ts'
import { VolumeWriteWatch } from '../executor/docker/volume-writes.ts'
import { PortWatch } from '../executor/port-watch.ts'
import { ABSENT, type Controller, type Observation } from '../executor/types.ts'
import { DEFAULT_BRIDGE } from '../network/containers/default-bridge.ts'
import { engineResolvConf } from '../network/dns/resolv-conf.ts'
import { configOf, runBody } from './body.ts'
import { ContainerConnections, mountedFile } from './connections.ts'
import { CrashLoopDetector } from './crash-loop.ts'
import { DiskWatch, recordDisks, removeDiskRecord } from './disks.ts'
import { laterNetworks } from './endpoints.ts'
import { filesToCopy, provideWritableCopy, sharedCopies, withCopiedFiles } from './host-files.ts'
import { withInheritedMounts } from './inherited-volumes.ts'
import { repeatUploads } from './uploads.ts'
import { lostLeaseFile, restoreLeaseFile, writeLeaseFile } from './lease-file.ts'
import { OutdatedCheck } from './outdated.ts'
import { isSetAsideContainer, setContainerAside } from './set-aside.ts'

/** Restart policies under which the engine starts a container when the engine itself starts. */
const STARTED_BY_ENGINE: ReadonlySet<string> = new Set(['always', 'unless-stopped'])

/**
 * Controls a standalone container. The task is considered running for as long as the container
 * exists, because the engine and the user decide when the container starts and stops. The container
 * is identified by its label, because it may be renamed.
 */
export class ContainerController implements Controller {
  #task: Task
  readonly #deps: TaskDeps
  readonly #disks: DiskWatch
  readonly #outdated: OutdatedCheck
  readonly #ports: PortWatch
  readonly #connections: ContainerConnections
  readonly #writes: VolumeWriteWatch
  /** Whether the container is fenced or recreated, although no user has removed it. */
  #isReplaced: boolean
  readonly #crashLoops = new CrashLoopDetector()
  /** The last log lines of a failing container, and the restart count when they were read. */
  #lastLines: { readonly restarts: number; readonly lines: readonly string[] } | undefined
  #id: string | undefined
  /** The container's start time as of the last inspection. */
  #startedAt = ''
  #wasRepaired = false
  /**
   * The engine's warnings about the container's options. The command that creates the container
   * prints them.
   */
  #warnings: readonly string[] = []

  constructor(task: Task, deps: TaskDeps) {
    this.#task = task
    this.#deps = deps
    this.#disks = new DiskWatch(deps, task)
    this.#outdated = new OutdatedCheck(deps)
    this.#ports = new PortWatch(task, deps)
    this.#connections = new ContainerConnections(deps)
    this.#writes = new VolumeWriteWatch(task, deps)
    this.#isReplaced = Boolean(task.storage?.keepsVolumes) || wasFenced(task)
  }

  async observe(): Promise<Observation> {
    const found = await this.#find()
    if (!found) return this.#writes.annotate(ABSENT)
    const awaitsLease = (await lostLeaseFile(this.#deps.files, this.#task, found)) !== undefined
    const repaired = (await this.#repairAfterReboot(found, awaitsLease)) ?? found
    this.#deps.memory?.observed(this.#task, repaired)
    const inspect = withOomCause(this.#deps, this.#task.id, repaired)
    this.#noticeStart(inspect)
    await this.#deps.sharedNetworks?.observed(this.#task, inspect)
    const { crashLoop, recheckInMs } = this.#crashLoops.observe(inspect, this.#deps.clock.now())
    const lastLines = await this.#linesIfFailing(inspect, crashLoop !== null)
    const networks = await this.#connections.compare(this.#task, inspect)
    const dataError = await this.#disks.check(inspect)
    const outdated = this.#outdated.check(this.#task, inspect)
    const isToStart = this.#task.engine?.start === true && inspect.State.Status === 'created'
    const isAlsoOnBridge =
      networks.networkIds.length > 0 && DEFAULT_BRIDGE in (inspect.NetworkSettings.Networks ?? {})
    const seen: Observation = {
      phase: isToStart ? 'created' : 'running',
      health: '',
      exitCode: inspect.State.ExitCode,
      error: '',
      container: {
        ...containerStatus(inspect, lastLines),
        crashLoop,
        state: inspect.State.Status,
        networkIds: networks.networkIds,
        macs: chosenMacs(this.#task, inspect),
        exposedPorts: routablePorts(this.#task, inspect),
        warnings: [...this.#warnings],
        ...(outdated && { outdated }),
        ...(isAlsoOnBridge && { onDefaultBridge: true }),
      },
      ...observedVolumes({ spec: null }, inspect),
      recheckInMs,
      isSetAside: awaitsLease || isSetAsideContainer(inspect),
      ...(dataError && { dataError }),
      isMisconnected: networks.missing.length + networks.strays.length > 0,
      ports: boundPorts(this.#task, inspect.NetworkSettings.Ports),
    }
    this.#writes.inspected(inspect)
    return this.#ports.annotate(
      await this.#writes.annotate(seen),
      this.#ports.hasPorts && hasVisibleSockets(inspect, this.#deps.processes),
    )
  }

  keepVolumes(): void {
    this.#isReplaced = true
  }

  rewire(networks: readonly NetworkAttachment[]): void {
    this.#task = { ...this.#task, networks }
  }

  async connect(): Promise<void> {
    const inspect = await this.#find()
    if (inspect) await this.#connections.reconcile(this.#task, inspect)
  }

  async reinstate(): Promise<void> {
    const inspect = await this.#find()
    if (!inspect) return
    const { adapter, files } = this.#deps
    const { Id: id, Name: name, State: state, HostConfig: host } = inspect
    const isRenamed = isSetAsideContainer(inspect)
    const policy = (isRenamed ? this.#task.engine?.restartPolicy : host.RestartPolicy?.Name) || 'no'
    // The task still has the status that the managers sent, which reflects the container's state
    // before Executor.setAside() stopped it. Without a lease file, the engine's restart has failed.
    const wasRunning = isRenamed ? hasProcess(this.#task) : !state.Running && state.Error !== ''
    const starts = wasRunning && policy !== 'no'
    if (starts) await this.#deps.networks.prepare(this.#task, NETWORKS_TIMEOUT_MS)
    await restoreLeaseFile(files, this.#task, inspect)
    if (isRenamed) {
      await adapter.setRestartPolicy(id, policy)
      await adapter.rename(id, name.slice(1).replace(setAsideSuffix(id), ''))
    }
    if (starts) await adapter.start(id)
  }

  missing(): readonly string[] {
    return []
  }

  async prepare(signal: AbortSignal): Promise<void> {
    const { adapter, clusterId } = this.#deps
    if (await this.#find()) return
    const task = this.#task
    const spec = containerSpec(task)
    const [networking, apiVersion, image, copies] = await Promise.all([
      prepareNetworks(task, this.#deps).catch(failAs('network')),
      this.#deps.apiVersion(),
      this.#deps.images.provideByName({ taskId: task.id, spec, signal }).catch(failAs('image')),
      filesToCopy(this.#deps, task).catch(failAs('mount')),
    ])
    signal.throwIfAborted()
    const { resolvConf } = networking
    const resolv = resolvConf === undefined ? [] : [resolvFile(resolvConf)]
    await requireTaskData(this.#deps, task)
    await recordDisks(this.#deps, task).catch(failAs('mount'))
    const writable = await sharedCopies(this.#deps, task, copies)
    const kept = await Promise.all(writable.map(file => provideWritableCopy(this.#deps, file)))
    const readOnly = copies.filter(file => !writable.includes(file))
    const files = await this.#deps.files.writeToDisk(task.id, [...resolv, ...readOnly])
    const lease = await writeLeaseFile(this.#deps.files, task).catch(failAs('mount'))
    const added = [...files.slice(0, resolv.length), ...lease]
    const context = { clusterId, networking, files: added, apiVersion }
    const request = await withInheritedMounts(adapter, task, runBody(task, context))
    const body = withCopiedFiles(request, [...files.slice(resolv.length), ...kept])
    requireNativeSubpaths(body, apiVersion)
    for (const volume of task.volumes)
      await adapter.createVolume(createdVolumeBody(volume)).catch(failAs('mount'))
    this.#id = await this.#create(image === spec.image ? body : { ...body, Image: image }, spec)
    await this.#deps.files.grant(this.#id, [...files, ...lease]).catch(failAs('mount'))
    this.#warnings = [
      ...this.#warnings,
      ...readOnly.map(
        ({ target }) =>
          `${target} was copied to the container's node; recreate the container after you edit the file`,
      ),
    ]
    await repeatUploads(adapter, task, this.#id).catch(failAs('mount'))
    const later = laterNetworks(configOf(task), this.#id, { networking, apiVersion })
    for (const { network, body: connect } of later)
      await adapter.connect(network, connect).catch(failAs('network'))
  }

  /**
   * Starts a container that was previously running on another node. All other standalone containers
   * are started by the user.
   */
  async start(): Promise<void> {
    const inspect = await this.#find()
    if (!inspect) return
    await requireTaskData(this.#deps, this.#task)
    await restoreLeaseFile(this.#deps.files, this.#task, inspect)
    try {
      await this.#deps.adapter.start(inspect.Id)
    } catch (error) {
      throw runFailure(containerSpec(this.#task).image, toStatusError(error))
    }
  }

  /**
   * Stops and removes the container. The managers stop a standalone container only when it must be
   * moved off this node. A replaced one is set aside instead if it has files outside its volumes.
   */
  async stop(maxGraceMs = Infinity): Promise<void> {
    const inspect = await this.#find()
    if (!inspect) return
    const graceMs = graceMsOf(inspect)
    if (inspect.State.Running)
      await this.#deps.adapter.stop(inspect.Id, Math.min(graceMs, maxGraceMs), maxGraceMs < graceMs)
    // The process may have saved its data as it stopped.
    const volumes = observedVolumes({ spec: null }, inspect)
    await this.#writes.annotate({ ...ABSENT, ...volumes, phase: 'exited' })
    if (this.#isReplaced && (await this.#hasWrittenFiles(inspect))) {
      await setContainerAside(this.#deps.adapter, inspect)
      const name = `${this.#task.serviceName}${setAsideSuffix(inspect.Id)}`
      this.#deps.log.warn('keeping a replaced container, because it has written files', { name })
      return
    }
    // As with `docker rm`, anonymous volumes stay until they are pruned.
    await this.#deps.adapter.remove(inspect.Id, !inspect.HostConfig.AutoRemove)
  }

  async release(): Promise<void> {
    this.#deps.sharedNetworks?.release()
    await this.#deps.localNetworks.leave(this.#task)
    await this.#deps.files.wipe(this.#task.id)
    await removeDiskRecord(this.#deps, this.#task)
  }

  async remove(): Promise<void> {
    const inspect = await this.#find()
    if (inspect) await this.#deps.adapter.remove(inspect.Id, this.#isReplaced)
    this.#deps.outOfMemory.delete(this.#task.id)
    await this.release()
  }

  /** Returns the last log lines of a crash-looping or unhealthy container, and otherwise none. */
  async #linesIfFailing(
    inspect: ContainerInspectData,
    isLooping: boolean,
  ): Promise<readonly string[]> {
    const { RestartCount: restarts, State: state } = inspect
    // The engine also marks paused and stopped containers as unhealthy.
    if (!isLooping && !(state.Status === 'running' && healthOf(inspect) === 'unhealthy')) {
      this.#lastLines = undefined
      return []
    }
    // Read the lines once per exit, so that the next run's first lines do not replace them.
    if (this.#lastLines?.restarts !== restarts)
      this.#lastLines = { restarts, lines: await this.#deps.adapter.lastLines(inspect, LAST_LINES) }
    return this.#lastLines.lines
  }

  async #find(): Promise<ContainerInspectData | undefined> {
    const { adapter } = this.#deps
    this.#id ??= await adapter.findByTask(this.#task.id)
    const found = this.#id === undefined ? undefined : await adapter.inspect(this.#id)
    if (!found) this.#id = undefined
    // Such a container no longer belongs to the task, which can therefore end.
    const isLeft = found && this.#isReplaced && isSetAsideContainer(found) && !found.State.Running
    return isLeft ? undefined : found
  }

  #hasWrittenFiles({ Id, Mounts }: ContainerInspectData): Promise<boolean> {
    const isMountPoint = (path: string): boolean => Mounts.some(it => it.Destination === path)
    return this.#deps.adapter.changes(Id).then(
      changes => !writtenPaths(this.#task, changes).every(isMountPoint),
      // A container that cannot be read may have data.
      () => true,
    )
  }

  /**
   * Registers the container as a user of its node-local networks, which would otherwise be removed
   * when their last running container stops.
   */
  async #rejoin(): Promise<void> {
    const { localNetworks, log } = this.#deps
    await localNetworks.join(this.#task).catch((error: unknown) =>
      log.warn('failed to recreate local network for stopped container', {
        error: messageOf(error),
      }),
    )
  }

  /**
   * Repairs a container after a reboot, at most once per agent process. If a container's mounted
   * files or network bridges are missing, Docker Engine versions before 28 fail to restart it, and
   * newer versions restart it without the missing file. That includes a resolv.conf that the
   * container mounts from a tmpfs instead of the disk.
   * @returns the container's state after the repair, or undefined if no repair was needed
   */
  async #repairAfterReboot(
    inspect: ContainerInspectData,
    awaitsLease: boolean,
  ): Promise<ContainerInspectData | undefined> {
    if (this.#wasRepaired) return undefined
    this.#wasRepaired = true
    await this.#rejoin()
    if (awaitsLease) return undefined
    const { Id: id, State: state, HostConfig: host } = inspect
    const { adapter, files, log } = this.#deps
    const policy = host.RestartPolicy?.Name ?? ''
    const failedToRestart = !state.Running && state.Error !== '' && STARTED_BY_ENGINE.has(policy)
    const path = mountedFile(inspect) ?? ''
    const isLost = await files.isLost(path)
    if (!failedToRestart && !isLost) return undefined
    try {
      const { resolvConf } = await this.#deps.networks.prepare(this.#task, NETWORKS_TIMEOUT_MS)
      const content = resolvConf ?? engineResolvConf(this.#task.spec?.container?.dns)
      if (isLost) {
        await files.restore(path, resolvFile(content))
        await files.grant(id, [{ source: path }])
      }
      const isFileMissing = state.Running && isLost && !(await this.#hasMounted(state.Pid))
      if (isFileMissing) await adapter.stop(id, graceMsOf(inspect))
      if (isFileMissing || failedToRestart) {
        await adapter.start(id)
        const error = state.Error || `the container was running without ${RESOLV_CONF}`
        log.info('started a container that Docker Engine failed to restart', { error })
      }
    } catch (error) {
      log.warn('failed to restart container according to its restart policy', {
        error: messageOf(error),
      })
    }
    return adapter.inspect(id)
  }

  /**
   * Whether the process has a resolv.conf mounted. Assumed to be true if the process is not visible
   * to the agent.
   */
  async #hasMounted(pid: number): Promise<boolean> {
    const mounts = await this.#deps.fs.read(`/proc/${pid}/mountinfo`).catch(() => undefined)
    return mounts === undefined || decodeUtf8(mounts).includes(` ${RESOLV_CONF} `)
  }

  /**
   * Configures bridge ports and DNS servers each time the container starts. If this fails, the next
   * network reconciliation configures the ports.
   */
  #noticeStart(inspect: ContainerInspectData): void {
    const { State: state } = inspect
    if (!state.Running || state.StartedAt === this.#startedAt) return
    this.#startedAt = state.StartedAt
    if (this.#task.networks.length === 0) return
    const { log } = this.#deps
    this.#connections.started(this.#task, inspect).catch((error: unknown) =>
      log.warn('failed to configure bridge ports and DNS for started container', {
        error: messageOf(error),
      }),
    )
  }

  async #create(body: object, spec: ContainerSpec): Promise<string> {
    const { adapter } = this.#deps
    try {
      const created = await createContainer(this.#deps, this.#task.serviceName, body, spec)
      this.#warnings = created.Warnings ?? []
      return created.Id
    } catch (error) {
      // A name conflict means that an earlier call created the container but the response was lost.
      const existingId =
        hasCode(error, 'AlreadyExists') && (await adapter.findByTask(this.#task.id))
      if (existingId) return existingId
      throw runFailure(spec.image, toStatusError(error))
    }
  }
}
