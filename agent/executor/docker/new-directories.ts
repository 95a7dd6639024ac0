// Gives new, empty directories to the user of the container that mounts them. The daemon creates
// them as root, and a deploy gives them the client's owner, so the container could not write there.
import { posix } from 'node:path'
import { type Mount, MountType, type Task } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { HostPaths } from '../../../runtime/host-paths.ts'
import type { Log } from '../../../runtime/log.ts'
import type { FileFacts, PinDirectory, PinnedFile } from '../../../runtime/pinned-file.ts'
import { isSystemPath, isVolatile, normalPath } from '../../../services/data/host-path.ts'
import { PATH_LABEL } from '../../../services/data/bound-volume.ts'
import { pathKey } from '../../../services/project/seed.ts'
import type { LocalEngineVolume } from '../../volumes/engine-volumes.ts'
import { markPath } from '../../volumes/marks.ts'
import { VolumeTree } from '../../volumes/volume-tree.ts'
import type { FileAccess, IdOffset } from '../files.ts'

/** Maximum number of created host directories to remember. */
const CREATED_MAX = 1_000
/** The mode of the directories that the agent and the engine create. */
const CREATED_MODE = 0o755

export interface NewDirectoryDeps extends Pick<FileAccess, 'idOffset'> {
  readonly fs: Pick<Fs, 'read' | 'write'>
  readonly hostPaths: Pick<HostPaths, 'create' | 'kind' | 'locate'>
  readonly pinDirectory: PinDirectory
  readonly log: Log
  inspectVolume(name: string): Promise<Omit<LocalEngineVolume, 'name'>>
  /** See containerUser(). */
  userOf(container: string): Promise<IdOffset | undefined>
}

interface Recipient {
  readonly container: string
  readonly offset: IdOffset
}

export class NewDirectories {
  readonly #deps: NewDirectoryDeps
  /** The host directories that this process has created, oldest first. */
  #created: readonly string[] = []

  constructor(deps: NewDirectoryDeps) {
    this.#deps = deps
  }

  /** Creates a host directory if it does not exist. */
  async create(path: string): Promise<void> {
    if (await this.#deps.hostPaths.create(path))
      this.#created = [...this.#created, normalPath(path)].slice(-CREATED_MAX)
  }

  /**
   * Sets the owner of the new directories of a container that has not started. Failures are only
   * logged, because some file systems have no owners, and the container may not need to write.
   */
  async grant(task: Task, container: string, mounts: readonly Mount[]): Promise<void> {
    for (const mount of mounts.filter(({ readOnly, source }) => !readOnly && source !== '')) {
      try {
        const offset = await this.#deps.idOffset(task.spec?.container?.usernsMode ?? '')
        const recipient = { container, offset: offset ?? { uid: 0, gid: 0 } }
        if (mount.type === MountType.BIND) await this.#grantPath(task, mount, recipient)
        if (mount.type === MountType.VOLUME) await this.#grantVolume(mount, recipient)
      } catch (error) {
        this.#deps.log.warn("failed to give a new directory to the container's user", {
          task_id: task.id,
          source: mount.source,
          error: messageOf(error),
        })
      }
    }
  }

  async #grantPath({ newPaths }: Task, mount: Mount, recipient: Recipient): Promise<void> {
    const { hostPaths, pinDirectory } = this.#deps
    const path = normalPath(mount.source)
    // `newPaths` lists a volatile path even if it exists.
    const isNew = this.#created.includes(path) || (newPaths.includes(path) && !isVolatile(path))
    if ((!isNew && mount.bindVolume === '') || isSystemPath(path)) return
    if ((await hostPaths.kind(path)) !== 'directory') return
    await using directory = await pinDirectory(await hostPaths.locate(path))
    if (isAsCreated(directory.facts, recipient)) await this.#give(directory, recipient)
  }

  async #grantVolume(mount: Mount, recipient: Recipient): Promise<void> {
    const { fs, pinDirectory } = this.#deps
    const { path, labels, driver, options } = await this.#deps.inspectVolume(mount.source)
    const isOfProject = PATH_LABEL in labels
    if (!(isOfProject || mount.volumeCreateSubpath) || driver !== 'local' || 'device' in options)
      return
    const key = pathKey(Buffer.from(normalPath(mount.volumeSubpath).slice(1)))
    await using tree = new VolumeTree(await pinDirectory(path))
    const [clientUid, ...given] = isOfProject ? await this.#owners(path, tree.root.facts) : []
    const grant = async (directory: PinnedFile): Promise<void> => {
      const isOfClient = String(directory.facts.uid) === clientUid && !given.includes(key)
      if (!isOfClient && !isAsCreated(directory.facts, recipient)) return
      if ((await this.#give(directory, recipient)) && isOfClient)
        await fs.write(ownersPath(path), [clientUid, ...given, key].join('\0'))
    }
    if (key === '') return await grant(tree.root)
    const parent = await tree.parentOf(key)
    if (parent.kind === 'found') await parent.directory.withChild(parent.name, grant)
  }

  /**
   * Returns the user ID that a volume had before its first container, followed by the directories
   * that were given to containers since. Empty for a volume that was in use without this record.
   */
  async #owners(path: string, { uid }: FileFacts): Promise<readonly string[]> {
    const { fs } = this.#deps
    const stored = await fs.read(ownersPath(path))
    if (stored) return decodeUtf8(stored).split('\0')
    if (await fs.read(markPath(path))) return []
    await fs.write(ownersPath(path), String(uid))
    return [String(uid)]
  }

  /** @returns false if the directory is not empty, or if the container runs as root */
  async #give(directory: PinnedFile, { container, offset }: Recipient): Promise<boolean> {
    const { facts } = directory
    if (facts.kind !== 'directory' || !(await isEmpty(directory))) return false
    const user = await this.#deps.userOf(container)
    if (!user) return false
    const [uid, gid] = [user.uid + offset.uid, user.gid + offset.gid]
    const writeBit = facts.uid === uid ? 0o200 : facts.gid === gid ? 0o020 : 0o002
    if ((facts.mode & writeBit) === 0) await directory.setAttributes({ uid, gid, mode: facts.mode })
    return true
  }
}

function isAsCreated({ uid, mode }: FileFacts, { offset }: Recipient): boolean {
  return (uid === 0 || uid === offset.uid) && mode === CREATED_MODE
}

async function isEmpty(directory: PinnedFile): Promise<boolean> {
  const names = directory.names()
  const { done } = await names.next()
  await names.return(undefined)
  return done === true
}

function ownersPath(dataPath: string): string {
  return `${posix.dirname(dataPath)}/.skein-owners`
}
