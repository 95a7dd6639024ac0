// Mounts a single file or directory (a subpath) of a volume. A subpath is resolved when its
// container starts rather than when it is created, because during a volume move, containers are
// created before the data has been copied.
import { posix } from 'node:path'
import { type Mount, MountType } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { PinDirectory, PinnedFile } from '../../../runtime/pinned-file.ts'
import { shellCommand } from '../../../runtime/shell-script.ts'
import { atLeast } from '../../../services/docker/api-compat.ts'
import { isSeedPath, pathKey } from '../../../services/project/seed.ts'
import type { Commands } from '../../tools/commands.ts'
import { runTool } from '../../tools/run-tool.ts'
import type { LocalEngineVolume } from '../../volumes/engine-volumes.ts'
import { VolumeTree, openChild } from '../../volumes/volume-tree.ts'
import type { CreateBody } from './body.ts'
import { SUBPATH_API, withBoundSubpaths } from './subpath-body.ts'

const TOOL_MS = 30_000
const LINKS_MAX = 40
/** The mode and owner that the engine uses when it creates a missing bind mount source. */
const NEW_DIRECTORY = { mode: 0o755, uid: 0, gid: 0 }
/** Never remove a mount point recursively, because it contains the volume's data. */
const UNMOUNT = 'for p; do while umount -l "$p" 2>/dev/null; do :; done; rm -df "$p" || exit; done'
/**
 * $1 is the /proc path of an open file descriptor. `--no-canonicalize` stops mount from resolving
 * it back to a file name.
 */
const MOUNT = `mkdir -p -m 700 "\${2%/*}" && if [ -d "$1" ]; then mkdir "$2"; else : >"$2"; fi &&
  { mount --no-canonicalize --bind "$1" "$2" || { rm -d "$2"; false; }; }`

export interface SubpathDeps {
  readonly commands: Commands
  readonly fs: Pick<Fs, 'list'>
  readonly pinDirectory: PinDirectory
  /** The directory that contains the mount points. It must never be deleted recursively. */
  readonly directory: string
  inspectVolume(name: string): Promise<Pick<LocalEngineVolume, 'driver' | 'options' | 'path'>>
  apiVersion(): Promise<string>
}

export function subpathMounts(mounts: readonly Mount[]): readonly Mount[] {
  return mounts.filter(({ type, volumeSubpath }) => type === MountType.VOLUME && volumeSubpath)
}

export class Subpaths {
  readonly #deps: SubpathDeps

  constructor(deps: SubpathDeps) {
    this.#deps = deps
  }

  /**
   * Creates a container with subpath mounts. The mount points exist only during this call, which
   * prevents the container from being started later with empty directories in place of its data.
   */
  async create(
    taskId: string,
    body: CreateBody,
    create: (body: CreateBody) => Promise<string>,
  ): Promise<string> {
    if (await this.#isNative()) return create(body)
    const points: string[] = []
    const bound = withBoundSubpaths(body, index => (points[index] = this.#point(taskId, index)))
    await this.release(taskId)
    await this.#run('mkdir', '-p', '-m', '700', this.#deps.directory, ...points)
    try {
      return await create(bound)
    } finally {
      await this.release(taskId)
    }
  }

  /**
   * Creates missing subpaths if the mount allows it, and bind-mounts the subpaths if the engine
   * does not support them.
   * @throws StatusError FailedPrecondition if a subpath is missing or points outside its volume
   */
  async provide(taskId: string, mounts: readonly Mount[]): Promise<void> {
    await this.release(taskId)
    const isNative = await this.#isNative()
    for (const [index, mount] of mounts.entries()) {
      if (isNative && !mount.volumeCreateSubpath) continue
      const { driver, options, path } = await this.#deps.inspectVolume(mount.source)
      // If a volume has a non-local driver or a `device` option, the engine mounts it only while a
      // container is running.
      const isMountedOnDemand = driver !== 'local' || 'device' in options
      if (isMountedOnDemand && isNative) continue
      if (isMountedOnDemand)
        throw invalid(mount, 'requires Docker Engine 26 or later for this kind of volume')
      await using file = await openSubpath(() => this.#deps.pinDirectory(path), mount)
      if (!isNative) await this.#run(...shellCommand(MOUNT, file.path, this.#point(taskId, index)))
    }
  }

  /**
   * Checks the subpaths that have to exist already, without changing anything.
   * @throws StatusError like provide()
   */
  async check(mounts: readonly Mount[]): Promise<void> {
    for (const mount of mounts.filter(({ volumeCreateSubpath }) => !volumeCreateSubpath)) {
      const { driver, options, path } = await this.#deps.inspectVolume(mount.source)
      if (driver !== 'local' || 'device' in options) continue
      await (await openSubpath(() => this.#deps.pinDirectory(path), mount)).close()
    }
  }

  release(taskId: string): Promise<void> {
    return this.#unmount(id => id === taskId)
  }

  /** Releases the mount points of all tasks that are not in `taskIds`. */
  keepOnly(taskIds: ReadonlySet<string>): Promise<void> {
    return this.#unmount(id => !taskIds.has(id))
  }

  async #unmount(isUnused: (taskId: string) => boolean): Promise<void> {
    const { fs, directory } = this.#deps
    const names = (await fs.list(directory)).filter(name => isUnused(posix.parse(name).name))
    if (names.length > 0)
      await this.#run(...shellCommand(UNMOUNT, ...names.map(name => `${directory}/${name}`)))
  }

  #point(taskId: string, index: number): string {
    return `${this.#deps.directory}/${taskId}.${index}`
  }

  async #isNative(): Promise<boolean> {
    return atLeast(await this.#deps.apiVersion(), SUBPATH_API)
  }

  #run(...argv: readonly string[]): Promise<string> {
    return runTool(this.#deps.commands, TOOL_MS, argv)
  }
}

/**
 * Opens the file or directory of a subpath mount. Like the engine, this follows symbolic links as
 * long as they stay inside the volume.
 */
export async function openSubpath(
  pinRoot: () => Promise<PinnedFile>,
  mount: Mount,
): Promise<PinnedFile> {
  const create = mount.volumeCreateSubpath ? NEW_DIRECTORY : undefined
  await using tree = new VolumeTree(await pinRoot())
  let path = pathKey(Buffer.from(mount.volumeSubpath))
  for (let links = 0; links <= LINKS_MAX; links++) {
    const key = posix.normalize(path).replace(/(?<=.)\/$/, '')
    if (key === '.') return await pinRoot()
    if (!isSeedPath(key)) throw invalid(mount, 'points outside the volume')
    const parent = await tree.parentOf(key, create && (() => create))
    if (parent.kind === 'missing') throw invalid(mount, 'does not exist')
    if (parent.kind === 'found') {
      const file = await openChild(parent.directory, parent.name, create)
      if (!file) throw invalid(mount, 'does not exist')
      if (file.facts.kind !== 'symlink') return file
      await file.close()
    }
    const link = parent.kind === 'blocked' ? parent.key : key
    const target = await targetOf(tree, link)
    if (target === undefined) throw invalid(mount, 'has a parent that is not a directory')
    if (target.startsWith('/')) throw invalid(mount, 'points outside the volume')
    path = posix.join(posix.dirname(link), target, `.${key.slice(link.length)}`)
  }
  throw invalid(mount, 'has too many symbolic links')
}

async function targetOf(tree: VolumeTree, key: string): Promise<string | undefined> {
  const parent = await tree.parentOf(key)
  if (parent.kind !== 'found') return undefined
  const { directory, name } = parent
  const isLink = (await directory.factsOf(name))?.kind === 'symlink'
  return isLink ? pathKey(await directory.readLink(name)) : undefined
}

function invalid({ source, volumeSubpath }: Mount, problem: string): StatusError {
  const message = `subpath ${volumeSubpath} of volume ${source} ${problem}`
  return new StatusError('FailedPrecondition', message)
}
