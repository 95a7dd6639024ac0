// Reads a cluster backup from a file or from the repository that stores scheduled backups. The CLI
// reads both directly, so no running cluster is needed.
import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { VolumeSnapshot } from '../../proto/index.ts'
import {
  environmentOf,
  isRemoteLocation,
  locationOf,
  type RepositoryRequest,
  type RepositoryResponse,
} from '../../services/backup/repository.ts'
import type { CommandContext } from '../context.ts'
import { Failure, usage } from '../failure.ts'
import { ago } from '../output/ago.ts'
import { SHORT_SNAPSHOT_ID } from './snapshot-list.ts'
import { printWarnings } from './settings.ts'

/** Timeout for the whole download. Requests to an unresponsive server fail much sooner. */
const LIMIT_MS = 3_600_000

export interface SourceFlags {
  readonly from?: string
  readonly secretFile?: string
  readonly snapshot?: string
}

/** Adds the flags that specify a repository. */
export function withRepository(command: Command): Command {
  return command
    .option(
      '--from <destination>',
      'read scheduled backups from this directory or bucket (the --to of the schedule)',
    )
    .option(
      '--secret-file <file>',
      'with --from: file with RESTIC_PASSWORD and the storage credentials (- for standard input)',
    )
}

/** Adds the flags that specify one backup in a repository. */
export function withSource(command: Command): Command {
  return withRepository(command).option(
    '--snapshot <id>',
    'with --from: the backup to read (default: the latest verified one)',
  )
}

/**
 * Reads the backup that the arguments specify.
 * @param contentFile where to download the images and project files of a scheduled backup
 * @throws Failure unless exactly one source is specified and it is readable
 */
export async function readSource(
  context: CommandContext,
  file: string | undefined,
  flags: SourceFlags,
  contentFile?: string,
): Promise<Uint8Array> {
  const { from, snapshot = 'latest' } = flags
  if (from === undefined) {
    requireNoSourceFlags(flags)
    if (file === undefined || file.startsWith('s3:'))
      throw usage(
        'specify a backup file, or use --from and --secret-file to read a scheduled backup',
      )
    return context.readFile(file)
  }
  if (file !== undefined) throw usage('specify either a file or --from, not both')
  if (!/^([\da-f]{1,64}|latest)$/.test(snapshot))
    throw usage(`--snapshot: "${snapshot}" is not a snapshot id`)
  const { backups, fetched } = await readRepository(context, from, flags, { snapshot, contentFile })
  const backup = backups.find(({ id }) => id === fetched?.id)
  if (!fetched || !backup) throw new Failure('the repository returned no backup')
  const age = ago(backup.atMs, context.clock.now()).toLowerCase()
  context.stdout.write(`Read snapshot ${backup.id.slice(0, SHORT_SNAPSHOT_ID)}, created ${age}.\n`)
  return Buffer.from(fetched.base64, 'base64')
}

/** Lists the verified backups in a repository, newest first. */
export async function listSource(
  context: CommandContext,
  from: string,
  flags: SourceFlags,
): Promise<readonly VolumeSnapshot[]> {
  return (await readRepository(context, from, flags, {})).backups
}

/**
 * Validates the flags that select a backup source.
 * @throws Failure if a flag that requires `--from` is used without it
 */
export function requireNoSourceFlags({ secretFile, snapshot }: SourceFlags): void {
  if (secretFile !== undefined) throw usage('--secret-file requires --from')
  if (snapshot !== undefined) throw usage('--snapshot requires --from')
}

async function readRepository(
  context: CommandContext,
  from: string,
  { secretFile }: SourceFlags,
  wanted: Pick<RepositoryRequest, 'snapshot' | 'contentFile'>,
): Promise<RepositoryResponse> {
  if (secretFile === undefined)
    throw usage(
      '--from requires --secret-file',
      'specify the file that was used to create the backup secret',
    )
  if (from.trim() === '' || /^https?:/.test(from))
    throw usage('--from must be a directory, s3://BUCKET/PATH or s3:https://HOST/BUCKET/PATH')
  const environment = environmentOf(await context.readFile(secretFile))
  if (!environment['RESTIC_PASSWORD'])
    throw new Failure(`${secretFile} does not contain a RESTIC_PASSWORD=… line`)
  const location = locationOf(isRemoteLocation(from.trim()) ? from : resolve(from))
  const request: RepositoryRequest = { location, environment, ...wanted }
  const args = [`${context.programDir}/dist/daemon/read-repository.js`]
  const output = await context.runProgram(process.execPath, args, JSON.stringify(request), LIMIT_MS)
  const response = JSON.parse(output) as RepositoryResponse
  printWarnings(context, response.warnings ?? [])
  return response
}
