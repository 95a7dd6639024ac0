import { createWriteStream } from 'node:fs'
import { mkdir, mkdtemp, readdir, rm, rmdir, realpath } from 'node:fs/promises'
import { join, basename, dirname, relative } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { hostCommands } from '../../agent/tools/commands.ts'
import { Restic } from '../../agent/volumes/restic/restic.ts'
import type { SaveState } from '../../manager/cluster-backup/loop.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../runtime/errors.ts'
import { systemLargeFiles } from '../../runtime/large-files.ts'
import type { DaemonConfig } from '../options.ts'
import { STATE_FILE, STATE_TAG, CONTENT_TAG } from './state-repository.ts'

const PREFIX = 'backup-'
/** In the data directory, because images may not fit in memory. */
const CONTENT_DIR = 'backup-content'

export interface BackupStreams {
  state(): AsyncIterable<Uint8Array>
  content(signal: AbortSignal): AsyncIterable<Uint8Array>
}

type Directories = Pick<DaemonConfig, 'runDir' | 'dataDir'>

/**
 * Writes backups of the cluster state to restic repositories, and reads them back.
 * @param config.runDir the directory for the temporary backup file. It must be on a tmpfs, because
 * the file contains all secrets and is not encrypted until it is in the repository.
 */
export function stateSaver(
  streams: BackupStreams,
  config: Directories & Pick<DaemonConfig, 'minFreeMib'>,
  clock: Clock,
  clusterId: () => string,
): SaveState {
  return async (settings, environment, signal) => {
    const location = { repository: settings.repository, environment }
    const deps = { commands: hostCommands, clock, clusterId: clusterId() }
    const restic = new Restic(deps, location, signal)
    const knownRepositories = await restic.open(settings)
    await mkdir(config.runDir, { recursive: true })
    const runDir = await realpath(config.runDir)
    const dir = await mkdtemp(join(runDir, PREFIX))
    const contentFile = join(config.dataDir, CONTENT_DIR, basename(dir))
    try {
      await pipeline(streams.state(), createWriteStream(join(dir, STATE_FILE), { mode: 0o600 }))
      const failure =
        settings.withContent === true
          ? await stage(contentFile, streams.content(signal), config.minFreeMib).catch(
              toStatusError,
            )
          : undefined
      const siblings =
        settings.withContent === true && !failure
          ? [relative(runDir, await realpath(contentFile))]
          : []
      // restic omits the leading ".." components from the path in the snapshot.
      const tags = siblings.map(
        path => CONTENT_TAG + encodeURIComponent(path.replace(/^(\.\.\/)+/, '')),
      )
      const reading = await restic.read(dir, { tags: [STATE_TAG, ...tags], siblings })
      // No particular snapshot needs to be retained, because a restore reads the newest snapshot
      // rather than the one recorded in the store. If content is missing, however, the older
      // snapshots may have its last copy.
      const summary = await restic.commit(reading, {
        keep: failure ? 0 : settings.keep,
        snapshot: '',
      })
      if (failure) throw failure
      return { ...summary, knownRepositories }
    } finally {
      await rm(dir, { recursive: true, force: true })
      await rm(contentFile, { force: true })
    }
  }
}

/** Writes a file, but stops well before the manager would reject writes for lack of space. */
async function stage(
  file: string,
  content: AsyncIterable<Uint8Array>,
  minFreeMib: number,
): Promise<undefined> {
  async function* whileSpaceLasts(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const piece of content) {
      const { freeBytes } = await systemLargeFiles.space(dirname(file))
      if (freeBytes - piece.length < 2 * minFreeMib * 2 ** 20)
        throw new StatusError(
          'ResourceExhausted',
          `the cluster state was backed up without images and project files: not enough free space in ${dirname(file)}`,
        )
      yield piece
    }
  }
  await systemLargeFiles.write(file, `${file}.tmp`, whileSpaceLasts())
}

/** Removes unencrypted temporary files left behind by a daemon that was killed during a backup. */
export async function removeStaleBackups({ runDir, dataDir }: Directories): Promise<void> {
  await rm(join(dataDir, CONTENT_DIR), { recursive: true, force: true })
  const names = await readdir(runDir).catch(() => [])
  for (const name of names.filter(name => name.startsWith(PREFIX))) {
    const dir = join(runDir, name)
    const files = await readdir(dir).catch(() => undefined)
    if (files?.every(file => file === STATE_FILE) !== true) continue
    await rm(join(dir, STATE_FILE), { force: true })
    await rmdir(dir)
  }
}
