// Writes a project into a new directory. Names and links come from the cluster, so a path is used
// only if this class has created each of its parents, and nothing is ever overwritten.
import { createWriteStream } from 'node:fs'
import { chmod, mkdir, readdir, rm, symlink } from 'node:fs/promises'
import { join, posix, sep } from 'node:path'
import { pipeline } from 'node:stream/promises'
import type { FileOwner } from '../../../runtime/private-files.ts'
import { Failure } from '../../failure.ts'

/** Environment values and configs are often confidential. */
const PRIVATE = 0o700

type Content = Iterable<Uint8Array | string> | AsyncIterable<Uint8Array>

export class ProjectDirectory {
  /** The owners and modes that the entries must have on the node. */
  readonly owners = new Map<string, FileOwner>()
  readonly #root: string
  readonly #created = new Map<string, 'directory' | 'other'>([['.', 'directory']])

  private constructor(root: string) {
    this.#root = root
  }

  /** @throws Failure unless the directory is missing or empty */
  static async create(root: string): Promise<ProjectDirectory> {
    await mkdir(root, { recursive: true })
    if ((await readdir(root)).length > 0)
      throw new Failure(`${root} is not empty`, { next: ['specify a new or empty directory'] })
    await chmod(root, PRIVATE)
    return new ProjectDirectory(root)
  }

  async addFile(path: string, content: Content, owner?: FileOwner): Promise<void> {
    const file = await this.#prepare(path)
    const stream = createWriteStream(file, { flags: 'wx', mode: 0o600 })
    stream.once('open', () => this.#created.set(path, 'other'))
    await pipeline(content, stream)
    if (owner) this.owners.set(path, owner)
  }

  async addDirectory(path: string, owner?: FileOwner): Promise<void> {
    if (this.#created.get(path) !== 'directory') {
      await mkdir(await this.#prepare(path))
      this.#created.set(path, 'directory')
      this.owners.set(path, { uid: 0, gid: 0, mode: path.includes('/') ? 0o755 : PRIVATE })
    }
    if (owner) this.owners.set(path, owner)
  }

  async addLink(path: string, target: string): Promise<void> {
    await symlink(target, await this.#prepare(path))
    this.#created.set(path, 'other')
  }

  /** Adds an empty file or directory, unless the path exists or a link leads elsewhere. */
  async addMountPoint(path: string, isFile: boolean): Promise<void> {
    let existing = path
    while (!this.#created.has(existing) && existing !== '/') existing = posix.dirname(existing)
    if (existing === path || this.#created.get(existing) === 'other') return
    await (isFile ? this.addFile(path, []) : this.addDirectory(path))
  }

  /** Applies the modes. This comes last, because they may forbid writing. */
  async finish(): Promise<void> {
    for (const [path, { mode }] of [...this.owners].toReversed())
      await chmod(join(this.#root, path), mode & 0o1777)
  }

  /** Removes what has been written, so that no incomplete project remains. */
  async discard(): Promise<void> {
    for (const path of this.#created.keys())
      if (path !== '.' && !path.includes('/'))
        await rm(join(this.#root, path), { recursive: true, force: true })
  }

  /** Creates the parents, and returns the local path. */
  async #prepare(path: string): Promise<string> {
    const parent = posix.dirname(path)
    const isPlain = path.split('/').every(name => !/^\.{0,2}$/.test(name) && !name.includes(sep))
    if (!isPlain || this.#created.get(parent) === 'other')
      throw new Failure(`the stack has a file with the invalid path ${JSON.stringify(path)}`)
    await this.addDirectory(parent)
    return join(this.#root, path)
  }
}
