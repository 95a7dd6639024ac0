import { Command } from 'commander'
import { sleep } from '../../../runtime/clock.ts'
import { sanitizeLine } from '../../../runtime/text.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Exit, Failure, isTransient } from '../../failure.ts'
import { withGitApi } from '../../git/api.ts'
import { AttemptPrinter } from '../../git/printer.ts'

const FOLLOW_MS = 1_000

export function command(context: CommandContext): Command {
  return new Command('logs')
    .description("Show the output of a link's latest attempt to deploy a commit")
    .argument('<stack>')
    .option('-f, --follow', 'keep printing the output, including that of later attempts')
    .action((stack: string, { follow = false }: { readonly follow?: boolean }) =>
      withGitApi(context, api => logs(context, api, stack, follow)),
    )
}

async function logs(
  { stdout, stderr, clock, interrupt, scope }: CommandContext,
  api: Api,
  stack: string,
  follow: boolean,
): Promise<void> {
  const printer = new AttemptPrinter(stdout)
  let lastNote = ''
  const note = (text: string): void => {
    if (text !== lastNote && text !== '') stderr.write(`${sanitizeLine(text)}\n`)
    lastNote = text
  }
  const show = async (): Promise<void> => {
    const { attempt, checkError } = (await api.control.getGitLog({ stack })).status?.link ?? {}
    if (attempt) {
      printer.printOutput(attempt)
      printer.printState(attempt)
    }
    if (checkError) note(`Warning: cannot read the repository: ${checkError}`)
    else note(attempt ? '' : `No commit of ${stack} has been tried yet.`)
  }
  await show()
  if (!follow) return
  while (!interrupt.aborted) {
    try {
      await scope.run(signal => sleep(clock, FOLLOW_MS, signal))
      await show()
    } catch (error) {
      if (isTransient(error)) note('Warning: the managers are not responding; retrying')
      else if (!interrupt.aborted) throw error
    }
  }
  throw new Failure('interrupted', { exit: Exit.INTERRUPTED })
}
