// Lists the files that a move brought from the user's directory. The list is the common base of a
// three-way comparison: it shows what the user has changed in the old directory since, and what
// containers have changed in the volume. It has no hashes, because the tasks are stopped while it
// is written, and is not part of the seed record, because containers may have written these files.
import { dirname } from 'node:path'
import type { FileFacts, PinDirectory, PinnedFile } from '../../../runtime/pinned-file.ts'
import { openChild } from '../volume-tree.ts'
import { KINDS, childKey } from './lookup.ts'
import { RECORD_DIRECTORY, type RecordUpdate, type RecordedPath, SeedRecord } from './record.ts'

const JOURNAL = 'moved'
/** Bounds the downtime. The files of a larger directory are compared by their times. */
const ENTRIES_MAX = 10_000

/** Returns an empty list if the volume has none. */
export async function loadMovedFiles(recordDirectory: PinnedFile | undefined): Promise<SeedRecord> {
  const moved = new SeedRecord(JOURNAL)
  await moved.load(recordDirectory)
  return moved
}

/**
 * Writes the list without syncing it to disk.
 * @returns false if the directory has too many files
 */
export async function listMovedFiles(
  pinDirectory: PinDirectory,
  dataPath: string,
): Promise<boolean> {
  const opened: PinnedFile[] = []
  try {
    const root = await pinDirectory(dataPath)
    opened.push(root)
    const entries = entryOf('', root.facts)
    if (!(await collect(root, '', entries))) return false
    const home = await pinDirectory(dirname(dataPath))
    opened.push(home)
    const directory = await openChild(home, RECORD_DIRECTORY, { ...home.facts, mode: 0o700 })
    if (!directory) return false
    opened.push(directory)
    await new SeedRecord(JOURNAL).append(directory, entries)
    return true
  } finally {
    await Promise.all(opened.map(file => file.close()))
  }
}

/** Estimates the list for a volume that has none. Returns nothing if there are too many files. */
export async function oldFiles(root: PinnedFile, untilMs: number): Promise<SeedRecord['paths']> {
  const entries: RecordUpdate[] = []
  if (!(await collect(root, '', entries))) return new Map()
  return new Map(entries.filter(([, { mtimeUs = 0 }]) => mtimeUs <= untilMs * 1_000))
}

async function collect(directory: PinnedFile, at: string, into: RecordUpdate[]): Promise<boolean> {
  for await (const name of directory.names()) {
    const [key, facts] = [childKey(at, name), await directory.factsOf(name)]
    if (!facts) continue
    if (into.push(...entryOf(key, facts)) > ENTRIES_MAX) return false
    if (facts.kind !== 'directory') continue
    const fits = await directory.withChild(name, async child =>
      child.facts.kind === 'directory' ? collect(child, key, into) : true,
    )
    if (fits === false) return false
  }
  return true
}

function entryOf(key: string, facts: FileFacts): RecordUpdate[] {
  const { mode, uid, gid, size, modifiedUs: mtimeUs } = facts
  const kind = KINDS[facts.kind]
  if (kind === undefined) return []
  return [[key, { seeded: { kind, mode, uid, gid, size, hash: '', stamp: '' }, mtimeUs }]]
}

/** Whether a file is as the move brought it. rsync and restic preserve modification times. */
export function isAsListed({ seeded, mtimeUs }: RecordedPath, facts: FileFacts): boolean {
  return (
    KINDS[facts.kind] === seeded?.kind &&
    facts.size === seeded?.size &&
    facts.modifiedUs === mtimeUs
  )
}
