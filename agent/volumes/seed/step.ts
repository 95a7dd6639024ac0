// Runs one step of a seed operation on the volume's directories.
import assert from 'node:assert'
import { dirname } from 'node:path'
import { make } from '../../../proto/codec.ts'
import {
  type SeedAction,
  type SeedBatch,
  type SeedChunk,
  type SeedEntry,
  type SeedOrder,
  type SeedReport,
  v1,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { PinDirectory, PinnedFile } from '../../../runtime/pinned-file.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import {
  LISTED_FILES,
  SEED_LIMITS,
  SeedState,
  keyBytes,
  pathKey,
  validateSeedBatch,
  validateSeedChunk,
} from '../../../services/project/seed.ts'
import type { Commands } from '../../tools/commands.ts'
import { runTool } from '../../tools/run-tool.ts'
import {
  type LocalEngineVolume,
  type EngineVolumes,
  requireLocalVolume,
} from '../engine-volumes.ts'
import { type DataMarkDeps, requireData } from '../marks.ts'
import { VolumeTree, openChild } from '../volume-tree.ts'
import { findDatabases } from '../find-databases.ts'
import { type SeedTarget, applyBatch, diskError } from './apply.ts'
import { decide } from './decide.ts'
import { loadMovedFiles, oldFiles } from './moved-files.ts'
import { RECORD_DIRECTORY, STAGING_DIRECTORY, type SeedRecord } from './record.ts'
import { revertTo } from './revert.ts'
import {
  type SeedStateCache,
  type SeedStateView,
  beginFirstCopy,
  endFirstCopy,
  isKnownWritten,
} from './state.ts'
import { UndoLog } from './undo.ts'

const SYNC_MS = 3_600_000
const PAGE_ENTRIES = 5_000

export interface SeedDeps extends DataMarkDeps {
  readonly volumes: EngineVolumes
  readonly commands: Commands
  readonly pinDirectory: PinDirectory
}

export interface SeedStep {
  readonly volume: string
  readonly order: SeedOrder
  /** The seed record, cached so that each step does not have to read it again. */
  readonly record: SeedRecord
  readonly state: SeedStateCache
  readonly signal: AbortSignal
}

export function isSeedWrite({ kind }: SeedOrder): boolean {
  return kind === 'upload' || kind === 'apply' || kind === 'revert'
}

/** @throws StatusError */
export async function runSeedStep(deps: SeedDeps, step: SeedStep): Promise<Partial<SeedReport>> {
  const { order, record, state, signal } = step
  if (order.kind === 'plan') validateSeedBatch(order.plan)
  else if (order.kind === 'apply') validateSeedBatch(order.apply)
  else if (order.kind === 'upload') validateSeedChunk(order.upload)
  else if (order.kind !== 'list' && order.kind !== 'revert')
    throw new StatusError('Unimplemented', 'unknown seed step')
  await requireData(deps, step.volume, order.dataMark)
  const volume = await volumeOf(deps, step)
  const opened: { close(): Promise<void> }[] = []
  const held = <T extends { close(): Promise<void> } | undefined>(file: T): T => {
    if (file) opened.push(file)
    return file
  }
  try {
    const tree = volume && held(new VolumeTree(await deps.pinDirectory(volume.path)))
    const home = volume && held(await deps.pinDirectory(dirname(volume.path)))
    const own = home && isSeedWrite(order) ? { ...home.facts, mode: 0o700 } : undefined
    const recordDirectory = home && held(await openChild(home, RECORD_DIRECTORY, own))
    const staging = home && held(await openChild(home, STAGING_DIRECTORY, own))
    await record.load(recordDirectory)
    state.enter(order.kind)
    const isMounted = async (): Promise<boolean> =>
      (await deps.volumes.running(step.volume)).length > 0
    const mayRecord = isSeedWrite(order) || (order.kind === 'plan' && !!order.plan.recordsWrites)
    const isMarked = !!order.dataMark
    const moved = await loadMovedFiles(usesMovedFiles(order) ? recordDirectory : undefined)
    const view = { tree, record, moved, recordDirectory, signal, isMounted, isMarked, mayRecord }
    if (order.kind === 'list' && order.list.unchangedUntilMs) {
      const exact = moved.paths.size > 0
      const files =
        exact || !tree ? moved.paths : await oldFiles(tree.root, order.list.unchangedUntilMs)
      const databases = tree ? await findDatabases(tree.root) : []
      return { ...listPage(files, order.list.offset), exact, databases }
    }
    if (order.kind === 'list') {
      const page = {
        ...listPage(record.paths, order.list.offset),
        unfinished: staging !== undefined,
      }
      if (order.list.offset > 0) return page
      return { ...page, state: await stateOf(state, view), mounted: await isMounted() }
    }
    if (order.kind === 'plan') return await plan(state, view, order.plan)
    if (!volume || !tree || !home || !recordDirectory || !staging)
      throw new StatusError('Aborted', `volume ${step.volume} was removed during seeding`)
    const undo = new UndoLog(recordDirectory, order)
    const target = { ...view, tree, recordDirectory, staging, undo, ...toolsFor(deps, volume) }
    return await write(step, target, home)
  } catch (error) {
    throw diskError(error)
  } finally {
    await Promise.all(opened.map(file => file.close()))
  }
}

function usesMovedFiles({ list, plan, apply }: SeedOrder): boolean {
  const entries = (plan ?? apply)?.entries ?? []
  return !!list?.unchangedUntilMs || entries.some(({ unchangedUntilMs }) => unchangedUntilMs)
}

/** Returns the engine volume, and creates it first if the step brings files. */
async function volumeOf(
  { volumes }: SeedDeps,
  { volume: name, order }: SeedStep,
): Promise<LocalEngineVolume | undefined> {
  if (!(await volumes.inspect(name))) {
    if (!isSeedWrite(order)) return undefined
    if (order.kind === 'revert') throw new StatusError('NotFound', `volume ${name} not found`)
    await volumes.create({ name, labels: order.labels, options: {} })
  }
  const volume = await requireLocalVolume(volumes, name)
  // The managers authorized the request for the volume recorded in their store, so check that the
  // local volume with this name really is that volume.
  const [stack, expected] = [volume.labels[STACK_LABEL], order.labels[STACK_LABEL]]
  if (stack === undefined || expected === undefined || stack === expected) return volume
  const message = `volume ${name} on this node belongs to another stack`
  throw new StatusError('FailedPrecondition', message)
}

function toolsFor(
  { commands, volumes }: SeedDeps,
  { name, path }: LocalEngineVolume,
): Pick<SeedTarget, 'sync' | 'mountedKeys'> {
  const mountedKeys = async (): Promise<ReadonlySet<string>> =>
    new Set((await volumes.mountedSubpaths(name)).map(subpath => pathKey(Buffer.from(subpath))))
  let mounted: Promise<ReadonlySet<string>> | undefined
  return {
    async sync() {
      await runTool(commands, SYNC_MS, ['sync', '-f', path])
    },
    mountedKeys: () => (mounted ??= mountedKeys()),
  }
}

function listPage(
  paths: SeedRecord['paths'],
  offset: number,
): Pick<SeedReport, 'entries' | 'more'> {
  const entries: SeedEntry[] = []
  let [index, bytes] = [0, 0]
  for (const [key, { seeded, pending, isRemoved, tracked, mtimeUs = 0 }] of paths) {
    if (index++ < offset) continue
    if (entries.length === PAGE_ENTRIES || bytes > SEED_LIMITS.batchBytes)
      return { entries, more: true }
    const listed = {
      ...(seeded ?? pending),
      path: keyBytes(key),
      pending: !!(pending ?? isRemoved),
    }
    entries.push(
      make(v1.SeedEntry, { ...listed, mtimeUs, ...(tracked !== undefined && { tracked }) }),
    )
    bytes += key.length
  }
  return { entries, more: false }
}

async function stateOf(state: SeedStateCache, view: SeedStateView): Promise<SeedState> {
  if (await state.isFirstCopy(view)) return SeedState.FIRST_COPY
  return (await isKnownWritten(view)) ? SeedState.WRITTEN : SeedState.UNWRITTEN
}

async function plan(
  state: SeedStateCache,
  view: SeedStateView,
  batch: SeedBatch,
): Promise<Partial<SeedReport>> {
  const rule = await state.ruleFor(view, batch)
  const actions: SeedAction[] = []
  for (const entry of batch.entries) {
    view.signal.throwIfAborted()
    actions.push((await decide(view, rule, entry)).action)
  }
  return {
    actions: Uint8Array.from(actions),
    state: rule === 'written' ? SeedState.WRITTEN : await stateOf(state, view),
  }
}

async function upload(staging: PinnedFile, { hash, offset, data }: SeedChunk): Promise<number> {
  const size = (await staging.factsOf(hash))?.size ?? 0
  if (size !== offset || data.length === 0) return size
  try {
    await staging.append(hash, data)
  } catch (error) {
    // Remove the partial upload to free space in case the disk is full.
    await staging.unlink(hash)
    throw error
  }
  return size + data.length
}

async function write(
  { order, state }: SeedStep,
  target: SeedTarget & SeedStateView,
  home: PinnedFile,
): Promise<Partial<SeedReport>> {
  const { record, recordDirectory, staging } = target
  if (order.kind === 'revert') {
    const skipped = await revertTo(target, order.revert.toVersion)
    await finish(target, home)
    return { skipped: skipped.length, entries: skipped.slice(0, LISTED_FILES) }
  }
  if (record.paths.size === 0 && (await state.isFirstCopy(target)))
    await beginFirstCopy(recordDirectory)
  if (order.kind === 'upload') return { uploadedBytes: await upload(staging, order.upload) }
  assert(order.kind === 'apply')
  const { entries, last } = order.apply
  const actions =
    entries.length > 0
      ? await applyBatch(target, await state.ruleFor(target, order.apply), entries)
      : []
  if (last) await finish(target, home)
  else if (record.isBloated) await record.compact(recordDirectory, () => target.sync())
  return { actions: Uint8Array.from(actions) }
}

async function finish(target: SeedTarget, home: PinnedFile): Promise<void> {
  const { record, recordDirectory, staging, undo } = target
  await record.compact(recordDirectory, () => target.sync())
  await endFirstCopy(recordDirectory)
  await undo.prune()
  for await (const name of staging.names()) await staging.unlink(name)
  await home.removeDirectory(STAGING_DIRECTORY)
  await target.sync()
}
