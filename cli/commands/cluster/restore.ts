import { Command } from 'commander'
import { readBackup } from '../../../proto/backup-file.ts'
import { withBackup } from '../../backup/content.ts'
import { type SourceFlags, withSource } from '../../backup/source.ts'
import type { CommandContext } from '../../context.ts'
import { type PlaceFlags, placeOf, withPlace } from '../../flags/place.ts'
import { restoredText } from '../../output/recovery.ts'
import { rejoinText } from '../../output/rejoin.ts'
import { requireFileName } from '../../flags/file-name.ts'

interface RestoreFlags extends SourceFlags, PlaceFlags {
  readonly node?: string
  readonly drill?: boolean
  readonly withoutContent?: boolean
}

/** `cluster restore` restores a cluster from a backup, with this host as its only manager. */
export function command(context: CommandContext): Command {
  return withPlace(withSource(new Command('restore')))
    .description('Restore a cluster from a backup; this host must not be part of a cluster')
    .argument('[file]', 'backup file created with skein cluster backup FILE')
    .option(
      '--node <node>',
      'the node in the backup whose data is on this host (default: detected automatically)',
    )
    .option(
      '--drill',
      'test the backup: send and write nothing outside the restored cluster, and leave its services stopped',
    )
    .option('--without-content', "do not import the backup's built images and project files")
    .action((file: string | undefined, flags: RestoreFlags) => {
      requireFileName('skein cluster restore', file, 'to list the backups: skein cluster backups')
      return withBackup(context, file, flags, async ({ state, content }) => {
        const api = await context.connect()
        const { node = '', drill = false } = flags
        const target = { ...placeOf(flags), node, drill }
        // The content goes first, so that the first tasks find it and a failure can be retried.
        if (content) {
          readBackup(state)
          await api.restore(content.read(), { ...target, content: true })
          context.stdout.write(`Imported ${content.summary}.\n`)
        }
        const restored = await api.restore(state, target)
        context.stdout.write(restoredText(restored, context.clock.now(), { drill }))
        context.stderr.write(rejoinText(restored))
      })
    })
}
