import type { Cluster, ClusterSpec, ExternalCa, RootCa } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { failedPrecondition, messageOf, StatusError } from '../../../runtime/errors.ts'
import { signersOf } from '../../nodes/ca/external.ts'
import { validateRoot } from '../../nodes/ca/next-root.ts'
import { disabledInDrill } from '../../../services/node/drill.ts'

const MAX_CAS = 16
const MAX_URL_LENGTH = 2_048

/**
 * Fills in the root certificate of each external CA in a spec, using the first of these that is
 * available: the root certificate set on the CA itself, the new root in this request, the cluster's
 * next root, or the cluster's current root. CAs that are already stored are not validated again.
 * @throws StatusError InvalidArgument if a CA is invalid, or FailedPrecondition in a drill
 */
export function externalCasOf(
  { externalCas }: ClusterSpec,
  current: Cluster,
  request: { readonly rootCertificatePem: string },
  nowMs: number,
): readonly ExternalCa[] {
  if (current.drill && externalCas.length > 0) throw disabledInDrill('external CAs')
  if (externalCas.length > MAX_CAS)
    throw invalid(`at most ${MAX_CAS} CAs are allowed (got ${externalCas.length})`)
  const storedCas = current.spec?.externalCas ?? []
  const { certificatePem = '', nextCertificatePem = '' } = current.rootCa ?? {}
  const rootPem = request.rootCertificatePem || nextCertificatePem || certificatePem
  return externalCas.map(ca =>
    storedCas.some(known => equal(known, ca)) ? ca : validateExternalCa(ca, rootPem, nowMs),
  )
}

/** @throws StatusError InvalidArgument with the CA, the invalid field and the reason */
export function validateExternalCa(ca: ExternalCa, rootPem: string, nowMs: number): ExternalCa {
  const { protocol, url } = ca
  if (protocol !== '' && protocol !== 'cfssl')
    throw invalid(`protocol "${protocol}" is not supported; use cfssl`)
  if (url.length > MAX_URL_LENGTH) throw invalid(`a URL is longer than ${MAX_URL_LENGTH} bytes`)
  let parsed: URL
  try {
    parsed = new URL(url)
  } catch (cause) {
    throw invalid(`"${url}" is not a valid URL: ${messageOf(cause)}`)
  }
  if (parsed.protocol !== 'https:') throw invalid(`${url}: the URL must begin with https://`)
  const [key] = Object.keys(ca.options)
  if (key !== undefined)
    throw invalid(`${url}: option ${key} is not supported by the cfssl protocol`)
  const supplied = { certificatePem: ca.rootPem || rootPem, keyPem: '' }
  const { certificatePem } = validateRoot(supplied, nowMs, `external CA: ${url}: cacert`)
  return { ...ca, protocol: 'cfssl', rootPem: certificatePem }
}

/**
 * @throws StatusError FailedPrecondition if there is a root CA for which neither the cluster nor an
 * external CA would be able to sign certificates
 */
export function checkSigners(rootCa: RootCa, externalCas: readonly ExternalCa[]): void {
  const { certificatePem, keyPem, nextCertificatePem, nextKeyPem } = rootCa
  const roots = [
    [certificatePem, keyPem],
    [nextCertificatePem, nextKeyPem],
  ] as const
  for (const [pem, key] of roots) {
    if (pem === '' || key !== '' || signersOf(externalCas, pem).length > 0) continue
    throw failedPrecondition(
      'this change would leave no CA to sign certificates, because the cluster does not have the root CA key and no external CA would remain for that root; to switch to a cluster-managed root, run: skein swarm ca --rotate',
    )
  }
}

function invalid(what: string): StatusError {
  return new StatusError('InvalidArgument', `external CA: ${what}`)
}
