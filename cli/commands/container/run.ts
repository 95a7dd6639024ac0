import { fstatSync } from 'node:fs'
import { Command, Option } from 'commander'
import { type CreateOneOffResponse, OneOffStage, type OneOffStatus } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import { hasCode } from '../../../runtime/errors.ts'
import { asObject } from '../../../runtime/json.ts'
import { READ_ONLY_LABEL, readOnlyAdvice } from '../../../services/task/commands.ts'
import { OneOffFollower } from '../../../services/one-off/follower.ts'
import type { Api } from '../../connection.ts'
import { ContainerClient } from '../../container/client.ts'
import { type OneOffSession, attachAndRun } from '../../container/one-off-session.ts'
import { type ProcessOptions, addProcessOptions, readProcess } from '../../container/process.ts'
import type { CommandContext } from '../../context.ts'
import { Exit, Failure, RemoteExit, failureText, toFailure, usage } from '../../failure.ts'
import { durationParser, durationMs } from '../../flags/values.ts'
import { didYouMean } from '../../suggest.ts'
import { OBJECT_NAMES } from '../get.ts'
import { reportPreparation } from '../../container/one-off-waits.ts'

/** How long a command has to react to Ctrl-C before it is stopped like any other task. */
const INTERRUPT_GRACE_MS = 2_000
const DOCKER_RUN =
  'to run an image, use docker run; to point it at the cluster: skein context docker'

/** Flags of `docker run` and `docker compose run`, with the reason why they do not apply. */
const REJECTED_FLAGS: Readonly<Record<string, string>> = {
  '-p, --publish <port>': 'a one-off command receives no traffic',
  '-P, --service-ports': 'a one-off command receives no traffic',
  '--use-aliases': 'a one-off command receives no traffic',
  '-v, --volume <mount>': "the command has the service's volumes; send files to its input with -i",
  '--network <name>': "the command has the service's networks",
  '--name <name>': "the command's job is named after the service",
  '--build': "the command has the service's image; deploy first to build it",
}

interface Options extends ProcessOptions {
  readonly entrypoint?: string
  readonly timeout?: string
  readonly force?: boolean
  readonly rm?: boolean
  /** False with `-T`. */
  readonly TTY: boolean
}

/** `run SERVICE COMMAND…` works like `docker compose run --no-deps`. */
export function command(context: CommandContext): Command {
  const run = new Command('run')
    .description(
      "Run a one-off command in a new container with a service's image, environment, secrets, networks and volumes, and exit with the command's exit code",
    )
    .argument('<service>', 'service (web), or the slot whose volumes to use (db.2)')
    .argument('[command...]', "the command and its arguments (default: the service's command)")
  addProcessOptions(run)
    .option('--entrypoint <program>', "replace the image's entrypoint")
    .option('--timeout <duration>', 'stop the command after this time', durationParser('--timeout'))
    .option('--force', 'allow the command to write to a database that a running task uses')
    .option('--rm', "delete the command's own anonymous volumes instead of setting them aside")
    .passThroughOptions()
  // These flags of Compose ask for what the command does anyway.
  for (const flags of ['--no-deps', '-T, --no-TTY']) run.addOption(new Option(flags).hideHelp())
  for (const [flags, reason] of Object.entries(REJECTED_FLAGS)) {
    const option = new Option(flags).hideHelp()
    run.addOption(option).on(`option:${option.name()}`, () => {
      throw usage(`${option.long} is not supported: ${reason}`, DOCKER_RUN)
    })
  }
  return run.action(async (target: string, words: readonly string[], options: Options) => {
    const argv = words[0] === '--' ? words.slice(1) : words
    // Every other exit code could be mistaken for that of the command.
    const code = await runCommand(context, target, argv, options).catch((cause: unknown) => {
      const { message, why, next } = toFailure(cause)
      throw new Failure(message, { why, next, cause, exit: Exit.USAGE })
    })
    if (code !== 0) throw new RemoteExit(code)
  })
}

async function runCommand(
  context: CommandContext,
  target: string,
  argv: readonly string[],
  options: Options,
): Promise<number> {
  const { clock, stderr, scope } = context
  if (/[:/]/.test(target)) throw usage(`${target} is not the name of a service`, DOCKER_RUN)
  // Compose always passes the input on, and scripts that rely on that use -T.
  const hasInput = options.interactive === true || (!options.TTY && !options.detach)
  const settings = readProcess(context, { ...options, interactive: hasInput })
  const { detach, interactive, tty, env } = settings
  const api = await context.connect()
  const [, id = '', slot = ''] = /^([^.]*)\.?(.*)$/s.exec(target.trim()) ?? []
  const { entrypoint, user, workdir: dir, timeout, force, rm } = options
  const timeoutMs = timeout === undefined ? 0 : durationMs('--timeout', timeout)
  const request = { command: argv, entrypoint, env, user, dir, tty, interactive, detach, timeoutMs }
  const interrupt = new Promise<void>(resolve => scope.trapInterrupt(resolve))
  const job = await api.control
    .createOneOff({ id, slot, force, discardsOutput: rm, ...request })
    .catch(async error => {
      throw await explained(api, error, target)
    })
  for (const warning of job.warnings) stderr.write(`Warning: ${warning}\n`)
  if (!interactive && !detach && /^(?:\S*\/)?(?:ba|a|z)?sh$/.test(argv.join(' ')))
    stderr.write(`Warning: the shell has no input; run: skein run -i -t ${target} ${argv[0]}\n`)
  else if (!interactive && isRedirected(context))
    stderr.write('Warning: the command does not receive your input; to pass it on, add -i\n')
  const follower = new OneOffFollower({ ...api, clock, signal: scope.open().signal }, job.id)
  const stopReporting = reportPreparation(context, follower, job.name)
  const client = new ContainerClient(api, scope)
  const session = { context, client, follower, interactive, tty }
  const work = detach ? follower.reached(OneOffStage.ONE_OFF_RUNNING) : attachAndRun(session)
  let isKept = false
  try {
    const isInterrupted = await Promise.race([interrupt.then(() => true), work.then(() => false)])
    const status = isInterrupted ? await forwardInterrupt(session, work) : await work
    if (!status) return isInterrupted ? Exit.INTERRUPTED : 0
    isKept = detach && status.stage !== OneOffStage.ONE_OFF_FAILED
    if (!isInterrupted && status.stage === OneOffStage.ONE_OFF_EXITED && status.exitCode !== 0)
      await noteReadOnlyData(session, status)
    if (!isKept) return exitCodeOf(context, status, argv)
    context.stdout.write(`${job.name}\n`)
    stderr.write(`Output: skein logs ${job.name}\nExit code: skein job history ${job.name}\n`)
    return 0
  } finally {
    stopReporting()
    if (interactive) context.stdio.stdin.destroy()
    if (!isKept) await remove(context, api, job)
  }
}

/** A server that finds its files read-only may advise the user to delete its lock file. */
async function noteReadOnlyData(
  { context, client }: OneOffSession,
  { containerId }: OneOffStatus,
): Promise<void> {
  const found = await client.json('GET', `/containers/${containerId}/json`).catch(() => undefined)
  const label = asObject(asObject(found?.['Config'])['Labels'])[READ_ONLY_LABEL]
  if (typeof label === 'string' && label !== '')
    context.stderr.write(`Note: ${readOnlyAdvice(label)}\n`)
}

function isRedirected({ stdio }: CommandContext): boolean {
  const { fd } = stdio.stdin as { readonly fd?: number }
  const stats = fd === undefined ? undefined : fstatSync(fd)
  return stats !== undefined && (stats.isFile() || stats.isFIFO())
}

/** Returns the result of the command if it ends in response to the signal. */
async function forwardInterrupt(
  { context, client, follower }: OneOffSession,
  work: Promise<OneOffStatus | undefined>,
): Promise<OneOffStatus | undefined> {
  const { stage, containerId } = follower.status ?? {}
  if (!stage) return undefined
  const signalled = client.json('POST', `/containers/${containerId}/kill?signal=SIGINT`)
  const grace = context.scope.run(signal => sleep(context.clock, INTERRUPT_GRACE_MS, signal))
  return Promise.race([signalled.then(() => work), grace.then(() => undefined)]).catch(
    () => undefined,
  )
}

function exitCodeOf(
  { stderr }: CommandContext,
  { exitCode, message }: OneOffStatus,
  [program]: readonly string[],
): number {
  const next = program?.startsWith('-')
    ? ['put flags such as -it before the name of the service']
    : []
  if (message !== '') stderr.write(failureText(new Failure(message, { next })))
  return exitCode
}

async function remove(
  { stderr }: CommandContext,
  api: Api,
  { id, name }: CreateOneOffResponse,
): Promise<void> {
  await api.control.removeService({ id }).catch((error: unknown) => {
    if (!hasCode(error, 'NotFound'))
      stderr.write(`Warning: failed to remove ${name}: ${toFailure(error).message}\n`)
  })
}

async function explained(api: Api, error: unknown, target: string): Promise<unknown> {
  if (!hasCode(error, 'NotFound')) return error
  const suggestion = didYouMean(target, await OBJECT_NAMES.service(api).catch(() => []))
  const next = suggestion ? [suggestion] : ['to list the services: skein service ls', DOCKER_RUN]
  return new Failure(error.message, { next })
}
