import type { IncomingMessage } from 'node:http'
import type { Readable } from 'node:stream'
import type Dockerode from 'dockerode'
import { Registry } from 'prom-client'
import type { LogsQuery } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { hasCode, ignoreCodes, StatusError } from '../../../runtime/errors.ts'
import { RESOURCE_LIMITS } from '../../../runtime/resource-limits.ts'
import { ResourcePool } from '../../../runtime/resources.ts'
import { writeRestartPolicy } from '../../../services/docker/containers/restart-policy.ts'
import type { InspectedImage } from '../../../services/docker/images/content.ts'
import { splitFrames } from '../../../services/docker/output-frames.ts'
import type { LocalEngineVolume } from '../../volumes/engine-volumes.ts'
import type { FileLink } from '../files.ts'
import type { ContainerSummary } from '../types.ts'
import type { ConnectBody, VolumeBody } from './body.ts'
import { ConcurrencyLimiter } from './concurrency-limiter.ts'
import { del, type Engine, get, head, post, put } from './engine.ts'
import { type Hook, runHooks, succeeds } from './hooks.ts'
import { CLUSTER, TASK_ID } from './labels.ts'
import { linkArchive } from './links.ts'
import { type ContainerListEntry, summaryOf } from './summary.ts'
import { asObject, tryParseJson } from '../../../runtime/json.ts'
import { NETWORK_ID_LABEL } from '../../../services/net/label.ts'

/**
 * Bounds on the number of containers that the engine creates or starts concurrently. Within these
 * bounds, the limit is one per CPU core, because the work is CPU-bound. Higher concurrency only
 * adds lock contention, so that every call takes as long as the whole batch and may time out.
 */
const [MIN_STARTING, MAX_STARTING] = [RESOURCE_LIMITS.container_starts.limit, 8]
/**
 * The engine events to subscribe to. Each health probe is an exec call that emits three events, but
 * only the `health_status` event with the probe's result is needed.
 */
const WATCHED_EVENTS = [
  'create start restart kill die oom stop pause unpause rename update destroy health_status',
  'connect disconnect',
].flatMap(line => line.split(' '))
/**
 * A create or start call that takes longer than this is assumed to be waiting for something other
 * than CPU.
 */
const STARTING_MS = 10_000
/** Timeout for calls that a healthy engine completes immediately. */
const HEALTH_CHECK_TIMEOUT_MS = 5_000
/** Extra time allowed for the kill that follows the container's grace period. */
const STOP_MARGIN_MS = 20_000

export type ContainerInspectData = Dockerode.ContainerInspectInfo & {
  readonly Config: { readonly StopTimeout?: number; readonly Hostname?: string }
}

/** The longest wait for a container whose grace period is unknown or unlimited. */
export const GRACE_MAX_MS = 3_600_000

/**
 * Returns how long the container may take to stop. A negative `StopTimeout` means no limit. Without
 * one, the engine applies its `default-stop-timeout`, which is not stored with the container.
 */
export function graceMsOf({ Config: { StopTimeout = -1 } }: ContainerInspectData): number {
  return StopTimeout < 0 ? GRACE_MAX_MS : StopTimeout * 1_000
}

/** The engine's response to a container create request. */
export interface ContainerCreateResult {
  readonly Id: string
  readonly Warnings?: readonly string[] | null
}

/**
 * Wraps the Docker Engine API calls that the executor uses. Every method throws a StatusError with
 * the engine's message on failure.
 */
export class EngineAdapter {
  readonly #engine: Engine
  readonly #starts: ResourcePool
  readonly #starting: ConcurrencyLimiter

  constructor(engine: Engine, clock: Clock, registry = new Registry()) {
    this.#engine = engine
    this.#starts = new ResourcePool(registry, 'container_starts')
    this.#starting = new ConcurrencyLimiter(this.#starts, STARTING_MS, clock)
  }

  inspect(name: string): Promise<ContainerInspectData | undefined> {
    const path = `/containers/${encodeURIComponent(name)}/json`
    return this.#engine.find<ContainerInspectData>(get('inspect container', path))
  }

  async create(name: string, body: object, platform: string): Promise<ContainerCreateResult> {
    const query = { name, ...(platform && { platform }) }
    const request = post('create container', '/containers/create', { query, body })
    return this.#starting.run(() => this.#engine.call<ContainerCreateResult>(request))
  }

  /**
   * Creates symbolic links in a container that has not started yet, replacing any files at those
   * paths.
   */
  async link(id: string, links: readonly FileLink[]): Promise<void> {
    if (links.length === 0) return
    const options = { query: { path: '/' }, archive: await linkArchive(links) }
    await this.#engine.call(put('link files', `/containers/${id}/archive`, options))
  }

  /** Extracts a tar archive into a directory of the container. */
  async extract(
    id: string,
    query: { path: string; copyUIDGID?: boolean },
    archive: Buffer,
  ): Promise<void> {
    await this.#engine.call(put('copy files', `/containers/${id}/archive`, { query, archive }))
  }

  /** Returns the target of a symbolic link in a container, or '' if the path is not a link. */
  async linkTarget(id: string, path: string): Promise<string> {
    const stat = (await this.stat(id, path)) ?? ''
    const { linkTarget } = asObject(tryParseJson(Buffer.from(stat, 'base64').toString()))
    return typeof linkTarget === 'string' ? linkTarget : ''
  }

  /** Returns a path's metadata as base64-encoded JSON, or undefined if it does not exist. */
  async stat(id: string, path: string): Promise<string | undefined> {
    const request = head('stat path', `/containers/${id}/archive`, { query: { path } })
    const response = await this.#engine.stream(request).catch(ignoreCodes('NotFound'))
    if (!response) return undefined
    const { headers } = response.resume() as IncomingMessage
    return String(headers['x-docker-container-path-stat'] ?? '')
  }

  changes(id: string): Promise<unknown> {
    return this.#engine.find(get('list changes', `/containers/${id}/changes`))
  }

  async connect(network: string, body: ConnectBody): Promise<void> {
    const path = `/networks/${encodeURIComponent(network)}/connect`
    await this.#engine.call(post('connect network', path, { body }))
  }

  /** Disconnects a container from a network; does nothing if it is not connected. */
  async disconnect(network: string, containerId: string): Promise<void> {
    const path = `/networks/${encodeURIComponent(network)}/disconnect`
    const body = { Container: containerId, Force: false }
    await this.#engine.find(post('disconnect network', path, { body }))
  }

  /**
   * @returns the cluster network ID of an engine network, or undefined if the network does not
   * belong to the cluster
   */
  async clusterNetworkOf(id: string): Promise<string | undefined> {
    return (await this.inspectNetwork(id))?.Labels?.[NETWORK_ID_LABEL]
  }

  inspectNetwork(id: string): Promise<Dockerode.NetworkInspectInfo | undefined> {
    return this.#engine.find(get('inspect network', `/networks/${encodeURIComponent(id)}`))
  }

  /**
   * Checks that the engine is responsive. Lists containers instead of sending a ping, because an
   * engine whose containers are stuck still responds to pings. Each check needs a new
   * connection, because one that is kept alive outlasts the engine's socket.
   */
  async checkResponsive(): Promise<void> {
    const options = {
      query: { limit: 1 },
      timeoutMs: HEALTH_CHECK_TIMEOUT_MS,
      closesConnection: true,
    }
    await this.#engine.call(get('list a container', '/containers/json', options))
  }

  /**
   * Starts a container. Starts have priority over queued create calls, so that the first of many
   * containers runs without waiting for the others to be created.
   */
  async start(id: string): Promise<void> {
    const request = post('start container', `/containers/${encodeURIComponent(id)}/start`)
    await this.#starting.run(() => this.#engine.call(request), { isUrgent: true })
  }

  /**
   * Sends the stop signal, waits for the grace period, then kills the container. Also succeeds if
   * the container is not running.
   * @param isShorter whether `graceMs` overrides the container's configured grace period
   */
  async stop(id: string, graceMs: number, isShorter = false): Promise<void> {
    const timeoutMs = graceMs + STOP_MARGIN_MS
    const path = `/containers/${id}/stop`
    const query = isShorter ? { t: Math.ceil(graceMs / 1_000) } : {}
    try {
      await this.#engine.call(post('stop container', path, { query, timeoutMs }))
    } catch (error) {
      if (hasCode(error, 'NotFound')) return
      if (!hasCode(error, 'DeadlineExceeded')) throw error
      await this.kill(id)
    }
  }

  async unpause(id: string): Promise<void> {
    await this.#engine.call(post('unpause container', `/containers/${id}/unpause`))
  }

  /** See succeeds(). */
  succeeds(id: string, command: readonly string[], signal: AbortSignal): Promise<boolean> {
    return succeeds(this.#engine, id, command, signal)
  }

  /** See runHooks(). */
  runHooks(id: string, kind: string, hooks: readonly Hook[], signal: AbortSignal): Promise<void> {
    return runHooks(this.#engine, id, kind, hooks, signal)
  }

  /** @param signal the signal to send; defaults to SIGKILL */
  async kill(id: string, signal = ''): Promise<void> {
    const path = `/containers/${id}/kill`
    const query = signal === '' ? {} : { signal }
    await this.#engine.call(post('kill container', path, { query }))
  }

  /**
   * Removes a container and its anonymous volumes. Also succeeds if the container does not exist.
   * The engine never removes a volume that the container mounts by name.
   */
  async remove(id: string, keepsVolumes = false): Promise<void> {
    const path = `/containers/${id}`
    const query = { v: !keepsVolumes, force: true }
    try {
      await this.#engine.find(del('remove container', path, { query }))
    } catch (error) {
      // The engine reports a conflict if "removal of container … is already in progress".
      if (!hasCode(error, 'AlreadyExists')) throw error
      throw new StatusError('Aborted', error.message, { cause: error })
    }
  }

  inspectImage(reference: string): Promise<InspectedImage | undefined> {
    return this.#engine.find(get('inspect image', `/images/${reference}/json`))
  }

  async createVolume(body: VolumeBody): Promise<void> {
    await this.#engine.call(post('create volume', '/volumes/create', { body }))
  }

  /** Also succeeds if the volume does not exist. */
  async removeVolume(name: string): Promise<void> {
    await this.#engine.find(del('remove volume', `/volumes/${encodeURIComponent(name)}`))
  }

  /** Lists the containers that refer to a volume, including stopped ones. */
  async usersOfVolume(name: string): Promise<readonly ContainerListEntry[]> {
    const query = { all: true, filters: JSON.stringify({ volume: [name] }) }
    const listed = await this.#engine.call<
      readonly (ContainerListEntry & Dockerode.ContainerInfo)[]
    >(get('list containers', '/containers/json', { query }))
    return listed.filter(({ Mounts }) => Mounts.some(({ Name }) => Name === name))
  }

  /** Removes a container unless it is running, and keeps all of its volumes. */
  async removeStopped(id: string): Promise<void> {
    await this.#engine.find(del('remove container', `/containers/${id}`))
  }

  async inspectVolume(name: string): Promise<Omit<LocalEngineVolume, 'name'>> {
    const request = get('inspect volume', `/volumes/${encodeURIComponent(name)}`)
    const { Driver, Options, Mountpoint, Labels } =
      await this.#engine.call<Dockerode.VolumeInspectInfo>(request)
    return { driver: Driver, options: { ...Options }, path: Mountpoint, labels: { ...Labels } }
  }

  /** Finds the ID of the task's container by label, regardless of the container's name. */
  async findByTask(taskId: string): Promise<string | undefined> {
    const [found] = await this.#labelled(`${TASK_ID}=${taskId}`)
    return found?.Id
  }

  /**
   * Lists the cluster's task containers on this host, including containers that the host created
   * under a previous node ID.
   */
  async list(clusterId: string, nodeId: string): Promise<readonly ContainerSummary[]> {
    const listed = await this.#labelled(TASK_ID, `${CLUSTER}=${clusterId}`)
    return listed.flatMap(container => summaryOf(container, nodeId) ?? [])
  }

  #labelled(...label: readonly string[]): Promise<readonly ContainerListEntry[]> {
    const query = { all: true, filters: JSON.stringify({ label }) }
    return this.#engine.call(get('list containers', '/containers/json', { query }))
  }

  async rename(id: string, name: string): Promise<void> {
    await this.#engine.call(
      post('rename container', `/containers/${id}/rename`, { query: { name } }),
    )
  }

  /** @param policy a restart policy in the syntax of `docker run --restart` */
  async setRestartPolicy(id: string, policy: string): Promise<void> {
    const path = `/containers/${id}/update`
    const body = { RestartPolicy: writeRestartPolicy(policy) }
    await this.#engine.call(post('update container', path, { body }))
  }

  /**
   * Streams the container's log in the engine's multiplexed format, with a timestamp on each line.
   */
  logs(id: string, logs: LogsQuery, signal: AbortSignal): Promise<Readable> {
    const query = {
      timestamps: true,
      follow: logs.follow,
      stdout: logs.stdout,
      stderr: logs.stderr,
      tail: logs.tail < 0 ? 'all' : String(logs.tail),
      ...(logs.sinceMs > 0 && { since: seconds(logs.sinceMs) }),
      ...(logs.untilMs > 0 && { until: seconds(logs.untilMs) }),
    }
    return this.#engine.stream(get('read logs', `/containers/${id}/logs`, { query, signal }))
  }

  /**
   * Returns the last lines of stdout and stderr, without timestamps. The result is empty if the log
   * driver does not support reading.
   */
  async lastLines(inspect: ContainerInspectData, count: number): Promise<readonly string[]> {
    const query = { stdout: true, stderr: true, tail: String(count) }
    const path = `/containers/${inspect.Id}/logs`
    const lines: string[] = []
    try {
      const stream = await this.#engine.stream(get('read logs', path, { query, timeoutMs: 5_000 }))
      const decoder = new TextDecoder()
      for await (const { data } of splitFrames(stream, inspect.Config.Tty))
        lines.push(...decoder.decode(data).split(/\r?\n/))
    } catch {
      // Ignore the error. The cause of the container's failure is already known, the log lines are
      // optional, and some log drivers do not support reading.
    }
    return lines.filter(line => line !== '').slice(-count)
  }

  /** Streams the engine's container and network events. */
  events(signal: AbortSignal): Promise<Readable> {
    const query = {
      // The engine's recent events show how a container ended while the agent was not running.
      since: '1',
      filters: JSON.stringify({ type: ['container', 'network'], event: WATCHED_EVENTS }),
    }
    return this.#engine.stream(get('read events', '/events', { query, signal }))
  }

  async info(): Promise<EngineInfo> {
    const info = await this.#engine.call<EngineInfo>(get('info', '/info'))
    this.#starts.limit = Math.min(Math.max(info.NCPU, MIN_STARTING), MAX_STARTING)
    return info
  }

  version(): Promise<EngineVersion> {
    return this.#engine.call(get('version', '/version', { timeoutMs: 10_000 }))
  }
}

/** The fields of the GET /info response that Skein uses. */
export interface EngineInfo {
  readonly ID?: string
  readonly Name: string
  readonly NCPU: number
  readonly MemTotal: number
  readonly MemoryLimit?: boolean
  readonly Driver: string
  readonly CgroupVersion?: string
  readonly KernelVersion: string
  readonly DockerRootDir?: string
  readonly Containerd?: { readonly Address?: string } | null
  readonly SecurityOptions?: readonly string[] | null
  readonly OperatingSystem: string
  readonly OSType: string
  readonly Architecture: string
  readonly Labels?: readonly string[] | null
  readonly Plugins?: Readonly<Record<string, readonly string[] | null>> | null
  readonly GenericResources?:
    | readonly {
        readonly DiscreteResourceSpec?: { readonly Kind: string; readonly Value: number }
        readonly NamedResourceSpec?: { readonly Kind: string; readonly Value: string }
      }[]
    | null
}

/** The fields of the GET /version response that Skein uses. */
export interface EngineVersion {
  readonly Version: string
  readonly ApiVersion: string
  readonly MinAPIVersion?: string
}

function seconds(ms: number): string {
  return (ms / 1_000).toFixed(3)
}
