// The names and addresses at which the holders of client certificates reach the managers. Only
// authenticated callers can add one, and the key that is valid for it never leaves the manager.
import { API_NAME_LABEL } from '../../proto/certificate.ts'
import { type Credential, CredentialKind, type CredentialSpec } from '../../proto/index.ts'
import { hostNameProblem } from '../../services/routes/hosts.ts'
import type { ReadTx } from '../state/store/types.ts'
import { lineageOf } from './own-credentials.ts'

/** Keeps the HTTPS certificate small. Further names must be listed in `api-names`. */
const NAMES_MAX = 96
/** Beyond this number, each owner can add only a few names, so that nobody can use them all up. */
const SHARED_NAMES = 32
const RESERVED_PER_OWNER = 2

/** Returns the name in the spec, unless a certificate could not contain it. */
export function apiNameOf(spec: CredentialSpec | null): string | undefined {
  const name = spec?.annotations?.labels[API_NAME_LABEL]
  if (name === undefined || spec?.kind !== CredentialKind.CERTIFICATE) return undefined
  const isIpv6 = /^[\da-f:]+$/.test(name) && URL.canParse(`https://[${name}]`)
  return isIpv6 || hostNameProblem(name) === undefined ? name : undefined
}

/** Older credentials take precedence, so that new ones cannot displace a name that is in use. */
export function credentialApiNames(tx: ReadTx): readonly string[] {
  const names = new Set<string>()
  const reservedCounts = new Map<string, number>()
  const credentials = tx
    .list('credential')
    .toSorted((a, b) => (a.meta?.createdAtMs ?? 0) - (b.meta?.createdAtMs ?? 0))
  for (const credential of credentials) {
    const name = apiNameOf(credential.spec)
    if (name === undefined || names.has(name)) continue
    if (names.size >= SHARED_NAMES) {
      const owner = ownerOf(tx, credential)
      const count = reservedCounts.get(owner) ?? 0
      if (count === RESERVED_PER_OWNER) continue
      reservedCounts.set(owner, count + 1)
    }
    names.add(name)
  }
  return [...names].slice(0, NAMES_MAX)
}

/** A single sign-on user has no ID, but all of that user's sessions have the same name. */
function ownerOf(tx: ReadTx, credential: Credential): string {
  const { spec, parentId } = lineageOf(tx, credential).at(-1) ?? credential
  return spec?.userId || parentId || `${spec?.kind}/${spec?.annotations?.name}`
}
