// Copies regular files. A container may replace any directory with a symbolic link at any time, so
// the tools receive open descriptors instead of paths.
import { closeSync, fstatSync, linkSync, mkdirSync, renameSync } from 'node:fs'
import { hostCommands } from '../../agent/tools/commands.ts'
import { runTool } from '../../agent/tools/run-tool.ts'
import type { LinkedFile } from '../../agent/volumes/local-copy/changes.ts'
import type { CopierJob } from '../../agent/volumes/local-copy/copier.ts'
import type { ListedEntry } from '../../agent/volumes/local-copy/listing.ts'
import { COPY_FUNCTIONS, TOOL_MS } from '../../agent/volumes/local-copy/tools.ts'
import { PinnedFile } from '../../runtime/pinned-file.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { PinnedTree } from './pinned-tree.ts'

const COPY = `${COPY_FUNCTIONS}
cd "$1" && shift && copy --reflink=auto "$@"`
const CLONE = `${COPY_FUNCTIONS}
cd "$1" && shift || exit
clone "$@" || for file; do clone "$file" || copy --reflink=auto "$file" || exit; done`

/** Copies one batch of files at a time. */
export class FileCopier {
  readonly #job: CopierJob
  readonly #from: PinnedTree
  readonly #to: PinnedTree
  readonly #staging: PinnedTree

  /** @param name distinguishes the instances that run concurrently */
  constructor(job: CopierJob, name: string) {
    const staging = `${job.staging}/${name}`
    mkdirSync(staging)
    this.#job = job
    this.#from = new PinnedTree(job.source)
    this.#to = new PinnedTree(job.destination)
    this.#staging = new PinnedTree(staging)
  }

  /**
   * Copies files with their attributes to paths that do not exist yet.
   * @returns the paths that were not created, because the files have vanished
   */
  async copy(files: readonly LinkedFile[]): Promise<readonly ListedEntry[]> {
    const opened = new Map<number, LinkedFile>()
    const vanished: LinkedFile[] = []
    try {
      for (const file of files) {
        const descriptor = this.#openSource(file[0])
        if (descriptor === undefined) vanished.push(file)
        else opened.set(descriptor, file)
      }
      const paths = [...opened.keys()].map(descriptor => this.#from.pathOf(descriptor))
      const script = this.#job.situation.hasReflinks ? CLONE : COPY
      if (paths.length > 0) await run(shellCommand(script, this.#staging.path, ...paths))
      for (const [descriptor, file] of opened)
        for (const entry of file)
          if (!this.#place(descriptor, entry, entry === file.at(-1))) vanished.push([entry])
      return vanished.flat()
    } finally {
      for (const descriptor of opened.keys()) closeSync(descriptor)
    }
  }

  /** Updates the content and modification time of an existing copy that has no other links. */
  async patch(entry: ListedEntry): Promise<void> {
    await using source = await this.#handleOf(entry, this.#openSource(entry))
    await using copy = await this.#handleOf(entry, this.#to.open(entry.path))
    await copy.patchFrom(source)
    await run(shellCommand('touch -r "$1" "$2"', source.path, copy.path))
  }

  #openSource({ path, inode }: ListedEntry): number | undefined {
    const descriptor = this.#from.open(path)
    if (descriptor !== undefined) {
      const stats = fstatSync(descriptor, { bigint: true })
      if (stats.isFile() && String(stats.ino) === inode) return descriptor
      closeSync(descriptor)
    }
    if (this.#job.situation.inUseAtS !== undefined) return undefined
    throw new Error(`${JSON.stringify(path)} was removed or replaced while it was being copied`)
  }

  /** `cp` has named the staged file after the source's descriptor. */
  #place(descriptor: number, { path }: ListedEntry, isLastLink: boolean): boolean {
    const [staged, target] = [`${this.#staging.path}/${descriptor}`, this.#to.locate(path)]
    if (!target) return false
    if (isLastLink) renameSync(staged, target)
    else linkSync(staged, target)
    return true
  }

  /** Closes the descriptor. */
  async #handleOf({ path }: ListedEntry, descriptor: number | undefined): Promise<PinnedFile> {
    if (descriptor === undefined) throw new Error(`${JSON.stringify(path)} has been removed`)
    const opening = PinnedFile.open(Buffer.from(this.#from.pathOf(descriptor)), 0)
    return opening.finally(() => closeSync(descriptor))
  }
}

/** The tool shares this process's priority and process group, and so is cancelled with it. */
async function run(argv: readonly string[]): Promise<void> {
  await runTool(hostCommands, TOOL_MS, argv)
}
