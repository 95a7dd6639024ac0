// The flags that `exec` and `run` share.
import type { Command } from 'commander'
import { decodeUtf8 } from '../../runtime/decode.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import { collect } from '../filters.ts'
import { envEntries } from '../flags/values.ts'
import { SopsDecryptor } from '../stack/sops.ts'

export interface ProcessOptions {
  readonly detach?: boolean
  readonly env?: readonly string[]
  readonly envFile?: readonly string[]
  readonly interactive?: boolean
  readonly tty?: boolean
  readonly user?: string
  readonly workdir?: string
}

export function addProcessOptions(command: Command): Command {
  return command
    .option('-d, --detach', 'run the command in the background')
    .option('-e, --env <name=value>', 'set an environment variable (repeatable)', collect)
    .option('--env-file <file>', 'read environment variables from a file (repeatable)', collect)
    .option('-i, --interactive', 'send standard input to the command')
    .option('-t, --tty', 'allocate a terminal')
    .option('-u, --user <user[:group]>', 'user and group to run as, by name or ID')
    .option('-w, --workdir <path>', 'working directory in the container')
}

/** @throws Failure if a terminal is required but missing, or a file cannot be read */
export function readProcess(
  context: CommandContext,
  options: ProcessOptions,
): Required<Pick<ProcessOptions, 'detach' | 'env' | 'interactive' | 'tty'>> {
  const { detach = false, tty = false } = options
  const interactive = options.interactive === true && !detach
  if (interactive && tty && context.stdio.stdin.isTTY !== true)
    throw new Failure('the input device is not a TTY', { next: ['remove the -t flag'] })
  const decryptor = new SopsDecryptor(context)
  const files = (options.envFile ?? []).map(name => ({
    name,
    text: decodeUtf8(decryptor.decrypt(name, context.readFileSync(name))),
  }))
  return {
    detach,
    interactive,
    tty,
    env: envEntries(options.env ?? [], files, context.env, context.stderr),
  }
}
