import { posix } from 'node:path'
import type Dockerode from 'dockerode'
import { StatusError } from '../../runtime/errors.ts'
import { tryParseJson } from '../../runtime/json.ts'
import { isMountOf } from '../../services/data/host-path.ts'
import type { MountBody } from '../executor/docker/body.ts'
import { SERVICE_ID, SERVICE_NAME, SUBPATHS, ONE_OFF } from '../executor/docker/labels.ts'
import { watchMounts } from './mount-events.ts'

/** A volume in the node's engine. */
export interface LocalEngineVolume {
  readonly name: string
  readonly driver: string
  /** The host directory that contains the volume's data. */
  readonly path: string
  readonly labels: Readonly<Record<string, string>>
  readonly options: Readonly<Record<string, string>>
  /** Whether the data is a user's file or directory. Such data has no seed record next to it. */
  readonly isHostPath?: boolean
  /** Set if `path` holds a copy of the data. It must be called before each read. */
  readonly refresh?: () => Promise<void>
  /** The file that `refresh` copies. */
  readonly original?: string
}

/** A running container that mounts a volume. */
export interface VolumeUser {
  readonly id: string
  readonly name: string
  /**
   * Name of the container's service, or an empty string for a standalone container. The managers
   * stop and replace a service's tasks.
   */
  readonly service: string
  /** The container state reported by the engine: running, paused or restarting. */
  readonly state: string
  /** Whether the container mounts the volume read-write. */
  readonly isWriter: boolean
  /** Set for the container of a one-off command, which does not run the service's program. */
  readonly isOneOff?: boolean
}

export interface EngineVolumes {
  /** Returns the host directory in which the engine creates volumes. */
  directory(): Promise<string>
  /** Looks up a volume by name. Returns undefined if it does not exist in the engine. */
  inspect(name: string): Promise<LocalEngineVolume | undefined>
  create(volume: Pick<LocalEngineVolume, 'name' | 'labels' | 'options'>): Promise<LocalEngineVolume>
  /** Removes a volume. Returns false if any container, running or stopped, still references it. */
  remove(name: string): Promise<boolean>
  /** The running containers that mount the volume or, given an absolute path, files within it. */
  running(name: string): Promise<readonly VolumeUser[]>
  /** Returns the paths within the volume that running containers use as subpath mounts. */
  mountedSubpaths(name: string): Promise<readonly string[]>
  /**
   * Watches for containers that mount one of the volumes read-write, until `signal` aborts.
   * @returns a function that returns a description of the first such mount, or undefined if there
   * has been none
   */
  watchMounts(names: readonly string[], signal: AbortSignal): Promise<() => string | undefined>
  /**
   * Runs a shell command in a container.
   * @param signal closes the connection to the command
   * @throws StatusError FailedPrecondition with the last line of output if the command fails
   */
  exec(containerId: string, command: string, signal: AbortSignal): Promise<void>
  /** Pauses a container. Does nothing if the container has stopped or been removed. */
  pause(containerId: string): Promise<void>
  /** Unpauses a container. Does nothing if the container is running or has been removed. */
  resume(containerId: string): Promise<void>
  /**
   * Stops a container, using its configured stop signal and grace period.
   * @throws StatusError FailedPrecondition if stopping the container would remove it (`--rm`)
   */
  stop(containerId: string): Promise<void>
  /** Starts a stopped container. Does nothing if the container is running or has been removed. */
  start(containerId: string): Promise<void>
}

/**
 * Returns the volume. Throws if its data is outside the engine's data directory, such as on a
 * separately mounted device.
 */
export async function requireLocalVolume(
  volumes: EngineVolumes,
  name: string,
): Promise<LocalEngineVolume> {
  const volume = await volumes.inspect(name)
  if (!volume)
    throw new StatusError(
      'NotFound',
      `volume ${name} does not exist in the Docker Engine on this node`,
    )
  const { driver, options } = volume
  if (driver !== 'local')
    throw new StatusError(
      'FailedPrecondition',
      `volume ${name} uses the ${driver} driver, which manages its own storage; only the "local" driver is supported`,
    )
  if ('device' in options || 'type' in options)
    throw new StatusError(
      'FailedPrecondition',
      `volume ${name} is a mount of a device, share or directory; only volumes stored in the Docker Engine's data directory can be moved, restored or seeded`,
    )
  return volume
}

/**
 * @throws StatusError FailedPrecondition if running containers are using the volume; the message
 * lists them
 */
export async function requireUnused(volumes: EngineVolumes, name: string): Promise<void> {
  const users = await volumes.running(name)
  if (users.length === 0) return
  const names = users.slice(0, 5).map(user => user.name)
  const message = `volume ${name} is in use by ${names.join(', ')}`
  throw new StatusError('FailedPrecondition', message)
}

const NOT_MODIFIED = 304
const NOT_FOUND = 404
const CONFLICT = 409
const MAX_OUTPUT_LENGTH = 4_096

export function dockerVolumes(docker: Dockerode): EngineVolumes {
  const inspect = async (name: string): Promise<LocalEngineVolume | undefined> => {
    const found = await docker.getVolume(name).inspect().catch(unless(NOT_FOUND))
    if (!found) return undefined
    const { Driver: driver, Mountpoint: path, Labels, Options } = found
    // The engine returns null for missing labels and options.
    return { name, driver, path, labels: { ...Labels }, options: { ...Options } }
  }
  const running = async (name: string): Promise<readonly Dockerode.ContainerInfo[]> => {
    const options = name.startsWith('/') ? {} : { filters: { volume: [name] } }
    const containers = await docker.listContainers(options)
    // The engine's volume filter also matches substrings of the name.
    const users = containers.filter(({ Mounts }) => Mounts.some(mount => isMountOf(mount, name)))
    // An engine whose disk is full cannot record an exit, and keeps listing the container.
    const states = await Promise.all(users.map(({ Id }) => stateOf(docker.getContainer(Id))))
    return users.filter((_, at) => states[at] !== 'exited')
  }
  return {
    inspect,

    async directory() {
      const { DockerRootDir } = (await docker.info()) as { readonly DockerRootDir: string }
      return posix.join(DockerRootDir, 'volumes')
    },

    async create({ name, labels, options }) {
      await docker.createVolume({ Name: name, Labels: { ...labels }, DriverOpts: { ...options } })
      const volume = await inspect(name)
      if (volume) return volume
      throw new StatusError(
        'Aborted',
        `volume ${name} was removed immediately after it was created`,
      )
    },

    async remove(name) {
      try {
        await docker.getVolume(name).remove()
      } catch (error) {
        if (statusOf(error) === CONFLICT) return false
        if (statusOf(error) !== NOT_FOUND) throw error
      }
      return true
    },

    running: async name =>
      (await running(name)).map(({ Names, Id, Labels, State, Mounts }) => ({
        id: Id,
        name: Names[0]?.slice(1) ?? Id,
        service: (Labels[SERVICE_ID] ?? '') === '' ? '' : (Labels[SERVICE_NAME] ?? Id),
        state: State,
        isWriter: Mounts.some(mount => isMountOf(mount, name) && mount.RW),
        ...(ONE_OFF in Labels && { isOneOff: true }),
      })),

    watchMounts: (names, signal) => watchMounts(docker, names, signal),

    async mountedSubpaths(name) {
      const subpaths: string[] = []
      for (const { Id } of await running(name)) {
        const container = await docker.getContainer(Id).inspect().catch(unless(NOT_FOUND))
        if (container) subpaths.push(...subpathsOf(container, name))
      }
      return subpaths
    },

    async exec(containerId, command, signal) {
      const exec = await docker.getContainer(containerId).exec({
        Cmd: ['sh', '-c', command],
        AttachStdout: true,
        AttachStderr: true,
        Tty: true,
      })
      const output = await textOf(await exec.start({ Tty: true, abortSignal: signal }))
      const { ExitCode } = await exec.inspect()
      if (ExitCode === 0) return
      const last = output.trim().split('\n').at(-1)?.trim() ?? ''
      throw new StatusError(
        'FailedPrecondition',
        `the --before command exited with code ${ExitCode}: ${last}`,
      )
    },

    async pause(containerId) {
      const container = docker.getContainer(containerId)
      await container.pause().catch(async (error: unknown) => {
        // Check the container's state instead of the HTTP status, which depends on timing if the
        // container has just exited.
        if ((await stateOf(container)) === 'running') throw error
      })
    },

    async resume(containerId) {
      const container = docker.getContainer(containerId)
      await container.unpause().catch(async (error: unknown) => {
        // The engine responds with 500 both for a real failure and for a container that is not
        // paused.
        if ((await stateOf(container)) === 'paused') throw error
      })
    },

    async stop(containerId) {
      const container = docker.getContainer(containerId)
      const { Name, HostConfig } = await container.inspect()
      if (HostConfig.AutoRemove === true) {
        const message = `${Name.slice(1)} was created with --rm, so it cannot be stopped and started again`
        throw new StatusError('FailedPrecondition', message)
      }
      await container.stop().catch(unless(NOT_MODIFIED))
    },

    async start(containerId) {
      await docker.getContainer(containerId).start().catch(unless(NOT_MODIFIED, NOT_FOUND))
    },
  }
}

/** Returns the container's state, or undefined if the container has been removed. */
async function stateOf(container: Dockerode.Container): Promise<string | undefined> {
  return (await container.inspect().catch(unless(NOT_FOUND)))?.State.Status
}

function subpathsOf(
  { Config, HostConfig }: Dockerode.ContainerInspectInfo,
  name: string,
): string[] {
  const mounts = (HostConfig.Mounts ?? []) as readonly MountBody[]
  const native = mounts.map(({ Source, VolumeOptions }) => [Source, VolumeOptions?.Subpath])
  return [...native, ...labelledSubpaths(Config.Labels[SUBPATHS])]
    .flatMap(([volume, subpath]) =>
      volume === name && typeof subpath === 'string' ? [subpath] : [],
    )
    .map(subpath => posix.join('/', subpath, '.').slice(1))
}

/** Parses the subpaths label defensively, because users can also set it to any value. */
function labelledSubpaths(label = '[]'): readonly (readonly unknown[])[] {
  const pairs = tryParseJson(label)
  return Array.isArray(pairs) ? pairs.filter(pair => Array.isArray(pair)) : []
}

/** Reads a command's output and returns the last part of it. */
async function textOf(stream: NodeJS.ReadableStream): Promise<string> {
  let text = ''
  for await (const chunk of stream) text = (text + String(chunk)).slice(-MAX_OUTPUT_LENGTH)
  return text
}

function unless(...statuses: readonly number[]): (error: unknown) => undefined {
  return error => {
    if (!statuses.includes(statusOf(error) ?? 0)) throw error
    return undefined
  }
}

/** Returns the HTTP status of an engine error, or undefined if the engine did not respond. */
export function statusOf(error: unknown): number | undefined {
  return (error as { readonly statusCode?: number }).statusCode
}
