// Interprets the error output of restic 0.14 to 0.18. These versions differ in exit codes, wording
// and format.
import { join } from 'node:path'
import { getSystemErrorMap } from 'node:util'
import { tryParseJson } from '../../../runtime/json.ts'
import { StatusError } from '../../../runtime/errors.ts'

/** The first version with `copy --from-repo`. */
export const RESTIC_MINIMUM = '0.14'
/** Distributions do not update restic within a release, and may disable `restic self-update`. */
export const RESTIC_UPGRADE =
  'download restic from https://github.com/restic/restic/releases, unpack it with bunzip2, and run: install restic_* /usr/local/bin/restic'

const MAX_REASON_LENGTH = 500
const CREDENTIAL_VARIABLE = /(PASS|PASSWORD|SECRET|KEY|TOKEN|SAS)$/
/** Shorter values, such as the default password, also occur in ordinary output. */
const MIN_CREDENTIAL_LENGTH = 8
/**
 * Before 0.17, restic prints "Is there a repository …?" after any error, so match the underlying
 * cause instead.
 */
const MISSING =
  /repository does not exist|Stat\(<config\/>\).*bucket does not exist|unable to open config file: .*(no such file or directory|(key|bucket|file|object|blob|container|<config\/>) (does not|doesn't) exist|Object Not Found|b2_\w+: 404)/i
const UNREACHABLE =
  /connection refused|no such host|i\/o timeout|no route to host|network is unreachable|connection reset|server misbehaving|handshake timeout/i
const DENIED =
  /access denied|forbidden|unauthorized|access key|signature|no credentials|permission denied/i
const FULL = /no space left on device|disk quota exceeded/i
const DAMAGED =
  /ciphertext verification failed|invalid data returned|(ID|hash) does not match|repository contains errors|is damaged|(blob|id) .*not found|not found in (repository|index)|Load\(<(data|index|snapshot)\/.*(no such file|not exist|input\/output error)/i
/** Matches when restic retries reading damaged data, which it would do for minutes. */
export const RETRYING_DAMAGE = new RegExp(`^(?=.*retrying after).*(${DAMAGED.source})`, 'im')
/** Output lines that never contain the cause of an error. */
const NOISE = /^(signal \w+ received|unable to open cache|Is there a repository|\s*$)/

/** A file or directory that restic could not read. */
export interface ReadError {
  /** An absolute path, or a path relative to the directory being backed up. */
  readonly path: string
  /** The cause of the error. May be empty with restic 0.14. */
  readonly reason: string
}

interface JsonLine {
  readonly message_type?: string
  readonly message?: string
  readonly during?: string
  readonly item?: string
  readonly error?: { readonly message?: string; readonly Err?: unknown }
}

export function isLocked(stderr: string): boolean {
  return stderr.includes('repository is already locked')
}

/**
 * Extracts the read errors from restic's output. Errors from the scan phase are ignored, because
 * the scan only estimates the size.
 */
export function readErrorsOf(stderr: string): readonly ReadError[] {
  return stderr.split('\n').flatMap(line => {
    const { message_type: type, during, item = '', error } = parseLine(line) ?? {}
    if (type !== 'error' || during === 'scan') return []
    const errno = typeof error?.Err === 'number' ? getSystemErrorMap().get(-error.Err)?.[1] : ''
    return [{ path: item, reason: error?.message?.split(': ').at(-1) ?? errno ?? '' }]
  })
}

/**
 * Returns the paths of the symbolic links that a restore into `target` could not create because
 * they point to nothing. Since 0.17, restic stores such a link if it is deleted while being read.
 */
export function emptyLinksOf(stderr: string, target: string): readonly string[] {
  const errors = stderr.matchAll(
    /^ignoring error for (\/(?:(?!^ignoring error for ).)*?): (?:Symlink: )?symlink {2}(.*?): no such file or directory$/gms,
  )
  return [...errors].flatMap(([, path = '', link]) => (link === join(target, path) ? [path] : []))
}

/** Builds an error that reports the cause found in restic's output, with credentials masked. */
export function resticFailure(
  repository: string,
  stderr: string,
  environment: Readonly<Record<string, string>> = {},
): StatusError {
  const unmasked = reasonOf(stderr)
  const reason = withoutPassword(withoutCredentials(unmasked, environment)).slice(
    0,
    MAX_REASON_LENGTH,
  )
  const where = withoutPassword(repository)
  const failed = (message: string): StatusError => new StatusError('FailedPrecondition', message)
  if (/^unknown (flag|command)/m.test(stderr))
    return failed(
      `restic on this node is too old (${reason}); ${RESTIC_MINIMUM} or newer is needed: ${RESTIC_UPGRADE}`,
    )
  if (MISSING.test(stderr))
    return new StatusError('NotFound', `there is no backup repository at ${where}`)
  if (/wrong password/i.test(unmasked))
    return failed(
      `wrong password for ${where}; check RESTIC_PASSWORD in the secret (--secret or --secret-file), or change the repository's password to it with: restic key passwd`,
    )
  if (FULL.test(reason)) return new StatusError('ResourceExhausted', `the disk is full: ${reason}`)
  if (UNREACHABLE.test(reason)) return failed(`cannot reach ${where}: ${reason}`)
  if (DENIED.test(reason)) return failed(`access to ${where} was denied: ${reason}`)
  if (DAMAGED.test(stderr) && !FULL.test(stderr) && !UNREACHABLE.test(stderr))
    return new StatusError('Internal', `restic: ${reason}`, { reason: 'repository-damaged' })
  return new StatusError('Internal', `restic: ${reason || 'failed without an error message'}`)
}

export function withoutPassword(text: string): string {
  return text.replace(/(:\/\/[^/:@\s]*):[^/@\s]*@/g, '$1:***@')
}

/** restic passes on the errors of storage servers and libraries, which may quote a request. */
function withoutCredentials(text: string, environment: Readonly<Record<string, string>>): string {
  return Object.entries(environment)
    .flatMap(([name, value]) => (CREDENTIAL_VARIABLE.test(name) ? value : []))
    .filter(({ length }) => length >= MIN_CREDENTIAL_LENGTH)
    .toSorted((a, b) => b.length - a.length)
    .reduce((masked, value) => masked.replaceAll(value, '***'), text)
}

function reasonOf(stderr: string): string {
  const lines = stderr
    .split(/[\r\n]/)
    .flatMap(line => {
      const json = parseLine(line)
      return (json ? (json.message ?? json.error?.message ?? '') : line).split('\n')
    })
    .filter(line => !NOISE.test(line))
  // Skip the error count that restic prints at the end of a restore. The lines before it contain
  // the cause.
  const fatal = lines.find(line => /^Fatal: (?!There were \d+ errors)/.test(line))
  return (fatal ?? lines[0] ?? '')
    .replace(/^(Fatal: )+|^ignoring error for /, '')
    .replace(/^.* returned error, retrying after \S+ /, '')
}

function parseLine(line: string): JsonLine | undefined {
  return line.startsWith('{') ? (tryParseJson(line) as JsonLine | undefined) : undefined
}
