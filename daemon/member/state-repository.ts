// Reads the repository that holds the scheduled backups of a cluster's state.
import { writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { abortAfter } from '../../runtime/deadline.ts'
import { hostCommands } from '../../agent/tools/commands.ts'
import type { ResticLocation } from '../../agent/volumes/restic/process.ts'
import { Restic } from '../../agent/volumes/restic/restic.ts'
import { CLUSTER_TAG, tagValue } from '../../agent/volumes/restic/snapshots.ts'
import type { ListSavedStates } from '../../manager/api/deps.ts'
import { REPOSITORY_TIMEOUT_MS } from '../../proto/timeouts.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../runtime/errors.ts'
import type { RepositoryListing } from '../../services/backup/lineage.ts'

/** The name of the backup file inside each restic snapshot. */
export const STATE_FILE = 'skein.bak'
/** The restic tag that distinguishes cluster state snapshots from volume snapshots. */
export const STATE_TAG = 'cluster'
/** Precedes the URL-encoded path of the content file, in a snapshot that has one. */
export const CONTENT_TAG = 'content='

/** Lists the verified backups of the cluster state, newest first. */
export async function listStates(restic: Restic): Promise<RepositoryListing> {
  const { snapshots, restoreIds } = await restic.listWithMarkers()
  const backups = snapshots
    .filter(({ tags }) => tags.includes(STATE_TAG))
    .map(({ id, time }) => ({ id, atMs: Date.parse(time), setId: '' }))
    .toReversed()
  return { backups, restoreIds }
}

/** @throws StatusError FailedPrecondition, with the choices, if several clusters have backups */
export async function requireOneCluster(restic: Restic): Promise<void> {
  const latest = new Map<string, string>()
  for (const { id, time, tags } of await restic.list()) {
    const cluster = tagValue(tags, CLUSTER_TAG)
    if (cluster === undefined || !tags.includes(STATE_TAG)) continue
    const at = new Date(time).toISOString()
    latest.set(cluster, `--snapshot ${id.slice(0, 8)} (cluster ${cluster}, ${at})`)
  }
  if (latest.size > 1)
    throw new StatusError(
      'FailedPrecondition',
      `the repository has backups of several clusters; choose one with ${[...latest.values()].join(' or ')}`,
    )
}

/** Creates `target` if the backup has a content file. */
export async function downloadContent(restic: Restic, id: string, target: string): Promise<void> {
  const path = tagValue((await restic.find(id)).tags, CONTENT_TAG)
  if (path === undefined) return
  const file = await open(target, 'wx', 0o600)
  let failure: StatusError | undefined
  // Synchronous writes keep restic from sending faster than the disk can write.
  const write = (chunk: Buffer): void => {
    try {
      if (!failure) writeFileSync(file.fd, chunk)
    } catch (error) {
      failure = toStatusError(error)
    }
  }
  try {
    await restic.dumpFile(id, decodeURIComponent(path), write)
  } finally {
    await file.close()
  }
  if (failure) throw failure.withMessage(`cannot write ${target}: ${failure.message}`)
}

/**
 * Lists backups for the control API. Concurrent requests for the same repository share one restic
 * process.
 */
export function stateLister(clock: Clock): ListSavedStates {
  const running = new Map<string, Promise<RepositoryListing>>()
  return location => {
    const { repository } = location
    const listing =
      running.get(repository) ??
      listInTime(location, clock).finally(() => running.delete(repository))
    running.set(repository, listing)
    return listing
  }
}

async function listInTime(location: ResticLocation, clock: Clock): Promise<RepositoryListing> {
  return abortAfter(clock, REPOSITORY_TIMEOUT_MS, async limit => {
    try {
      return await listStates(new Restic({ commands: hostCommands, clock }, location, limit))
    } catch (cause) {
      if (!limit.aborted) throw cause
      const message = `the backup repository did not respond within ${REPOSITORY_TIMEOUT_MS / 1_000} s`
      throw new StatusError('FailedPrecondition', message, { cause })
    }
  })
}
