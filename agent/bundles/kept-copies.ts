// Keeps what a global service writes to its project files. A container is created with a fresh
// copy. Before it starts, that copy is merged into the node's, and replaced with a link to it.
// @see docs/design/volumes.md#host-paths
import type { Task } from '../../proto/index.ts'
import { writableCopies } from '../../services/project/carried-files.ts'
import { isCommand } from '../../services/task/commands.ts'
import { runsDatabase } from '../../services/data/databases.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'
import type { ContainerInspectData } from '../executor/docker/adapter.ts'
import { adoptOldCopies } from '../upgrade/kept-copies.ts'
import { CONTENT, CopyHomes, type KeptCopyDeps, linkHome, type MountedCopy } from './copy-homes.ts'
import { type CopyIndex, indexCopy, mergeCopy } from './merge.ts'

const CONFLICTS_MAX = 3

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
  readonly #homes: CopyHomes
  #conflicts: string | undefined

  constructor(task: Task, deps: KeptCopyDeps) {
    this.#task = task
    this.#deps = deps
    this.#homes = new CopyHomes(task, deps)
  }

  /** Reads the fresh copies while the previous task is still serving. */
  async prepare(inspect: ContainerInspectData | undefined): Promise<void> {
    await this.#homes.forUnlinked(inspect, async copy => {
      await this.#freshIndex(copy)
    })
  }

  /** Call this after the previous task has stopped, and before the container starts. */
  async link(inspect: ContainerInspectData | undefined): Promise<void> {
    const { files, fs } = this.#deps
    const { oneOffSource } = this.#task
    for (const { home } of this.#homes.mounts(inspect)) await this.#homes.claim(home)
    await this.#homes.forUnlinked(inspect, async copy => {
      const { home, kept } = copy
      const exists = await kept.tree.root.factsOf(CONTENT)
      if (!exists) await this.#homes.moveHome(copy, await this.#freshIndex(copy))
      else if (!oneOffSource) await this.#merge(copy)
      // The service's task and its one-off commands use the copy at the same time.
      await files.share(`${home}/${CONTENT}`)
      await fs.remove(copy.source)
      await linkHome(copy)
    })
  }

  /** Returns ContainerStatus.outdated, or ''. Only the first observation reads the disk. */
  async observe(inspect: ContainerInspectData): Promise<string> {
    if (inspect.State.Status === 'created' || this.#task.oneOffSource) return ''
    if (this.#conflicts !== undefined) return this.#conflicts
    const { clock, fs } = this.#deps
    await adoptOldCopies(this.#homes, inspect, clock)
    const stored = await Promise.all(
      this.#homes.mounts(inspect).map(({ home }) => fs.read(`${home}/conflicts`)),
    )
    this.#conflicts = stored
      .flatMap(data => (data?.length ? Buffer.from(data).toString() : []))
      .join(', ')
    return this.#conflicts
  }

  async #merge(copy: MountedCopy): Promise<void> {
    const { home, fresh, kept } = copy
    const [base, next] = [
      await this.#homes.readIndex(`${home}/index`),
      await this.#freshIndex(copy),
    ]
    const conflicts = await mergeCopy(fresh, kept, base, next)
    const paths = conflicts.slice(0, CONFLICTS_MAX)
    const text = paths.map(path => `${home}/${CONTENT}${Buffer.from(path, 'latin1').toString()}`)
    await this.#deps.fs.write(`${home}/conflicts`, text.join(', '))
    if (conflicts.length === 0) await this.#homes.writeIndex(`${home}/index`, next)
  }

  /** The index is stored, because an interrupted merge leaves an incomplete copy. */
  async #freshIndex({ source, fresh }: MountedCopy): Promise<CopyIndex> {
    const stored = await this.#homes.readIndex(`${source}.index`)
    if (stored.size > 0) return stored
    const index = await indexCopy(fresh)
    await this.#homes.writeIndex(`${source}.index`, index)
    return index
  }
}
