import { Command } from 'commander'
import { ContainerClient } from '../../container/client.ts'
import { consoleSize, runExecSession } from '../../container/exec-session.ts'
import { TARGET_HELP, findTarget } from '../../container/target.ts'
import type { CommandContext } from '../../context.ts'
import { RemoteExit, usage } from '../../failure.ts'
import { type ProcessOptions, addProcessOptions, readProcess } from '../../container/process.ts'

interface Options extends ProcessOptions {
  readonly privileged?: boolean
}

/**
 * `exec TARGET COMMAND…` works like `docker exec`: it exits with the command's exit code, and
 * everything after the target belongs to the command. kubectl's `--` separator is accepted too.
 */
export function command(context: CommandContext): Command {
  const exec = new Command('exec')
    .description("Run a command in a task's container, and exit with the command's exit code")
    .argument('<target>', TARGET_HELP)
    .argument('<command...>', 'the command and its arguments')
  return addProcessOptions(exec)
    .option('--privileged', 'give extended privileges to the command')
    .passThroughOptions()
    .action(async (reference: string, words: readonly string[], options: Options) => {
      const argv = words[0] === '--' ? words.slice(1) : words
      if (argv.length === 0) throw usage("missing required argument 'command'")
      const { detach, interactive, tty, env } = readProcess(context, options)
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
