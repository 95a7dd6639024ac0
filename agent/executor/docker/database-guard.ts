// Keeps a hook or a one-off command from becoming a second server on a database's files. If a task
// uses them, the command gets them read-only. Otherwise the command holds them, and tasks wait.
// @see docs/design/volumes.md#commands-and-databases
import { posix } from 'node:path'
import { type ContainerSpec, type Mount, MountType, type Task } from '../../../proto/index.ts'
import { ignoreErrors } from '../../../runtime/fs.ts'
import type { HostPaths } from '../../../runtime/host-paths.ts'
import type { KernelFiles } from '../../../runtime/kernel-files.ts'
import type { ListOpenFiles } from '../../../runtime/open-files.ts'
import type { PinDirectory, PinnedFile } from '../../../runtime/pinned-file.ts'
import { textsOf } from '../../../services/docker/containers/run-body.ts'
import {
  configuredDataDirectory,
  READ_ONLY_LABEL,
  readOnlyAdvice,
} from '../../../services/model/databases.ts'
import { isSystemPath, isWithin, normalPath } from '../../../services/model/host-path.ts'
import { locationOf } from '../../task/database-users.ts'
import { findDatabases, hasOneSubdirectory } from '../../volumes/find-databases.ts'
import { openDatabases } from '../../volumes/open-databases.ts'
import { readListeners } from '../listeners.ts'
import type { HeldLocations, WriterFinder } from '../types.ts'
import type { EngineAdapter } from './adapter.ts'
import { openSubpath } from './subpaths.ts'

/** The locations that the command holds, one per line. */
const HELD_LABEL = 'io.skein.command.holds'
const WATCH_MS = 500

export interface DatabaseGuardDeps {
  readonly adapter: Pick<EngineAdapter, 'inspectImage' | 'inspectVolume' | 'kill'>
  readonly hostPaths: Pick<HostPaths, 'locate'>
  readonly pinDirectory: PinDirectory
  readonly kernelFiles: KernelFiles
  readonly openFiles: ListOpenFiles
  readonly writersOf: WriterFinder
  /** Returns the command's mounts, with templates expanded. */
  mounts(): readonly Mount[]
}

export class DatabaseGuard {
  readonly #deps: DatabaseGuardDeps
  readonly #task: Task
  /** Whether the command has been seen serving a database. */
  #isServer = false
  /** Why the command was killed, or ''. */
  #conflict = ''
  #held: HeldLocations = 'all'
  /** Paths in the container. */
  #readOnly: readonly string[] = []

  constructor(task: Task, deps: DatabaseGuardDeps) {
    this.#task = task
    this.#deps = deps
  }

  get held(): HeldLocations {
    return this.#isServer ? 'all' : this.#held
  }

  /** How soon watch() should be called again. */
  get recheckInMs(): number {
    return this.#watched().size > 0 ? WATCH_MS : Infinity
  }

  /** Call this while the command runs. A server may be recognizable only once it has started. */
  async watch(containerId: string, pid: number): Promise<void> {
    const ports = readListeners(this.#deps.kernelFiles, pid)?.ports ?? []
    if (ports.length === 0) return
    for (const [target, location] of this.#watched()) {
      const port = this.#siblingPorts(location, pid).find(each => ports.includes(each))
      // Until observed() has been called, it is unknown which mounts are read-only.
      if (port !== undefined && this.#held !== 'all') {
        this.#conflict = `like the service's task, the command listens on port ${port} and can write to ${target}; to run a second server, stop the service first`
        // Given a grace period, the server would save its outdated state over that of the task.
        return this.#deps.adapter.kill(containerId)
      }
      if (this.#isServer) continue
      const files = await this.#deps.openFiles(containerId, path =>
        isWithin(path, normalPath(target)),
      )
      this.#isServer ||= openDatabases(files, target).length > 0
    }
  }

  /** Restores the decision from the container's labels, which are undefined if it does not exist. */
  observed(labels: Readonly<Record<string, string>> | undefined): void {
    if (!labels && this.#held !== 'all') return
    const linesOf = (key: string): string[] => labels?.[key]?.split('\n').filter(Boolean) ?? []
    this.#held = linesOf(HELD_LABEL)
    this.#readOnly = linesOf(READ_ONLY_LABEL)
  }

  /** Call this before the container is created. */
  async decide(spec: ContainerSpec, image: string): Promise<void> {
    const mounts = spec.mounts.filter(isWritableData)
    const configured = mounts.length > 0 ? await this.#configured(spec, image) : []
    const configuredMounts = configured.flatMap(path => mountAt(spec.mounts, path) ?? [])
    const databases = new Map<Mount, readonly string[]>()
    for (const mount of mounts) {
      const isConfigured = configuredMounts.includes(mount)
      const opened = isConfigured ? [] : await this.#opened(mount, spec.mounts)
      const found = await this.#search(mount, opened, configuredMounts.length === 0)
      if (found.length > 0) databases.set(mount, found)
      else if (isConfigured) databases.set(mount, [''])
    }
    // Nothing is awaited from here on, so no task can start between the check and the hold.
    const locations = (mount: Mount): string[] => locationsOf(mount, databases.get(mount) ?? [])
    const isUsed = (mount: Mount): boolean =>
      locations(mount).some(location => this.#deps.writersOf(location).length > 0)
    this.#held = [...databases.keys()].filter(mount => !isUsed(mount)).flatMap(locations)
    this.#readOnly = [...databases]
      .filter(([mount]) => isUsed(mount))
      .flatMap(([{ target }, paths]) => paths.map(path => normalPath(posix.join(target, path))))
  }

  /** Returns the container with the mounts and labels that implement the decision. */
  apply(spec: ContainerSpec): ContainerSpec {
    const mounts = spec.mounts.flatMap(mount => {
      const paths = this.#readOnly.filter(path => mountAt(spec.mounts, path) === mount)
      if (paths.includes(normalPath(mount.target))) return { ...mount, readOnly: true }
      return [mount, ...paths.map(path => readOnlyPart(mount, path))]
    })
    const labels = {
      ...spec.labels,
      [HELD_LABEL]: this.#held === 'all' ? '' : this.#held.join('\n'),
      [READ_ONLY_LABEL]: this.#readOnly.join('\n'),
    }
    return { ...spec, mounts, labels }
  }

  explain(error: string): string {
    if (error !== '' && this.#conflict !== '') return `${error}: ${this.#conflict}`
    if (error === '' || this.#readOnly.length === 0) return error
    return `${error} (${readOnlyAdvice(this.#readOnly.join('\n'))})`
  }

  /** Returns the locations that a one-off command can write to, by path in its container. */
  #watched(): ReadonlyMap<string, string> {
    const { oneOffSource, storage } = this.#task
    if (!oneOffSource) return new Map()
    const declared = this.#deps.mounts().filter(isWritableData)
    const all = [
      ...declared.map(mount => [mount.target, locationOf(mount)] as const),
      ...Object.entries(storage?.inheritedVolumes ?? {}),
    ]
    return new Map(all.filter(([target]) => !this.#readOnly.includes(normalPath(target))))
  }

  /** Returns the ports of the service's tasks that write to a location. */
  #siblingPorts(location: string, ownPid: number): readonly number[] {
    const { kernelFiles, writersOf } = this.#deps
    const networkOf = (pid: number): string | undefined => kernelFiles.link(`/proc/${pid}/ns/net`)
    return (
      writersOf(location)
        .filter(({ serviceId }) => serviceId === this.#task.oneOffSource?.serviceId)
        .map(({ status }) => status?.container?.pid ?? 0)
        // In a shared network namespace, the sockets are the task's, and a second bind fails.
        .filter(pid => networkOf(pid) !== networkOf(ownPid))
        .flatMap(pid => readListeners(kernelFiles, pid)?.ports ?? [])
    )
  }

  /** Returns the data directories of the servers that the image, the command or the tasks run. */
  async #configured(spec: ContainerSpec, image: string): Promise<readonly string[]> {
    const config = (await this.#deps.adapter.inspectImage(image))?.Config ?? {}
    const writers = spec.mounts.flatMap(mount => this.#deps.writersOf(locationOf(mount)))
    const imageDefault = { ...spec, command: [], args: textsOf(config, 'Cmd') }
    return [imageDefault, spec, ...writers.flatMap(task => task.spec?.container ?? [])].flatMap(
      ({ command, args, env, dir }) =>
        configuredDataDirectory({
          argv: [...(command.length > 0 ? command : textsOf(config, 'Entrypoint')), ...args],
          env: [...textsOf(config, 'Env'), ...env],
          dir: dir || (typeof config['WorkingDir'] === 'string' ? config['WorkingDir'] : ''),
        }) ?? [],
    )
  }

  /**
   * Returns the databases that the service's tasks and other commands have open in a mount. Hooks
   * are exempt, because the file declares them, and a deploy must not depend on the moment.
   */
  async #opened(mount: Mount, mounts: readonly Mount[]): Promise<readonly string[]> {
    const { writersOf, openFiles } = this.#deps
    for (const { serviceId, oneOffSource, status } of writersOf(locationOf(mount))) {
      const containerId = status?.container?.containerId
      const isSibling =
        (oneOffSource?.serviceId ?? serviceId) === this.#task.oneOffSource?.serviceId
      if (!containerId || !isSibling) continue
      const files = await openFiles(containerId, path => mountAt(mounts, path) === mount)
      const found = openDatabases(files, mount.target)
      if (found.length > 0) return found
    }
    return []
  }

  async #search(
    mount: Mount,
    opened: readonly string[],
    countsDump: boolean,
  ): Promise<readonly string[]> {
    const { adapter, hostPaths, pinDirectory } = this.#deps
    const isVolume = mount.type === MountType.VOLUME
    const volume = isVolume ? await adapter.inspectVolume(mount.source) : undefined
    // A plugin's volume has no path while it is not mounted.
    if (volume?.path === '') return []
    const pin = async () => pinDirectory(await hostPaths.locate(volume?.path ?? mount.source))
    // A source that cannot be opened is a file, or is created or reported at the start.
    const root = await openSubpath(pin, { ...mount, volumeCreateSubpath: false }).catch(
      () => undefined,
    )
    if (!root) return opened.filter(path => path === '')
    const [known, isDedicated] =
      (await searchAndClose(root, countsDump).catch(ignoreErrors('EACCES', 'ENOENT'))) ?? []
    const found = known?.length ? known : opened
    if (found.length === 0) return []
    if (volume?.driver === 'local' && !('device' in volume.options)) return found
    // Elsewhere, a container could redirect the mount of a subdirectory with a symbolic link, so
    // the whole mount is protected. `.:/app` may merely contain another service's database.
    return found.includes('') || isDedicated || opened.length > 0 ? [''] : []
  }
}

async function searchAndClose(
  root: PinnedFile,
  countsDump: boolean,
): Promise<[readonly string[], boolean]> {
  try {
    return [await findDatabases(root, countsDump), await hasOneSubdirectory(root)]
  } finally {
    await root.close()
  }
}

/** A task may reach a database through any directory between the volume's root and its files. */
function locationsOf({ source, volumeSubpath }: Mount, paths: readonly string[]): string[] {
  const directories = paths
    .map(path => [volumeSubpath, path].filter(Boolean).join('/'))
    .filter(Boolean)
    .flatMap(path => path.split('/').map((_, at, names) => names.slice(0, at + 1).join('/')))
  return [source, ...new Set(directories.map(directory => `${source}/${directory}`))]
}

function isWritableData({ type, source, readOnly }: Mount): boolean {
  if (readOnly || source === '') return false
  return type === MountType.VOLUME || (type === MountType.BIND && !isSystemPath(source))
}

/** Returns the innermost mount that contains a path in the container. */
function mountAt(mounts: readonly Mount[], path: string): Mount | undefined {
  return mounts
    .filter(({ target }) => isWithin(path, normalPath(target)))
    .toSorted((a, b) => b.target.length - a.target.length)[0]
}

function readOnlyPart(mount: Mount, target: string): Mount {
  const volumeSubpath = posix.join(mount.volumeSubpath, posix.relative(mount.target, target))
  return { ...mount, target, volumeSubpath, readOnly: true, volumeNoCopy: true }
}
