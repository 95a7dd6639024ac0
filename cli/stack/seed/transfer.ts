import { SeedAction, type SeedBatch, type SeedEntry, SeedMode } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import {
  SeedKind,
  SEED_LIMITS,
  SeedState,
  keyText,
  pathKey,
} from '../../../services/project/seed.ts'
import type { SeedChange, SeedChanges } from './changes.ts'
import type { SeedProgress } from './progress.ts'
import type { RemoteVolume } from './remote-volume.ts'
import type { SourceFiles } from './walk.ts'
import { SKIP_REASONS, type SeedPolicy, isSynced } from './policy.ts'

const { SEED_COPY, SEED_REMOVE, SEED_KEEP } = SeedAction
/**
 * Maximum size of a file sent inline in a batch. Larger files are uploaded in chunks before the
 * batch is sent.
 */
const INLINE_BYTES = SEED_LIMITS.batchBytes - SEED_LIMITS.pathBytes

/** The result of copying to one volume. The counts include only files and symbolic links. */
export interface SeedResult {
  readonly copied: number
  readonly copiedBytes: number
  readonly removed: number
  /** The paths that differ on the client but were left as they are, by reason. */
  readonly skipped: Readonly<Record<string, readonly string[]>>
  /** The skipped files that the user has changed or added, and expects to be deployed. */
  readonly skippedEdits: readonly string[]
  /** The mounts, as in Mount.bindVolume, whose services restart because their files change. */
  readonly changedMounts?: readonly string[]
}

export interface SeedTransfer {
  readonly files: SourceFiles
  readonly volume: RemoteVolume
  readonly progress: SeedProgress
}

export interface SeedPlan {
  readonly actions: ReadonlyMap<SeedChange, SeedAction | undefined>
  /** Whether the node has found that containers wrote to the volume. */
  readonly isWritten: boolean
}

/**
 * Returns the action that the node would take for each change.
 * @param volume undefined if the volume has no data yet
 */
export async function planChanges(
  volume: RemoteVolume | undefined,
  { changes }: SeedChanges,
  dryRun: boolean,
): Promise<SeedPlan> {
  const actions = new Map<SeedChange, SeedAction | undefined>()
  let isWritten = false
  for (const batch of batches(changes, () => false)) {
    const report = await volume?.plan({ ...requestFor(batch), recordsWrites: !dryRun })
    for (const [at, change] of batch.entries()) {
      const action = report ? report.actions[at] : SEED_COPY
      if (action !== SEED_KEEP || !change.isOptional) actions.set(change, action)
    }
    isWritten ||= report?.state === SeedState.WRITTEN
  }
  return { actions, isWritten }
}

export const isFileChange = (action: SeedAction | undefined): boolean =>
  action === SEED_COPY || action === SEED_REMOVE

export function changesFiles({ actions }: SeedPlan): boolean {
  return [...actions.values()].some(isFileChange)
}

export function changedFiles({ actions }: SeedPlan): readonly string[] {
  return [...actions].flatMap(([{ entry, isDirectory }, action]) =>
    isFileChange(action) && !isDirectory ? keyText(pathKey(entry.path)) : [],
  )
}

/** Returns the synced paths at which containers made changes that may not be overwritten. */
export function syncConflicts({ actions }: SeedPlan, policy: SeedPolicy): readonly string[] {
  return [...actions].flatMap(([{ entry, mode }, action]) => {
    const key = pathKey(entry.path)
    const isConflict = mode === SeedMode.SEED_SYNC && action === SEED_KEEP
    return isConflict && isSynced(policy, key) ? keyText(key) : []
  })
}

/** Returns the changes that affect the volume or its record of copied files. */
export function effectiveChanges({ actions }: SeedPlan): readonly SeedChange[] {
  return [...actions].flatMap(([change, action]) =>
    isFileChange(action) || (action !== SEED_KEEP && change.updatesRecord) ? change : [],
  )
}

/**
 * Sends the changes, including the file content that the plan requires.
 * @returns the actions that the node took, which may differ from the plan if containers are writing
 * to the volume
 */
export async function applyChanges(
  { files, volume, progress }: SeedTransfer,
  { directories }: SeedChanges,
  plan: SeedPlan,
): Promise<SeedPlan> {
  const changes = effectiveChanges(plan)
  const isCopied = (change: SeedChange): boolean => plan.actions.get(change) === SEED_COPY
  const totalBytes = changes.filter(isCopied).reduce((sum, { entry }) => sum + entry.size, 0)
  const actions = new Map(plan.actions)
  const sent = { entries: 0, bytes: 0 }
  const onSent = (bytes: number): void =>
    progress.copying(sent.entries, changes.length, (sent.bytes += bytes), totalBytes)
  for (const batch of batches(changes, isCopied)) {
    const entries: SeedEntry[] = []
    for (const change of batch) {
      const hasContent = isCopied(change) && change.entry.size > 0
      entries.push(
        hasContent ? await withContent(files, volume, change.entry, onSent) : change.entry,
      )
    }
    const taken = await volume.apply({ ...requestFor(batch), entries })
    batch.forEach((change, at) => actions.set(change, taken[at]))
    sent.entries += batch.length
    onSent(0)
  }
  const times = directories.map(each => ({ ...each, entry: { ...each.entry, setMtime: true } }))
  for (const batch of batches(times, () => false)) await volume.apply(requestFor(batch))
  await volume.apply({ entries: [], last: true })
  return { ...plan, actions }
}

export function resultOf(
  { withheld }: SeedChanges,
  { actions, isWritten }: SeedPlan,
  { git }: SeedPolicy,
): SeedResult {
  const having = (wanted: SeedAction): readonly SeedChange[] =>
    [...actions].flatMap(([change, action]) =>
      action === wanted && !change.isDirectory ? change : [],
    )
  const kept = having(SEED_KEEP).map(({ entry, mode }) => {
    const isFrozen = isWritten && mode === SeedMode.SEED_UNTIL_WRITTEN
    const reason =
      entry.blobIds.length > 0 && !entry.unchangedUntilMs
        ? SKIP_REASONS.unknown
        : SKIP_REASONS.changed
    return [pathKey(entry.path), isFrozen ? SKIP_REASONS.written : reason] as const
  })
  const skipped: Record<string, string[]> = {}
  for (const [key, reason] of [...kept, ...withheld].toSorted(([a], [b]) => (a < b ? -1 : 1)))
    (skipped[reason] ??= []).push(keyText(key))
  // A skipped removal is normal for a file that the user has handed over to the containers.
  const edits = having(SEED_KEEP)
    .filter(each => each.entry.kind !== SeedKind.REMOVED && !each.isOptional && mayDiffer(each))
    .map(({ entry }) => pathKey(entry.path))
  // If Git has failed, any of the withheld files may be tracked.
  const unlisted = git?.error === undefined ? [] : withheld.keys()
  const copied = having(SEED_COPY)
  return {
    copied: copied.length,
    copiedBytes: copied.reduce((sum, { entry }) => sum + entry.size, 0),
    removed: having(SEED_REMOVE).length,
    skipped,
    skippedEdits: [...edits, ...unlisted].toSorted().map(keyText),
  }
}

/** Without a record, every file is proposed, even if it has had only one version. */
export function mayDiffer({ entry, isDirectory }: SeedChange): boolean {
  return (
    !isDirectory && (!!entry.unchangedUntilMs || !(entry.committed && entry.blobIds.length === 1))
  )
}

function requestFor(batch: readonly SeedChange[]): SeedBatch {
  const mode = batch[0]?.mode ?? SeedMode.SEED_UNTIL_WRITTEN
  return { entries: batch.map(({ entry }) => entry), last: false, mode }
}

/**
 * Splits changes into batches of one mode. Each batch contains at most one uploaded file, because
 * uploads are named by hash and two files may have the same hash.
 */
function* batches(
  changes: readonly SeedChange[],
  isCopied: (change: SeedChange) => boolean,
): Generator<readonly SeedChange[]> {
  let batch: SeedChange[] = []
  let bytes = 0
  for (const change of changes) {
    const { path, blobIds, size } = change.entry
    const entryBytes = path.length + blobIds.join().length + (isCopied(change) ? size : 0)
    const isFull =
      batch.length === SEED_LIMITS.batchEntries || bytes + entryBytes > SEED_LIMITS.batchBytes
    if (batch[0] && (isFull || batch[0].mode !== change.mode)) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(change)
    bytes += entryBytes
  }
  if (batch.length > 0) yield batch
}

/** Embeds a small file's content in its entry, or uploads a large file separately. */
async function withContent(
  files: SourceFiles,
  volume: RemoteVolume,
  entry: SeedEntry,
  onSent: (bytes: number) => void,
): Promise<SeedEntry> {
  const { hash, size } = entry
  if (size <= INLINE_BYTES) {
    const chunks: Buffer[] = []
    for await (const chunk of files.read(entry, 0)) chunks.push(chunk)
    const data = Buffer.concat(chunks)
    if (data.length !== size) throw files.changed(pathKey(entry.path))
    onSent(size)
    return { ...entry, data }
  }
  // Resume an interrupted upload, if there is one.
  let offset = await volume.upload({ hash, offset: 0, data: new Uint8Array() })
  onSent(offset)
  for await (const data of files.read(entry, offset)) {
    const next = await volume.upload({ hash, offset, data })
    offset += data.length
    if (next < offset)
      throw new StatusError('Aborted', 'another deploy removed the upload; deploy again')
    onSent(data.length)
  }
  return entry
}
