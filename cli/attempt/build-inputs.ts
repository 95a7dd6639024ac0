// Computes a digest of everything in the repository that determines a build's image.
import { type Hash, createHash } from 'node:crypto'
import {
  createReadStream,
  existsSync,
  lstatSync,
  readFileSync,
  readdirSync,
  readlinkSync,
} from 'node:fs'
import { join } from 'node:path'
import type { ComposeBuild } from '../../services/compose/stack.ts'
import { pairsOf, valuesOf } from '../stack/build-order.ts'
import { contextSourcesOf } from '../stack/dockerfile.ts'
import { isRemoteSource } from './build-guard.ts'
import { type CheckoutFiles, statOf } from './checkout.ts'
import { ignoredBy, pathPattern } from './dockerignore.ts'

/**
 * These files count only if the Dockerfile names them. All others always count, because a base
 * image's ONBUILD instructions can copy files that the Dockerfile does not mention.
 */
const INCIDENTAL = /^(?:README|CHANGELOG|LICENSE)[^/]*$|^(?:docker-)?compose[^/]*\.ya?ml$/i

interface ContextRules {
  readonly isIgnored: (path: string) => boolean
  /** The paths that the Dockerfile copies or mounts. */
  readonly sources: readonly RegExp[]
}

/**
 * @param bases the digests of the stack's builds whose images this build uses
 * @returns undefined if an input is outside the repository, and may therefore have changed
 * @throws Failure if the build needs a file that the checkout does not have
 */
export async function inputsDigest(
  build: ComposeBuild,
  files: CheckoutFiles,
  bases: readonly (string | undefined)[],
): Promise<string | undefined> {
  const read = (...paths: readonly string[]): string => {
    const path = paths.find(each => existsSync(each))
    if (path === undefined) return ''
    files.require(path)
    return readFileSync(path, 'utf8')
  }
  const { context } = build
  const named = [...pairsOf(build, '--build-context').values()]
  const directories = named.filter(source => !isRemoteSource(source))
  const hash = createHash('sha256')
  for (const directory of directories) {
    const isIgnored = ignoredBy(read(`${directory}/.dockerignore`))
    await hashContext(hash, files, directory, { isIgnored, sources: [pathPattern('.')] })
  }
  if (isRemoteSource(context)) return undefined
  const given = valuesOf(build, '--file')
  const paths = given.length > 0 ? given : [`${context}/Dockerfile`, `${context}/dockerfile`]
  const dockerfile = build.dockerfile ?? read(...paths)
  const ownIgnores = build.dockerfile === undefined ? paths.map(path => `${path}.dockerignore`) : []
  const sources = contextSourcesOf(dockerfile)
  // A path below an unfetched submodule does not exist, so the walk would not find it.
  for (const path of sources.map(source => join(context, source)))
    if (files.contains(path)) files.require(path)
  await hashContext(hash, files, context, {
    isIgnored: ignoredBy(read(...ownIgnores, `${context}/.dockerignore`)),
    sources: sources.map(pathPattern),
  })
  const isFetched = named.some(each => isRemoteSource(each) && !each.startsWith('docker-image:'))
  if (isFetched || bases.includes(undefined)) return undefined
  return hash.update(JSON.stringify([dockerfile, build.flags, bases])).digest('hex')
}

async function hashContext(
  hash: Hash,
  files: CheckoutFiles,
  root: string,
  { isIgnored, sources }: ContextRules,
): Promise<void> {
  if (!existsSync(root)) return
  const pending = readdirSync(root).toSorted()
  for (let name = pending.pop(); name !== undefined; name = pending.pop()) {
    const path = join(root, name)
    const stat = lstatSync(path)
    // An exception can include a file below an excluded directory.
    if (stat.isDirectory())
      for (const child of readdirSync(path).toSorted()) pending.push(`${name}/${child}`)
    if (isIgnored(name)) continue
    const isNamed = sources.some(source => source.test(name))
    if (!isNamed && INCIDENTAL.test(name)) continue
    hash.update(JSON.stringify([name, stat.mode, stat.isSymbolicLink() ? readlinkSync(path) : '']))
    if (!files.contains(path)) continue
    if (isNamed || sources.length === 0) files.require(path)
    // COPY follows a symbolic link that it names, possibly to a file that was skipped above.
    const target = statOf(path)
    if (!target?.isFile()) continue
    hash.update(`${target.size}:`)
    for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer)
  }
}
