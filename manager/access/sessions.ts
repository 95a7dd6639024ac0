import { make } from '../../proto/codec.ts'
import {
  type Credential,
  CredentialKind,
  type CredentialSpec,
  type OpenSessionRequest,
  v1,
} from '../../proto/index.ts'
import {
  formatUserToken,
  hashOfSecret,
  isSecretOf,
  parseUserToken,
} from '../../proto/user-token.ts'
import { StatusError } from '../../runtime/errors.ts'
import { newId } from '../../runtime/random.ts'
import { redact } from '../../services/kinds/redact.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import type { Tx } from '../state/store/types.ts'
import { newSecret, removeExpired } from './credentials.ts'
import type { AccessDeps } from './deps.ts'
import type { Passwords } from './password.ts'
import { principalOf } from './principal.ts'

/** Lifetime of a browser session, after which the user has to log in again. */
const SESSION_MS = 12 * 3_600_000
/** Maximum number of sessions per user. The oldest session is closed first. */
const MAX_SESSIONS = 20

/** @throws StatusError Unauthenticated, with the same message regardless of the cause */
export async function openSession(
  { store, clock, random }: AccessDeps,
  passwords: Passwords,
  login: OpenSessionRequest,
): Promise<{ credential: Credential; secret: string }> {
  const nowMs = clock.now()
  const user = login.code === '' ? store.view(tx => tx.byName('user', login.name))[0] : undefined
  const isVerified = login.roles.length > 0 || login.sessionId !== ''
  if (login.code === '' && !isVerified) {
    const isCorrect = await passwords.isCorrect(login.password, user?.password)
    if (!user || !isCorrect) throw invalidLogin()
  }
  const [id, secret] = [newId(random), newSecret(random)]
  const token = formatUserToken({ id, secret, digest: '' })
  const credential = await store.update(tx => {
    removeExpired(tx, nowMs)
    const owner: Partial<CredentialSpec> =
      login.code !== ''
        ? redeemCode(tx, login.code, nowMs)
        : login.sessionId !== ''
          ? ownerOfSession(tx, login.sessionId, nowMs)
          : login.roles.length > 0
            ? { annotations: { name: login.name, labels: {} }, roles: [...login.roles] }
            : ownerOf(tx, user?.id ?? '')
    const spec = make(v1.CredentialSpec, {
      expiresAtMs: nowMs + SESSION_MS,
      ...owner,
      kind: CredentialKind.SESSION,
    })
    closeOldest(tx, spec)
    const created = make(v1.Credential, { id, spec, secretHash: hashOfSecret(secret) })
    tx.create('credential', created)
    return created
  })
  return { credential: redact('credential', credential), secret: token }
}

function ownerOf(tx: Tx, userId: string): Partial<CredentialSpec> {
  const user = tx.get('user', userId)
  if (!user) throw invalidLogin()
  return { annotations: { name: nameOf(user), labels: {} }, userId }
}

/**
 * Returns the owner and expiry time of an existing session, so that a new session derived from it
 * expires at the same time.
 */
function ownerOfSession(tx: Tx, sessionId: string, nowMs: number): Partial<CredentialSpec> {
  const { spec } = principalOf(tx, sessionId, nowMs).credential
  if (spec?.kind !== CredentialKind.SESSION) throw invalidLogin()
  const { annotations, userId, roles, expiresAtMs } = spec
  return { annotations, userId, roles, expiresAtMs }
}

/** Redeems a login code, which can be used only once. */
function redeemCode(tx: Tx, code: string, nowMs: number): Partial<CredentialSpec> {
  const { id = '', secret = '' } = parseUserToken(code) ?? {}
  const found = tx.get('credential', id)
  const { spec } = found ?? {}
  const isValid =
    spec?.kind === CredentialKind.LOGIN_CODE &&
    nowMs < spec.expiresAtMs &&
    isSecretOf(found?.secretHash ?? new Uint8Array(), secret)
  if (!isValid || !spec) throw invalidLogin()
  tx.delete('credential', id)
  const { annotations, userId, roles } = spec
  return { annotations, userId, roles }
}

function closeOldest(tx: Tx, { userId, annotations }: CredentialSpec): void {
  const own = tx
    .list('credential')
    .filter(
      ({ spec }) =>
        spec?.kind === CredentialKind.SESSION &&
        spec.userId === userId &&
        spec.annotations?.name === annotations?.name,
    )
  for (const { id } of own.slice(0, Math.max(0, own.length - MAX_SESSIONS + 1)))
    tx.delete('credential', id)
}

function invalidLogin(): StatusError {
  return new StatusError('Unauthenticated', 'incorrect user name, password or login code')
}
