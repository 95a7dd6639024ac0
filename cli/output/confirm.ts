import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'

/**
 * Asks whether to continue with what the command has just described.
 * @param command the command line that `--yes` is appended to
 * @throws Failure if the user declines, or if there is no terminal
 */
export async function confirm(context: CommandContext, command: string): Promise<void> {
  const response = await context.ask('Continue? [y/N] ')
  if (response === undefined)
    throw new Failure('cannot prompt for confirmation because no terminal is attached', {
      next: [`to skip the prompt, run: ${command} --yes`],
    })
  if (!/^y(es)?$/i.test(response.trim())) throw new Failure('cancelled; nothing was changed')
}
