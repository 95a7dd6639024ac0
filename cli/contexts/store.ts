// Stores contexts, which are named daemon addresses with their credentials. Each context has its
// own file, so that concurrent commands need no lock and a damaged file affects only one context.
import { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { parseUserToken } from '../../proto/user-token.ts'
import { messageOf } from '../../runtime/errors.ts'
import { isObject, tryParseJson } from '../../runtime/json.ts'
import { decodeFile } from '../../services/format/text-file.ts'
import type { CommandContext } from '../context.ts'
import { Failure, usage } from '../failure.ts'
import { writePrivateFile } from '../private-file.ts'
import type { ServerTrust } from '../server-trust.ts'
import { canonicalAddress } from './address.ts'

/** The built-in context, which refers to the local daemon. */
export const DEFAULT_CONTEXT = 'default'
/** These names are also valid as file names and as the names of Docker contexts. */
const NAME = /^[a-z0-9][\w.+-]{0,99}$/i

export interface SavedLogin {
  readonly token: string
  readonly user: string
  /** 0 if the token never expires. */
  readonly expiresAtMs: number
  /** Whether `skein login` created the token. Only such a token is revoked at logout. */
  readonly isOwned: boolean
  /** ID of the client certificate that `skein context docker` created with the token. */
  readonly certificateId?: string | undefined
}

export interface SavedContext {
  readonly name: string
  /** The daemon's address, as returned by canonicalAddress(). */
  readonly host: string
  readonly trust?: ServerTrust | undefined
  readonly login?: SavedLogin | undefined
  /** Name of the Docker context that `skein context docker` created for this context. */
  readonly docker?: string | undefined
}

/** Returns the CLI's configuration directory, or undefined if the user has no home directory. */
export function configDirectory(
  env: CommandContext['env'],
  platform: NodeJS.Platform = process.platform,
): string | undefined {
  const home = env['HOME'] && join(env['HOME'], '.config')
  const parent = platform === 'win32' ? env['APPDATA'] : env['XDG_CONFIG_HOME'] || home
  return env['SKEIN_CONFIG_DIR'] || (parent ? join(parent, 'skein') : undefined)
}

/** @throws Failure (usage) */
export function requireContextName(name: string): void {
  if (name === DEFAULT_CONTEXT) throw usage('the default context cannot be changed or removed')
  if (!NAME.test(name))
    throw usage(
      `invalid context name "${name}": use up to 100 letters, digits and . _ + -, starting with a letter or digit`,
    )
}

export class ContextStore {
  readonly #directory: string | undefined

  constructor(env: CommandContext['env']) {
    this.#directory = configDirectory(env)
  }

  /** Returns the name that `context use` selected. */
  current(): string {
    return this.#read('current-context')?.trim() || DEFAULT_CONTEXT
  }

  async use(name: string): Promise<void> {
    if (name !== DEFAULT_CONTEXT) await this.#write(`${name}\n`, 'current-context')
    else if (this.#directory !== undefined) rmSync(this.#path('current-context'), { force: true })
  }

  names(): readonly string[] {
    if (this.#directory === undefined || !existsSync(this.#path('contexts'))) return []
    return readdirSync(this.#path('contexts'))
      .flatMap(file => /^(.+)\.json$/.exec(file)?.[1] ?? [])
      .filter(name => NAME.test(name) && name !== DEFAULT_CONTEXT)
      .toSorted()
  }

  /** @throws Failure if the context does not exist or its file is damaged */
  get(name: string): SavedContext {
    const text = NAME.test(name) ? this.#read('contexts', `${name}.json`) : undefined
    if (text === undefined) throw contextNotFound(name)
    try {
      return parseContext(name, text)
    } catch (error) {
      const file = this.#path('contexts', `${name}.json`)
      throw new Failure(`context ${name} is damaged: ${file}`, {
        why: [messageOf(error)],
        next: [`repair the file, or remove the context: skein context rm ${name}`],
      })
    }
  }

  /** Returns the contexts that have this address, the current one first. Skips damaged files. */
  at(host: string): readonly SavedContext[] {
    const names = new Set([this.current(), ...this.names()])
    return [...names].flatMap(name => this.find(name) ?? []).filter(each => each.host === host)
  }

  /** Like get(), but returns undefined if the context is missing or damaged. */
  find(name: string): SavedContext | undefined {
    try {
      return this.get(name)
    } catch (error) {
      if (error instanceof Failure) return undefined
      throw error
    }
  }

  save({ name, ...content }: SavedContext): Promise<void> {
    requireContextName(name)
    return this.#write(`${JSON.stringify(content, undefined, 2)}\n`, 'contexts', `${name}.json`)
  }

  async remove(name: string): Promise<void> {
    requireContextName(name)
    if (this.current() === name) await this.use(DEFAULT_CONTEXT)
    rmSync(this.#path('contexts', `${name}.json`), { force: true })
  }

  /**
   * Returns a directory for a context's temporary files, such as the key of a client certificate.
   */
  scratch(name: string): string {
    return this.#path('contexts', `${name}.${process.pid}.tmp`)
  }

  #path(...parts: readonly string[]): string {
    if (this.#directory !== undefined) return join(this.#directory, ...parts)
    throw new Failure('cannot store contexts because the home directory is unknown', {
      next: ['set SKEIN_CONFIG_DIR to a directory that only you can read'],
    })
  }

  /**
   * Returns undefined if the file does not exist. That includes a file in an inaccessible
   * directory, which happens when a program switches to another user without resetting HOME.
   */
  #read(...parts: readonly string[]): string | undefined {
    if (this.#directory === undefined || !existsSync(this.#path(...parts))) return undefined
    try {
      return decodeFile(readFileSync(this.#path(...parts)))
    } catch (cause) {
      throw new Failure(`cannot read ${this.#path(...parts)}`, { why: [messageOf(cause)], cause })
    }
  }

  #write(text: string, ...parts: readonly string[]): Promise<void> {
    const chunks = Readable.from([Buffer.from(text)])
    return writePrivateFile(this.#path(...parts), chunks, { createDirectory: true })
  }
}

export function contextNotFound(name: string): Failure {
  return new Failure(`context "${name}" not found`, {
    next: ['list the contexts: skein context ls', 'select one: skein context use NAME'],
  })
}

/** @throws Error that names the invalid field. It never quotes the file, which contains a token. */
function parseContext(name: string, text: string): SavedContext {
  const json = tryParseJson(text)
  if (!isObject(json)) throw new Error('the file does not contain a JSON object')
  const { host, trust, login, docker } = json
  if (typeof host !== 'string') throw new Error('"host" is missing')
  if (trust !== undefined && !isTrust(trust)) throw new Error('"trust" is not valid')
  if (login !== undefined && !isLogin(login)) throw new Error('"login" is not valid')
  if (login !== undefined && trust === undefined) throw new Error('"trust" is missing')
  if (docker !== undefined && !(typeof docker === 'string' && /^\w/.test(docker)))
    throw new Error('"docker" is not valid')
  return { name, host: canonicalAddress(host), trust, login, docker }
}

function isTrust(value: unknown): value is ServerTrust {
  if (!isObject(value)) return false
  const { verify, ca } = value
  if (ca === undefined) return verify === 'hostname'
  return (verify === 'cluster' || verify === 'hostname') && isCertificate(ca)
}

export function isCertificate(pem: unknown): boolean {
  try {
    return typeof pem === 'string' && new X509Certificate(pem).raw.length > 0
  } catch {
    return false
  }
}

function isLogin(value: unknown): value is SavedLogin {
  if (!isObject(value)) return false
  const { token, user, expiresAtMs, isOwned, certificateId = '' } = value
  return (
    typeof token === 'string' &&
    parseUserToken(token) !== undefined &&
    typeof user === 'string' &&
    typeof expiresAtMs === 'number' &&
    !Number.isNaN(new Date(expiresAtMs).getTime()) &&
    typeof isOwned === 'boolean' &&
    typeof certificateId === 'string'
  )
}
