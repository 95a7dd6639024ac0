// Applies the changes between two versions of project files to a copy that containers write to. As
// with `git pull`, nothing is applied if that would undo a container's change.
import { createHash } from 'node:crypto'
import { equal } from '../../runtime/equal.ts'
import type { FileFacts, PinnedFile } from '../../runtime/pinned-file.ts'
import type { FileOwner } from '../../runtime/private-files.ts'
import { parentKey } from '../../services/project/seed.ts'
import { openChild, type VolumeTree } from '../volumes/volume-tree.ts'

export interface CopyEntry extends FileOwner {
  /** The entry's kind, and a file's hash or a link's target. UNKNOWN if the file was not read. */
  readonly content: string
}

/** Entries by path, parents first. The root's path is '', and all others start with a slash. */
export type CopyIndex = ReadonlyMap<string, CopyEntry>

/** A file or directory in a tree. */
export interface CopyRoot {
  readonly tree: VolumeTree
  readonly name: string
}

const UNKNOWN = 'unknown'
const DIRECTORY = 'directory'

/** @param isRead selects the files and links whose content is recorded */
export async function indexCopy(
  root: CopyRoot,
  isRead: (path: string, facts: FileFacts) => boolean = () => true,
): Promise<CopyIndex> {
  const index = new Map<string, CopyEntry>()
  const visit = (parent: PinnedFile, name: string, path: string): Promise<void> =>
    parent.withChild(name, async file => {
      const { kind, uid, gid, mode } = file.facts
      const isKnown = kind === DIRECTORY || isRead(path, file.facts)
      const content = isKnown ? await contentOf(parent, name, file) : UNKNOWN
      index.set(path, { content, uid, gid, mode })
      if (kind === DIRECTORY)
        for await (const inner of file.names()) await visit(file, inner, `${path}/${inner}`)
    })
  await visit(root.tree.root, root.name, '')
  return index
}

async function contentOf(parent: PinnedFile, name: string, file: PinnedFile): Promise<string> {
  const { kind } = file.facts
  if (kind === 'symlink') return `link ${(await parent.readLink(name)).toString('latin1')}`
  if (kind !== 'file') return kind
  const hash = createHash('sha256')
  for await (const chunk of file.read()) hash.update(chunk)
  return hash.digest('base64')
}

/**
 * Moves the changed files from `fresh` to `kept`. It can be repeated after an interruption.
 * @returns the paths that containers have changed too, in which case nothing was applied
 */
export async function mergeCopy(
  fresh: CopyRoot,
  kept: CopyRoot,
  base: CopyIndex,
  next: CopyIndex,
): Promise<readonly string[]> {
  // If a file's base is unknown, any other content conflicts.
  const paths = [...new Set([...base.keys(), ...next.keys()])]
    .filter(path => next.has(path) || base.get(path)?.content !== UNKNOWN)
    .filter(path => !equal(base.get(path), next.get(path)))
    .toSorted()
  if (paths.length === 0) return []
  const changed = new Set(paths.filter(path => base.get(path)?.content !== next.get(path)?.content))
  const current = await indexCopy(kept, path => changed.has(path))
  const conflicts = findConflicts(changed, current, base, next)
  if (conflicts.length > 0) return conflicts
  const isDue = (path: string): boolean =>
    changed.has(path) && current.get(path)?.content !== next.get(path)?.content
  for (const path of paths.filter(isDue).toReversed()) await removeEntry(kept, path)
  await kept.tree.reset()
  for (const [path, entry] of next)
    if (isDue(path)) await addEntry(fresh, kept, path, next)
    else if (!equal(base.get(path), entry)) await setOwner(kept, path, entry)
  return []
}

function findConflicts(
  changed: ReadonlySet<string>,
  current: CopyIndex,
  base: CopyIndex,
  next: CopyIndex,
): readonly string[] {
  const parents = new Set<string>()
  for (let path of changed) while (path !== '') parents.add((path = parentKey(path)))
  const isReplaced = (path: string): boolean =>
    changed.has(path) && (next.get(path)?.content ?? DIRECTORY) !== DIRECTORY
  const isInReplaced = (path: string): boolean =>
    path !== '' && (isReplaced(parentKey(path)) || isInReplaced(parentKey(path)))
  const isConflict = ([path, { content }]: readonly [string, CopyEntry]): boolean =>
    changed.has(path)
      ? content !== base.get(path)?.content && content !== next.get(path)?.content
      : (parents.has(path) && content !== DIRECTORY) || isInReplaced(path)
  return [...current].filter(isConflict).map(([path]) => path)
}

/** A directory stays if it has a container's files. */
async function removeEntry({ tree, name }: CopyRoot, path: string): Promise<void> {
  const at = await tree.parentOf(name + path)
  if (at.kind === 'found' && !(await at.directory.unlink(at.name)))
    await at.directory.removeDirectory(at.name)
}

async function addEntry(
  fresh: CopyRoot,
  kept: CopyRoot,
  path: string,
  next: CopyIndex,
): Promise<void> {
  const ownerOf = (key: string): FileOwner =>
    next.get(key.slice(kept.name.length)) ?? kept.tree.root.facts
  const [entry, to] = [next.get(path), await kept.tree.parentOf(kept.name + path, ownerOf)]
  const from = await fresh.tree.parentOf(fresh.name + path)
  if (to.kind !== 'found' || from.kind !== 'found')
    throw new Error(`the directory of ${path} changed while the file was being updated`)
  if (entry?.content === DIRECTORY) await (await openChild(to.directory, to.name, entry))?.close()
  else await from.directory.rename(from.name, to.directory, to.name)
}

async function setOwner({ tree, name }: CopyRoot, path: string, owner: FileOwner): Promise<void> {
  const at = await tree.parentOf(name + path)
  if (at.kind !== 'found') return
  await at.directory.withChild(at.name, async file => {
    if (file.facts.kind === 'file' || file.facts.kind === DIRECTORY) await file.setAttributes(owner)
  })
}
