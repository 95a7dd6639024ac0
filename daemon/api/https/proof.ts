import type { Credential, CredentialKind } from '../../../proto/index.ts'
import { isSecretOf } from '../../../proto/user-token.ts'
import type { UserClaim } from '../../../proto/service.ts'

/** The certificate, token or session that a request presents. */
export interface CredentialProof {
  /** The credential ID, or an empty string if the token is malformed. */
  readonly id: string
  readonly kind: CredentialKind
  /** Whether the credential has already been verified, by TLS or by a ticket's signature. */
  readonly isVerified: boolean
  readonly secret?: string
}

export interface ProofOrigin {
  readonly host: string
  readonly port: number
  readonly via: UserClaim['via']
}

/**
 * Whether the caller has proved possession of the credential. The credential may still have expired
 * or been revoked.
 */
export function proves(proof: CredentialProof, credential: Credential | undefined): boolean {
  if (proof.isVerified) return true
  if (proof.secret === undefined || credential?.spec?.kind !== proof.kind) return false
  return isSecretOf(credential.secretHash, proof.secret)
}
