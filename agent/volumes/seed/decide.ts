// Performs a three-way comparison of the client's version, the seed record and the volume's
// contents. This module never modifies the volume.
import { SeedAction, type SeedEntry } from '../../../proto/index.ts'
import type { FileAttributes, FileFacts } from '../../../runtime/pinned-file.ts'
import {
  SeedKind,
  pathKey,
  withExecutableBit,
  withoutSetId,
} from '../../../services/project/seed.ts'
import {
  KINDS,
  type SeedLookup,
  type SeedView,
  childKey,
  closestDirectory,
  lookUpPath,
  namesIn,
} from './lookup.ts'
import { isAsListed } from './moved-files.ts'
import { type RecordedPath, type SeededVersion, versionOf } from './record.ts'

const { SEED_NONE, SEED_COPY, SEED_REMOVE, SEED_KEEP } = SeedAction
const SET_ID = 0o6000

/** What a batch may change. It follows from the client's SeedMode and the volume's state. */
export type SeedRule = 'first-copy' | 'tracked' | 'sync' | 'force' | 'unwritten' | 'written'

export interface SeedDecision {
  readonly key: string
  readonly entry: SeedEntry
  readonly action: SeedAction
  /** The file found at this path in the volume. */
  readonly found?: FileFacts | undefined
  /** The previously seeded version that the existing file (`found`) matches. */
  readonly base?: SeededVersion | undefined
  /** The mode and owner that the path gets. If omitted, an existing file is left as it is. */
  readonly attributes?: FileAttributes | undefined
  /** The path's entry in the seed record afterwards. If omitted, the entry is unchanged. */
  readonly next?: RecordedPath | undefined
  /** Whether the change may be undone only while no container is running. */
  readonly needsStop?: boolean
}

type Verdict = Omit<SeedDecision, 'key' | 'entry' | 'found'>

interface Comparison {
  readonly view: SeedView
  readonly rule: SeedRule
  readonly key: string
  readonly entry: SeedEntry
  readonly recorded: RecordedPath
  readonly file: SeedLookup
  readonly base: SeededVersion | undefined
  /** For a change from the directory that a move left behind, the file that the move brought. */
  readonly moved: RecordedPath | undefined
}

const SKIPPED: Verdict = { action: SEED_KEEP }

const isSync = (rule: SeedRule): boolean => rule === 'sync' || rule === 'force'

export async function decide(
  view: SeedView,
  rule: SeedRule,
  entry: SeedEntry,
): Promise<SeedDecision> {
  const key = pathKey(entry.path)
  if (key === '') {
    const root = { key, entry, action: SEED_NONE, found: view.tree?.root.facts }
    return rule === 'first-copy' ? { ...root, attributes: entry, next: written(entry) } : root
  }
  const recorded = view.record.paths.get(key) ?? {}
  const { seeded, pending, isMixed } = recorded
  const file = await lookUpPath(view, key)
  const mixed = isMixed && file.facts?.kind === 'file' ? (seeded ?? pending) : undefined
  const base = (await file.firstMatch([seeded, pending])) ?? mixed
  const moved = entry.unchangedUntilMs && !seeded ? view.moved.paths.get(key) : undefined
  const comparison = { view, rule, key, entry, recorded, file, base, moved }
  const verdict = await (entry.kind === SeedKind.REMOVED ? removal : update)(comparison)
  return { key, entry, found: file.facts, base, ...verdict }
}

async function removal(comparison: Comparison): Promise<Verdict> {
  const { rule, entry, recorded, file, base } = comparison
  if (entry.unchangedUntilMs && !recorded.seeded) return movedRemoval(comparison)
  if (!mayRemove(rule, recorded)) return SKIPPED
  if (!file.facts) return { action: SEED_NONE, next: {} }
  const isForced = rule === 'force' && KINDS[file.facts.kind] === recorded.seeded?.kind
  if (file.facts.kind === 'other' || (!base && !isForced)) return SKIPPED
  return { action: (await hasOnlyRemovable(comparison)) ? SEED_REMOVE : SEED_NONE, next: {} }
}

function movedRemoval({ rule, file: { facts }, moved = {} }: Comparison): Verdict {
  if (!facts || facts.kind === 'directory') return { action: SEED_NONE }
  if (rule === 'force' || isAsListed(moved, facts)) return { action: SEED_REMOVE, next: {} }
  // A container has created the file again, which conflicts with nothing.
  return moved.isRemoved ? { action: SEED_NONE } : SKIPPED
}

async function update(comparison: Comparison): Promise<Verdict> {
  const { rule, entry, recorded, file } = comparison
  const { seeded, pending, isMixed } = recorded
  const attributes = await attributesFor(comparison)
  const hasMode = entry.kind !== SeedKind.FILE || attributes.mode === file.facts?.mode
  if (hasMode && (await file.firstMatch([entry]))) return alreadyPresent(comparison)
  const isSeeded = !pending && seeded?.kind === entry.kind && seeded.hash === entry.hash
  if (isSeeded && !comparison.base && !isSync(rule)) return { action: SEED_NONE }
  // A half-written file is repaired even if containers have written to other files since.
  if ((rule === 'written' && !isMixed) || (rule === 'tracked' && !entry.tracked)) return SKIPPED
  const isAllowed = await (file.facts ? mayReplace(comparison, file.facts) : mayAdd(comparison))
  return isAllowed ? { action: SEED_COPY, attributes, next: written(entry) } : SKIPPED
}

/** A file that merely equals the client's may be a container's, so it never becomes removable. */
function alreadyPresent({ rule, entry, recorded, base }: Comparison): Verdict {
  if (rule === 'first-copy') return { action: SEED_NONE, attributes: entry, next: written(entry) }
  // A directory that was moved into a volume has no record. Git would call this file unmodified.
  const isClean = entry.committed && !recorded.seeded
  if (!base && !isClean && rule !== 'force') return { action: SEED_NONE }
  const { tracked, mtimeUs } = base ? recorded : {}
  return { action: SEED_NONE, next: { seeded: versionOf(entry), tracked, mtimeUs } }
}

async function mayAdd({ view, rule, recorded, file, moved }: Comparison): Promise<boolean> {
  if (rule === 'force') return true
  if (moved && !moved.isRemoved) return false
  // A container deleted the file, unless a removal or a change of type was interrupted.
  const { seeded, pending } = recorded
  if (seeded && (pending ?? seeded).kind === seeded.kind) return false
  if (file.blocker === undefined) return true
  // An earlier entry may replace the file that is in the way with a directory.
  const other = view.record.paths.get(file.blocker) ?? {}
  const blocker = await lookUpPath(view, file.blocker)
  return mayRemove(rule, other) && !!(await blocker.firstMatch([other.seeded, other.pending]))
}

async function mayReplace(comparison: Comparison, found: FileFacts): Promise<boolean> {
  const { rule, entry, recorded, base } = comparison
  if (found.kind === 'other') return false
  const isUnchanged = base !== undefined || isUnchangedSinceMove(comparison, found)
  if (!isUnchanged && rule !== 'force' && !(await isCommittedVersion(comparison))) return false
  if (KINDS[found.kind] === entry.kind) return true
  return (rule === 'force' || mayRemove(rule, recorded)) && hasOnlyRemovable(comparison)
}

function isUnchangedSinceMove(comparison: Comparison, found: FileFacts): boolean {
  const { view, entry, recorded, moved } = comparison
  if (!entry.unchangedUntilMs || recorded.seeded) return false
  if (view.moved.paths.size === 0) return found.modifiedUs <= entry.unchangedUntilMs * 1_000
  return moved !== undefined && isAsListed(moved, found)
}

/** A moved directory has no record, so Git's history shows which of its files are unmodified. */
async function isCommittedVersion({ entry, recorded, file }: Comparison): Promise<boolean> {
  return !recorded.seeded && file.isBlob(entry.blobIds)
}

function mayRemove(rule: SeedRule, { tracked }: RecordedPath): boolean {
  if (rule === 'tracked') return tracked === true
  return (isSync(rule) || rule === 'first-copy') && tracked !== undefined
}

/** Whether earlier entries may remove everything that is directly below the path. */
async function hasOnlyRemovable({ view, rule, key }: Comparison): Promise<boolean> {
  for await (const name of namesIn(view, key))
    if (!mayRemove(rule, view.record.paths.get(childKey(key, name)) ?? {})) return false
  return true
}

/** After the first copy, an existing file keeps its owner, and a new one gets its directory's. */
async function attributesFor(comparison: Comparison): Promise<FileAttributes> {
  const { view, rule, key, entry, recorded, file, moved } = comparison
  if (rule === 'first-copy') return entry
  const found = file.facts
  const { uid, gid } = found ?? (await closestDirectory(view, key)) ?? entry
  const wanted = (uid === entry.uid && gid === entry.gid ? entry : withoutSetId(entry)).mode
  if (!found || KINDS[found.kind] !== entry.kind) return { mode: wanted, uid, gid }
  const before = recorded.seeded?.mode ?? moved?.seeded?.mode ?? entry.mode
  if (isSync(rule) && before !== entry.mode) return { mode: wanted, uid, gid }
  const isToggled = withExecutableBit(before, wanted) !== before
  const mode = isToggled ? withExecutableBit(found.mode, wanted) : found.mode
  // New content must not inherit set-ID bits that the client is not permitted to set.
  return { mode: mode & (~SET_ID | entry.mode), uid, gid }
}

function written(entry: SeedEntry): RecordedPath {
  return { seeded: versionOf(entry), tracked: entry.tracked === true, mtimeUs: entry.mtimeUs }
}
