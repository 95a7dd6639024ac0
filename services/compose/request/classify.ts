// Decides whether each relative path is project files or data. The managers can overrule this in
// one way only: a path that is already stored as data stays data.
// @see docs/workloads/host-paths.md
import type { Service } from '../../../proto/index.ts'
import { type StatusError, objectError } from '../../../runtime/errors.ts'
import { isSystemPath, pathsOverlap } from '../../data/host-path.ts'
import { type FileTree, bundleTree, NO_FILES } from '../objects/file-tree.ts'
import type { ComposeOptions, Stack } from '../stack.ts'
import { InlineCopies, type MountCopies } from './inline-copies.ts'
import { filesAt, hasDeployedContent, hasOnlyPlaceholders, keptCopies } from './kept-files.ts'
import { bindsOf, type PathMounts, pathMountsOf, type ServiceBind } from './path-mounts.ts'

/** The encoding of project files does not affect how they are deployed or rolled back. */
type PathClass =
  | { readonly kind: 'files'; readonly encoding: 'inline' }
  | { readonly kind: 'files'; readonly encoding: 'bundle'; readonly tree: FileTree }
  /** The client does not have the files, so the deployed ones are kept. */
  | { readonly kind: 'files'; readonly encoding: 'kept'; readonly copies: MountCopies }
  /** `reason` is set if the compose file does not show why the path is data. */
  | {
      readonly kind: 'data'
      readonly encoding?: never
      readonly reason?: string
      readonly isEmpty?: true
    }

export type ClassifiedPath = PathMounts & PathClass

export interface PathClassification {
  readonly paths: ReadonlyMap<string, ClassifiedPath>
  readonly inline: InlineCopies | undefined
}

export interface ClassifyContext {
  /** Access to the client's files. Undefined if the client has none. */
  readonly files: ComposeOptions | undefined
  readonly canBundle: boolean
  readonly deployed: readonly Service[]
}

/** @throws StatusError FailedPrecondition if a path cannot have its declared kind */
export function classifyPaths(stack: Stack, context: ClassifyContext): PathClassification {
  const { files, deployed } = context
  const [all, binds] = [pathMountsOf(stack), bindsOf(stack)]
  const decided = all.map(path => byUse(path, all, binds, context) ?? byAbsence(path, context))
  // Inline files share the stack's size limit, so they are chosen together.
  const open = all.filter((_, index) => !decided[index])
  const inline = files && new InlineCopies(stack, open, files, deployed)
  const paths = all.map((path, index): [string, ClassifiedPath] => [
    path.name,
    { ...path, ...(decided[index] ?? byContent(path, inline, context)) },
  ])
  return { paths: new Map(paths), inline }
}

/** A path is data if it overlaps one that is written or declared as data. */
function byUse(
  path: PathMounts,
  all: readonly PathMounts[],
  binds: readonly ServiceBind[],
  context: ClassifyContext,
): PathClass | undefined {
  const writer = sharedWriter(path.source, () => isSingleFile(path, context), binds)
  if (writer) return asData(path, `${writer.service} can write to it at ${writer.mount.target}`)
  const isDeclared = all.some(
    ({ declared, source }) => declared === 'data' && pathsOverlap(source, path.source),
  )
  return isDeclared && path.declared !== 'files' ? { kind: 'data' } : undefined
}

/** A path that the client lacks is data, unless it is deployed as project files. */
function byAbsence(path: PathMounts, { files, deployed }: ClassifyContext): PathClass | undefined {
  const found = files?.findPath?.(path.source)
  const reason = files ? 'it does not exist' : 'the console cannot upload files'
  if (!found) return asKept(path, deployed) ?? asData(path, reason)
  if (!hasOnlyPlaceholders(found)) return undefined
  if (hasDeployedContent(path, deployed)) return asKept(path, deployed)
  // Private copies would lose what a global service writes.
  const isNewData = path.isWritable && !path.declared && !keptCopies(path, deployed)
  return isNewData ? { kind: 'data', isEmpty: true } : undefined
}

/** Any other path is project files, unless it is empty or exceeds their limits. */
function byContent(
  path: PathMounts,
  inline: InlineCopies | undefined,
  { files, canBundle, deployed }: ClassifyContext,
): PathClass {
  if (inline?.has(path.name)) return { kind: 'files', encoding: 'inline' }
  if (!files || !canBundle) return { kind: 'data' }
  const tree = bundleTree(path.source, files)
  if (!('obstacle' in tree)) return { kind: 'files', encoding: 'bundle', tree }
  // Docker Compose creates an empty directory in the place of a missing path.
  const kept = tree === NO_FILES ? asKept(path, deployed) : undefined
  return kept ?? { ...asData(path, tree.obstacle), reason: tree.obstacle }
}

function asKept(path: PathMounts, deployed: readonly Service[]): PathClass | undefined {
  const copies = keptCopies(path, deployed)
  return copies && { kind: 'files', encoding: 'kept', copies }
}

function asData(path: PathMounts, reason: string): { readonly kind: 'data' } {
  if (path.declared === 'files') throw notProjectFiles(path, reason)
  return { kind: 'data' }
}

export function notProjectFiles({ name, binds }: PathMounts, reason: string): StatusError {
  return objectError(
    'FailedPrecondition',
    `service ${binds[0]?.service}`,
    `${name} cannot have "kind: files" in x-skein.paths, because ${reason}`,
  )
}

/**
 * Returns a mount whose writes a copy would lose. The tasks of a global service cannot share a path
 * in any case, so they get private copies unless another mount shares the directory.
 */
function sharedWriter(
  source: string,
  isFile: () => boolean,
  binds: readonly ServiceBind[],
): ServiceBind | undefined {
  const related = binds.filter(({ mount }) => {
    const other = mount.source ?? ''
    return other === source || (!isSystemPath(other) && pathsOverlap(other, source))
  })
  const writers = related.filter(({ mount }) => mount.readOnly !== true)
  if (writers.length === 0) return undefined
  const isPrivate =
    related.every(({ mount }) => mount.source === source) &&
    writers.every(({ spec }) => Boolean(spec.global ?? spec.globalJob)) &&
    (related.length === 1 || isFile())
  return isPrivate ? undefined : writers[0]
}

function isSingleFile(
  { source, binds }: PathMounts,
  { files, deployed }: ClassifyContext,
): boolean {
  const found = files?.findPath?.(source)
  if (found) return found.kind === 'file'
  // Several tasks were given copies of a writable path only if it was a file.
  return binds.filter(bind => filesAt(bind, deployed)).length > 1
}
