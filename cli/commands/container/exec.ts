import { Command } from 'commander'
import { ContainerClient } from '../../container/client.ts'
import { consoleSize, runExecSession } from '../../container/exec-session.ts'
import { TARGET_HELP, findTarget } from '../../container/target.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, RemoteExit, usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { envEntries } from '../../flags/values.ts'

interface Options {
  readonly detach?: boolean
  readonly env?: readonly string[]
  readonly envFile?: readonly string[]
  readonly interactive?: boolean
  readonly privileged?: boolean
  readonly tty?: boolean
  readonly user?: string
  readonly workdir?: string
}

/**
 * `exec TARGET COMMAND…` works like `docker exec`: it exits with the command's exit code, and
 * everything after the target belongs to the command. kubectl's `--` separator is accepted too.
 */
export function command(context: CommandContext): Command {
  return new Command('exec')
    .description("Run a command in a task's container, and exit with the command's exit code")
    .argument('<target>', TARGET_HELP)
    .argument('<command...>', 'the command and its arguments')
    .option('-d, --detach', 'run the command in the background')
    .option('-e, --env <name=value>', 'set an environment variable (repeatable)', collect)
    .option('--env-file <file>', 'read environment variables from a file (repeatable)', collect)
    .option('-i, --interactive', 'send standard input to the command')
    .option('--privileged', 'give extended privileges to the command')
    .option('-t, --tty', 'allocate a terminal')
    .option('-u, --user <user[:group]>', 'user and group to run as, by name or ID')
    .option('-w, --workdir <path>', 'working directory in the container')
    .passThroughOptions()
    .action(async (reference: string, words: readonly string[], options: Options) => {
      const argv = words[0] === '--' ? words.slice(1) : words
      if (argv.length === 0) throw usage("missing required argument 'command'")
      const { detach = false, tty = false } = options
      const interactive = options.interactive === true && !detach
      if (interactive && tty && context.stdio.stdin.isTTY !== true)
        throw new Failure('the input device is not a TTY', { next: ['remove the -t flag'] })
      const files = (options.envFile ?? []).map(name => ({
        name,
        text: new TextDecoder().decode(context.readFileSync(name)),
      }))
      const env = envEntries(options.env ?? [], files, context.env)
      const api = await context.connect()
      const client = new ContainerClient(api, context.scope)
      const target = await findTarget(api, client, reference, 'running')
      const created = await client.json('POST', `/containers/${target.id}/exec`, {
        Cmd: argv,
        Env: env,
        User: options.user,
        WorkingDir: options.workdir,
        Privileged: options.privileged,
        Tty: tty,
        ConsoleSize: tty ? consoleSize(context) : undefined,
        AttachStdin: interactive,
        AttachStdout: !detach,
        AttachStderr: !detach,
      })
      const id = String(created['Id'])
      if (detach) {
        await client.json('POST', `/exec/${id}/start`, { Detach: true, Tty: tty })
        return
      }
      const code = await runExecSession(context, client, id, { interactive, tty })
      if (code !== 0) throw new RemoteExit(code)
    })
}
