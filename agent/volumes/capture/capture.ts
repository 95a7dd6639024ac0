// Reads the volumes of a backup set into unverified snapshots, with at most one pause. Where the
// volumes can be cloned, the pause lasts as long as that takes. Elsewhere, a first pass reads the
// data while the containers run, and the pause lasts until the changed files have been read again.
import type { VolumeReport } from '../../../proto/index.ts'
import { hasCode } from '../../../runtime/errors.ts'
import { pausesIfNeeded } from '../../../services/backup/mode.ts'
import { type QuiesceOptions, whileQuiesced } from '../quiesce.ts'
import { mayBeTorn, rereadMs } from '../torn-read.ts'
import { type VolumeClone, withClones } from './clone.ts'
import {
  type CaptureDeps,
  type FinalPass,
  forEach,
  type SourceRead,
  type CaptureSource,
} from './source.ts'

/**
 * Minimum timeout for the final backup pass. The timeout is this value or LAST_PASS_FACTOR times
 * the duration of the first pass, whichever is longer.
 */
const LAST_PASS_MS = 600_000
const LAST_PASS_FACTOR = 3
/** Limit for a pause that the user did not request. */
const AUTO_PAUSE_MS = 20_000
/** After such a pause has failed, the next one waits for this time and this many intervals. */
const PAUSE_RETRY_MS = 6 * 3_600_000
const PAUSE_RETRY_INTERVALS = 10
/** A file that was modified this recently would probably be modified during a first pass. */
const ACTIVE_MS = 60_000
/** Number of volumes that the final backup pass reads concurrently. */
const CONCURRENT_READS = 4

export type CaptureOptions = Pick<QuiesceOptions, 'signal' | 'onPhase' | 'barrier'>

export interface Capture {
  readonly reads: readonly SourceRead[]
  /** The backup includes all writes made before this monotonic time. */
  readonly atMs: number
  readonly pausedMs: number
  /** Set if the first pass is kept although a file was modified during it. */
  readonly fallback?: Pick<VolumeReport, 'torn' | 'nextPauseAtMs'>
}

interface LiveCapture extends Capture {
  readonly reads: readonly (SourceRead & { readonly firstPassMs: number })[]
}

export function captureVolumes(
  deps: CaptureDeps,
  sources: readonly CaptureSource[],
  options: CaptureOptions,
): Promise<Capture> {
  const mayPause = isRequested(sources) || sources.some(({ backup }) => pausesIfNeeded(backup))
  if (!mayPause) return capture(deps, sources, [], options)
  return withClones(deps, sources, options.signal, (clones, signal) =>
    capture(deps, sources, clones, { ...options, signal }),
  )
}

async function capture(
  deps: CaptureDeps,
  sources: readonly CaptureSource[],
  clones: readonly VolumeClone[],
  options: CaptureOptions,
): Promise<Capture> {
  const { clock } = deps
  const [startedAtMs, sinceMs] = [clock.now(), clock.monotonic()]
  const mayPause = sources.every(({ backup }) => startedAtMs >= (backup.nextPauseAtMs ?? 0))
  const isPauseExpected = async (): Promise<boolean> =>
    isRequested(sources) ||
    (mayPause && needsPause(await tornSources(deps, sources, startedAtMs - ACTIVE_MS)))
  const clonesFirst = clones.length > 0 && (await isPauseExpected())
  let passes = clonesFirst ? await clonePasses(clones, options.signal) : undefined
  let live: LiveCapture | undefined
  if (!passes) {
    live = await readLive(deps, sources, clones.length > 0)
    const inconsistent = { ...live, fallback: { torn: true } }
    if (!isRequested(sources)) {
      const torn = await tornSources(deps, sources, startedAtMs)
      if (torn.length === 0) return live
      if (!mayPause || !needsPause(torn)) return inconsistent
    }
    if (clones.length > 0 && !clonesFirst) passes = await clonePasses(clones, options.signal)
    if (!passes && !isRequested(sources) && !(await isRereadShort(deps, live))) return inconsistent
    passes ??= await forEach(live.reads, stagedPass)
  }
  const limitMs = isRequested(sources)
    ? Math.max(LAST_PASS_MS, Math.ceil(clock.monotonic() - sinceMs) * LAST_PASS_FACTOR)
    : AUTO_PAUSE_MS
  const final = await runFinalPasses(deps, sources, passes, { ...options, limitMs })
  if ('reads' in final) return final
  if (!live) {
    for (const clone of clones) await clone.remove()
    live = await readLive(deps, sources, true)
  }
  const everyMs = sources[0]?.backup.everyMs ?? 0
  const nextPauseAtMs = clock.now() + Math.max(PAUSE_RETRY_MS, PAUSE_RETRY_INTERVALS * everyMs)
  return { ...live, ...final, fallback: { torn: true, nextPauseAtMs } }
}

/** @param hasClones whether the previous or the next backup may read a clone */
async function readLive(
  { clock }: CaptureDeps,
  sources: readonly CaptureSource[],
  hasClones: boolean,
): Promise<LiveCapture> {
  const atMs = clock.monotonic()
  const reads = await forEach(sources, async source => {
    const { data, restic, cache, options } = source
    await data.refresh?.()
    const sinceMs = clock.monotonic()
    const inventory =
      hasClones && cache ? await restic.inventory(cache, data.path, options) : undefined
    await inventory?.take({})
    const reading = await restic.read(data.path, { ...options, inventory })
    return { ...source, reading, firstPassMs: clock.monotonic() - sinceMs }
  })
  return { reads, atMs, pausedMs: 0 }
}

/** @returns undefined unless all volumes could be cloned */
async function clonePasses(
  clones: readonly VolumeClone[],
  signal: AbortSignal,
): Promise<readonly FinalPass[] | undefined> {
  const passes = await forEach(clones, clone => clone.prepare(signal))
  if (passes.every(pass => pass !== undefined)) return passes
  for (const clone of clones) await clone.remove()
  return undefined
}

/** Reads the changes since the first pass, and uploads them after the containers have resumed. */
async function stagedPass(read: SourceRead): Promise<FinalPass> {
  const { volume, data, restic, options } = read
  await restic.stage()
  const run: FinalPass['run'] = async signal => {
    await data.refresh?.()
    const staged = await restic.read(data.path, { ...options, after: read.reading, signal })
    return async () => ({ ...read, reading: await restic.upload(staged) })
  }
  return { volume, run }
}

/** @returns only the pause's duration if the pause failed and the user had not requested it */
async function runFinalPasses(
  deps: CaptureDeps,
  sources: readonly CaptureSource[],
  passes: readonly FinalPass[],
  options: CaptureOptions & { readonly limitMs: number },
): Promise<Capture | Pick<Capture, 'pausedMs'>> {
  const { clock } = deps
  const stop = sources.flatMap(({ volume, backup }) => (backup.stop ? volume : []))
  const pause = sources.flatMap(({ volume, backup }) =>
    (backup.pause && !backup.stop) || pausesIfNeeded(backup) ? volume : [],
  )
  const ended = new AbortController()
  const signal = AbortSignal.any([options.signal, ended.signal])
  const run = async (pass: FinalPass) => ({ volume: pass.volume, finish: await pass.run(signal) })
  const sinceMs = clock.monotonic()
  let running: Promise<unknown> = Promise.resolve()
  const quiesced = await whileQuiesced(deps, { ...options, pause, stop }, async () => {
    const atMs = clock.monotonic()
    const captured = forEach(passes, run, CONCURRENT_READS)
    running = captured
    return { atMs, captured: await captured }
  }).catch((error: unknown) => ({ error, pausedMs: Math.ceil(clock.monotonic() - sinceMs) }))
  // A cancelled pass must release its repository or clone before anything else uses it.
  ended.abort()
  await Promise.allSettled([running])
  const { pausedMs } = quiesced
  if ('result' in quiesced) {
    const { atMs, captured } = quiesced.result
    return { atMs, pausedMs, reads: await forEach(captured, ({ finish }) => finish()) }
  }
  // An internal error includes a container that is still paused.
  if (isRequested(sources) || options.signal.aborted || hasCode(quiesced.error, 'Internal'))
    throw quiesced.error
  return { pausedMs }
}

function isRequested(sources: readonly CaptureSource[]): boolean {
  return sources.some(({ backup }) => backup.pause || backup.stop)
}

function needsPause(torn: readonly CaptureSource[]): boolean {
  return torn.some(({ backup }) => pausesIfNeeded(backup))
}

/** Returns the volumes that have no dump, and whose files have been modified since that time. */
async function tornSources(
  deps: CaptureDeps,
  sources: readonly CaptureSource[],
  sinceMs: number,
): Promise<readonly CaptureSource[]> {
  const torn = await forEach(
    sources,
    async ({ backup, data }) => backup.before === '' && mayBeTorn(deps, data, sinceMs),
  )
  return sources.filter((_, at) => torn[at])
}

async function isRereadShort(deps: CaptureDeps, { reads }: LiveCapture): Promise<boolean> {
  const times = await forEach(reads, read =>
    rereadMs(deps, read.data, read.reading, read.firstPassMs),
  )
  return times.every(ms => ms <= AUTO_PAUSE_MS)
}
