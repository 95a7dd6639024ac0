// Runs the agent on every node, and wires the code in agent/ to the real Docker Engine, kernel and
// network.

import { join } from 'node:path'
import Dockerode from 'dockerode'
import type { Registry } from 'prom-client'
import { nodeFs } from 'raft-ts/storage'
import { Agent, type AgentDeps } from '../../agent/agent.ts'
import { bundleSource } from '../../agent/bundles/source.ts'
import { BundleStore } from '../../agent/bundles/store.ts'
import { EngineStorage, engineDirectories } from '../../agent/disk/engine-storage.ts'
import { DiskKeeper } from '../../agent/disk/keeper.ts'
import { Engine } from '../../agent/executor/docker/engine.ts'
import { DockerExecutor } from '../../agent/executor/docker/executor.ts'
import type { Identity } from '../../agent/identity/identity.ts'
import type { LogArchive } from '../../agent/logs/archive.ts'
import { MemoryKeeper } from '../../agent/memory/keeper.ts'
import { AgentMetrics } from '../../agent/metrics.ts'
import { dockerNetworkEngine } from '../../agent/network/engine-network.ts'
import type { OverlayNetworks } from '../../agent/network/overlay-networks.ts'
import { KernelProber } from '../../agent/network/paths/prober.ts'
import { newPrivateKey } from '../../agent/network/wireguard/key.ts'
import { WireguardKeys } from '../../agent/network/wireguard/keys.ts'
import { serveRequests } from '../../agent/proxy/serve-requests.ts'
import type { NodeProxy } from '../../agent/proxy/types.ts'
import type { NodeProblem } from '../../agent/readiness.ts'
import { hostCommands } from '../../agent/tools/commands.ts'
import { dockerVolumes } from '../../agent/volumes/engine-volumes.ts'
import { VolumeLinks } from '../../agent/volumes/links.ts'
import { VolumeOrders } from '../../agent/volumes/orders.ts'
import { ResticCaches } from '../../agent/volumes/restic/cache.ts'
import type { EngineFrames } from '../../proto/frame-stream.ts'
import type { Node, RootCertificates } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { systemHostFiles } from '../../runtime/host-files.ts'
import { systemHostPaths } from '../../runtime/host-paths.ts'
import { systemKernelFiles } from '../../runtime/kernel-files.ts'
import { systemLargeFiles } from '../../runtime/large-files.ts'
import { Loop } from '../../runtime/loop.ts'
import { systemOomKiller } from '../../runtime/oom-killer.ts'
import { systemPinDirectory } from '../../runtime/pinned-file.ts'
import { systemPrivateFiles } from '../../runtime/private-files.ts'
import type { RegistryRateLimits } from '../../services/docker/images/rate-limits.ts'
import { isDisposable } from '../../services/data/kept-volumes.ts'
import { parseNodeGeneric } from '../../services/resource/generic.ts'
import { downloadBundle } from '../engine/bundles.ts'
import { claimImage, type ImageDeps, reviewRemoval, transferImage } from '../engine/image.ts'
import { keptFilesPruner } from '../engine/kept-files.ts'
import { PortForwarder } from '../engine/port-forward.ts'
import { serveEngineCall } from '../engine/serve.ts'
import { measureDisks } from '../host/disk-space.ts'
import { deviceOf } from '../host/follow-addresses.ts'
import { hostProblems } from '../host/problems.ts'
import { sourceAddress } from '../host/stored-addresses.ts'
import { nodeProxy } from '../proxy/node-proxy.ts'
import { watchPause } from '../watchdog/pause.ts'
import { ProcessWatchdog } from '../watchdog/process.ts'
import { agentNetworks } from './agent-networks.ts'
import { clearEngine } from './clear-engine.ts'
import type { Dialer } from './dialer.ts'
import { HostDescriber, type HostDescriberOptions } from './host-describer.ts'
import { nodeLogArchive } from './log-archive.ts'

export interface AgentRuntimeOptions extends HostDescriberOptions {
  readonly registry: Registry
  readonly identity: Identity
  readonly dialer: Dialer
  readonly rateLimits: RegistryRateLimits
  /** Addresses (host:port) of the managers to try first. */
  readonly managers: readonly string[]
  /** Whether the node's data directory was recently used on another machine. */
  readonly isMoved: () => boolean
  readonly onClone: (error: StatusError) => void
  readonly onNode: (node: Node) => void
  readonly onRoots: (roots: RootCertificates) => void
}

/** Returns the agent's data directory. */
export const agentDir = (dataDir: string): string => join(dataDir, 'agent')

const HOUR_MS = 3_600_000

export class AgentRuntime {
  readonly agent: Agent
  readonly disk: DiskKeeper
  readonly logArchive: LogArchive
  readonly #options: AgentRuntimeOptions
  readonly #watchdog: ProcessWatchdog
  readonly #memory: MemoryKeeper
  readonly #executor: DockerExecutor
  readonly #networks: OverlayNetworks
  readonly #proxy: NodeProxy
  readonly #docker: Dockerode
  readonly #host: HostDescriber
  readonly #metrics: AgentMetrics
  readonly #keys: WireguardKeys
  #resumeLoop: Loop | undefined
  #cacheLoop: Loop | undefined
  #volumeOrders: VolumeOrders | undefined
  /** The network interface used to reach other nodes, as of the last check. */
  #device = ''

  constructor(options: AgentRuntimeOptions) {
    const { config, clock, random, fs, log, registry, identity, dialer } = options
    this.#options = options
    this.#docker = new Dockerode({ socketPath: config.engineSocket })
    this.#host = new HostDescriber(options)
    this.#keys = new WireguardKeys({
      fs,
      clock,
      log: log.child({ room: 'network' }),
      path: join(agentDir(config.dataDir), 'wireguard'),
      maxAgeMs: config.networkKeyHours * HOUR_MS,
      newPrivateKey,
    })
    const ports = new PortForwarder({ socketPath: config.engineSocket, clock, registry })
    const metrics = new AgentMetrics(registry)
    this.#metrics = metrics
    metrics.watchDisks(registry, config.dataDir, path => nodeFs.freeBytes(path))
    this.#networks = agentNetworks(
      { ...options, stateDir: agentDir(config.dataDir) },
      this.#docker,
      this.#keys,
      () => this.#host.listeners(),
      {
        problemsChanged: () => this.agent.networksChanged(),
        engineStamp: () => this.#executor.networkStamp.value,
      },
    )
    this.disk = this.#buildDiskKeeper()
    this.logArchive = nodeLogArchive(options, agentDir(config.dataDir), () => !!this.disk.pressure)
    const { tracker } = this.disk
    const bundles = new BundleStore(options, config.dataDir)
    this.#memory = new MemoryKeeper({
      clock,
      random,
      log,
      files: systemKernelFiles,
      killer: systemOomKiller(),
      tasks: () => this.agent.status().tasks,
      changed: () => this.agent.describe(),
    })
    this.#executor = new DockerExecutor({
      memory: this.#memory,
      bundles: bundleSource(bundles, (key, signal) =>
        downloadBundle(this.#imageDeps(), key, signal),
      ),
      docker: this.#docker,
      clock,
      random,
      log,
      metrics,
      networks: this.#networks,
      privateFiles: systemPrivateFiles,
      hostFiles: systemHostFiles,
      hostPaths: systemHostPaths(config.hostRoot),
      kernelFiles: systemKernelFiles,
      commands: hostCommands,
      networkCommands: options.commands,
      pinDirectory: systemPinDirectory,
      fs,
      tracker,
      logSettings: config,
      logArchive: this.logArchive,
      bringImage: order =>
        tracker.fetch(order.image, 'node', async () => transferImage(this.#imageDeps(), order)),
      rateLimits: options.rateLimits,
      claimImage: async claim => claimImage(this.#imageDeps(), claim),
      genericResources: parseNodeGeneric(config.nodeGenericResources),
      nodeId: identity.nodeId,
      clusterId: identity.clusterId,
      runDir: config.runDir,
      stateDir: agentDir(config.dataDir),
    })
    this.#proxy = nodeProxy({
      ...options,
      archive: this.logArchive,
      isConnected: () => this.agent.status().connected,
      changed: () => this.agent.proxyChanged(),
    })
    this.#watchdog = new ProcessWatchdog({
      ...config,
      log,
      isInContainer: config.hostRoot !== '/',
      hostPrograms: options.hostPrograms,
      changed: () => this.agent.describe(),
    })
    this.agent = new Agent({
      watchdog: this.#watchdog,
      clock,
      random,
      fs,
      log: log.child({ room: 'agent' }),
      registry,
      metrics,
      executor: this.#executor,
      logArchive: this.logArchive,
      networks: this.#networks,
      proxy: this.#proxy,
      prober: new KernelProber({ clock, commands: options.commands, files: systemKernelFiles }),
      nodeId: identity.nodeId,
      stateDir: agentDir(config.dataDir),
      managers: options.managers,
      connect: address => dialer.session(address),
      connectProbe: address => dialer.probe(address),
      isMoved: options.isMoved,
      onClone: options.onClone,
      keepConnected: addresses => dialer.keepConnected(addresses),
      openStream: address => dialer.stream(address),
      engineCall: (call, stream) =>
        serveEngineCall(call, stream, {
          socketPath: config.engineSocket,
          clock,
          hostPaths: systemHostPaths(config.hostRoot),
          ports,
          pruneKeptFiles: keptFilesPruner(fs, config.dataDir),
          beforeStart: id => this.#executor.requireDisks(id),
          bundles,
          tracker,
        }),
      accessLog: (request, query, stream) =>
        serveRequests(request, query, stream, { clock, archive: this.logArchive }),
      volumeOrder: this.#volumeOrder(),
      measure: {
        files: systemKernelFiles,
        device: () => this.#device,
        disks: () => this.disk.disks,
      },
      host: async () => ({
        ...(await this.#host.read()),
        wireguardPublicKey: await this.#keys.announced(),
        hasWatchdog: this.#watchdog.isWorking,
        diskPressure: this.disk.pressure,
        ...(this.disk.isExhausted && { diskExhausted: true }),
        memory: this.#memory.condition,
      }),
      localAddress: () => options.place().localAddress,
      hostProblems: () => this.#hostProblems(),
      onNode: options.onNode,
      onRoots: options.onRoots,
    })
  }

  /** Stops the agent. Containers, their networks and the proxy keep running. */
  async stop(): Promise<void> {
    // Do not await these loops: they may be blocked on an unresponsive engine.
    this.disk.stop().catch(() => undefined)
    this.#cacheLoop?.stop().catch(() => undefined)
    this.#resumeLoop?.stop().catch(() => undefined)
    await this.agent.stop()
    await this.#volumeOrders?.stop()
    await Promise.all([
      this.#networks.stop(),
      this.#proxy.stop(),
      this.#memory.stop(),
      this.#executor.defaultBridge.stop(),
    ])
    await this.logArchive.stop()
  }

  /** Call this when the node leaves. See clearEngine(). */
  clearEngine(stayingTaskIds: readonly string[]): Promise<void> {
    const networks = dockerNetworkEngine(this.#docker, this.#options.clock)
    return clearEngine(this.#executor, networks, stayingTaskIds)
  }

  #imageDeps(): ImageDeps {
    const { config, clock, dialer } = this.#options
    const { connected, address } = this.agent.status()
    if (!connected) throw new StatusError('Unavailable', 'this node is not connected to a manager')
    const open = (): EngineFrames => dialer.image(address)
    return { socketPath: config.engineSocket, clock, open }
  }

  #buildDiskKeeper(): DiskKeeper {
    const { config, clock, random, fs, log, registry } = this.#options
    let directories: readonly string[] = []
    return new DiskKeeper({
      clock,
      random,
      fs,
      log: log.child({ room: 'disk' }),
      registry,
      settings: config,
      stateDir: agentDir(config.dataDir),
      storage: new EngineStorage(new Engine(this.#docker, clock, this.#metrics)),
      measure: async () => {
        // The agent reports an unresponsive engine. Keep measuring the last known directories.
        const info = await this.#executor.engineInfo().catch(() => undefined)
        if (info) directories = engineDirectories(info, config.containerdDir)
        return measureDisks(config.hostRoot, directories)
      },
      review: async removal => reviewRemoval(this.#imageDeps(), removal),
      // The collector removes containers together with the anonymous volumes that they created.
      hasFinished: id =>
        this.agent.status().tasks.some(task => task.id === id && isDisposable(task)),
      archiveLog: id => this.#executor.archiveLog(id),
      changed: () => {
        this.agent.describe()
        this.logArchive.trim()
      },
    })
  }

  #volumeOrder(): AgentDeps['volumeOrder'] {
    const { config, clock, random, fs, log, place, currentIdentity } = this.#options
    const links = new VolumeLinks({
      clock,
      random,
      log: log.child({ room: 'volumes' }),
      listen: config.volumeListen,
      get address() {
        return place().dataPathAddress
      },
      identity: currentIdentity,
    })
    const volumes = dockerVolumes(this.#docker)
    const hostFiles = systemHostFiles
    const { runDir, dataDir } = config
    const dirs = { runDir, stateDir: agentDir(dataDir) }
    const deps = { clock, fs, links, ...dirs, volumes, hostFiles, commands: hostCommands }
    const storage = { ...deps, random, log, largeFiles: systemLargeFiles }
    const caches = new ResticCaches(storage, join(dirs.stateDir, 'backup-cache'))
    const cleanup = { name: 'clean backup caches', everyMs: 3_600_000, pass: () => caches.clean() }
    this.#cacheLoop = new Loop({ ...cleanup, clock, random, log })
    this.#cacheLoop.trigger()
    const isFenced = (id: string): boolean => this.#watchdog.fences(id)
    const host = {
      ...config,
      clock,
      log,
      isInContainer: config.hostRoot !== '/',
      hostPrograms: this.#options.hostPrograms,
      isFenced,
    }
    const orders = new VolumeOrders({
      ...storage,
      clusterId: currentIdentity().clusterId,
      caches,
      hostPaths: systemHostPaths(config.hostRoot),
      claimed: new Set(),
      watchPause: (ids, record, mode) => watchPause(host, ids, record, mode),
      diskSettings: config,
      registry: this.#options.registry,
      pinDirectory: systemPinDirectory,
      // This data is stored outside the agent's directory, because that directory is removed when
      // the node leaves the cluster.
      heldDir: join(dataDir, 'held-backups'),
    })
    this.#volumeOrders = orders
    // Resumes containers that a backup paused or stopped, and retries until all of them are running
    // again.
    const pass = (): Promise<void> => orders.resume()
    this.#resumeLoop = new Loop({
      name: 'resume containers after a backup',
      clock,
      random,
      log,
      pass,
    })
    this.#resumeLoop.trigger()
    return async (request, order, stream) => {
      await orders.serve(request, order, stream)
      if (order.kind === 'backup' || order.kind === 'backupSet') this.#resumeLoop?.trigger()
    }
  }

  #hostProblems(): Promise<readonly NodeProblem[]> {
    const { config, place } = this.#options
    const dataPathAddress = sourceAddress(place())
    const interfaces = this.#options.interfaces()
    this.#device = deviceOf(interfaces, dataPathAddress) ?? ''
    return hostProblems({
      dataPathAddress,
      interfaces,
      directories: this.#metrics.disks(config.dataDir),
      minFreeMib: config.minFreeMib,
    })
  }
}
