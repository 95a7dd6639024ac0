// Undoes the changes that were made after a version. A revert is applied and logged like any other
// change, so it can be repeated after an interruption, and undone by a later rollback.
import { make } from '../../../proto/codec.ts'
import { SeedAction, type SeedEntry, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import {
  SEED_LIMITS,
  SeedKind,
  describeFiles,
  keyBytes,
  keyText,
} from '../../../services/project/seed.ts'
import { type SeedTarget, applyDecisions } from './apply.ts'
import type { SeedDecision } from './decide.ts'
import { KINDS, hashOf, lookUpPath } from './lookup.ts'
import type { SeededVersion } from './record.ts'
import { type LoggedChange, writeCopy } from './undo.ts'

const { SEED_NONE, SEED_COPY, SEED_REMOVE, SEED_KEEP } = SeedAction

/** The earliest change of a path that is undone. */
interface Restoration extends LoggedChange {
  readonly key: string
  readonly version: number
  /** Everything that this and later changes put at the path. */
  readonly written: SeededVersion[]
  /** Whether this or a later change needs the containers to be stopped. */
  needsStop: boolean
}

/**
 * Files that may be a database's are restored together or not at all, and never while it runs.
 * @returns the paths that were not restored
 * @throws StatusError FailedPrecondition if containers must stop, after restoring the other files
 */
export async function revertTo(target: SeedTarget, version: number): Promise<readonly SeedEntry[]> {
  const all = await restorationsSince(target, version)
  const offline: SeedDecision[] = []
  for (const each of all.filter(({ needsStop }) => needsStop)) {
    target.signal.throwIfAborted()
    const decision = await decideRevert(target, each)
    if (decision.action !== SEED_NONE) offline.push(decision)
  }
  const hasConflict = offline.some(({ action }) => action === SEED_KEEP)
  if (offline.length === 0 || !(hasConflict || (await target.isMounted())))
    return restore(target, all)
  const skipped = await restore(
    target,
    all.filter(({ needsStop }) => !needsStop),
  )
  if (hasConflict) return [...skipped, ...offline.map(({ entry }) => entry)]
  const files = describeFiles(offline.map(({ key }) => keyText(key)))
  throw new StatusError(
    'FailedPrecondition',
    `running containers may be using ${files}; scale the services that mount the path to 0 first`,
  )
}

async function restore(
  target: SeedTarget,
  all: readonly Restoration[],
): Promise<readonly SeedEntry[]> {
  const skipped: SeedEntry[] = []
  for (let at = 0; at < all.length; at += SEED_LIMITS.batchEntries) {
    const decisions: (SeedDecision & Pick<Restoration, 'version'>)[] = []
    for (const each of all.slice(at, at + SEED_LIMITS.batchEntries)) {
      target.signal.throwIfAborted()
      decisions.push({ ...(await decideRevert(target, each)), version: each.version })
    }
    const actions = await applyDecisions(target, decisions, (decision, name) =>
      stageKept(target, decision, name),
    )
    skipped.push(
      ...decisions.flatMap(({ entry }, index) => (actions[index] === SEED_KEEP ? entry : [])),
    )
  }
  return skipped
}

/** Returns removals first (children before parents), then other paths (parents first). */
async function restorationsSince(
  { undo }: SeedTarget,
  since: number,
): Promise<readonly Restoration[]> {
  const byKey = new Map<string, Restoration>()
  await undo.readSince(since, (key, change, version) => {
    const earlier = byKey.get(key)
    const { before, after, recorded } = change
    const needsStop = change.needsStop || earlier?.needsStop === true
    const isFound = ({ kind, hash }: SeededVersion): boolean =>
      kind === before.kind && hash === before.hash
    // If a container changed the file between two deploys, the container's version is restored.
    if (earlier && (recorded.isMixed || [earlier.before, ...earlier.written].some(isFound))) {
      earlier.written.push(after)
      earlier.needsStop = needsStop
    } else if (key !== '') byKey.set(key, { ...change, key, version, needsStop, written: [after] })
  })
  const sorted = [...byKey.values()].toSorted((a, b) => (a.key < b.key ? -1 : 1))
  return [
    ...sorted.filter(({ before }) => isAbsent(before)).toReversed(),
    ...sorted.filter(({ before }) => !isAbsent(before)),
  ]
}

const isAbsent = ({ kind }: SeededVersion): boolean => kind === SeedKind.REMOVED

async function decideRevert(target: SeedTarget, restoration: Restoration): Promise<SeedDecision> {
  const { key, before, written, mtimeUs, recorded, needsStop } = restoration
  const entry = make(v1.SeedEntry, { ...before, mtimeUs, path: keyBytes(key) })
  const file = await lookUpPath(target, key)
  const found = file.facts
  const { seeded, pending, isMixed } = target.record.paths.get(key) ?? {}
  const decision = { key, entry, found, base: seeded, next: recorded, needsStop }
  // Without a pending change, only the latest version counts: a container may have undone it.
  const expected =
    pending || isMixed
      ? written
      : [...written.slice(-1), ...written.filter(({ hash }) => hash === seeded?.hash)]
  const isUnchanged = found
    ? (isMixed && found.kind === 'file') || (await file.firstMatch(expected)) !== undefined
    : expected.some(isAbsent) || pending !== undefined
  const hasContent = found ? (await file.firstMatch([before])) !== undefined : isAbsent(before)
  const needsMode = isUnchanged && found?.kind === 'file' && found.mode !== before.mode
  if (hasContent && !needsMode) return { ...decision, action: SEED_NONE }
  if (!isUnchanged) return { ...decision, action: SEED_KEEP }
  if (isAbsent(before)) return { ...decision, action: SEED_REMOVE }
  if (!(await isKept(target, restoration))) return { ...decision, action: SEED_KEEP }
  const { uid, gid } = found && KINDS[found.kind] === before.kind ? found : before
  const mode = uid === before.uid && gid === before.gid ? before.mode : before.mode & ~0o6000
  return { ...decision, action: SEED_COPY, attributes: { mode, uid, gid } }
}

/** Whether the undo log has an undamaged copy of the old content. */
async function isKept(
  { undo, signal }: SeedTarget,
  { before, version }: Restoration,
): Promise<boolean> {
  if (before.kind === SeedKind.DIRECTORY) return true
  return (
    (await undo.withFile(version, before.hash, file => hashOf(file.read(), signal))) === before.hash
  )
}

async function stageKept(
  { undo, staging, signal }: SeedTarget,
  { entry, attributes = entry, version }: SeedDecision & Pick<Restoration, 'version'>,
  name: string,
): Promise<void> {
  const timed = { ...attributes, mtimeUs: entry.mtimeUs }
  await staging.unlink(name)
  await undo.withFile(version, entry.hash, async kept => {
    if (entry.kind === SeedKind.FILE) {
      await writeCopy(kept.read(), staging, name, signal)
      return staging.withChild(name, file => file.setAttributes(timed))
    }
    // A link's target fits in one chunk.
    for await (const chunk of kept.read()) await staging.makeLink(name, chunk)
    return staging.setLinkAttributes(name, timed)
  })
}
