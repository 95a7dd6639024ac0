// The unpacked bundles that containers on this node mount. Each has a directory with the files in
// `content`, and an entry in `tasks` for each task that uses them, which survives agent restarts.
import { hash } from 'node:crypto'
import pLimit from 'p-limit'
import type { Task } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { abortable } from '../../runtime/abort.ts'
import { StatusError } from '../../runtime/errors.ts'
import { type Fs, ignoreErrors } from '../../runtime/fs.ts'
import type { PinDirectory } from '../../runtime/pinned-file.ts'
import { type BundleSource, bundlesOf } from '../../services/project/bundle.ts'
import type { FileAccess, IdOffset } from '../executor/files.ts'
import { VolumeTree } from '../volumes/volume-tree.ts'
import { addMountPoint, type BundleMountPoint, unpackBundle } from './unpack.ts'

const CONTENT = 'content'
/** The name of the content while it is being written or deleted. */
const PARTIAL = 'partial'

export interface UnpackedBundlesDeps {
  readonly directory: string
  readonly bundles: BundleSource
  readonly fs: Fs
  readonly pinDirectory: PinDirectory
  readonly clock: Clock
  readonly idOffset: FileAccess['idOffset']
  /** Makes new files durable, and readable by containers. */
  readonly finish: (path: string) => Promise<void>
}

/** Tasks whose requests are equal share the files. */
export interface UnpackRequest {
  readonly stack: string
  readonly hash: string
  readonly usernsMode: string
  readonly mountPoints: readonly BundleMountPoint[]
  /** Identifies a writable copy. Empty for read-only files. */
  readonly copyId: string
}

export class UnpackedBundles {
  readonly #deps: UnpackedBundlesDeps
  /** Orders claims and cleanups, so that a cleanup never sees a task that is newer than its list. */
  readonly #claims = pLimit(1)
  /** The work in progress, by directory. The promises never reject. */
  readonly #busy = new Map<string, Promise<unknown>>()

  constructor(deps: UnpackedBundlesDeps) {
    this.#deps = deps
  }

  /** Returns the path of the files, which stay there until the task is released. */
  async provide(
    taskId: string,
    request: UnpackRequest,
    signal: AbortSignal,
  ): Promise<{ readonly path: string; readonly isFile: boolean }> {
    const { directory, fs } = this.#deps
    const idOffset = (await this.#deps.idOffset(request.usernsMode)) ?? { uid: 0, gid: 0 }
    const key = JSON.stringify([request, idOffset])
    const dir = `${directory}/${hash('sha256', key)}`
    await this.#claims(() => fs.write(`${dir}/tasks/${taskId}`, ''))
    for (let other = this.#busy.get(dir); other; other = this.#busy.get(dir))
      await abortable(other, signal, () => new StatusError('Cancelled', 'the task was stopped'))
    const work = this.#unpack(dir, request, idOffset, signal).finally(() => this.#busy.delete(dir))
    this.#busy.set(
      dir,
      work.catch(() => undefined),
    )
    return { path: `${dir}/${CONTENT}`, isFile: await work }
  }

  /** The files stay until the next cleanup, because the task's replacement often needs them. */
  async release({ id: taskId, spec }: Pick<Task, 'id' | 'spec'>): Promise<void> {
    if (bundlesOf(spec?.container).length === 0) return
    const { directory, fs } = this.#deps
    for (const name of await fs.list(directory))
      await fs.remove(`${directory}/${name}/tasks/${taskId}`)
  }

  /** Deletes the files that none of these tasks uses. */
  keepOnly(taskIds: ReadonlySet<string>): Promise<void> {
    const { directory, fs } = this.#deps
    return this.#claims(async () => {
      for (const name of await fs.list(directory)) {
        const dir = `${directory}/${name}`
        const users = await fs.list(`${dir}/tasks`)
        if (!users.some(id => taskIds.has(id)) && !this.#busy.has(dir)) await this.#remove(dir)
      }
    })
  }

  /** @returns whether the bundle is a single file */
  async #unpack(
    dir: string,
    request: UnpackRequest,
    idOffset: IdOffset,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { bundles, clock, finish, fs, pinDirectory } = this.#deps
    await using tree = new VolumeTree(await pinDirectory(dir))
    if (!(await tree.root.factsOf(CONTENT))) {
      await fs.remove(`${dir}/${PARTIAL}`)
      const target = { tree, name: PARTIAL, idOffset, nowMs: clock.now() }
      await unpackBundle(bundles.read(request.stack, request.hash, signal), target, signal)
      for (const point of request.mountPoints) await addMountPoint(target, point)
      await finish(`${dir}/${PARTIAL}`)
      await tree.root.rename(PARTIAL, tree.root, CONTENT)
    }
    return (await tree.root.factsOf(CONTENT))?.kind === 'file'
  }

  /** Renames the content first, so that an interrupted removal leaves nothing that looks whole. */
  async #remove(dir: string): Promise<void> {
    const root = await this.#deps.pinDirectory(dir)
    try {
      await root.rename(CONTENT, root, PARTIAL).catch(ignoreErrors('ENOENT'))
    } finally {
      await root.close()
    }
    await this.#deps.fs.remove(dir)
  }
}
