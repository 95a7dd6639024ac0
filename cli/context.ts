import type { Readable, Writable } from 'node:stream'
import type { Clock } from '../runtime/clock.ts'
import type { Random } from '../runtime/random.ts'
import type { CheckoutFiles } from './git-deploy/checkout.ts'
import type { Api } from './connection.ts'
import type { FoundPath } from '../services/compose/stack.ts'
import type { Paint } from './output/color.ts'
import type { RemoteAccess } from './remote.ts'
import type { Scope } from './scope.ts'

/** Standard output or standard error of the process. */
export interface Stream {
  write(text: string): void
  readonly isTty: boolean
  /** Terminal width in characters, or 80 if the stream is not a terminal. */
  readonly columns: number
  /** Terminal height in lines, if the stream is a terminal. */
  readonly rows?: number | undefined
}

/** An output stream that a command writes to. */
export interface Sink extends Stream {
  /** Writes ordinary output. Control characters are escaped. */
  write(text: string): void
  /**
   * Writes container output or a document. On a terminal, all control sequences except colours are
   * escaped. A file or pipe receives the text unchanged.
   */
  copy(text: string): void
  /**
   * Writes Skein's own colour and cursor sequences unfiltered. The caller must pass any untrusted
   * text through `sanitizeLine()` first.
   */
  draw(text: string): void
}

/** A byte stream that may be a terminal. A terminal emits `resize` when its size changes. */
type RawOutput = Writable & Partial<Pick<NodeJS.WriteStream, 'columns' | 'isTTY' | 'rows'>>

/** The unfiltered standard streams, for commands that connect the user to a container. */
export interface RawStdio {
  readonly stdin: Readable & { readonly isTTY?: boolean; setRawMode?(isRaw: boolean): unknown }
  readonly stdout: RawOutput
  readonly stderr: RawOutput
}

export interface ShowOptions {
  /** Environment variables to add to the current environment. */
  readonly env?: Readonly<Record<string, string>>
  /** Data for the program's standard input. By default, standard input is inherited. */
  readonly input?: string
  /** Receives the program's standard output and standard error, in place of the terminal. */
  readonly onOutput?: (text: string) => void
}

export type ProgressMode = 'auto' | 'tty' | 'plain' | 'quiet'

/** The daemon that the global flags or the environment select. At most one field is set. */
export interface DaemonSelection {
  readonly host: string | undefined
  readonly context: string | undefined
}

/** What distinguishes the deploy of a commit for a Git link from a user's deploy. */
export interface Attempt {
  /** Replaces the environment for interpolation, and missing env files. No program receives it. */
  readonly variables: Readonly<Record<string, string>>
  /** Receives the names of the variables that the Compose files need, and that have no value. */
  readonly onUnset?: (names: readonly string[]) => void
  readonly files: CheckoutFiles
  /** See AttemptInput.builds. The deploy updates it. */
  readonly builds: Map<string, string>
}

/**
 * The external dependencies of a command. They are injected so that the command behaves the same in
 * tests and in a terminal.
 */
export interface CommandContext {
  readonly stdout: Sink
  readonly stderr: Sink
  readonly stdio: RawStdio
  readonly env: Readonly<Record<string, string | undefined>>
  /**
   * Variables that only `sops` receives, in addition to the process's own environment. If set, the
   * files are not trusted, and `sops` cannot reach key servers such as KMS and Vault.
   */
  readonly decryptionEnv?: Readonly<Record<string, string>>
  /** Set if the command deploys a commit for a Git link. */
  readonly attempt?: Attempt
  readonly clock: Clock
  readonly random: Random
  /** This signal is aborted when the user presses Ctrl-C or the command finishes. */
  readonly interrupt: AbortSignal
  /** Gives each concurrent operation a separate signal that behaves like `interrupt`. */
  readonly scope: Scope
  readonly selection: DaemonSelection
  readonly progress: ProgressMode
  /** Whether the command leaves out routine details and progress, and its builds' output. */
  readonly isBrief?: boolean
  readonly paint: Paint
  readonly version: string
  /**
   * The installation directory. It contains dist/, deploy/ and, in packaged installations,
   * bin/node.
   */
  readonly programDir: string
  /**
   * Reads a whole file, or standard input if the path is `-`. Rejects with a Failure that includes
   * the path.
   */
  readFile(path: string): Promise<Uint8Array>
  /** Reads a whole file synchronously. Throws a Failure that includes the path. */
  readonly readFileSync: (path: string) => Uint8Array
  /** Returns information about a path. See ComposeOptions.findPath. */
  readonly findPath: (path: string) => FoundPath | undefined
  /**
   * Atomically writes a file that only its owner can read, by syncing and renaming a temporary
   * file. Rejects with a Failure that includes the path, or with the error thrown by `chunks`. On
   * failure, an existing file is left unchanged.
   */
  writePrivateFile(
    path: string,
    chunks: AsyncIterable<Uint8Array>,
    options?: { readonly createDirectory?: boolean },
  ): Promise<void>
  /**
   * Runs an external program with the given input and resolves with its output. On failure, rejects
   * with a StatusError: its code is NotFound if the program is not installed; otherwise it contains
   * the program's error message.
   * @param limitMs timeout, one minute by default
   */
  runProgram(
    name: string,
    args: readonly string[],
    input: string | Uint8Array,
    limitMs?: number,
  ): Promise<string>
  /**
   * Runs an external program attached to this terminal, and terminates it on Ctrl-C. Rejects with a
   * StatusError if the program fails (NotFound if it is not installed).
   */
  showProgram(name: string, args: readonly string[], options?: ShowOptions): Promise<void>
  /**
   * Prompts on the terminal and reads one line, without echo if `hidden` is set. Returns undefined
   * if there is no terminal.
   */
  ask(question: string, options?: { readonly hidden?: boolean }): Promise<string | undefined>
  /**
   * Returns the daemon's API, connecting on the first call. Rejects with a Failure if the daemon is
   * unreachable.
   */
  connect(): Promise<Api>
  /** Opens a separate connection to a specific daemon. It is closed when the command finishes. */
  connectTo(host: string, access?: RemoteAccess): Promise<Api>
}

/**
 * The function that every command module exports. Given a context, it builds the module's commander
 * `Command`.
 */
export type CommandFactory = (context: CommandContext) => import('commander').Command
