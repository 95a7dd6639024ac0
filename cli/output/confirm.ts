import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'

/**
 * Returns the field that makes the leader check a plan again. With `--yes`, the user has agreed to
 * any plan, so a script does not fail because of a concurrent change.
 */
export function confirmedPlan(
  { planToken }: { readonly planToken?: string | undefined },
  { yes }: { readonly yes?: boolean },
): { readonly planToken?: string } {
  return planToken && !yes ? { planToken } : {}
}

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
