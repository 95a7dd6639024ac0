// Pauses or stops containers for a backup, and always resumes them afterwards. Their IDs are stored
// on disk until they are running again, so that the agent can retry even after a restart.
import type { Clock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import { type EngineVolumes, statusOf } from './engine-volumes.ts'

/** Timeout for engine calls that do not wait for a container's process. */
export const ENGINE_MS = 60_000
/** Timeout for stopping a container, including its grace period. */
const STOP_MS = 3_600_000

export interface SuspensionDeps {
  readonly clock: Clock
  readonly fs: Fs
  readonly volumes: EngineVolumes
  /** Directory that stores the records of suspended containers. */
  readonly stateDir: string
  /**
   * The container IDs and suspension record keys that backups have reserved with claim(). The set
   * is shared across the agent.
   */
  readonly claimed: Set<string>
  /**
   * Starts a watchdog outside the daemon's process. If the daemon dies or hangs, the watchdog
   * resumes the containers, and then removes the file `record`.
   */
  readonly watchPause?: (
    containerIds: readonly string[],
    record: string,
    mode: SuspendMode,
  ) => PauseWatch
}

export interface PauseWatch {
  /** Rejects if the watchdog could not resume the containers, so that none may be suspended. */
  readonly ready: Promise<void>
  /** Whether the daemon has hung for so long that the watchdog may have ended the pause. */
  hasLapsed(): boolean
  end(): void
}

export type SuspendMode = 'paused' | 'stopped'

/**
 * Returns the path of a suspension record relative to the state directory. The path also serves as
 * the record's key for claim().
 */
export const recordKey = (mode: SuspendMode, volume: string): string => `${mode}/${volume}`

/**
 * Reserves all keys and returns a function that releases them. Returns undefined if any key is in
 * use.
 */
export function claim(
  { claimed }: SuspensionDeps,
  keys: readonly string[],
): (() => void) | undefined {
  if (keys.some(key => claimed.has(key))) return undefined
  for (const key of keys) claimed.add(key)
  return () => {
    for (const key of keys) claimed.delete(key)
  }
}

/**
 * Runs `work` while the containers are suspended. The caller must first use claim() to reserve the
 * containers and the file that records their suspension.
 * @param work receives a function that tells whether the watchdog may have resumed the containers
 */
export async function whileSuspended<T>(
  deps: SuspensionDeps,
  mode: SuspendMode,
  volume: string,
  containers: readonly { readonly id: string }[],
  work: (hasLapsed: () => boolean) => Promise<T>,
): Promise<T> {
  const { clock, fs, volumes, stateDir } = deps
  const own = containers.map(({ id }) => id)
  // Include containers that an earlier backup failed to resume.
  const ids = [...new Set([...(await recorded(deps, mode, volume)), ...own])]
  const record = `${stateDir}/${recordKey(mode, volume)}`
  await fs.write(record, ids.join('\n'))
  const watch = ids.length > 0 ? deps.watchPause?.(ids, record, mode) : undefined
  const hasLapsed = (): boolean => watch?.hasLapsed() ?? false
  let isWatched = false
  try {
    if (watch) await withTimeout(clock, ENGINE_MS, 'starting the pause watchdog', watch.ready)
    const suspend = (id: string): Promise<void> =>
      mode === 'paused'
        ? withTimeout(clock, ENGINE_MS, 'pausing a container', volumes.pause(id))
        : withTimeout(clock, STOP_MS, 'stopping a container', volumes.stop(id))
    if (mode === 'stopped') await fs.write(stoppingFile(deps, volume), '')
    await allFinished(own.map(suspend)).finally(
      () => mode === 'stopped' && fs.remove(stoppingFile(deps, volume)),
    )
    // If the daemon hung before this point, the watchdog may have acted before the pause began.
    isWatched = !hasLapsed()
    return await work(hasLapsed)
  } finally {
    // Once the watchdog has ended the pause and removed the record, any new pause is a user's.
    const left =
      isWatched && hasLapsed() ? await recorded(deps, mode, volume).catch(() => ids) : ids
    await resume(deps, mode, volume, left).finally(() => watch?.end())
  }
}

/**
 * Resumes containers that earlier backups left suspended. Skips containers that a running backup is
 * using.
 * @throws StatusError if a container could not be resumed; the caller should retry
 */
export async function resumeAll(deps: SuspensionDeps): Promise<void> {
  const resumeByMode = async (mode: SuspendMode): Promise<void> => {
    const names = await deps.fs.list(`${deps.stateDir}/${mode}`)
    await allFinished(names.map(volume => resumeUnclaimed(deps, mode, volume)))
  }
  await allFinished([resumeByMode('paused'), resumeByMode('stopped')])
}

async function resumeUnclaimed(
  deps: SuspensionDeps,
  mode: SuspendMode,
  volume: string,
): Promise<void> {
  const releaseRecord = claim(deps, [recordKey(mode, volume)])
  if (!releaseRecord) return
  try {
    const ids = await recorded(deps, mode, volume)
    const release = claim(deps, ids)
    if (!release) throw new StatusError('Unavailable', 'the containers are in use by a backup')
    try {
      if (mode === 'stopped') await finishStops(deps, volume, ids)
      await resume(deps, mode, volume, ids)
    } finally {
      release()
    }
  } finally {
    releaseRecord()
  }
}

/** The file exists while the engine may be stopping the record's containers. */
function stoppingFile({ stateDir }: SuspensionDeps, volume: string): string {
  return `${stateDir}/stopping/${volume}`
}

/**
 * Waits for the stops that an earlier agent requested. The engine completes them without their
 * client, and ignores a start until then.
 */
async function finishStops(
  deps: SuspensionDeps,
  volume: string,
  ids: readonly string[],
): Promise<void> {
  const { clock, fs, volumes } = deps
  const file = stoppingFile(deps, volume)
  if ((await fs.read(file)) === undefined) return
  // A container may be gone. If the engine is down, the start fails too, and is retried.
  await Promise.allSettled(
    ids.map(id => withTimeout(clock, STOP_MS, 'stopping a container', volumes.stop(id))),
  )
  await fs.remove(file)
}

/**
 * Tries to resume every suspended container. Containers that need a retry stay in the on-disk
 * record.
 */
async function resume(
  { clock, fs, volumes, stateDir }: SuspensionDeps,
  mode: SuspendMode,
  volume: string,
  ids: readonly string[],
): Promise<void> {
  const left: string[] = []
  const resumeOne = async (id: string): Promise<void> => {
    try {
      const call = mode === 'paused' ? volumes.resume(id) : volumes.start(id)
      await withTimeout(clock, ENGINE_MS, 'resuming a container', call)
    } catch (cause) {
      // If the engine refuses to start the container, do not retry. The user has to start it
      // manually.
      if (mode === 'paused' || statusOf(cause) === undefined) left.push(id)
      const message = `container ${id.slice(0, 12)} is still ${mode}: ${messageOf(cause)}`
      throw new StatusError('Internal', message, { cause })
    }
  }
  const file = `${stateDir}/${recordKey(mode, volume)}`
  try {
    await allFinished(ids.map(resumeOne))
  } finally {
    await (left.length > 0 ? fs.write(file, left.join('\n')) : fs.remove(file))
  }
}

async function recorded(
  { fs, stateDir }: SuspensionDeps,
  mode: SuspendMode,
  volume: string,
): Promise<readonly string[]> {
  const text = decodeUtf8(await fs.read(`${stateDir}/${recordKey(mode, volume)}`))
  return text.split('\n').filter(id => id !== '')
}

/** Like Promise.all(), but waits for all promises to settle before it rejects. */
export async function allFinished<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work)
  return Promise.all(work)
}
