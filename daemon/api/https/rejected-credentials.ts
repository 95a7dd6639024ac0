// Records attempts to use revoked, expired or unknown credentials in the audit log.
import { BoundedMap } from '../../../runtime/collections.ts'
import type { ChangeBatch, ReadTx, Store } from '../../../manager/state/store/types.ts'
import { type Credential, CredentialKind } from '../../../proto/index.ts'
import { joinAddress } from '../../../runtime/address.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { type Audit, auditRejection } from '../audit/audit.ts'
import { type CredentialProof, type ProofOrigin, proves } from './proof.ts'

/** Maximum number of removed credentials to keep in memory. The oldest is dropped first. */
const MAX_REMOVED = 2_000
/** Placeholder for an unidentified caller. It cannot collide with a user or token name. */
const UNKNOWN = '(unknown)'

interface KnownCredential {
  readonly credential: Credential
  /**
   * The name of the user who owns the credential. Empty if the credential is bound directly to
   * roles rather than to a user.
   */
  readonly user: string
  /** The reason why the credential was removed from the store. Unset if it is still stored. */
  readonly ended?: 'expired' | 'revoked'
}

export class RejectedCredentials {
  readonly #store: Store
  readonly #audit: Audit
  readonly #nowMs: () => number
  readonly #removed = new BoundedMap<string, KnownCredential>(MAX_REMOVED)
  readonly close: () => void

  constructor(store: Store, audit: Audit, nowMs: () => number) {
    this.#store = store
    this.#audit = audit
    this.#nowMs = nowMs
    this.close = store.watch(batch => this.#keepRemoved(batch))
  }

  /**
   * Writes an audit entry. It is attributed to a user only if the caller proved that it holds the
   * credential.
   */
  record(proof: CredentialProof, { host, port, via }: ProofOrigin, reason: string): void {
    const known = this.#removed.get(proof.id) ?? this.#store.view(tx => stored(tx, proof.id))
    const isHolder = known !== undefined && proves(proof, known.credential)
    const call = {
      who: isHolder ? known.user || nameOf(known.credential) : UNKNOWN,
      from: joinAddress(host, port),
      via,
      action: 'authenticate',
      object: proof.id,
      name: known ? titleOf(known) : `unknown ${kindOf(proof.kind)}`,
    }
    const message = known?.ended
      ? `the ${kindOf(proof.kind)} ${known.ended === 'expired' ? 'has expired' : 'was revoked'}`
      : reason
    auditRejection(this.#audit, call, new StatusError('Unauthenticated', message))
  }

  #keepRemoved({ changes }: ChangeBatch): void {
    for (const { kind, before: credential, after } of changes) {
      if (kind !== 'credential' || !credential || after) continue
      const { userId = '', expiresAtMs = 0 } = credential.spec ?? {}
      // Removing a user also removes that user's credentials.
      const removedUser = changes.find(each => each.kind === 'user' && each.before?.id === userId)
      const user =
        removedUser?.kind === 'user'
          ? removedUser.before
          : this.#store.view(tx => tx.get('user', userId))
      const ended = expiresAtMs !== 0 && expiresAtMs <= this.#nowMs() ? 'expired' : 'revoked'
      const name = nameOf(user)
      this.#removed.set(credential.id, { credential, user: name, ended })
    }
  }
}

function stored(tx: ReadTx, id: string): KnownCredential | undefined {
  const credential = tx.get('credential', id)
  const user = tx.get('user', credential?.spec?.userId ?? '')
  return credential && { credential, user: nameOf(user) }
}

/**
 * Returns a display name for a credential, such as `token ci of ann`, `session of ann` or `token
 * prometheus`.
 */
function titleOf({ credential, user }: KnownCredential): string {
  const name = nameOf(credential)
  const kind = kindOf(credential.spec?.kind ?? CredentialKind.TOKEN)
  return [kind, name === user ? '' : name, user && `of ${user}`].filter(Boolean).join(' ')
}

function kindOf(kind: CredentialKind): string {
  if (kind === CredentialKind.CERTIFICATE) return 'certificate'
  return kind === CredentialKind.TOKEN ? 'token' : 'session'
}
