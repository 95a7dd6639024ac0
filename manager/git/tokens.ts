// The tokens of Git links. A link's token has its roles and no secret, and authorizes automatic
// rollbacks. Each attempt authenticates with a child of it, whose removal fences the attempt.
import { make } from '../../proto/codec.ts'
import { type Credential, CredentialKind, type GitLink, type Role, v1 } from '../../proto/index.ts'
import { formatUserToken, hashOfSecret } from '../../proto/user-token.ts'
import { equal } from '../../runtime/equal.ts'
import { newId, type Random } from '../../runtime/random.ts'
import { isLinkRole } from '../../services/git/role.ts'
import { isProvisional, isUndecided } from '../../services/release/deploy-outcome.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { newSecret } from '../access/credentials.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { isUnderway } from './attempt.ts'

/** No other token can have a colon in its name. */
const PREFIX = 'git:'
/** Longer than any attempt. */
const ATTEMPT_TOKEN_MS = 6 * 3_600_000

export function isLinkToken({ spec }: Credential): boolean {
  return spec?.kind === CredentialKind.TOKEN && !!spec.annotations?.name.startsWith(PREFIX)
}

/** Creates the token of an attempt, and brings the link's own token up to date. */
export function issueAttemptToken(
  tx: Tx,
  link: GitLink,
  random: Random,
  nowMs: number,
): { readonly id: string; readonly token: string } {
  const annotations = { name: `${PREFIX}${nameOf(link)}` }
  const spec = make(v1.CredentialSpec, { annotations, roles: [...(link.spec?.roles ?? [])] })
  const parentId = link.credentialId
  const stored = tx.get('credential', parentId)
  if (!stored) tx.create('credential', make(v1.Credential, { id: parentId, spec }))
  else if (!equal(stored.spec, spec)) tx.update('credential', { ...stored, spec })
  const [id, secret] = [newId(random), newSecret(random)]
  const own = { ...spec, expiresAtMs: nowMs + ATTEMPT_TOKEN_MS }
  const secretHash = hashOfSecret(secret)
  tx.create('credential', make(v1.Credential, { id, spec: own, secretHash, parentId }))
  return { id, token: formatUserToken({ id, secret, digest: tx.cluster().rootCa?.digest ?? '' }) }
}

/** Whether the token of a removed link is waiting for the outcome of its last deploy. */
export function hasOrphanedTokens(tx: ReadTx): boolean {
  const linked = new Set(tx.list('link').map(({ credentialId }) => credentialId))
  return tx
    .list('credential')
    .some(each => isLinkToken(each) && !linked.has(each.parentId || each.id))
}

/** Returns the default roles that neither a link nor its token has any longer. */
export function unusedRoles(tx: ReadTx): readonly Role[] {
  const roles = tx.list('role').filter(role => isLinkRole(nameOf(role)))
  if (roles.length === 0) return []
  const holders = [...tx.list('link'), ...tx.list('credential').filter(isLinkToken)]
  const used = new Set(holders.flatMap(({ spec }) => spec?.roles ?? []))
  return roles.filter(role => !used.has(nameOf(role)))
}

/** The token of a removed link stays until its last deploy can no longer be rolled back. */
export function unusedTokens(tx: ReadTx): readonly Credential[] {
  const tokens = tx.list('credential').filter(isLinkToken)
  if (tokens.length === 0) return []
  const used = new Set<string>()
  for (const { credentialId, attempt } of tx.list('link')) {
    used.add(credentialId)
    if (attempt && isUnderway(attempt)) used.add(attempt.credentialId)
  }
  for (const { outcome } of tx.list('revision'))
    if (outcome && (isUndecided(outcome) || isProvisional(outcome))) used.add(outcome.credentialId)
  return tokens.filter(({ id }) => !used.has(id))
}
