import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'

const DESCRIPTIONS = {
  pause: 'Stop deploying new commits. A deploy that has started continues',
  resume: 'Deploy new commits again. A commit that was already tried is not deployed again',
  unlink: 'Remove a link with its credentials and variables. The stack keeps running',
} as const

/** Implements `git pause`, `git resume` and `git unlink`. */
export function command(context: CommandContext, verb: keyof typeof DESCRIPTIONS): Command {
  return new Command(verb)
    .description(DESCRIPTIONS[verb])
    .argument('<stack>')
    .action(async (stack: string) => {
      const { control } = await context.connect()
      await control[`${verb}Git`]({ stack })
      context.stdout.write(`${stack}\n`)
    })
}
