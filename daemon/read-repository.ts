// Lists or fetches the scheduled backups of a cluster, without a daemon. The CLI runs this program
// because it cannot import the agent's restic code. The request is passed as JSON on standard
// input, so that no credentials appear on a command line.
import { json } from 'node:stream/consumers'
import { hostCommands } from '../agent/tools/commands.ts'
import { Restic } from '../agent/volumes/restic/restic.ts'
import type { VolumeSnapshot } from '../proto/index.ts'
import { systemClock } from '../runtime/clock.ts'
import { hasCode, messageOf, StatusError } from '../runtime/errors.ts'
import {
  type RepositoryRequest,
  type RepositoryResponse,
  STATE_REPOSITORY,
} from '../services/model/backup-repository.ts'
import { listStates, STATE_FILE, downloadContent } from './member/state-repository.ts'

/**
 * Maximum backup size. A larger file would exceed the maximum string length when encoded in base64.
 */
const MAX_BACKUP_BYTES = 360 * 2 ** 20

async function main(): Promise<void> {
  const request = (await json(process.stdin)) as RepositoryRequest
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stop.abort())
  dropOverrides(request.environment)
  const { restic, backups } = await open(request, stop.signal)
  const fetched =
    request.snapshot === undefined
      ? {}
      : await download(restic, choose(backups, request.snapshot), request.contentFile)
  process.stdout.write(JSON.stringify({ backups, ...fetched } satisfies RepositoryResponse))
}

/**
 * Downloads a backup into memory rather than to disk, because it contains all of the cluster's
 * secrets.
 */
async function download(
  restic: Restic,
  { id }: VolumeSnapshot,
  contentFile: string | undefined,
): Promise<Pick<RepositoryResponse, 'fetched'>> {
  if (contentFile !== undefined) await downloadContent(restic, id, contentFile)
  const file = await restic.readFile(id, STATE_FILE, MAX_BACKUP_BYTES)
  return { fetched: { id, base64: file.toString('base64') } }
}

/**
 * Removes variables inherited from the user's shell, such as RESTIC_PASSWORD_FILE, that would
 * override the request's credentials.
 */
function dropOverrides(environment: RepositoryRequest['environment']): void {
  const overrides =
    'AWS_ACCESS_KEY_ID' in environment
      ? /^(RESTIC_(PASSWORD|REPOSITORY|KEY)|AWS_(SESSION_TOKEN|PROFILE))/
      : /^RESTIC_(PASSWORD|REPOSITORY|KEY)/
  for (const name of Object.keys(process.env)) if (overrides.test(name)) delete process.env[name]
}

/**
 * Opens the backup repository. `location` is either the destination passed to `cluster backup --to`
 * or the repository itself.
 */
async function open(
  { location, environment }: RepositoryRequest,
  signal: AbortSignal,
): Promise<{ readonly restic: Restic; readonly backups: readonly VolumeSnapshot[] }> {
  let missing: unknown
  for (const repository of [`${location}/${STATE_REPOSITORY}`, location]) {
    const deps = { commands: hostCommands, clock: systemClock }
    const restic = new Restic(deps, { repository, environment }, signal)
    try {
      return { restic, backups: await listStates(restic) }
    } catch (error) {
      if (!hasCode(error, 'NotFound')) throw error
      missing ??= error
    }
  }
  throw missing
}

function choose(backups: readonly VolumeSnapshot[], snapshot: string): VolumeSnapshot {
  const isLatest = snapshot === 'latest'
  const [found, other] = backups.filter(({ id }) => isLatest || id.startsWith(snapshot))
  if (!found)
    throw new StatusError(
      'NotFound',
      `the repository has no verified backup ${isLatest ? 'of a cluster' : snapshot}`,
    )
  if (other && !isLatest)
    throw new StatusError(
      'InvalidArgument',
      `ambiguous backup ID: more than one backup starts with ${snapshot}`,
    )
  return found
}

main().catch((error: unknown) => {
  process.stderr.write(messageOf(error))
  process.exitCode = 1
})
