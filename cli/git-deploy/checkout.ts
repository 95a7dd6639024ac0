// Confines a deploy to the files of one commit.
import { readFileSync, readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { contentName, type UnfetchedContent } from '../../services/git/attempt.ts'
import { isWithin } from '../../services/data/host-path.ts'
import { Failure } from '../failure.ts'

/** @see https://github.com/git-lfs/git-lfs/blob/main/docs/spec.md */
const LFS_POINTER =
  /^\s*version https:\/\/(?:git-lfs|hawser)\.github\.com\/spec\/v1\r?\n(?:.*\r?\n)*oid sha256:/
const LFS_POINTER_BYTES = 1024
const LFS_SKIPPED = '.gitattributes does not track it, or .lfsconfig excludes it'
const RETRY = 'correct that, then push a commit or sync the link'
/** Ends the resolution of a loop of symbolic links. */
const LINKS_MAX = 10

export class CheckoutFiles {
  readonly root: string
  /** The names of the required content whose server was unavailable. */
  readonly awaited = new Set<string>()
  readonly #unfetched: readonly UnfetchedContent[]

  constructor(root: string, unfetched: readonly UnfetchedContent[]) {
    this.root = root
    this.#unfetched = unfetched
  }

  /** Whether the path stays in the checkout, whether `..` or symbolic links are resolved first. */
  contains(path: string): boolean {
    const given = path.startsWith('/') ? path : `${this.root}/${path}`
    return [given, resolve(given)].every(each => isWithin(realPath(each), this.root))
  }

  /** @throws Failure if the path is outside the checkout, or the checkout lacks its content */
  require(path: string): void {
    if (!this.contains(path))
      throw new Failure(
        `${this.#shown(path)} is outside the repository, or is a symbolic link that leaves it; a Git link can read only the repository's files`,
      )
    const real = realPath(resolve(this.root, path))
    const nearest = this.#unfetched.findLast(each => isWithin(real, join(this.root, each.path)))
    const isSubmodule = nearest?.kind === 'submodule'
    if (!isSubmodule && !isLfsPointer(real)) return
    if (nearest?.isTransient) this.awaited.add(contentName(nearest))
    const what = isSubmodule
      ? `${nearest.path} is a Git submodule that`
      : `${this.#shown(real)} is stored in Git LFS and`
    const next = nearest?.isTransient ? 'the link keeps trying' : RETRY
    throw new Failure(`${what} was not fetched: ${nearest?.reason ?? LFS_SKIPPED}; ${next}`)
  }

  /** Like require(), but also checks everything below the path, except symbolic links. */
  requireTree(path: string): void {
    this.require(path)
    if (!statOf(path)?.isDirectory()) return
    for (const entry of readdirSync(path, { withFileTypes: true }))
      if (!entry.isSymbolicLink()) this.requireTree(join(path, entry.name))
  }

  #shown(path: string): string {
    return isWithin(path, dirname(this.root)) ? relative(this.root, path) || path : path
  }
}

/** Resolves the symbolic links in an absolute path, even if its target does not exist. */
function realPath(path: string, links = 0): string {
  try {
    return realpathSync.native(path)
  } catch {
    const parent = realPath(dirname(path), links + 1)
    const last = join(parent, basename(path))
    const target = links < LINKS_MAX ? linkTarget(last) : undefined
    return target === undefined ? last : realPath(resolve(parent, target), links + 1)
  }
}

function linkTarget(path: string): string | undefined {
  try {
    return readlinkSync(path)
  } catch {
    return undefined
  }
}

/** Follows symbolic links, and returns undefined if the path does not lead to a file. */
export function statOf(path: string): ReturnType<typeof statSync> {
  try {
    return statSync(path)
  } catch {
    return undefined
  }
}

function isLfsPointer(path: string): boolean {
  const stat = statOf(path)
  if (!stat?.isFile() || stat.size >= LFS_POINTER_BYTES) return false
  return LFS_POINTER.test(readFileSync(path, 'latin1'))
}
