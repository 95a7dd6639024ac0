// Keeps what a global service writes to its project files. A container is created with a fresh
// copy. Before it starts, that copy is merged into the node's, and replaced with a link to it.
// @see docs/design/volumes.md#host-paths
import { createHash } from 'node:crypto'
import { posix } from 'node:path'
import type { Task } from '../../proto/index.ts'
import type { FileFacts } from '../../runtime/pinned-file.ts'
import { writableCopies } from '../../services/model/carried-files.ts'
import { stacksOfLabels } from '../../services/model/compose-project.ts'
import { isCommand } from '../../services/model/commands.ts'
import { runsDatabase } from '../../services/model/databases.ts'
import { isWithin, normalPath } from '../../services/model/host-path.ts'
import { isTerminal, observedState } from '../../services/model/task.ts'
import type { ContainerInspectData } from '../executor/docker/adapter.ts'
import type { TaskDeps } from '../executor/docker/controller-deps.ts'
import { VolumeTree } from '../volumes/volume-tree.ts'
import { type CopyEntry, type CopyIndex, type CopyRoot, indexCopy, mergeCopy } from './merge.ts'

const CONTENT = 'content'
/** How long before its container a fresh copy may have been written. */
const PREPARE_US = 3_600e6
const CONFLICTS_MAX = 3

type KeptCopyDeps = Pick<TaskDeps, 'clock' | 'files' | 'fs' | 'pinDirectory' | 'stateDir'>

/** Names are reused. A copy stays with its service, and passes to a later one only in that stack. */
interface CopyOwner {
  readonly serviceId: string
  readonly stackCreatedAtMs?: number | undefined
}

interface MountedCopy {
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

export function usesKeptCopies(task: Task): boolean {
  // A one-off command shares the files, unless it could become a second database server.
  const isUser = task.oneOffSource ? !runsDatabase(task) : task.slot === 0 && !isCommand(task)
  return (
    isUser && !isTerminal(observedState(task)) && writableCopies({ task: task.spec }).length > 0
  )
}

export class KeptCopies {
  readonly #deps: KeptCopyDeps
  readonly #task: Task
  #conflicts: string | undefined

  constructor(task: Task, deps: KeptCopyDeps) {
    this.#task = task
    this.#deps = deps
  }

  /** Reads the fresh copies while the previous task is still serving. */
  async prepare(inspect: ContainerInspectData | undefined): Promise<void> {
    await this.#forUnlinked(inspect, async copy => {
      await this.#freshIndex(copy)
    })
  }

  /** Call this after the previous task has stopped, and before the container starts. */
  async link(inspect: ContainerInspectData | undefined): Promise<void> {
    const { files, fs } = this.#deps
    const { oneOffSource } = this.#task
    for (const { home } of this.#mounts(inspect)) await this.#claim(home)
    await this.#forUnlinked(inspect, async copy => {
      const { home, kept } = copy
      const exists = await kept.tree.root.factsOf(CONTENT)
      if (!exists) await this.#moveHome(copy, await this.#freshIndex(copy))
      else if (!oneOffSource) await this.#merge(copy)
      // The service's task and its one-off commands use the copy at the same time.
      await files.share(`${home}/${CONTENT}`)
      await fs.remove(copy.source)
      await linkHome(copy)
    })
  }

  /**
   * Adopts the copies of a container that 0.4 started. A bind mount follows its renamed source.
   * @returns ContainerStatus.outdated, or ''
   */
  async observe(inspect: ContainerInspectData): Promise<string> {
    if (inspect.State.Status === 'created' || this.#task.oneOffSource) return ''
    if (this.#conflicts !== undefined) return this.#conflicts
    const { clock, fs } = this.#deps
    const createdUs = (Date.parse(inspect.Created) + 1) * 1e3
    const isDeployed = (_: string, { modifiedUs }: FileFacts): boolean =>
      modifiedUs <= createdUs && modifiedUs > createdUs - PREPARE_US
    await this.#forUnlinked(inspect, async copy => {
      const { root } = copy.kept.tree
      const index = await indexCopy(copy.fresh, isDeployed)
      if (index.size === 0) return
      if (await root.factsOf(CONTENT)) await root.rename(CONTENT, root, `before-${clock.now()}`)
      await this.#moveHome(copy, index)
      await linkHome(copy)
    })
    // 0.5 recorded no owner.
    for (const { home } of this.#mounts(inspect))
      if (!(await this.#ownerOf(home))) await this.#claim(home)
    const stored = await Promise.all(
      this.#mounts(inspect).map(({ home }) => fs.read(`${home}/conflicts`)),
    )
    this.#conflicts = stored
      .flatMap(data => (data?.length ? Buffer.from(data).toString() : []))
      .join(', ')
    return this.#conflicts
  }

  /** Records the task as the owner. Another owner's copy is set aside until it is pruned. */
  async #claim(home: string): Promise<void> {
    const { serviceId } = this.#task.oneOffSource ?? this.#task
    const earlier = await this.#ownerOf(home)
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

  async #ownerOf(home: string): Promise<CopyOwner | undefined> {
    const stored = await this.#deps.fs.read(`${home}/owner`)
    return stored && (JSON.parse(new TextDecoder().decode(stored)) as CopyOwner)
  }

  async #merge(copy: MountedCopy): Promise<void> {
    const { home, fresh, kept } = copy
    const [base, next] = [await this.#read(`${home}/index`), await this.#freshIndex(copy)]
    const conflicts = await mergeCopy(fresh, kept, base, next)
    const paths = conflicts.slice(0, CONFLICTS_MAX)
    const text = paths.map(path => `${home}/${CONTENT}${Buffer.from(path, 'latin1').toString()}`)
    await this.#deps.fs.write(`${home}/conflicts`, text.join(', '))
    if (conflicts.length === 0) await this.#write(`${home}/index`, next)
  }

  async #moveHome({ home, fresh, kept }: MountedCopy, index: CopyIndex): Promise<void> {
    await this.#deps.fs.remove(`${home}/conflicts`)
    await this.#write(`${home}/index`, index)
    await fresh.tree.root.rename(fresh.name, kept.tree.root, CONTENT)
  }

  /** The index is stored, because an interrupted merge leaves an incomplete copy. */
  async #freshIndex({ source, fresh }: MountedCopy): Promise<CopyIndex> {
    const stored = await this.#read(`${source}.index`)
    if (stored.size > 0) return stored
    const index = await indexCopy(fresh)
    await this.#write(`${source}.index`, index)
    return index
  }

  async #read(path: string): Promise<CopyIndex> {
    const text = new TextDecoder().decode(await this.#deps.fs.read(path))
    return new Map(JSON.parse(text || '[]') as [string, CopyEntry][])
  }

  #write(path: string, index: CopyIndex): Promise<void> {
    return this.#deps.fs.write(path, JSON.stringify([...index]))
  }

  async #forUnlinked(
    inspect: ContainerInspectData | undefined,
    work: (copy: MountedCopy) => Promise<void>,
  ): Promise<void> {
    const { fs } = this.#deps
    for (const { source, home } of this.#mounts(inspect)) {
      if ((await fs.list(posix.dirname(source))).length === 0) continue
      if ((await fs.list(home)).length === 0) await this.#write(`${home}/index`, new Map())
      await this.#withRoot(source, async fresh => {
        if ((await fresh.tree.root.factsOf(fresh.name))?.kind === 'symlink') return
        await this.#withRoot(`${home}/${CONTENT}`, kept => work({ source, home, fresh, kept }))
      })
    }
  }

  async #withRoot(path: string, work: (root: CopyRoot) => Promise<void>): Promise<void> {
    const tree = new VolumeTree(await this.#deps.pinDirectory(posix.dirname(path)))
    try {
      await work({ tree, name: posix.basename(path) })
    } finally {
      await tree.close()
    }
  }

  #mounts(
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
      const hash = createHash('sha256').update(key).digest('hex').slice(0, 24)
      // The agent's own directory is removed when the node leaves.
      return {
        source,
        home: posix.join(stateDir, `../kept-files/${encodeURIComponent(serviceName)}-${hash}`),
      }
    })
  }
}

function linkHome({ home, fresh }: MountedCopy): Promise<void> {
  return fresh.tree.root.makeLink(fresh.name, Buffer.from(`${home}/${CONTENT}`))
}
