import { posix } from 'node:path'
import type Dockerode from 'dockerode'
import { make } from '../../../proto/codec.ts'
import {
  type GenericResource,
  type LogsQuery,
  type NodeDescription,
  type Task,
  v1,
  type ContainerStatus,
} from '../../../proto/index.ts'
import { StatusError, messageOf } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { HostPaths } from '../../../runtime/host-paths.ts'
import type { HostFiles } from '../../../runtime/host-files.ts'
import type { KernelFiles } from '../../../runtime/kernel-files.ts'
import type { PinDirectory } from '../../../runtime/pinned-file.ts'
import type { PrivateFiles } from '../../../runtime/private-files.ts'
import type { BundleSource } from '../../../services/project/bundle.ts'
import { isCommand } from '../../../services/task/commands.ts'
import { containerName } from '../../../services/task/task.ts'
import { UnpackedBundles } from '../../bundles/unpacked.ts'
import { ContainerController } from '../../standalone/controller.ts'
import { setContainerAside } from '../../standalone/set-aside.ts'
import type { ImageTracker } from '../../disk/tracker.ts'
import type { LogArchive } from '../../logs/archive.ts'
import { LogCopier } from '../../logs/copy.ts'
import type { AgentMetrics } from '../../metrics.ts'
import type { NodeNetworks } from '../../network/types.ts'
import type { RegistryRateLimits } from '../../../services/docker/images/rate-limits.ts'
import { runTool } from '../../tools/run-tool.ts'
import { findEmulators } from '../emulators.ts'
import { findDevices } from '../devices.ts'
import type { Commands } from '../../tools/commands.ts'
import { engineFileAccess } from './file-access.ts'
import { TaskFiles } from '../files.ts'
import type {
  ChangeListener,
  ContainerSummary,
  Controller,
  Executor,
  LogLines,
  TaskObjects,
  WriterFinder,
} from '../types.ts'
import { EngineAdapter, type EngineInfo, graceMsOf } from './adapter.ts'
import { containerUser } from './container-user.ts'
import { DatabaseGuard } from './database-guard.ts'
import { DockerController } from './controller.ts'
import { archiveLog, containerLines } from './container-logs.ts'
import { describeNode } from './describe.ts'
import { Engine } from './engine.ts'
import { EngineInfoCache } from './engine-facts.ts'
import { type EventListeners, followEvents } from './events.ts'
import { ExitWitness } from './exit-witness.ts'
import { LocalNetworks } from './local-networks.ts'
import { LogRotation, type LogRotationSettings } from './log-rotation.ts'
import { NetworkStamp } from './network-stamp.ts'
import { NewDirectories } from './new-directories.ts'
import { Processes } from './processes.ts'
import { type CopyImageFromPeer, Puller } from './pull.ts'
import { Subpaths } from './subpaths.ts'
import { type ClaimImage, TaskImages } from './task-images.ts'
import { mayHaveKeptVolumes } from './anonymous-volumes.ts'
import { markDeps } from './task-mounts.ts'
import { TASK_ID } from './labels.ts'
import { keepDiskRecords, requireRecordedDisks } from '../../standalone/disks.ts'
import { detach } from '../../../runtime/detach.ts'
import type { LoopContext } from '../../../runtime/loop.ts'
import { DefaultBridge } from '../../network/containers/default-bridge.ts'
import { SharedNetworks } from '../../network/containers/shared-networks.ts'
import { KernelExits } from './kernel-exits.ts'
import type { MemoryKeeper } from '../../memory/keeper.ts'
import { EngineNetworkDefaults } from './network-defaults.ts'
import { isIptablesDisabled } from './iptables-setting.ts'

const SYNC_TIMEOUT_MS = 600_000

export interface DockerExecutorDeps extends LoopContext {
  readonly docker: Dockerode
  readonly metrics: AgentMetrics
  readonly networks: NodeNetworks
  readonly privateFiles: PrivateFiles
  readonly hostFiles: HostFiles
  readonly hostPaths: HostPaths
  readonly kernelFiles: KernelFiles
  readonly commands: Commands
  /** Runs the tools that change the host's network. Defaults to `commands`. */
  readonly networkCommands?: Commands
  readonly pinDirectory: PinDirectory
  /** Used to read the host's devices and TCP connection tables. */
  readonly fs: Fs
  readonly rateLimits: RegistryRateLimits
  /** See Puller. */
  readonly bringImage?: CopyImageFromPeer
  /** If undefined, tasks that mount a bundle are rejected. */
  readonly bundles?: BundleSource
  /** Records the images that tasks pull and use. */
  readonly tracker?: ImageTracker
  /** If undefined, containers get the engine's log settings. */
  readonly logSettings?: LogRotationSettings
  /** If undefined, logs are deleted with their containers. */
  readonly logArchive?: LogArchive
  /** If undefined, containers get no OOM score unless their spec sets one. */
  readonly memory?: MemoryKeeper
  /** See TaskImages. */
  readonly claimImage?: ClaimImage
  /** The node's generic resources, as declared by the operator. */
  readonly genericResources: readonly GenericResource[]
  readonly nodeId: string
  readonly clusterId: string
  /** The agent's run directory. Secrets and configs are stored on a tmpfs under it. */
  readonly runDir: string
  /**
   * The agent's subdirectory of the data directory. It contains the files that containers need
   * before the agent has started.
   */
  readonly stateDir: string
}

export class DockerExecutor implements Executor {
  readonly defaultBridge: DefaultBridge
  readonly networkStamp: NetworkStamp
  readonly #networkCommands: Commands
  readonly #deps: DockerExecutorDeps
  readonly #adapter: EngineAdapter
  readonly #images: TaskImages
  readonly #unpacked: UnpackedBundles | undefined
  readonly #files: TaskFiles
  readonly #subpaths: Subpaths
  readonly #newDirectories: NewDirectories
  /** IDs of tasks whose containers ran out of memory and have not been removed yet. */
  readonly #outOfMemory = new Set<string>()
  readonly #facts: EngineInfoCache
  readonly #localNetworks: LocalNetworks
  readonly #networkDefaults: EngineNetworkDefaults
  readonly #processes: Processes
  readonly #exits: KernelExits
  readonly #witness: ExitWitness
  readonly #logRotation: LogRotation | undefined
  readonly #copier: LogCopier | undefined
  readonly #listeners = new Set<ChangeListener>()

  constructor(deps: DockerExecutorDeps) {
    this.#deps = deps
    const engine = new Engine(deps.docker, deps.clock, deps.metrics)
    this.#adapter = new EngineAdapter(engine, deps.clock, deps.metrics.registry)
    this.#facts = new EngineInfoCache(this.#adapter, deps.clock)
    const { logSettings: settings, logArchive: archive, clock, log } = deps
    this.#copier = archive && new LogCopier({ archive, clock, log })
    this.#logRotation = settings && new LogRotation({ adapter: this.#adapter, log, settings })
    this.networkStamp = new NetworkStamp(deps.clock)
    this.#localNetworks = new LocalNetworks(engine)
    this.#networkDefaults = new EngineNetworkDefaults(engine)
    const commands = (this.#networkCommands = deps.networkCommands ?? deps.commands)
    this.defaultBridge = new DefaultBridge({ ...deps, commands, adapter: this.#adapter })
    this.#processes = new Processes(deps.kernelFiles, () =>
      detach(log, 'record process visibility', this.#exits.recordVisibility()),
    )
    this.#exits = new KernelExits({ ...deps, processes: this.#processes })
    this.#witness = new ExitWitness(clock)
    this.#images = new TaskImages({ ...deps, puller: new Puller({ ...deps, engine }) })
    const access = engineFileAccess({
      ...deps,
      adapter: this.#adapter,
      info: () => this.#facts.info(),
    })
    this.#unpacked =
      deps.bundles &&
      new UnpackedBundles({
        ...deps,
        ...access,
        bundles: deps.bundles,
        directory: `${deps.stateDir}/project-files`,
        finish: async path => {
          await access.share(path)
          await runTool(deps.commands, SYNC_TIMEOUT_MS, ['sync', '-f', path])
        },
      })
    this.#files = new TaskFiles(
      deps.privateFiles,
      `${deps.runDir}/files`,
      `${deps.stateDir}/files`,
      access,
    )
    this.#newDirectories = new NewDirectories({
      ...deps,
      ...access,
      inspectVolume: name => this.#adapter.inspectVolume(name),
      userOf: container => containerUser(engine, deps.clock, container),
    })
    this.#subpaths = new Subpaths({
      ...deps,
      // Keep the mount points outside the run directory, which is deleted recursively when Skein is
      // purged.
      directory: `${posix.resolve(deps.runDir)}-subpaths`,
      inspectVolume: name => this.#adapter.inspectVolume(name),
      apiVersion: async () => (await this.#facts.version()).ApiVersion,
    })
  }

  controller(task: Task, objects: TaskObjects, writersOf: WriterFinder = () => []): Controller {
    const log = this.#deps.log.child({ task_id: task.id })
    const { networks } = this.#deps
    const shared = { log, networks, commands: this.#networkCommands, bridge: this.defaultBridge }
    const deps = {
      ...this.#deps,
      outOfMemory: this.#outOfMemory,
      witness: this.#witness,
      processes: this.#processes,
      adapter: this.#adapter,
      logRotation: this.#logRotation,
      archiveLog: (name: string, latest?: Task) => this.archiveLog(name, latest),
      images: this.#images,
      unpacked: this.#unpacked,
      files: this.#files,
      subpaths: this.#subpaths,
      newDirectories: this.#newDirectories,
      localNetworks: this.#localNetworks,
      sharedNetworks: new SharedNetworks(task, shared),
      log,
      apiVersion: async () => (await this.#facts.version()).ApiVersion,
      nanoCpus: async () => (await this.#facts.info()).NCPU * 1e9,
      changed: () => {
        for (const listener of this.#listeners) listener(task.id)
      },
    }
    if (task.engine) return new ContainerController(task, deps)
    const databases = isCommand(task) ? new DatabaseGuard({ ...deps, writersOf }) : undefined
    return new DockerController(task, objects, { ...deps, databases })
  }

  list(): Promise<readonly ContainerSummary[]> {
    return this.#adapter.list(this.#deps.clusterId, this.#deps.nodeId)
  }

  /** Call this before removing a container. See archiveLog(). */
  archiveLog(container: string, task?: Task): Promise<void> {
    return archiveLog({ adapter: this.#adapter, copier: this.#copier }, container, task)
  }

  async discard(containerId: string, keepsLog = true): Promise<void> {
    const inspect = await this.#adapter.inspect(containerId)
    if (!inspect) return
    await this.#adapter.stop(containerId, graceMsOf(inspect))
    if (keepsLog) await this.archiveLog(containerId)
    const isKept = await mayHaveKeptVolumes(markDeps(this.#deps, this.#adapter), inspect)
    await this.#adapter.remove(containerId, isKept)
  }

  /** Checks a standalone container before a user starts it. See requireRecordedDisks(). */
  async requireDisks(containerId: string): Promise<void> {
    const taskId = (await this.#adapter.inspect(containerId))?.Config.Labels[TASK_ID]
    if (taskId) await requireRecordedDisks(this.#deps, taskId)
  }

  async setAside(containerId: string): Promise<void> {
    const inspect = await this.#adapter.inspect(containerId)
    if (!inspect) return
    await this.#adapter.stop(containerId, graceMsOf(inspect))
    // If the container was started with `--rm`, stopping it has already removed it.
    if (inspect.HostConfig.AutoRemove && inspect.State.Running) return
    await setContainerAside(this.#adapter, inspect)
  }

  watch(
    listener: ChangeListener,
    onNode?: () => void,
    onDefaultBridge?: (containerId: string) => void,
  ): () => void {
    const { log } = this.#deps
    const abort = new AbortController()
    this.#listeners.add(listener)
    const open = (signal: AbortSignal) => this.#adapter.events(signal)
    const listeners: EventListeners = {
      onChange: (taskId, atMs) => {
        if (taskId === undefined) {
          this.#facts.invalidate()
          this.#networkDefaults.invalidate()
          this.#logRotation?.invalidate()
          // Prefetch these, so that the next task does not have to wait for them.
          this.#facts.version().catch(() => undefined)
          if (this.#logRotation) detach(log, 'read log options', this.#logRotation.prefetch())
        }
        listener(taskId, atMs)
      },
      onOutOfMemory: taskId => {
        this.#outOfMemory.add(taskId)
        this.#deps.memory?.engineReportedKill(taskId)
      },
      onNetwork: createdId =>
        detach(log, 'describe networks', this.#networkChanged(createdId, onNode)),
      onDefaultBridge,
    }
    const deps = { ...this.#deps, open, stamp: this.networkStamp, witness: this.#witness }
    followEvents(deps, listeners, abort.signal).catch((error: unknown) =>
      log.error('stopped watching Docker Engine events', { error: messageOf(error) }),
    )
    return () => {
      this.#listeners.delete(listener)
      abort.abort()
    }
  }

  /** The node's description lists the engine's networks and their routes, except for overlays. */
  async #networkChanged(createdId: string | undefined, onNode?: () => void): Promise<void> {
    const overlayId = createdId && (await this.#adapter.clusterNetworkOf(createdId).catch(() => ''))
    if (!overlayId) onNode?.()
  }

  async cleanUp(taskIds: ReadonlySet<string>): Promise<void> {
    this.defaultBridge.keepOnly(taskIds)
    await Promise.all([
      this.#files.keepOnly(taskIds),
      keepDiskRecords(this.#deps, taskIds),
      this.#unpacked?.keepOnly(taskIds),
      this.#subpaths.keepOnly(taskIds),
    ])
  }

  checkResponsive(): Promise<void> {
    return this.networkStamp.suspendUntil(this.#adapter.checkResponsive())
  }

  isGone(container: Pick<ContainerStatus, 'containerId' | 'pid'>): Promise<boolean> {
    return this.#exits.isGone(container)
  }

  /** Returns the engine's response to GET /info, which is cached. */
  engineInfo(): Promise<EngineInfo> {
    return this.#facts.info()
  }

  async describe(): Promise<NodeDescription> {
    // This comes first, because it briefly adds a network to the list.
    const networkDefaults = await this.#networkDefaults.read().catch((error: unknown) => {
      // An engine with a full disk cannot create it, but must still be described.
      this.#deps.log.warn("failed to read the engine's network defaults", {
        error: messageOf(error),
      })
      return undefined
    })
    const [info, version, found, networks, emulation] = await Promise.all([
      this.#facts.info(),
      this.#facts.version(),
      findDevices(this.#deps.fs),
      this.#localNetworks.listed(),
      findEmulators(this.#deps.fs),
    ])
    const devices = { found, declared: this.#deps.genericResources }
    const iptablesDisabled = isIptablesDisabled(this.#deps.kernelFiles)
    const description = describeNode(info, version, {
      devices,
      networks,
      networkDefaults,
      iptablesDisabled,
    })
    const { engine } = description
    if (engine) this.#deps.metrics.engineInfo(engine)
    this.#deps.metrics.engineDir(info.DockerRootDir ?? '')
    return { ...description, emulation }
  }

  async *logs(task: Task, query: LogsQuery, signal: AbortSignal): LogLines {
    const name = task.engine ? task.status?.container?.containerId : containerName(task)
    const inspect = name ? await this.#adapter.inspect(name) : undefined
    if (!inspect) throw new StatusError('NotFound', `task ${task.id} has no container on this node`)
    const entry = make(v1.LogEntry, { taskId: task.id, nodeId: task.nodeId })
    for await (const line of containerLines(this.#adapter, inspect, query, signal))
      yield { ...entry, ...line }
  }
}
