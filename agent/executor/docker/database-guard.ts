// Keeps a hook or a one-off command from becoming a second server on a database's files. If a task
// uses them, the command gets them read-only. Otherwise the command holds them, and tasks wait.
// @see docs/design/volumes.md#databases
import { posix } from 'node:path'
import { type ContainerSpec, type Mount, MountType } from '../../../proto/index.ts'
import { ignoreErrors } from '../../../runtime/fs.ts'
import type { HostPaths } from '../../../runtime/host-paths.ts'
import type { PinDirectory } from '../../../runtime/pinned-file.ts'
import { textsOf } from '../../../services/docker/containers/run-body.ts'
import { FORCE_LABEL, READ_ONLY_LABEL, readOnlyAdvice } from '../../../services/task/commands.ts'
import { configuredDataDirectory, UNLOCKED_ENTRIES } from '../../../services/data/databases.ts'
import { isSystemPath, isWithin, normalPath } from '../../../services/data/host-path.ts'
import { locationOf } from '../../task/database-users.ts'
import { findDatabases, isOnlyDatabase } from '../../volumes/find-databases.ts'
import type { HeldLocations, WriterFinder } from '../types.ts'
import type { EngineAdapter } from './adapter.ts'
import { openSubpath } from './subpaths.ts'

/** The locations that the command holds, one per line. */
const HELD_LABEL = 'io.skein.command.holds'

export interface DatabaseGuardDeps {
  readonly adapter: Pick<EngineAdapter, 'inspectImage' | 'inspectVolume'>
  readonly hostPaths: Pick<HostPaths, 'locate'>
  readonly pinDirectory: PinDirectory
  readonly writersOf: WriterFinder
}

export class DatabaseGuard {
  readonly #deps: DatabaseGuardDeps
  #held: HeldLocations = 'all'
  /** Paths in the container. */
  #readOnly: readonly string[] = []

  constructor(deps: DatabaseGuardDeps) {
    this.#deps = deps
  }

  get held(): HeldLocations {
    return this.#held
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
      const found = await this.#search(mount)
      if (found.length > 0) databases.set(mount, found)
      else if (configuredMounts.includes(mount)) databases.set(mount, [''])
    }
    // Nothing is awaited from here on, so no task can start between the check and the hold.
    const locations = (mount: Mount): string[] => locationsOf(mount, databases.get(mount) ?? [])
    const isUsed = (mount: Mount): boolean =>
      locations(mount).some(location => this.#deps.writersOf(location).length > 0)
    this.#held = [...databases.keys()].filter(mount => !isUsed(mount)).flatMap(locations)
    this.#readOnly = [...databases]
      .filter(([mount]) => isUsed(mount) && spec.labels[FORCE_LABEL] === undefined)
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
    if (error === '' || this.#readOnly.length === 0) return error
    return `${error} (${readOnlyAdvice(this.#readOnly.join('\n'))})`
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

  async #search(mount: Mount): Promise<readonly string[]> {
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
    if (!root) return []
    const isPlain = volume?.driver === 'local' && !('device' in volume.options)
    try {
      // A server that locks its files needs no protection from a command.
      const found = await findDatabases(root, UNLOCKED_ENTRIES)
      if (isPlain) return found
      // Elsewhere, a container could redirect the mount of a subdirectory with a symbolic link, so
      // the whole mount is protected. `.:/app` may merely contain another service's database.
      return (await isOnlyDatabase(root, found)) ? [''] : []
    } catch (error) {
      return ignoreErrors('EACCES', 'ENOENT')(error as NodeJS.ErrnoException) ?? []
    } finally {
      await root.close()
    }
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
