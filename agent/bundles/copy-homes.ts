// The directories in which a node keeps a global service's writable project files.
// @see docs/design/volumes.md#host-paths
import { hash } from 'node:crypto'
import { posix } from 'node:path'
import type { Task } from '../../proto/index.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { isWithin, normalPath } from '../../services/data/host-path.ts'
import { writableCopies } from '../../services/project/carried-files.ts'
import { stacksOfLabels } from '../../services/project/compose-project.ts'
import type { ContainerInspectData } from '../executor/docker/adapter.ts'
import type { TaskDeps } from '../executor/docker/controller-deps.ts'
import { VolumeTree } from '../volumes/volume-tree.ts'
import type { CopyEntry, CopyIndex, CopyRoot } from './merge.ts'

export const CONTENT = 'content'

export type KeptCopyDeps = Pick<TaskDeps, 'clock' | 'files' | 'fs' | 'pinDirectory' | 'stateDir'>

/** Names are reused. A copy stays with its service, and passes to a later one only in that stack. */
interface CopyOwner {
  readonly serviceId: string
  readonly stackCreatedAtMs?: number | undefined
}

export interface MountedCopy {
  /** The path that the container mounts. */
  readonly source: string
  /**
   * Contains the node's copy, its `owner`, the `index` of the deployed files in it, and their
   * `conflicts`.
   */
  readonly home: string
  readonly fresh: CopyRoot
  readonly kept: CopyRoot
}

/** The homes of the copies that one task mounts. */
export class CopyHomes {
  readonly #deps: KeptCopyDeps
  readonly #task: Task

  constructor(task: Task, deps: KeptCopyDeps) {
    this.#task = task
    this.#deps = deps
  }

  /** Records the task as the owner. Another owner's copy is set aside until it is pruned. */
  async claim(home: string): Promise<void> {
    const { serviceId } = this.#task.oneOffSource ?? this.#task
    const earlier = await this.ownerOf(home)
    const isSameService = earlier?.serviceId === serviceId
    const stackCreatedAtMs =
      this.#task.stackCreatedAtMs ?? (isSameService ? earlier?.stackCreatedAtMs : undefined)
    const isSameStack = !!stackCreatedAtMs && earlier?.stackCreatedAtMs === stackCreatedAtMs
    if (earlier && !isSameService && !isSameStack)
      await this.#withRoot(home, ({ tree: { root }, name }) =>
        root.rename(name, root, `${name}.${this.#deps.clock.now()}`),
      )
    await this.#deps.fs.write(`${home}/owner`, JSON.stringify({ serviceId, stackCreatedAtMs }))
  }

  async ownerOf(home: string): Promise<CopyOwner | undefined> {
    const stored = await this.#deps.fs.read(`${home}/owner`)
    return stored && (JSON.parse(decodeUtf8(stored)) as CopyOwner)
  }

  async moveHome({ home, fresh, kept }: MountedCopy, index: CopyIndex): Promise<void> {
    await this.#deps.fs.remove(`${home}/conflicts`)
    await this.writeIndex(`${home}/index`, index)
    await fresh.tree.root.rename(fresh.name, kept.tree.root, CONTENT)
  }

  async readIndex(path: string): Promise<CopyIndex> {
    const text = decodeUtf8(await this.#deps.fs.read(path))
    return new Map(JSON.parse(text || '[]') as [string, CopyEntry][])
  }

  writeIndex(path: string, index: CopyIndex): Promise<void> {
    return this.#deps.fs.write(path, JSON.stringify([...index]))
  }

  async forUnlinked(
    inspect: ContainerInspectData | undefined,
    work: (copy: MountedCopy) => Promise<void>,
  ): Promise<void> {
    const { fs } = this.#deps
    for (const { source, home } of this.mounts(inspect)) {
      if ((await fs.list(posix.dirname(source))).length === 0) continue
      if ((await fs.list(home)).length === 0) await this.writeIndex(`${home}/index`, new Map())
      await this.#withRoot(source, async fresh => {
        if ((await fresh.tree.root.factsOf(fresh.name))?.kind === 'symlink') return
        await this.#withRoot(`${home}/${CONTENT}`, kept => work({ source, home, fresh, kept }))
      })
    }
  }

  async #withRoot(path: string, work: (root: CopyRoot) => Promise<void>): Promise<void> {
    await using tree = new VolumeTree(await this.#deps.pinDirectory(posix.dirname(path)))
    await work({ tree, name: posix.basename(path) })
  }

  mounts(
    inspect: ContainerInspectData | undefined,
  ): readonly Pick<MountedCopy, 'source' | 'home'>[] {
    const stateDir = posix.resolve(this.#deps.stateDir)
    const { serviceName, serviceLabels } = this.#task.oneOffSource ?? this.#task
    const targets = writableCopies({ task: this.#task.spec }).map(normalPath)
    return (inspect?.Mounts ?? []).flatMap(({ Source: source, Destination }) => {
      const target = normalPath(Destination)
      // A templated config may contain a secret, and stays on the tmpfs.
      if (!targets.includes(target) || !isWithin(source, stateDir)) return []
      const key = JSON.stringify([stacksOfLabels(serviceLabels), target])
      const digest = hash('sha256', key).slice(0, 24)
      // The agent's own directory is removed when the node leaves.
      return {
        source,
        home: posix.join(stateDir, `../kept-files/${encodeURIComponent(serviceName)}-${digest}`),
      }
    })
  }
}

export function linkHome({ home, fresh }: MountedCopy): Promise<void> {
  return fresh.tree.root.makeLink(fresh.name, Buffer.from(`${home}/${CONTENT}`))
}
