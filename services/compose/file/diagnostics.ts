import { StatusError } from '../../../runtime/errors.ts'
import { type Remark, remarkId } from '../../stack/remarks.ts'
import { COMPOSE_LIMITS, type ComposeLimit, limitExceededMessage } from '../limits.ts'
import { unsetWarning } from './interpolate.ts'

/** Maximum number of errors to show. A user is unlikely to fix more than this in one pass. */
const SHOWN_MAX = 50

/** Parsing stops after this many errors. */
const ERRORS_MAX = 1000

/** Maximum message length. The limit is needed because messages quote values from the file. */
const MESSAGE_MAX = 500

export interface FilePosition {
  readonly fileName: string
  readonly line: number
  readonly column: number
}

/** Encrypted content that the files do not declare, but that an application might decrypt. */
export interface CiphertextUse {
  readonly kind: 'service' | 'build' | 'secret' | 'config'
  /** The key of the service, secret or config in the file. */
  readonly key: string
  readonly message: string
}

/** Thrown to abort the parsing of a value after its error has been recorded. */
class ParseAborted extends Error {}

/**
 * Collects the errors and warnings of all files and tracks usage against the limits. Parsing
 * continues after an error, so that a single run reports all errors.
 */
export class ComposeDiagnostics {
  /** The keys of the services that were skipped because none of their profiles is active. */
  inactiveServices: readonly string[] = []
  /** The paths of the env files that a Git link supplied to the first service that has any. */
  suppliedEnvFiles: readonly string[] | undefined
  readonly #parsed = new Set<string>()
  readonly #warnings = new Set<string>()
  readonly #remarks = new Map<string, Remark>()
  readonly #unsetVariables = new Set<string>()
  readonly #ciphertexts: CiphertextUse[] = []
  readonly #files: string[] = []
  readonly #errorCount = new Map<string, FilePosition>()
  readonly #spent = new Map<ComposeLimit, number>()
  readonly #conceal: (message: string) => string

  /** @param conceal removes confidential values from a message */
  constructor(conceal: (message: string) => string = message => message) {
    this.#conceal = conceal
  }

  get warnings(): readonly string[] {
    return [...this.#warnings]
  }

  get remarks(): readonly Remark[] {
    return [...this.#remarks.values()]
  }

  get unsetVariables(): readonly string[] {
    return [...this.#unsetVariables]
  }

  /** The files that were parsed, in order. */
  get fileNames(): readonly string[] {
    return [...this.#parsed].map(name => this.#conceal(name))
  }

  get ciphertexts(): readonly CiphertextUse[] {
    return this.#ciphertexts
  }

  recordCiphertext(use: CiphertextUse): void {
    const message = this.#conceal(use.message)
    this.#ciphertexts.push({ ...use, message })
    this.#warnings.add(message)
  }

  recordFile(fileName: string): void {
    this.#parsed.add(fileName)
  }

  get errorCount(): number {
    return this.#errorCount.size
  }

  reportError(position: FilePosition, message: string): void {
    if (!this.#files.includes(position.fileName)) this.#files.push(position.fileName)
    this.#errorCount.set(at(position, this.#conceal(message)), position)
    if (this.#errorCount.size >= ERRORS_MAX) this.assertNoErrors()
  }

  /**
   * Counts work against a limit that is shared by all of the compose files.
   * @throws StatusError InvalidArgument if the limit is exceeded
   */
  spend(limit: ComposeLimit, amount: number, where: () => FilePosition): void {
    const spent = (this.#spent.get(limit) ?? 0) + amount
    this.#spent.set(limit, spent)
    if (spent > COMPOSE_LIMITS[limit].most)
      throw new StatusError('InvalidArgument', at(where(), limitExceededMessage(limit)))
  }

  warn(position: FilePosition, message: string): void {
    this.#warnings.add(at(position, this.#conceal(message)))
  }

  /** Warns about a harmless setting that usually stays in the file. Mistakes are not remarks. */
  remark(position: FilePosition, message: string): void {
    const shown = this.#conceal(message)
    const text = at(position, shown)
    this.#warnings.add(text)
    this.#remarks.set(text, { id: remarkId(shown), text })
  }

  /** Records the use of a variable that has no value, and warns about it. */
  warnUnset(position: FilePosition, message: string): void {
    this.#unsetVariables.add(at(position, this.#conceal(message)))
    this.warn(position, unsetWarning(message))
  }

  /** Aborts the parsing of the current value. The caller must have recorded an error first. */
  abandon(): never {
    throw new ParseAborted('parsing aborted after a recorded error')
  }

  /**
   * Runs `read` and returns its result.
   * @returns undefined if abandon() aborted the parsing of the value
   */
  attempt<T>(read: () => T): T | undefined {
    try {
      return read()
    } catch (error) {
      if (error instanceof ParseAborted) return undefined
      throw error
    }
  }

  /** @throws StatusError InvalidArgument with all errors, one per line, in file order */
  assertNoErrors(): void {
    if (this.#errorCount.size === 0) return
    const fileOf = ({ fileName }: FilePosition): number => this.#files.indexOf(fileName)
    const lines = [...this.#errorCount]
      .toSorted(([, a], [, b]) => fileOf(a) - fileOf(b) || a.line - b.line || a.column - b.column)
      .map(([text]) => text)
    const more = lines.length - SHOWN_MAX
    const shown = more > 0 ? [...lines.slice(0, SHOWN_MAX), `and ${more} more`] : lines
    throw new StatusError('InvalidArgument', shown.join('\n'))
  }
}

function at({ fileName, line, column }: FilePosition, message: string): string {
  const shown = message.length > MESSAGE_MAX ? `${message.slice(0, MESSAGE_MAX)}…` : message
  return `${fileName}:${line}:${column}: ${shown}`
}

/** Runs a whole parse. Returns undefined if the input is rejected. */
export function unlessRejected<T>(parse: () => T): T | undefined {
  try {
    return parse()
  } catch (error) {
    if (error instanceof StatusError) return undefined
    throw error
  }
}
