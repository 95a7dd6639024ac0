// Applies one batch of seed entries. New content is staged outside the volume, synced to disk
// together with a seed record entry that describes the pending change, and then renamed into place.
// After an interruption, each path therefore has either its old or its new version, and the record
// lists both. The same sync makes the old version durable in the undo log.
import { SeedAction, type SeedEntry } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { FileAttributes, PinnedFile } from '../../../runtime/pinned-file.ts'
import { SeedKind, keyText } from '../../../services/project/seed.ts'
import { allFinished } from '../suspension.ts'
import { type VolumeTree, openChild } from '../volume-tree.ts'
import { type SeedDecision, type SeedRule, decide } from './decide.ts'
import { type SeedView, closestDirectory, hashOf } from './lookup.ts'
import { type RecordUpdate, versionOf } from './record.ts'
import type { UndoLog } from './undo.ts'

const { SEED_NONE, SEED_COPY, SEED_REMOVE, SEED_KEEP } = SeedAction
/**
 * Each worker uses one slot in the thread pool, which is shared with the daemon's other disk
 * writes.
 */
const STAGING_WORKERS = 8

export interface SeedTarget extends SeedView {
  readonly tree: VolumeTree
  readonly recordDirectory: PinnedFile
  /** The directory for uploads and prepared files. It is on the same file system as the volume. */
  readonly staging: PinnedFile
  readonly undo: UndoLog
  /** Whether a running container mounts the volume. */
  isMounted(): Promise<boolean>
  /** Flushes the volume's file system. */
  sync(): Promise<void>
  /** Returns the paths that containers mount individually. These files must keep their inodes. */
  mountedKeys(): Promise<ReadonlySet<string>>
}

/** Prepares the new content of a file or link under `name` in the staging directory. */
type Stage<Decision> = (decision: Decision, name: string) => Promise<void>

/** @returns the action taken for each entry */
export async function applyBatch(
  target: SeedTarget,
  rule: SeedRule,
  entries: readonly SeedEntry[],
): Promise<SeedAction[]> {
  const decisions: SeedDecision[] = []
  // Untracked files that are synced while the containers are stopped may be a database's.
  const isOffline = rule === 'force' && !(await target.isMounted())
  for (const entry of entries) {
    target.signal.throwIfAborted()
    decisions.push({
      ...(await decide(target, rule, entry)),
      needsStop: isOffline && !entry.tracked,
    })
  }
  const actions = await applyDecisions(
    target,
    decisions,
    (decision, name) => stageUpload(target, decision, name),
    rule === 'first-copy',
  )
  // Otherwise, it would look as if a container had deleted these files.
  const removed = decisions.flatMap(({ key }, at): RecordUpdate[] => {
    const moved = actions[at] === SEED_REMOVE && target.moved.paths.get(key)
    return moved ? [[key, { ...moved, isRemoved: true }]] : []
  })
  await target.moved.append(target.recordDirectory, removed)
  return actions
}

/** @param isFirstCopy if true, added files are not logged, so that no rollback removes them */
export async function applyDecisions<Decision extends SeedDecision>(
  target: SeedTarget,
  decisions: readonly Decision[],
  stage: Stage<Decision>,
  isFirstCopy = false,
): Promise<SeedAction[]> {
  const { record, recordDirectory, signal } = target
  record.requireCapacity(decisions.flatMap(({ key, next }) => (next?.seeded ? key : [])))
  await stageAll(decisions, stage)
  const changes = decisions.filter(({ action }) => action === SEED_COPY || action === SEED_REMOVE)
  await target.undo.keep(target, isFirstCopy ? changes.filter(({ found }) => found) : changes)
  const earlier = new Map(changes.map(({ key }) => [key, record.paths.get(key) ?? {}]))
  const intents = changes.map(
    ({ key, entry, found, base, next }): RecordUpdate => [
      key,
      { ...(found ? earlier.get(key) : next), seeded: base, pending: versionOf(entry) },
    ],
  )
  await record.append(recordDirectory, intents)
  if (intents.length > 0) await target.sync()

  const actions: SeedAction[] = []
  const updates: RecordUpdate[] = []
  await target.tree.reset()
  for (const [index, decision] of decisions.entries()) {
    signal.throwIfAborted()
    const action = await withPathInError(decision, execute(target, decision, stagedName(index)))
    const next = action === SEED_KEEP ? earlier.get(decision.key) : decision.next
    if (next) updates.push([decision.key, next])
    actions.push(action)
  }
  // Sync the files before updating the seed record. If a recorded file were missing, it would look
  // as if a container had deleted it.
  if (updates.length > 0) await target.sync()
  await record.append(recordDirectory, updates)
  return actions
}

const stagedName = (index: number): string => `entry-${index}`

/**
 * If a staging worker fails, waits for all workers to stop before throwing, because the caller then
 * closes the directories.
 */
async function stageAll<Decision extends SeedDecision>(
  decisions: readonly Decision[],
  stage: Stage<Decision>,
): Promise<void> {
  const queue = decisions.entries()
  const work = async (): Promise<void> => {
    for (const [index, decision] of queue)
      if (decision.action === SEED_COPY && decision.entry.kind !== SeedKind.DIRECTORY)
        await withPathInError(decision, stage(decision, stagedName(index)))
  }
  await allFinished(Array.from({ length: STAGING_WORKERS }, work))
}

async function stageUpload(
  target: SeedTarget,
  decision: SeedDecision,
  name: string,
): Promise<void> {
  const { staging, signal } = target
  const { entry } = decision
  const attributes = timedAttributes(decision)
  const isInline = entry.data.length === entry.size
  const hash = isInline
    ? await hashOf([entry.data], signal)
    : await staging.withChild(entry.hash, file => hashOf(file.read(), signal))
  if (hash === undefined || (!isInline && entry.kind === SeedKind.SYMLINK))
    throw new StatusError('Aborted', 'file content was not received; deploy again')
  if (hash !== entry.hash) {
    await staging.unlink(entry.hash)
    throw new StatusError('Aborted', 'file changed while it was being copied; deploy again')
  }
  if (entry.kind === SeedKind.SYMLINK) {
    await staging.unlink(name)
    await staging.makeLink(name, entry.data)
    return staging.setLinkAttributes(name, attributes)
  }
  if (isInline) return staging.create(name, entry.data, attributes)
  await staging.rename(entry.hash, staging, name)
  await staging.withChild(name, file => file.setAttributes(attributes))
}

async function execute(
  target: SeedTarget,
  decision: SeedDecision,
  staged: string,
): Promise<SeedAction> {
  const { tree, staging } = target
  const { key, entry, action, found } = decision
  if (action === SEED_KEEP) return SEED_KEEP
  if (action === SEED_NONE) return updateAttributes(tree, decision).then(() => SEED_NONE)
  const isMounted = found !== undefined && (await target.mountedKeys()).has(key)
  const create = action === SEED_COPY ? await parentAttributes(target, key) : undefined
  const parent = await tree.parentOf(key, create)
  if (parent.kind !== 'found') return action === SEED_COPY ? SEED_KEEP : SEED_NONE
  const { directory, name } = parent

  if (found?.kind === 'directory') {
    if (isMounted || !(await directory.removeDirectory(name)))
      return action === SEED_COPY ? SEED_KEEP : SEED_NONE
  } else if (found) {
    if (isMounted && found.kind === 'file' && entry.kind === SeedKind.FILE)
      return (
        (await directory.withChild(name, to => overwrite(target, to, decision, staged))) ??
        SEED_KEEP
      )
    // Check the file again, because a container may have modified it since the action was chosen.
    if ((await directory.factsOf(name))?.version !== found.version) return SEED_KEEP
    if (entry.kind === SeedKind.FILE || entry.kind === SeedKind.SYMLINK)
      return staging.rename(staged, directory, name).then(() => SEED_COPY)
    await directory.unlink(name)
  }
  if (action === SEED_REMOVE) return SEED_REMOVE
  if (entry.kind !== SeedKind.DIRECTORY)
    return (await staging.renameNew(staged, directory, name)) ? SEED_COPY : SEED_KEEP
  const created = await openChild(directory, name, timedAttributes(decision))
  await created?.close()
  return created?.facts.kind === 'directory' ? SEED_COPY : SEED_KEEP
}

function timedAttributes({ entry, attributes = entry }: SeedDecision): Required<FileAttributes> {
  const { mode, uid, gid } = attributes
  return { mode, uid, gid, mtimeUs: entry.mtimeUs }
}

/** Returns the attributes for creating each missing directory above a path. */
async function parentAttributes(
  target: SeedTarget,
  key: string,
): Promise<(parent: string) => FileAttributes> {
  const { uid, gid } = (await closestDirectory(target, key)) ?? target.tree.root.facts
  return parent => {
    const { seeded } = target.record.paths.get(parent) ?? {}
    return { mode: seeded?.kind === SeedKind.DIRECTORY ? seeded.mode : 0o755, uid, gid }
  }
}

/**
 * Overwrites a file in place. This is the only non-atomic change, so the record flags the file
 * while it is being written.
 */
async function overwrite(
  target: SeedTarget,
  file: PinnedFile,
  decision: SeedDecision,
  staged: string,
): Promise<SeedAction> {
  const { record, recordDirectory, staging } = target
  const { key, found } = decision
  const mark = (isMixed: boolean): Promise<void> =>
    record.append(recordDirectory, [[key, { ...record.paths.get(key), isMixed }]])
  await mark(true)
  await target.sync()
  const isUnchanged = (await file.currentFacts()).version === found?.version
  if (isUnchanged) {
    try {
      await staging.withChild(staged, source => file.overwriteWith(source))
    } catch (error) {
      // A disk-full error means that the file has not been modified.
      if (diskError(error).code === 'ResourceExhausted') await mark(false)
      throw error
    }
    await file.setAttributes(timedAttributes(decision))
    await target.sync()
  }
  await mark(false)
  return isUnchanged ? SEED_COPY : SEED_KEEP
}

async function updateAttributes(tree: VolumeTree, decision: SeedDecision): Promise<void> {
  const { key, entry, found } = decision
  if (!decision.attributes) return
  const update = async (file: PinnedFile): Promise<void> => {
    if (file.facts.kind !== found?.kind) return
    await file.setAttributes(timedAttributes(decision))
  }
  if (key === '') return update(tree.root)
  const parent = await tree.parentOf(key)
  if (parent.kind !== 'found') return
  if (entry.kind === SeedKind.SYMLINK)
    await parent.directory.setLinkAttributes(parent.name, timedAttributes(decision))
  else await parent.directory.withChild(parent.name, update)
}

/** Adds the file path to an error, because Node's error messages contain only a file descriptor. */
async function withPathInError<T>({ key }: SeedDecision, work: Promise<T>): Promise<T> {
  try {
    return await work
  } catch (cause) {
    throw diskError(cause, `${keyText(key)}: `)
  }
}

export function diskError(cause: unknown, prefix = ''): StatusError {
  if (cause instanceof StatusError) return cause.withMessage(prefix + cause.message)
  const { code = '', message } = cause as NodeJS.ErrnoException
  if (code === 'ENOSPC' || code === 'EDQUOT')
    return new StatusError('ResourceExhausted', `${prefix}the disk is full`, { cause })
  return new StatusError('Internal', prefix + message.replace(/ '\/proc\/.*/s, ''), { cause })
}
