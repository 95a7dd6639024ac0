import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'

export function command(context: CommandContext): Command {
  return new Command('test')
    .description("Send a test message from the leader, and print the receiver's response")
    .argument('<channel>', 'name or ID')
    .action(async (id: string) => {
      const { control } = await context.connect()
      const { delivered, response } = await control.testAlertChannel({ id })
      if (!delivered)
        throw new Failure(`the test message was not delivered to ${id}`, {
          why: [response],
          next: ['to change the URL, create the channel again with --replace'],
        })
      context.stdout.write(`${response}\n`)
    })
}
