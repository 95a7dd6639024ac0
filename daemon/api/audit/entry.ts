// Builds the audit entry for a finished call. The entry is limited in size and contains no secret
// values.
import { make } from '../../../proto/codec.ts'
import { type AuditEntry, v1 } from '../../../proto/index.ts'
import { sanitize } from '../../../runtime/text.ts'
import { HIDDEN } from '../../../services/permissions/field.ts'
import type { CallTrace } from '../rpc/trace.ts'
import type { AuditCall } from './audit.ts'

const MAX_STRING_LENGTH = 300
const MAX_COMMAND = 2_000
/**
 * Secret values shorter than this, such as `1` or `on`, are redacted only where they appear as a
 * whole word.
 */
const SHORT_SECRET = 4
/** Any substring of a secret value that is at least this long is redacted, wherever it appears. */
const SECRET_RUN_LENGTH = 8

interface CallResult extends Pick<AuditEntry, 'atMs' | 'manager' | 'message' | 'outcome'> {
  readonly name: string | undefined
}

/** Whether a call failed authentication or authorization. */
export function isRejection(outcome: string, hidden: boolean): boolean {
  if (outcome === 'NotFound' || outcome === 'HTTP 404') return hidden
  return outcome === 'PermissionDenied' || outcome === 'Unauthenticated'
}

export function entryOf(
  { who, from, via, action, object, isDryRun = false, command }: AuditCall,
  { atMs, manager, name, outcome, message }: CallResult,
  trace: CallTrace | undefined,
): AuditEntry {
  const { changes = [], omittedChanges = 0, hidden = false, secrets = [] } = trace ?? {}
  return make(v1.AuditEntry, {
    atMs,
    manager,
    who: who.slice(0, MAX_STRING_LENGTH),
    from,
    via,
    action: action.slice(0, MAX_STRING_LENGTH),
    object: object.slice(0, MAX_STRING_LENGTH),
    outcome,
    message: publicMessage(message, secrets).slice(0, MAX_STRING_LENGTH),
    name: (name ?? (object || (changes[0]?.name ?? ''))).slice(0, MAX_STRING_LENGTH),
    dryRun: isDryRun,
    ...(!(isDryRun && outcome !== 'ok') && { changes, omittedChanges }),
    command: clipWords(command?.() ?? []),
    hidden: hidden && (outcome === 'NotFound' || outcome === 'HTTP 404'),
  })
}

/** Formats an entry as one line of JSON that is safe to print on a terminal. */
export function entryJson(entry: AuditEntry): string {
  return sanitize(JSON.stringify(entry))
}

/** Limits the length of a command. A truncated command ends with `…`. */
export function clipWords(words: readonly string[]): readonly string[] {
  const kept: string[] = []
  let left = MAX_COMMAND
  for (const word of words) {
    if (word.length > left) return [...kept, `${word.slice(0, Math.max(0, left))}…`]
    kept.push(word)
    left -= word.length + '"",'.length
  }
  return kept
}

function publicMessage(message: string, secrets: CallTrace['secrets']): string {
  if (message === '') return ''
  try {
    const values = secrets.flatMap(find => find())
    return withoutSecrets(message, values)
  } catch {
    // Hide the whole error message, because the request is too malformed for its secret values to
    // be located.
    return HIDDEN
  }
}

/**
 * Redacts secret values in an error message. Errors may quote their input verbatim or as JSON, and
 * may quote only part of it.
 */
function withoutSecrets(message: string, secrets: readonly string[]): string {
  const text = message.slice(0, 2 * MAX_STRING_LENGTH)
  const forms = new Set(secrets.flatMap(each => [each, JSON.stringify(each).slice(1, -1)]))
  const isSecret = Array.from({ length: text.length }, () => false)
  const mark = (part: string): void => {
    for (let at = text.indexOf(part); at >= 0; at = text.indexOf(part, at + 1)) {
      const isInWord = /\w/.test(`${text[at - 1] ?? ''}${text[at + part.length] ?? ''}`)
      if (part.length >= SHORT_SECRET || !isInWord) isSecret.fill(true, at, at + part.length)
    }
  }
  const runs = new Set(Array.from(isSecret, (_, at) => text.slice(at, at + SECRET_RUN_LENGTH)))
  const quoted = Array.from(text.matchAll(/(?<=["'<])[^\s"'<>]+(?=["'>])/g), ([part]) => part)
  for (const secret of forms) {
    if (secret !== '' && secret.length < SECRET_RUN_LENGTH) mark(secret)
    for (const part of quoted) if (secret.includes(part)) mark(part)
    for (let at = 0; at + SECRET_RUN_LENGTH <= secret.length; at++)
      if (runs.delete(secret.slice(at, at + SECRET_RUN_LENGTH)))
        mark(secret.slice(at, at + SECRET_RUN_LENGTH))
  }
  return text.replace(/[^]/g, (character, at: number) =>
    isSecret[at] ? (isSecret[at - 1] ? '' : HIDDEN) : character,
  )
}
