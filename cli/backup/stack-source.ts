// The flags that tell `stack backups` and `stack restore` where the backups are.
import type { Command } from 'commander'
import type { ListStackBackupsRequest } from '../../proto/index.ts'

export interface StackSourceFlags {
  readonly from?: string
  readonly secret?: string
  readonly node?: string
}

export function addSourceOptions(command: Command): Command {
  return command
    .option(
      '--from <destination>',
      "where the backups are, written as for --to (default: the stack's most frequent destination)",
    )
    .option('--secret <name>', 'with --from: secret that contains the repository credentials')
    .option('--node <node>', 'node that takes the place of a lost one (default: any suitable node)')
}

export function sourceOf(name: string, flags: StackSourceFlags): ListStackBackupsRequest {
  const { from: repository = '', secret = '', node = '' } = flags
  return { name, repository, secret, node }
}
