// The names and addresses at which the holders of client certificates reach the managers. Only
// authenticated callers can add one, and the key that is valid for it never leaves the manager.
import { API_NAME_LABEL } from '../../proto/certificate.ts'
import { CredentialKind, type CredentialSpec } from '../../proto/index.ts'
import { hostNameProblem } from '../../services/routes/hosts.ts'
import type { ReadTx } from '../state/store/types.ts'

/** Keeps the HTTPS certificate small. Further names must be listed in `api-names`. */
const NAMES_MAX = 32

/** Returns the name in the spec, unless a certificate could not contain it. */
export function apiNameOf(spec: CredentialSpec | null): string | undefined {
  const name = spec?.annotations?.labels[API_NAME_LABEL]
  if (name === undefined || spec?.kind !== CredentialKind.CERTIFICATE) return undefined
  const isIpv6 = /^[\da-f:]+$/.test(name) && URL.canParse(`https://[${name}]`)
  return isIpv6 || hostNameProblem(name) === undefined ? name : undefined
}

/** Older credentials take precedence, so that new ones cannot displace a name that is in use. */
export function credentialApiNames(tx: ReadTx): readonly string[] {
  const names = tx
    .list('credential')
    .toSorted((a, b) => (a.meta?.createdAtMs ?? 0) - (b.meta?.createdAtMs ?? 0))
    .flatMap(({ spec }) => apiNameOf(spec) ?? [])
  return [...new Set(names)].slice(0, NAMES_MAX)
}
