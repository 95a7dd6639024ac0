import { isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import type { ConfigSpecInit, SecretSpecInit } from '../../../proto/index.ts'
import { encryptionOf, undecryptable } from '../../format/ciphertext.ts'
import { sopsFormatOf } from '../../format/sops.ts'
import { variableOf } from '../file/interpolate.ts'
import { CONFIG, PAYLOAD_EXTRA, SECRET } from '../keys.ts'
import { warnAboutExternalSettings, readIdentity } from './identity.ts'
import { readNamedFile, resolvePath } from '../reader/path.ts'
import type { ComposeReader } from '../reader/reader.ts'
import {
  type ComposeOptions,
  type DeclaredObject,
  type ExternalContent,
  STACK_LABEL,
} from '../stack.ts'
import { reportCiphertext } from '../x-skein/ciphertext.ts'

/** Linux limits an environment variable to 128 KiB. */
const BUILD_SECRET_BYTES_MAX = 100 * 1024
const VERBATIM_REMEDY = '; to use it as it is, add "x-skein: { decrypt: false }"'

/** An option of `docker build --secret`, or a value that Docker cannot read itself. */
export type BuildSecretSource =
  { readonly option: string } | { readonly variable: string; readonly value: string }

/** Returns undefined if the secret has neither a file nor a variable. */
export function buildSecretSource(
  secret: ComposeReader,
  options: ComposeOptions,
): BuildSecretSource | undefined {
  const [file, variable] = [secret.peek('file'), secret.peek('environment')]
  if (variable !== undefined) {
    const name = variable.text()
    const value = variableOf(variable.env, name)
    // The prefix keeps a name such as PATH from changing how Docker runs.
    return value === undefined
      ? { option: `env=${name}` }
      : { variable: `SKEIN_SECRET_${name}`, value }
  }
  if (file === undefined) return undefined
  const path = resolvePath(file.text(), options, file)
  const isFile = options.findPath?.(path)?.kind === 'file'
  const stored = isFile ? readNamedFile(file.text(), options, file) : new Uint8Array()
  const data = decrypted(stored, secret, file, options)
  if (data === stored) return { option: `src=${path}` }
  if (!isUtf8(data) || data.includes(0) || data.length > BUILD_SECRET_BYTES_MAX)
    return file.fail('an encrypted secret of a build must be text of at most 100 KiB')
  const name = `SKEIN_FILE_${hash('sha256', path)}`
  return { variable: name, value: Buffer.from(data).toString('utf8') }
}

/** Returns `stored` itself if it is not a SOPS file, or if the declaration wants it as it is. */
function decrypted(
  stored: Uint8Array,
  declaration: ComposeReader,
  file: ComposeReader,
  { decryptor }: ComposeOptions,
): Uint8Array {
  if (isVerbatim(declaration) || !decryptor || !sopsFormatOf(stored, file.text())) return stored
  return file.tried(() => decryptor.decrypt(file.text(), stored, VERBATIM_REMEDY))
}

function isVerbatim(declaration: ComposeReader): boolean {
  return declaration.peek('x-skein')?.peek('decrypt')?.boolean() === false
}

/** A complete SOPS document is accepted, because only its application can be meant to read it. */
function checkPlaintext(
  data: Uint8Array,
  declaration: ComposeReader,
  kind: 'secret' | 'config',
  key: string,
): void {
  const tool = encryptionOf(data)
  if (tool === undefined || isVerbatim(declaration) || sopsFormatOf(data)) return
  const source = declaration.peek('file') ?? declaration.peek('environment')
  const message = `${source?.text() ?? 'the content'} ${undecryptable(tool)}${VERBATIM_REMEDY}`
  reportCiphertext(declaration, tool, { kind, key, message })
}

/** Reads the top-level `secrets:` or `configs:` section. Secrets cannot be defined inline. */
export function readPayloads(
  part: 'secrets' | 'configs',
  reader: ComposeReader | undefined,
  stack: string,
  options: ComposeOptions,
  used: ReadonlySet<string>,
): ReadonlyMap<string, DeclaredObject<SecretSpecInit>> {
  const out = new Map<string, DeclaredObject<SecretSpecInit>>()
  for (const [key, value] of reader?.entries() ?? []) {
    value.only(part === 'secrets' ? SECRET : CONFIG)
    const { name, external } = readIdentity('payload', key, value, stack)
    const isKept = value.get('x-skein')?.only(PAYLOAD_EXTRA).get('keep')?.boolean() ?? false
    if (external) {
      warnAboutExternalSettings(value)
      // Omit unused external objects, because the managers require every external object in a
      // request to exist.
      if (used.has(key) || isKept) out.set(key, { name, external })
      continue
    }
    const kind = part === 'secrets' ? 'secret' : 'config'
    const stored = storedName(value, { stack, kind, name }, options)
    if (stored !== undefined) {
      out.set(key, { name: stored, external: true })
      continue
    }
    const missing = used.has(key) ? undefined : missingSource(value, options)
    if (missing !== undefined) {
      missing.at.warn(`ignored because no service uses it and ${missing.reason}`)
      continue
    }
    const driver = value.get('template_driver')
    const templating = driver?.attempt('', () => driver.choice({ golang: 'golang' })) ?? ''
    const labels = { ...value.get('labels')?.record(), [STACK_LABEL]: stack }
    const data = value.attempt(new Uint8Array(), () => readData(value, options))
    checkPlaintext(data, value, kind, key)
    const spec: SecretSpecInit = {
      annotations: { name, labels },
      ...(templating === '' ? {} : { templating: { name: templating } }),
      ...content(data, value),
      ...(part === 'secrets' && driverOf(value)),
    }
    out.set(key, { name, external, spec })
  }
  return out
}

/** Returns the stored secret or config that stands in for unavailable content, and warns of it. */
function storedName(
  reader: ComposeReader,
  declared: Omit<ExternalContent, 'variable'>,
  options: ComposeOptions,
): string | undefined {
  const [file, variable] = [reader.peek('file'), reader.peek('environment')]
  const source = variable ?? file
  const name = source && options.storedName?.({ ...declared, variable: variable?.text() })
  if (name !== undefined)
    source?.warn(
      `the stored ${declared.kind} is kept as it is, because ${source.text()} is not ${variable ? 'set' : 'available'}`,
    )
  return name
}

function driverOf(secret: ComposeReader): Pick<SecretSpecInit, 'driver'> {
  const name = secret.get('driver')?.text()
  if (name === undefined) return {}
  return { driver: { name, options: secret.get('driver_opts')?.record() ?? {} } }
}

/**
 * Returns the data fields of a secret or config. The stored data must not be empty, so empty
 * content is stored as a template that expands to an empty string. This does not apply if a driver
 * provides the value.
 */
export function content(
  data: Uint8Array,
  reader?: ComposeReader,
): Pick<ConfigSpecInit, 'data' | 'templating'> {
  if (data.length > 0 || reader?.has('driver') === true) return { data }
  return { data: new TextEncoder().encode('{{""}}'), templating: { name: 'golang' } }
}

/**
 * If the file or variable that provides a secret or config is unavailable, returns its position in
 * the compose file and the reason.
 */
function missingSource(
  reader: ComposeReader,
  options: ComposeOptions,
): { readonly at: ComposeReader; readonly reason: string } | undefined {
  const variable = reader.get('environment')
  if (variable !== undefined && variableOf(variable.env, variable.text()) === undefined)
    return { at: variable, reason: `the "${variable.text()}" variable is not set` }
  const file = reader.get('file')
  if (file !== undefined && options.storedName)
    return { at: file, reason: `${file.text()} is not available` }
  if (file === undefined || options.findPath === undefined) return undefined
  const found = options.findPath(resolvePath(file.text(), options, file))
  if (found === undefined) return { at: file, reason: `${file.text()} does not exist` }
  return found.kind === 'folder'
    ? { at: file, reason: `"${file.text()}" is a directory` }
    : undefined
}

function readData(reader: ComposeReader, options: ComposeOptions): Uint8Array {
  const file = reader.get('file')
  const content = reader.get('content')
  const variable = reader.get('environment')
  const given = [file, content, variable].filter(source => source !== undefined)
  const byDriver = reader.get('driver') !== undefined
  if (given.length === 0 && byDriver) return new Uint8Array()
  if (given.length !== 1 || byDriver)
    return reader.fail('exactly one of "file", "content", "environment" or "external" is required')
  if (file !== undefined && options.storedName)
    return file.fail(
      'the console cannot read other files; use "environment" with a variable, or create it first and declare it as external',
    )
  if (file !== undefined)
    return decrypted(readNamedFile(file.text(), options, file), reader, file, options)
  if (content !== undefined) return new TextEncoder().encode(content.text())
  const name = variable?.text() ?? ''
  const value = variable && variableOf(variable.env, name)
  if (value === undefined) return reader.fail(`environment variable "${name}" is not set`)
  return new TextEncoder().encode(value)
}
