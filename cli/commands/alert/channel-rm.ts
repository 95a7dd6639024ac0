import type { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { removeCommand } from '../each.ts'

export function command(context: CommandContext): Command {
  return removeCommand(context, 'channel', (api, id) =>
    api.control.removeAlertChannel({ id }),
  ).description('Remove alert channels, and discard their undelivered messages')
}
