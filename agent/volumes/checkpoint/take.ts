// Takes this node's part of a checkpoint: the step TAKE.
import pLimit from 'p-limit'
import {
  type CheckpointOrder,
  type CheckpointSource,
  type VolumeReport,
} from '../../../proto/index.ts'
import { abortable } from '../../../runtime/abort.ts'
import { type Clock, sleep } from '../../../runtime/clock.ts'
import { hasCode, messageOf, StatusError } from '../../../runtime/errors.ts'
import type { BackupDeps } from '../backup.ts'
import type { Barrier } from '../barrier.ts'
import { CATCH_UP_MS } from '../local-copy.ts'
import { type CopyPass, diskFullError } from '../local-copy/tools.ts'
import { requireCurrentData } from '../moved.ts'
import { type QuiesceOptions, whileQuiesced } from '../quiesce.ts'
import { allFinished } from '../suspension.ts'
import { COMPLETE, setMarker } from '../swap/files.ts'
import { openStaging } from '../swap/staging.ts'
import { removeCopies, requireCopyNames } from './copies.ts'
import { findData } from './data.ts'
import { SourceCopy } from './source-copy.ts'
import { diskOf, requireSpace, type SpaceDeps, whileSpaceLasts } from '../space.ts'

/** The time between further passes, while other nodes are still in their first. */
const WAITING_MS = 5_000
/** The pause may last this long, or as long as the first pass. */
const PAUSE_LIMIT_MS = 600_000
/** The number of sources that the last pass copies concurrently. */
const CONCURRENT_SOURCES = 4

export type CheckpointDeps = BackupDeps & SpaceDeps

export interface CheckpointContext {
  readonly signal: AbortSignal
  readonly barrier: Barrier | undefined
  readonly report: (report: Partial<VolumeReport>) => void
}

/**
 * @param deps in which each source's volume refers to its data (see withDirectories())
 * @throws StatusError ResourceExhausted if the copies do not fit, after removing them
 */
export async function takeCopies(
  deps: CheckpointDeps,
  order: CheckpointOrder,
  context: CheckpointContext,
): Promise<void> {
  requireCopyNames(order.sources)
  const bytes: Record<string, number> = {}
  try {
    const copies = await openCopies(deps, order.sources)
    const pausedMs = await copyAll(deps, order, copies, context)
    for (const each of copies) bytes[each.copy.name] = each.bytes
    context.report({ checkpoint: { bytes, pausedMs } })
  } catch (error) {
    const full = hasCode(error, 'ResourceExhausted') ? error : diskFullError(messageOf(error))
    // If this fails too, the leader has the copies removed later.
    if (full) await removeCopies(deps, order.sources).catch(() => undefined)
    throw full ?? error
  }
}

async function openCopies(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
): Promise<readonly SourceCopy[]> {
  const copies: SourceCopy[] = []
  for (const source of sources) {
    const { volume, directory, dataMark, copy: name } = source
    await requireCurrentData(deps, [volume], directory || volume, dataMark)
    const data = await findData(deps, source)
    if (!data) continue
    copies.push(new SourceCopy(deps, source, data, await openStaging(deps, name)))
  }
  return copies
}

/** @returns how long the containers were paused */
async function copyAll(
  deps: CheckpointDeps,
  { sources, yields }: CheckpointOrder,
  copies: readonly SourceCopy[],
  context: CheckpointContext,
): Promise<number> {
  const pause = sources.map(({ volume }) => volume)
  const { barrier } = context
  const disk = copies[0] && diskOf(copies[0].copy.path)
  const first = { isInUse: true, signal: context.signal }
  let neededBytes = 0
  for (const each of copies) neededBytes += await each.neededBytes(first)
  if (disk) await requireSpace(deps, disk, neededBytes)
  const progress = (): void =>
    context.report({ copiedBytes: copies.reduce((sum, each) => sum + each.copiedBytes, 0) })

  const pausedMs = await whileSpaceLasts(deps, disk, context.signal, progress, async signal => {
    for (const each of copies) await each.begin({ ...first, signal })
    const paused = await copyWithPause(deps, copies, { pause, yields, barrier, signal })
    for (const each of copies) await each.sync({ isInUse: false, signal })
    return paused
  })

  if (disk) await requireSpace(deps, disk, 0)
  for (const { copy } of copies) await setMarker(deps, copy, COMPLETE, true)
  return pausedMs
}

async function copyInUse(copies: readonly SourceCopy[], signal: AbortSignal): Promise<void> {
  const pass: CopyPass = { isInUse: true, signal }
  for (const each of copies) await each.update(pass)
  for (const each of copies) await each.saveProgress(pass)
}

function copyLastChanges(copies: readonly SourceCopy[], signal: AbortSignal): Promise<unknown> {
  const limit = pLimit(CONCURRENT_SOURCES)
  return allFinished(copies.map(each => limit(() => each.update({ isInUse: false, signal }))))
}

/** @returns how long the containers were paused */
async function copyWithPause(
  deps: CheckpointDeps,
  copies: readonly SourceCopy[],
  {
    pause,
    yields,
    barrier,
    signal,
  }: Pick<QuiesceOptions, 'pause' | 'yields' | 'barrier' | 'signal'>,
): Promise<number> {
  const sinceMs = deps.clock.monotonic()
  await copyInUse(copies, signal)
  const elapsedMs = deps.clock.monotonic() - sinceMs
  const catchUp = (): Promise<void> => copyInUse(copies, signal)
  if (elapsedMs > CATCH_UP_MS) await catchUp()
  const options = {
    pause,
    yields,
    stop: [],
    limitMs: Math.max(PAUSE_LIMIT_MS, elapsedMs),
    signal,
    barrier: barrier && catchingUp(deps.clock, barrier, signal, catchUp),
    onPhase: () => undefined,
  }
  const resumed = new AbortController()
  let copying: Promise<unknown> = Promise.resolve()
  try {
    const copy = (): Promise<unknown> =>
      (copying = copyLastChanges(copies, AbortSignal.any([signal, resumed.signal])))
    return (await whileQuiesced(deps, options, copy)).pausedMs
  } finally {
    // After a failure, the containers resume without waiting for the tools to exit.
    resumed.abort()
    await copying.catch(() => undefined)
  }
}

/** Repeats `catchUp` at the first barrier, where a node may wait long for one with more data. */
function catchingUp(
  clock: Clock,
  barrier: Barrier,
  signal: AbortSignal,
  catchUp: () => Promise<void>,
): Barrier {
  const opened = new AbortController()
  const cancelled = (): StatusError => new StatusError('Cancelled', 'the operation was cancelled')
  const waiting = AbortSignal.any([signal, opened.signal])
  return {
    async pass(limitMs) {
      // Unlike the barrier's own signal, this one also aborts if the disk runs out of space.
      const passing = abortable(barrier.pass(limitMs), signal, cancelled)
      const open = (): void => opened.abort()
      passing.then(open, open)
      while (!waiting.aborted)
        await sleep(clock, WAITING_MS, waiting).then(catchUp, () => undefined)
      return passing
    },
  }
}
