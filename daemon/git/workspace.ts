// The directory of a checkout while it is written. The commit, its submodules and their LFS files
// count against the same limits.
import { readdir, stat, statfs } from 'node:fs/promises'
import { join, relative } from 'node:path'
import type { GitRemote } from '../../manager/git/runner.ts'
import { StatusError, hasCode } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { mebibytes } from './limits.ts'
import { type GitRun, gitSandbox, runRemote } from './remote.ts'
import { type SandboxDeps, runSandboxed } from './sandbox.ts'
import { type CommitTree, readTree, tooManyFiles } from './tree.ts'

/** Where a sandbox sees the directory that contains `.git` and the files. */
export const CHECKOUT_MOUNT = '/checkout'
const BLOCK_BYTES = 4096
const SHA256_DIGITS = 64
/** `ident` could multiply the size of a file. */
const INIT = `mkdir -p "$1" "$2" && cd "$1" && git init -q --template= --object-format="$3" &&
git config core.worktree "$2" && mkdir .git/info && echo '* -filter -ident' > .git/info/attributes`

export interface CheckoutDeps extends SandboxDeps {
  readonly directory: string
  /** The disk space that must remain free for the manager's state. */
  readonly minFreeBytes: number
}

/** The link's repository or a submodule, with the paths that a sandbox sees. */
export interface WorkRepository {
  readonly remote: GitRemote
  /** The directory that contains `.git`, in which commands run. */
  readonly home: string
  /** The directory of the files. */
  readonly root: string
}

type Usage = Record<'fetchedBytes' | 'bytes' | 'entries', number>

export class GitWorkspace {
  readonly deps: CheckoutDeps
  readonly signal: AbortSignal
  readonly #source: string
  #used: Usage = { fetchedBytes: 0, bytes: 0, entries: 0 }
  #downloadMs = 0

  constructor(deps: CheckoutDeps, source: string, signal: AbortSignal) {
    this.deps = deps
    this.#source = source
    this.signal = signal
  }

  hostPath(path: string): string {
    return join(this.#source, relative(CHECKOUT_MOUNT, path))
  }

  /** @param id any object ID of the repository, whose length identifies the hash function */
  async init({ home, root }: WorkRepository, id: string): Promise<void> {
    const format = id.length === SHA256_DIGITS ? 'sha256' : 'sha1'
    await this.run(CHECKOUT_MOUNT, shellCommand(INIT, home, root, format))
  }

  /** Runs a command without credentials, and returns its output. */
  async run(cwd: string, argv: readonly string[], input = ''): Promise<string> {
    const run = { ...this.#step(cwd), ...gitSandbox(), argv, input }
    const { isSuccess, stdout, stderr } = await runSandboxed(this.deps, run)
    if (isSuccess) return stdout
    if (stderr.includes('No space left on device')) throw diskFull()
    const [reason = ''] = stderr.slice(0, 300).split('\n')
    throw new StatusError('InvalidArgument', `cannot check out the commit: ${sanitizeLine(reason)}`)
  }

  /** Runs a command that connects to a server, within the time that earlier ones have left. */
  async download(
    { remote, home }: WorkRepository,
    run: Pick<GitRun, 'argv' | 'fileBytes' | 'signal'>,
  ): Promise<string> {
    const { clock, limits } = this.deps
    const [startedMs, limitMs] = [clock.monotonic(), limits.checkoutMs - this.#downloadMs]
    try {
      const step = { ...this.#step(home), title: 'the fetch', limitMs: Math.max(0, limitMs) }
      return await runRemote(this.deps, remote, { ...step, ...run })
    } catch (error) {
      if (!hasCode(error, 'DeadlineExceeded')) throw error
      throw new StatusError(error.code, `the fetch took longer than ${limits.checkoutMs / 1_000} s`)
    } finally {
      this.#downloadMs += clock.monotonic() - startedMs
    }
  }

  async fetch(
    repository: WorkRepository,
    refs: readonly string[],
    flags: readonly string[] = ['--depth=1'],
  ): Promise<void> {
    const leftBytes = this.deps.limits.fetchedBytes - this.#used.fetchedBytes
    const fileBytes = Math.min(leftBytes, await this.#usableBytes())
    const tooLarge = fileBytes < leftBytes ? diskFull() : this.#downloadTooLarge()
    if (fileBytes <= 0) throw tooLarge
    const fetch = ['git', 'fetch', '-q', '--no-tags', '--no-recurse-submodules', ...flags]
    const argv = [...fetch, '--', repository.remote.url, ...refs]
    const before = await this.#packBytes(repository)
    try {
      await this.download(repository, { argv, fileBytes })
    } catch (error) {
      throw (await this.#packBytes(repository)) - before < fileBytes ? error : tooLarge
    } finally {
      this.#used.fetchedBytes += (await this.#packBytes(repository)) - before
    }
  }

  /** Writes the files of a fetched commit. `paths` are those that the tree's digest covers. */
  async write(
    { home }: WorkRepository,
    commit: string,
    paths: readonly string[] = [],
  ): Promise<CommitTree> {
    const { limits } = this.deps
    const list = ['git', 'ls-tree', '-r', '-t', '-l', '-z', '--full-tree', commit]
    const listing = await this.run(home, list).catch((error: unknown) => {
      throw hasCode(error, 'ResourceExhausted') ? tooManyFiles(limits) : error
    })
    const tree = readTree(listing, paths, limits)
    await this.reserve(tree)
    await this.run(home, ['git', 'checkout', '-q', '--force', '--detach', commit])
    return tree
  }

  /** @throws StatusError if this much more would exceed a limit or fill the disk */
  async reserve({ fetchedBytes = 0, bytes = 0, entries = 0 }: Partial<Usage>): Promise<void> {
    const { limits } = this.deps
    const used = {
      fetchedBytes: this.#used.fetchedBytes + fetchedBytes,
      bytes: this.#used.bytes + bytes,
      entries: this.#used.entries + entries,
    }
    if (used.entries > limits.entries) throw tooManyFiles(limits)
    if (fetchedBytes > 0 && used.fetchedBytes > limits.fetchedBytes) throw this.#downloadTooLarge()
    // The size of an object that the server did not send is not a number.
    if (!(used.bytes <= limits.checkoutBytes)) throw overLimit('files are', limits.checkoutBytes)
    if (fetchedBytes + bytes + entries * BLOCK_BYTES > (await this.#usableBytes())) throw diskFull()
    this.#used = used
  }

  #step(cwd: string): Omit<GitRun, 'argv'> {
    const { checkoutMs: limitMs, checkoutBytes: fileBytes } = this.deps.limits
    const mounts = [{ source: this.#source, target: CHECKOUT_MOUNT, isWritable: true }]
    return { title: 'the checkout', limitMs, mounts, cwd, fileBytes, signal: this.signal }
  }

  async #packBytes({ home }: WorkRepository): Promise<number> {
    const packs = this.hostPath(`${home}/.git/objects/pack`)
    const files = await Promise.all((await readdir(packs)).map(name => stat(join(packs, name))))
    return files.reduce((sum, { size }) => sum + size, 0)
  }

  async #usableBytes(): Promise<number> {
    const { bavail, bsize } = await statfs(this.deps.directory)
    return bavail * bsize - this.deps.minFreeBytes
  }

  #downloadTooLarge(): StatusError {
    return overLimit('download is', this.deps.limits.fetchedBytes)
  }
}

const overLimit = (subject: string, bytes: number): StatusError =>
  new StatusError(
    'InvalidArgument',
    `the commit's ${subject} larger than ${mebibytes(bytes)}, the limit for a Git link`,
  )

const diskFull = (): StatusError =>
  new StatusError('Unavailable', "the leader's data directory has too little space for the commit")

/** Parses the output of `git config --list -z`. A later value replaces an earlier one. */
export function configEntries(listing: string): ReadonlyMap<string, string> {
  const entries = [...listing.matchAll(/([^\0\n]+)\n?([^\0]*)\0/g)]
  return new Map(entries.map(([, key = '', value = '']) => [key, value]))
}
