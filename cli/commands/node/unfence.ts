import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'

const WARNING =
  'If the other managers are running and only unreachable, they may start the same tasks elsewhere.\n' +
  'Both copies would then accept writes, which can lose or corrupt data.\n'

export function command(context: CommandContext): Command {
  return new Command('unfence')
    .description(
      "Run this node's tasks with exclusive or failover volumes while the cluster has no quorum. Use it only if the unreachable managers are powered off",
    )
    .option('-y, --yes', 'do not prompt for confirmation')
    .action(async (flags: { readonly yes?: boolean }) => {
      const api = await context.connect()
      if (flags.yes !== true) await confirm(context)
      const { tasks } = await api.local.unfence({})
      context.stdout.write('Fencing is off on this node until it reaches a leader again.\n')
      for (const { name, error } of tasks)
        context.stdout.write(`${name} is ${error === '' ? 'running' : `not running: ${error}`}\n`)
      if (tasks.some(({ error }) => error !== ''))
        throw new Failure('some tasks are not running, and cannot be replaced without a quorum', {
          next: [
            'start the other managers or, if they are permanently lost, run: skein cluster recover',
          ],
        })
    })
}

async function confirm(context: CommandContext): Promise<void> {
  context.stdout.write(WARNING)
  const response = await context.ask(
    'Are the unreachable managers powered off? Type "yes" to continue: ',
  )
  if (response === undefined)
    throw new Failure('cannot prompt for confirmation because no terminal is attached', {
      next: ['to skip the prompt, run: skein node unfence --yes'],
    })
  if (response.trim() !== 'yes') throw new Failure('cancelled; nothing was changed')
}
