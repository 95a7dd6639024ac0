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
} from '../services/backup/repository.ts'
import {
  listStates,
  requireOneCluster,
  STATE_FILE,
  downloadContent,
} from './member/state-repository.ts'
import {
  type ListRepository,
  parseRestoredRepository,
  type RepositoryListing,
  restoredRepository,
} from '../services/backup/lineage.ts'
import { withoutPassword } from '../agent/volumes/restic/errors.ts'
import { shellQuote } from '../runtime/text.ts'

/**
 * Maximum backup size. A larger file would exceed the maximum string length when encoded in base64.
 */
const MAX_BACKUP_BYTES = 360 * 2 ** 20

interface OpenedRepository extends RepositoryListing {
  readonly repository: string
}

async function main(): Promise<void> {
  const request = (await json(process.stdin)) as RepositoryRequest
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stop.abort())
  dropOverrides(request.environment)
  const deps = { commands: hostCommands, clock: systemClock }
  const resticFor = (repository: string): Restic =>
    new Restic(deps, { repository, environment: request.environment }, stop.signal)
  const list: ListRepository = repository => listStates(resticFor(repository))
  const opened = await open(request.location, list)
  const [restic, { backups }] = [resticFor(opened.repository), opened]
  const warnings = await newerElsewhere(opened, list)
  // Only the user knows whether the restored cluster replaced this one or was a test.
  if (request.snapshot === 'latest' && warnings.length > 0) {
    const here = backups
      .slice(0, 1)
      .map(({ id }) => `to read this repository's latest backup, use --snapshot ${id.slice(0, 8)}`)
    throw new StatusError('FailedPrecondition', [...warnings, ...here].join('; '))
  }
  if (request.snapshot === 'latest') await requireOneCluster(restic)
  const fetched =
    request.snapshot === undefined
      ? {}
      : await download(restic, choose(backups, request.snapshot), request.contentFile)
  process.stdout.write(
    JSON.stringify({ backups, warnings, ...fetched } satisfies RepositoryResponse),
  )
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

/** `location` is the destination passed to `cluster backup --to` or the repository itself. */
async function open(location: string, list: ListRepository): Promise<OpenedRepository> {
  let missing: unknown
  for (const repository of [`${location}/${STATE_REPOSITORY}`, location]) {
    try {
      return { repository, ...(await list(repository)) }
    } catch (error) {
      if (!hasCode(error, 'NotFound')) throw error
      missing ??= error
    }
  }
  throw missing
}

/** Describes the restored clusters that have newer backups at the same destination. */
async function newerElsewhere(
  opened: OpenedRepository,
  list: ListRepository,
): Promise<readonly string[]> {
  const warnings: string[] = []
  const tryList: ListRepository = repository =>
    list(repository).catch((error: unknown) => {
      if (!hasCode(error, 'NotFound'))
        warnings.push(`cannot check for newer backups of a restored cluster: ${messageOf(error)}`)
      return { backups: [], restoreIds: [] }
    })
  const own = parseRestoredRepository(opened.repository)
  const { restoreIds } = own ? await tryList(own.original) : opened
  for (const id of restoreIds.filter(each => each !== own?.restoreId)) {
    const repository = restoredRepository(own?.original ?? opened.repository, id)
    const [latest] = (await tryList(repository)).backups
    if (latest && latest.atMs > (opened.backups[0]?.atMs ?? 0))
      warnings.push(
        `a restored cluster has a newer backup (${new Date(latest.atMs).toISOString()}); to read it, use --from ${shellQuote(withoutPassword(repository))}`,
      )
  }
  return warnings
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
