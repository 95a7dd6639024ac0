// Pauses or stops containers while a backup or checkpoint reads the final changes to their volumes.
import { BackupPhase } from '../../proto/index.ts'
import { abortable } from '../../runtime/abort.ts'
import { sleep } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Barrier } from './barrier.ts'
import type { VolumeUser } from './engine-volumes.ts'
import { claim, ENGINE_MS, recordKey, type SuspensionDeps, whileSuspended } from './suspension.ts'

/**
 * How long to wait for the managers to stop tasks, or for another backup to release a container.
 */
const WAIT_MS = 600_000
const POLL_MS = 200
/**
 * Maximum number of attempts to read a volume. The backup fails if every attempt is interrupted by
 * a container starting.
 */
const ATTEMPTS = 3
/** How long to wait for other nodes to reserve their containers, and then to pause them. */
const OTHERS_CLAIM_MS = 30_000
const OTHERS_PAUSE_MS = 10_000

export interface QuiesceOptions {
  /** Volumes whose containers must be paused. */
  readonly pause: readonly string[]
  /**
   * Volumes whose containers must be stopped. The managers stop service tasks, and this agent stops
   * all other containers.
   */
  readonly stop: readonly string[]
  /** Timeout for one read attempt. */
  readonly limitMs: number
  /** Aborting this signal resumes the containers without waiting for the read to finish. */
  readonly signal: AbortSignal
  /** Notifies the managers when service tasks must stop and when they may start again. */
  onPhase(phase: BackupPhase): void
  /** Set if other nodes must read their volumes as of the same instant. */
  readonly barrier?: Barrier | undefined
  /** Whether to spare readers, and to fail instead of waiting for another operation's pause. */
  readonly yields?: boolean | undefined
}

export interface QuiescedRead<T> {
  readonly result: T
  /** Total time that containers were paused or stopped, across all attempts. */
  readonly pausedMs: number
}

/** The result of reading a volume, or the reason why the data may be inconsistent. */
type Attempt<T> = { readonly result: T } | { readonly disturbance: string }

/**
 * Runs `read` while no container can write to the volumes. If a container starts or resumes during
 * the read, the read is retried.
 * @throws StatusError FailedPrecondition if every attempt was interrupted in this way;
 * DeadlineExceeded if a container does not stop or the read times out; Aborted if all nodes have to
 * begin again
 */
export async function whileQuiesced<T>(
  deps: SuspensionDeps,
  options: QuiesceOptions,
  read: () => Promise<T>,
): Promise<QuiescedRead<T>> {
  const { clock } = deps
  if (options.barrier) return whileAllQuiesced(deps, options, options.barrier, read)
  let pausedMs = 0
  for (let attempts = 1; ; attempts++) {
    const release = await claimUsers(deps, options)
    const sinceMs = clock.monotonic()
    const attempt = await whileStopped(deps, options, () =>
      whilePaused(deps, options, hasLapsed => watched(deps, options, hasLapsed, read)),
    ).finally(release)
    pausedMs += clock.monotonic() - sinceMs
    if ('result' in attempt) {
      if (options.stop.length > 0) options.onPhase(BackupPhase.BACKUP_READ)
      return { result: attempt.result, pausedMs: Math.ceil(pausedMs) }
    }
    if (attempts === ATTEMPTS)
      throw new StatusError(
        'FailedPrecondition',
        `could not take a consistent copy after ${ATTEMPTS} attempts: ${attempt.disturbance} while the data was being read`,
      )
  }
}

/**
 * No node pauses until all are ready to, and none resumes until all have paused. Their pauses
 * therefore share an instant, and each node reads its data as it was at that instant.
 */
async function whileAllQuiesced<T>(
  deps: SuspensionDeps,
  options: QuiesceOptions,
  barrier: Barrier,
  read: () => Promise<T>,
): Promise<QuiescedRead<T>> {
  const { clock } = deps
  await barrier.pass()
  const release = await claimUsers(deps, options)
  try {
    // Two operations may each hold containers that the other needs on another node.
    await barrier.pass(OTHERS_CLAIM_MS)
    const readInPause = async (): Promise<T> => {
      const pauseLimitMs = options.stop.length > 0 ? WAIT_MS : OTHERS_PAUSE_MS
      return (await Promise.all([read(), barrier.pass(pauseLimitMs)]))[0]
    }
    const sinceMs = clock.monotonic()
    const attempt = await whileStopped(deps, options, () =>
      whilePaused(deps, options, hasLapsed => watched(deps, options, hasLapsed, readInPause)),
    )
    if (!('result' in attempt))
      throw new StatusError('Aborted', `${attempt.disturbance} while the data was being read`)
    if (options.stop.length > 0) options.onPhase(BackupPhase.BACKUP_READ)
    return { result: attempt.result, pausedMs: Math.ceil(clock.monotonic() - sinceMs) }
  } finally {
    release()
  }
}

/**
 * Waits until any other backups that suspend the same containers have finished. Otherwise they
 * would resume the containers while this backup is still running.
 */
async function claimUsers(
  deps: SuspensionDeps,
  { pause, stop, signal, yields }: QuiesceOptions,
): Promise<() => void> {
  const { clock } = deps
  const records = [
    ...pause.map(name => recordKey('paused', name)),
    ...stop.map(name => recordKey('stopped', name)),
  ]
  const endMs = clock.monotonic() + WAIT_MS
  for (;;) {
    const users = await usersOf(deps, [...pause, ...stop])
    if (signal.aborted) throw cancelled()
    const release = claim(deps, [...records, ...users.map(({ id }) => id)])
    if (release) return release
    if (yields || clock.monotonic() >= endMs)
      throw new StatusError(
        yields ? 'Unavailable' : 'DeadlineExceeded',
        'another backup or checkpoint is still pausing the containers',
      )
    await sleep(clock, POLL_MS, signal)
  }
}

async function whileStopped<T>(
  deps: SuspensionDeps,
  options: QuiesceOptions,
  work: () => Promise<T>,
): Promise<T> {
  const { clock } = deps
  const { stop, signal } = options
  const [name] = stop
  if (name === undefined) return work()
  options.onPhase(BackupPhase.BACKUP_STILL)
  const own = (await usersOf(deps, stop)).filter(({ service }) => service === '')
  return whileSuspended(deps, 'stopped', name, own, async () => {
    const endMs = clock.monotonic() + WAIT_MS
    for (;;) {
      const [user] = await usersOf(deps, stop)
      if (!user) return work()
      if (clock.monotonic() >= endMs)
        throw new StatusError(
          'DeadlineExceeded',
          `timed out waiting for container ${user.name} to stop`,
        )
      await sleep(clock, POLL_MS, signal)
    }
  })
}

async function whilePaused<T>(
  deps: SuspensionDeps,
  { pause, yields }: QuiesceOptions,
  work: (hasLapsed: () => boolean) => Promise<T>,
): Promise<T> {
  const [name] = pause
  if (name === undefined) return work(() => false)
  // If a user has paused the container, leave it paused.
  const running = (await usersOf(deps, pause)).filter(
    ({ state, isWriter }) => state === 'running' && (isWriter || !yields),
  )
  return whileSuspended(deps, 'paused', name, running, work)
}

/** Runs `read`, and checks that no container was able to write to the volumes in the meantime. */
async function watched<T>(
  deps: SuspensionDeps,
  { pause, stop, limitMs, signal }: QuiesceOptions,
  hasLapsed: () => boolean,
  read: () => Promise<T>,
): Promise<Attempt<T>> {
  const { clock, volumes } = deps
  const names = [...pause, ...stop]
  const writers = async (): Promise<readonly VolumeUser[]> =>
    (await usersOf(deps, names)).filter(({ isWriter }) => isWriter)
  const lapse = (): string | undefined => (hasLapsed() ? 'the daemon hung' : undefined)
  const watching = new AbortController()
  try {
    // A container that starts and exits during the read can be detected only through the engine's
    // events.
    const opening = volumes.watchMounts(names, watching.signal)
    const mounted = await withTimeout(clock, ENGINE_MS, 'watching for containers', opening)
    const before = await writers()
    const early = disturbanceOf([], before) ?? lapse()
    if (early !== undefined) return { disturbance: early }
    if (signal.aborted) throw cancelled()
    const reading = abortable(read(), signal, cancelled)
    const result = await withTimeout(clock, limitMs, 'reading the last changes', reading)
    const disturbance = disturbanceOf(before, await writers()) ?? mounted() ?? lapse()
    return disturbance === undefined ? { result } : { disturbance }
  } finally {
    watching.abort()
  }
}

function disturbanceOf(
  before: readonly VolumeUser[],
  after: readonly VolumeUser[],
): string | undefined {
  const running = after.find(({ state }) => state === 'running')
  if (running) return `container ${running.name} was running`
  // A paused container that has since been stopped may have written to the volume, because the
  // engine unpauses a container before stopping it.
  const gone = before.find(
    ({ id, state }) =>
      state === 'paused' && after.find(other => other.id === id)?.state !== 'paused',
  )
  return gone && `container ${gone.name} was stopped`
}

/**
 * Lists the containers that use the volumes, without duplicates. A container is a writer if it can
 * write to any of the volumes.
 */
async function usersOf(
  { clock, volumes }: SuspensionDeps,
  names: readonly string[],
): Promise<readonly VolumeUser[]> {
  const listing = Promise.all(names.map(name => volumes.running(name)))
  const users = new Map<string, VolumeUser>()
  for (const user of (await withTimeout(clock, ENGINE_MS, 'listing containers', listing)).flat())
    if (user.isWriter || !users.has(user.id)) users.set(user.id, user)
  return [...users.values()]
}

const cancelled = (): StatusError => new StatusError('Cancelled', 'the operation was cancelled')
