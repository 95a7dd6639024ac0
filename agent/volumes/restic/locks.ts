// restic treats a lock as stale only if its process ran on the same host and has exited, or after
// 30 minutes. After a failover, that would block a volume's backups for half an hour, so this
// module detects stale locks sooner.
import { sleep } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { CommandResult } from '../../tools/commands.ts'
import { isLocked } from './errors.ts'
import { LOCK_OWNER, REQUEST_MS, type ResticProcess, type RunOptions } from './process.ts'

/**
 * A lock that has not changed for this long is stale, because a running restic refreshes its lock
 * every five minutes.
 */
const UNCHANGED_MS = 6 * 60_000
/**
 * A lock is stale if its timestamp is this old. The margin is large because the timestamp comes
 * from another host's clock.
 */
const EXPIRED_MS = 15 * 60_000
/**
 * Time allowed for a cancelled backup to exit. The managers run only one backup per repository at a
 * time, so another lock of this cluster must come from one that was killed or cancelled.
 */
const SUPERSEDED_MS = 60_000
const LOCK_WAIT_MS = UNCHANGED_MS + 60_000
const MAX_RETRY_MS = 15_000
const SHORT = { limitMs: REQUEST_MS }

/**
 * Prints whether the restic process with PID $2 on host $1 is running. Prints nothing if $1 is a
 * different host. $3 is the cluster's hostname prefix.
 */
const HOLDER_STATE = `case $1 in "$(uname -n)" | "$(printf %.63s "${LOCK_OWNER}$(uname -n)")" |\\
  "$(printf %.63s "$3$(uname -n)")")
  grep -q '(restic.*) [^Z]' "/proc/$2/stat" 2>/dev/null && echo running || echo gone
esac`

interface Lock {
  readonly time: string
  readonly hostname: string
  readonly pid: number
}

/**
 * Runs a command that locks the repository. Removes stale locks and waits for active locks to be
 * released.
 * @throws StatusError FailedPrecondition if the repository stays locked
 */
export async function runLocking(
  restic: ResticProcess,
  args: readonly string[],
  options: RunOptions = {},
): Promise<CommandResult> {
  const { clock, signal } = restic
  const firstSeenMs = new Map<string, number>()
  let endMs: number | undefined
  for (let round = 0, wasFree = false; ; round++) {
    const result = await restic.attempt(args, { ...options, isWriter: true })
    if (result.code === 0 || !isLocked(result.stderr)) return result
    // Do not wait for the lock during an urgent command, because containers stay suspended until
    // the command finishes.
    if (options.isUrgent === true) throw lockedError(restic, result.stderr)
    endMs ??= clock.monotonic() + LOCK_WAIT_MS
    const isFree = await removeStaleLocks(restic, firstSeenMs)
    if (clock.monotonic() >= endMs + (isFree ? LOCK_WAIT_MS : 0))
      throw lockedError(restic, result.stderr)
    if (!isFree || wasFree) await sleep(clock, Math.min(500 * 2 ** round, MAX_RETRY_MS), signal)
    wasFree = isFree
  }
}

/** @returns true if no locks remain */
async function removeStaleLocks(
  restic: ResticProcess,
  firstSeenMs: Map<string, number>,
): Promise<boolean> {
  await restic.run(['unlock'], SHORT)
  const ids = await lockIds(restic)
  if (ids.length === 0) return true
  const nowMs = restic.clock.monotonic()
  for (const id of ids) if (!firstSeenMs.has(id)) firstSeenMs.set(id, nowMs)
  for (const id of ids) {
    const { code, stdout } = await restic.attempt(['cat', 'lock', id, '--no-lock'], SHORT)
    const watchedMs = nowMs - (firstSeenMs.get(id) ?? nowMs)
    // A lock file is unreadable while it is being written, or if its writer was killed partway
    // through.
    const lock = code === 0 ? (JSON.parse(stdout) as Lock) : undefined
    if (!(lock ? await isStale(restic, lock, watchedMs) : watchedMs >= SUPERSEDED_MS)) return false
  }
  // restic can only remove all locks at once, so first check that no new lock has appeared.
  if ((await lockIds(restic)).some(id => !ids.includes(id))) return false
  await restic.run(['unlock', '--remove-all'], SHORT)
  return true
}

async function isStale(restic: ResticProcess, lock: Lock, watchedMs: number): Promise<boolean> {
  const ageMs = Math.max(watchedMs, restic.clock.now() - Date.parse(lock.time))
  const holder = [lock.hostname, String(lock.pid), restic.lockOwner]
  const state = (await restic.script('checking a lock', HOLDER_STATE, holder, SHORT)).trim()
  if (state === 'running') return false
  // Locks of releases before 0.5 do not identify their cluster.
  const owner = lock.hostname.includes('@') ? restic.lockOwner : LOCK_OWNER
  if (lock.hostname.startsWith(owner)) return state === 'gone' || ageMs >= SUPERSEDED_MS
  return watchedMs >= UNCHANGED_MS || ageMs >= EXPIRED_MS
}

async function lockIds(restic: ResticProcess): Promise<readonly string[]> {
  return (await restic.run(['list', 'locks', '--no-lock'], SHORT)).match(/^[0-9a-f]{64}$/gm) ?? []
}

function lockedError(restic: ResticProcess, stderr: string): StatusError {
  const holder = /by (PID \d+ on [\w.@-]+)/.exec(stderr)?.[1] ?? 'another process'
  return new StatusError(
    'FailedPrecondition',
    `${restic.name} is locked by restic (${holder}); wait for it to finish, or stop it`,
  )
}
