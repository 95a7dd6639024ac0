import { CommanderError } from 'commander'
import type { Api } from './connection.ts'
import type { CommandContext, ShowOptions, Stream } from './context.ts'
import { type DaemonTarget, accessOf, selectedTarget, withLoginAdvice } from './contexts/select.ts'
import { Exit, Failure, RemoteExit, failureText, toFailure, usage } from './failure.ts'
import { type Globals, readGlobals } from './globals.ts'
import { paint, wantsColor } from './output/color.ts'
import { sanitizingSink } from './output/sink.ts'
import { pathOf, programFor, requireKnownCommand } from './program.ts'
import type { RemoteAccess } from './remote.ts'
import { Scope } from './scope.ts'
import { serviceNames, withServiceSuggestion } from './suggest.ts'

/** The I/O and other dependencies that the process injects into the CLI. */
export interface CliDeps
  extends Pick<CommandContext, 'env' | 'clock' | 'random' | 'interrupt' | 'version' | 'programDir'>,
    Pick<CommandContext, 'readFile' | 'readFileSync' | 'findPath' | 'writePrivateFile' | 'ask'>,
    Pick<CommandContext, 'attempt' | 'decryptionEnv'> {
  readonly stdout: Stream
  readonly stderr: Stream
  readonly stdio: CommandContext['stdio']
  /** Receives the command's failure, and returns the failure to print. */
  readonly onFailure?: (failure: Failure) => Failure
  runProgram(
    name: string,
    args: readonly string[],
    input: string | Uint8Array,
    signal: AbortSignal,
    limitMs?: number,
  ): Promise<string>
  showProgram(
    name: string,
    args: readonly string[],
    options: ShowOptions & { readonly signal: AbortSignal },
  ): Promise<void>
  /**
   * @param access stored credentials, which replace SKEIN_TOKEN
   * @param signal is aborted when the command finishes, which abandons a pending connection
   */
  connect(host: string, access: RemoteAccess | undefined, signal: AbortSignal): Promise<Api>
}

/**
 * Runs one command line, and then releases any resources that the command left open.
 * @returns the exit code; never rejects
 */
export async function run(argv: readonly string[], deps: CliDeps): Promise<number> {
  const [stdout, stderr] = [sanitizingSink(deps.stdout), sanitizingSink(deps.stderr)]
  const scope = new Scope(deps.clock, deps.interrupt)
  const connections: Promise<Api>[] = []
  const connectTo = (host: string, access?: RemoteAccess): Promise<Api> => {
    const connection = deps.connect(host, access, scope.open().signal)
    connections.push(connection)
    return connection
  }
  let api: Promise<Api> | undefined
  let target: DaemonTarget | undefined
  let globals: Globals | undefined
  let called: readonly string[] = []
  try {
    globals = readGlobals(argv, deps.env)
    const selection = { host: globals.host, context: globals.context }
    const connectToSelected = async (): Promise<Api> => {
      target = selectedTarget({ env: deps.env, selection })
      return connectTo(target.host, target.saved && accessOf(target.saved))
    }
    const rest = asHelp(globals.rest)
    called = pathOf(rest)
    const context: CommandContext = {
      ...deps,
      stdout,
      stderr,
      scope,
      clock: scope.clock,
      interrupt: scope.signal,
      runProgram: (name, args, input, limitMs) =>
        scope.run(signal => deps.runProgram(name, args, input, signal, limitMs)),
      showProgram: (name, args, options) =>
        scope.run(signal => deps.showProgram(name, args, { ...options, signal })),
      progress: globals.progress,
      paint: paint(wantsColor(globals.color, deps.env, deps.stderr.isTty)),
      selection,
      connect: () => (api ??= connectToSelected()),
      connectTo,
    }
    if (rest[0] === '__complete') {
      const { candidates } = await import('./completion/candidates.ts')
      const found = await candidates(context, rest.slice(rest[1] === '--' ? 2 : 1))
      stdout.write(found.map(word => `${word}\n`).join(''))
      return Exit.DONE
    }
    requireKnownCommand(rest)
    const { program, called: command = program, words } = await programFor(context, rest)
    await program.parseAsync([...words], { from: 'user' }).catch(async (error: unknown) => {
      throw await withServiceSuggestion(error, command, () => context.connect().then(serviceNames))
    })
    return Exit.DONE
  } catch (thrown) {
    if (thrown instanceof RemoteExit) return thrown.exitCode
    const plain = failureOf(thrown, called)
    if (plain === undefined) return Exit.DONE
    const advised = target?.saved ? withLoginAdvice(plain, target.saved, deps.clock.now()) : plain
    const failure = deps.onFailure?.(advised) ?? advised
    // After an interrupt, print nothing unless work continues in the background. A plan that
    // contains changes is not reported as an error either.
    const isKnown = failure.exit === Exit.INTERRUPTED || failure.exit === Exit.CHANGES
    const isBare = isKnown && failure.next.length === 0
    if (!isBare) stderr.write(failureText(failure))
    if (globals?.debug === true) stderr.write(`${traceOf(thrown)}\n`)
    return deps.interrupt.aborted ? Exit.INTERRUPTED : failure.exit
  } finally {
    scope.close()
    await Promise.allSettled(connections.map(async connection => (await connection).close()))
  }
}

/**
 * Converts a thrown value to a Failure. Returns undefined for --help and --version, which commander
 * also signals by throwing.
 */
function failureOf(thrown: unknown, called: readonly string[]): Failure | undefined {
  if (!(thrown instanceof CommanderError)) return toFailure(thrown)
  if (thrown.exitCode === 0) return undefined
  const [first = '', ...more] = thrown.message.replace(/^error: /, '').split('\n')
  const hints = more.map(line => line.replace(/^\((.*)\)$/, '$1'))
  return usage(first, ...hints, ['skein', ...called, '--help'].join(' '))
}

/** Rewrites `skein help service ls` to `skein service ls --help`. */
function asHelp(words: readonly string[]): readonly string[] {
  return words[0] === 'help' ? [...words.slice(1), '--help'] : words
}

function traceOf(thrown: unknown): string {
  const lines: string[] = []
  for (let error = thrown; error instanceof Error; error = error.cause) {
    lines.push(error.stack ?? error.message)
  }
  return lines.join('\ncaused by ')
}
