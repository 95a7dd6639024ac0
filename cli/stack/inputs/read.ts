// Reads everything on the client that determines a build's image.
// @see docs/design/delivery.md#rebuilding
import { hash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import type { ComposeBuild, Stack } from '../../../services/compose/stack.ts'
import { ARGUMENT_SETTING } from '../../../services/image/build-records.ts'
import type { CommandContext } from '../../context.ts'
import type { CheckoutFiles } from '../../git-deploy/checkout.ts'
import { IMAGE_CONTEXT, pairsOf, valuesOf } from '../build-order.ts'
import { contextSourcesOf } from '../dockerfile.ts'
import { ContextHasher, type ContextNode, EMPTY_CONTEXT } from './context-tree.ts'
import { DigestCache } from './digest-cache.ts'
import { IgnoreRules, pathPattern } from './dockerignore.ts'
import { dataFilter } from './written-paths.ts'

/**
 * These files count only if the Dockerfile names them. All others always count, because a base
 * image's ONBUILD instructions can copy files that the Dockerfile does not mention.
 */
const INCIDENTAL = /^(?:README|CHANGELOG|LICENSE)[^/]*$|^(?:docker-)?compose[^/]*\.ya?ml$/i
/** Every clone has other files there, so it counts only if the Dockerfile spells out its name. */
const GIT_DIRECTORY = /(?:^|\/)\.git(?:\/|$)/
/** Flags that do not affect the image, or that are separate inputs. */
const OMITTED_FLAGS = '--cache-from --cache-to --file --build-arg --build-context --target'.split(
  ' ',
)

export interface BuildInputs {
  readonly digest: string
  /** Everything but the context's files, by the name that a plan gives it. */
  readonly settings: ReadonlyMap<string, string>
  readonly files: ContextNode
  /** False if the builder fetches a source, which may have changed unnoticed. */
  readonly isComplete: boolean
}

/** Identifies the image of another service's build. */
export type BaseInputs = Pick<BuildInputs, 'digest' | 'isComplete'>

export interface BuildRecipe {
  /** Undefined for an inline Dockerfile. */
  readonly path: string | undefined
  readonly dockerfile: string
  readonly dockerignore: string
}

export class InputReader {
  readonly #context: CommandContext
  readonly #stack: Stack
  readonly #cache: DigestCache
  readonly #hasher: ContextHasher

  /** @param stack with the declared image names */
  constructor(context: CommandContext, stack: Stack) {
    this.#context = context
    this.#stack = stack
    this.#cache = new DigestCache(context, stack.builds.map(build => build.context).join())
    this.#hasher = new ContextHasher(this.#cache, context.interrupt)
  }

  /** Call it after the last read(). */
  saveCache(): Promise<void> {
    return this.#cache.save()
  }

  /**
   * @param bases the stack's builds that this one uses, by service
   * @throws Failure if the build of a Git link needs a file that the checkout does not have
   */
  async read(build: ComposeBuild, bases: ReadonlyMap<string, BaseInputs>): Promise<BuildInputs> {
    const checkout = this.#context.attempt?.files
    const settings = settingsOf(build)
    let isComplete = isLocal(build.context) && bases.values().every(base => base.isComplete)
    for (const [service, { digest }] of bases) settings.set(`the image of ${service}`, digest)
    for (const [name, source] of pairsOf(build, '--build-context')) {
      const ignored = isLocal(source) ? readText(`${source}/.dockerignore`, checkout) : undefined
      const tree =
        ignored === undefined ? undefined : await this.#tree(build, source, ignored, ['.'])
      settings.set(`additional context ${name}`, tree?.digest ?? source)
      isComplete &&= isLocal(source) || source.startsWith(IMAGE_CONTEXT)
    }
    let files = EMPTY_CONTEXT
    if (isLocal(build.context)) {
      const { path, dockerfile, dockerignore } = readRecipe(build, checkout)
      const sources = contextSourcesOf(dockerfile)
      // A path below an unfetched submodule does not exist, so the walk would not find it.
      for (const named of sources.map(source => join(build.context, source)))
        if (checkout?.contains(named)) checkout.require(named)
      settings.set('the Dockerfile', dockerfile)
      files = await this.#tree(build, build.context, dockerignore, sources, path)
    } else {
      const remote = [build.context, build.dockerfile, valuesOf(build, '--file')]
      settings.set('the build context', JSON.stringify(remote))
    }
    const sorted = [...settings].toSorted(([a], [b]) => (a < b ? -1 : 1))
    const digest = hash('sha256', JSON.stringify([sorted, files.digest]))
    return { digest, settings, files, isComplete }
  }

  /** @param sources the patterns of the paths that the Dockerfile copies or mounts */
  async #tree(
    build: ComposeBuild,
    root: string,
    dockerignore: string,
    sources: readonly string[],
    dockerfilePath?: string,
  ): Promise<ContextNode> {
    const checkout = this.#context.attempt?.files
    // No container writes to the checkout of a Git link.
    const isData = checkout
      ? () => false
      : await dataFilter(this.#context, this.#stack, build.image, root)
    const rules = new IgnoreRules(dockerignore)
    const patterns = sources.map(pathPattern)
    const isNamed = (path: string): boolean => patterns.some(pattern => pattern.test(path))
    const usesGit = sources.some(source => GIT_DIRECTORY.test(source))
    const dockerfile = dockerfilePath && relative(root, dockerfilePath)
    return this.#hasher.tree(root, {
      follows: path => !isData(path),
      includes(path, isDirectory) {
        if (path === dockerfile || (!usesGit && GIT_DIRECTORY.test(path))) return false
        if (rules.excludes(path)) return isDirectory && rules.mayIncludeBelow(path) && !isData(path)
        if (isData(path) || (INCIDENTAL.test(path) && !isDirectory && !isNamed(path))) return false
        const isUsed = checkout && (sources.length === 0 || isNamed(path))
        if (isUsed && checkout.contains(join(root, path))) checkout.require(join(root, path))
        return true
      },
    })
  }
}

/** Reads the Dockerfile of a local context, and the ignore file that applies to it. */
export function readRecipe(build: ComposeBuild, checkout?: CheckoutFiles): BuildRecipe {
  const { context } = build
  const given = valuesOf(build, '--file')
  const paths = given.length > 0 ? given : [`${context}/Dockerfile`, `${context}/dockerfile`]
  const path = build.dockerfile === undefined ? paths.find(each => existsSync(each)) : undefined
  const own = path !== undefined && existsSync(`${path}.dockerignore`)
  return {
    path,
    dockerfile: build.dockerfile ?? (path === undefined ? '' : readText(path, checkout)),
    dockerignore: readText(own ? `${path}.dockerignore` : `${context}/.dockerignore`, checkout),
  }
}

/** The Compose reader makes every local path absolute. */
export const isLocal = (source: string): boolean => source.startsWith('/')

function readText(path: string, checkout: CheckoutFiles | undefined): string {
  if (!existsSync(path)) return ''
  checkout?.require(path)
  return decodeUtf8(readFileSync(path))
}

function settingsOf(build: ComposeBuild): Map<string, string> {
  const { flags } = build
  const others = flags.flatMap((word, index) => {
    const flag = flags[index - 1] ?? ''
    if (OMITTED_FLAGS.includes(word) || OMITTED_FLAGS.includes(flag)) return []
    // Only the IDs count, as in the builder's cache. The rest is a path on this machine.
    return flag === '--secret' ? word.split(',', 1) : flag === '--ssh' ? word.split('=', 1) : word
  })
  const settings = new Map([['the build section', JSON.stringify(others)]])
  for (const target of valuesOf(build, '--target')) settings.set('the build target', target)
  for (const [name, value] of pairsOf(build, '--build-arg'))
    settings.set(ARGUMENT_SETTING + name, value)
  return settings
}
