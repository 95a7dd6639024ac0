import { Command, InvalidArgumentError, Option } from 'commander'
import { sleep } from '../../../runtime/clock.ts'
import { sanitizeLine } from '../../../runtime/text.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Exit, Failure, isTransient } from '../../failure.ts'
import { AttemptPrinter } from '../../git/printer.ts'

const FOLLOW_MS = 1_000

interface GitLogsFlags {
  readonly follow?: boolean
  readonly attempt?: number
}

export function command(context: CommandContext): Command {
  return new Command('logs')
    .description("Show the output of a link's latest attempt to deploy a commit")
    .argument('<stack>')
    .option('-f, --follow', 'keep printing the output, including that of later attempts')
    .addOption(
      new Option('--attempt <number>', 'show this attempt instead of the latest')
        .argParser(attemptNumber)
        .conflicts('follow'),
    )
    .action(async (stack: string, flags: GitLogsFlags) =>
      logs(context, await context.connect(), stack, flags),
    )
}

function attemptNumber(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('It must be a positive integer.')
}

async function logs(
  { stdout, stderr, clock, interrupt, scope }: CommandContext,
  api: Api,
  stack: string,
  { follow, attempt: number }: GitLogsFlags,
): Promise<void> {
  const printer = new AttemptPrinter(stdout)
  let lastNote = ''
  const note = (text: string): void => {
    if (text !== lastNote && text !== '') stderr.write(`${sanitizeLine(text)}\n`)
    lastNote = text
  }
  const show = async (): Promise<void> => {
    const request = { stack, ...(number && { attempt: number }) }
    const { attempt, checkError } = (await api.control.getGitLog(request)).status?.link ?? {}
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
