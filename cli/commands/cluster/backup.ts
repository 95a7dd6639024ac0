import { Command } from 'commander'
import { type BackupHeader, readBackup } from '../../../proto/backup-file.ts'
import {
  type BackupWithContent,
  noteOmittedContent,
  withBackup,
  writeContent,
} from '../../backup/content.ts'
import { objectsText, openBackup } from '../../backup/open.ts'
import { clusterBackup } from '../../backup/operation.ts'
import { keepCount, printWarnings, settingsUpdate } from '../../backup/settings.ts'
import { requireNoSourceFlags, type SourceFlags, withSource } from '../../backup/source.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { durationParser, durationMs } from '../../flags/values.ts'
import { bytesText } from '../../output/pretty.ts'
import { waitForOperation } from '../../wait/operation.ts'
import { requireFileName } from '../../flags/file-name.ts'
import { timeoutOption } from '../../spec/options.ts'
import { timeoutOf, type WaitFlags } from '../wait.ts'

interface BackupFlags extends SourceFlags, WaitFlags {
  readonly stale?: boolean
  readonly to?: string
  readonly every?: string
  readonly keep?: string
  readonly secret?: string
  readonly newRepository?: boolean
  readonly withContent?: boolean
  readonly withoutContent?: boolean
}

/**
 * `cluster backup FILE` writes the entire cluster state to a file. `cluster backup --to …` tells
 * the managers to write it to a repository, once or on a schedule. `cluster backup verify FILE`
 * checks a backup by loading it as a manager would.
 */
export function command(context: CommandContext): Command {
  const backup = new Command('backup')
    .description(
      'Back up the cluster state, including all secrets and the CA key, to a file or a repository, or verify a backup',
    )
    .argument(
      '[file]',
      'file to write (replaced if it exists; readable only by its owner), or "verify" to check an existing backup',
    )
    .argument('[backup]', 'with "verify": the backup file to check (omit when using --from)')
    .option(
      '--stale',
      "back up this manager's local state even if there is no leader, e.g. before running skein cluster recover",
    )
    .option(
      '--to <place>',
      'destination for encrypted backups: a directory on the leader, or s3://bucket/path',
    )
    .option(
      '--every <duration>',
      'repeat the backup at this interval, e.g. 1h (0s disables the schedule)',
      durationParser('--every'),
    )
    .option('--keep <n>', 'number of backups to retain at the destination, or "all" (default: all)')
    .option(
      '--secret <name>',
      'secret that contains the repository credentials (RESTIC_PASSWORD, AWS_ACCESS_KEY_ID, etc.)',
    )
    .option(
      '--new-repository',
      'initialize a new repository if the previous one was deleted or replaced',
    )
    .option(
      '--with-content',
      'also back up the built images and project files that services currently use',
    )
    .option(
      '--without-content',
      'remove --with-content from the schedule, or verify only the state',
    )
    .option('-d, --detach', 'exit immediately instead of waiting for the backup to finish')
    .addOption(timeoutOption('no limit', 'a backup to a repository'))
  return withSource(backup).action(
    async (file: string | undefined, source: string | undefined, flags: BackupFlags) => {
      if (flags.withContent === true && (flags.withoutContent === true || flags.stale === true))
        throw usage('--with-content cannot be combined with --without-content or --stale')
      if (file === 'verify') {
        requireFileName('skein cluster backup verify', source)
        return withBackup(context, source, flags, read => verify(context, read))
      }
      requireFileName('skein cluster backup', file, 'to list the backups: skein cluster backups')
      if (source !== undefined) throw usage('too many arguments: specify only one backup file')
      if (flags.from !== undefined)
        throw usage(
          '--from can only be used with "verify"; to write a backup to a repository, use --to',
        )
      requireNoSourceFlags(flags)
      const { settings, update } = settingsOf(flags)
      if (file !== undefined && update.fields.some(field => field !== 'withContent'))
        throw usage('specify either a backup file or repository options such as --to, not both')
      const api = await context.connect()
      if (file !== undefined) return writeFiles(context, api, file, flags)
      const { cluster, runId, warnings } = await api.control.backupCluster({ settings, update })
      printWarnings(context, warnings)
      if (!(settings?.withContent ?? cluster?.backup?.withContent))
        await noteOmittedContent(context, api)
      if (flags.detach === true) return
      const operation = clusterBackup(api, cluster?.backup ?? null, runId)
      const text = await waitForOperation(context, operation, { timeoutMs: timeoutOf(flags) })
      context.stdout.write(`${text}\n`)
    },
  )
}

async function verify(
  context: CommandContext,
  { state, content }: BackupWithContent,
): Promise<void> {
  const { header, objects } = await openBackup(context, state)
  const { clusterName, clusterId, index, createdAtMs, skeinVersion } = header
  context.stdout.write(
    `Backup of cluster ${clusterName} (${clusterId}), created at ${new Date(createdAtMs).toISOString()} by version ${skeinVersion}, index ${index}.\n` +
      `Version ${context.version} can read this backup: ${objectsText(objects)}.\n`,
  )
  if (content) context.stdout.write(`The backup includes ${content.summary}.\n`)
}

async function writeFiles(
  context: CommandContext,
  api: Api,
  file: string,
  { stale = false, withContent = false }: BackupFlags,
): Promise<void> {
  await writeState(context, api, file, stale)
  if (withContent) await writeContent(context, api, file)
  else if (!stale) await noteOmittedContent(context, api)
}

async function writeState(
  context: CommandContext,
  api: Api,
  file: string,
  stale: boolean,
): Promise<void> {
  let taken: { header: BackupHeader; size: number } | undefined
  const checked = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    const chunks: Uint8Array[] = []
    for await (const { data } of api.backup({ stale }, context.interrupt)) {
      chunks.push(data)
      yield data
    }
    context.interrupt.throwIfAborted()
    // Verify the backup before the file is renamed to its final path, so that a corrupt download
    // never replaces a good backup.
    const bytes = Buffer.concat(chunks)
    taken = { header: readBackup(bytes).header, size: bytes.length }
  }
  await context.writePrivateFile(file, checked())
  if (taken === undefined) return
  const { header, size } = taken
  context.stdout.write(
    `Backed up cluster ${header.clusterName} (${header.clusterId}) at index ${header.index} to ${file} (${bytesText(size)}).\n` +
      'The backup contains all secrets and the CA private key. Store it securely.\n',
  )
}

function settingsOf(flags: BackupFlags): ReturnType<typeof settingsUpdate> {
  const { to, every, keep, secret } = flags
  const everyMs = durationMs('--every', every)
  const withContent = flags.withoutContent === true ? false : flags.withContent
  return settingsUpdate(
    { repository: to, everyMs, keep: keepCount(keep), secret, withContent },
    flags.newRepository,
  )
}
