// The TLS certificate of the HTTPS API. It is either supplied by the operator, or issued by the
// cluster's CA for all of this host's names and addresses, and for those that clients use.
import { networkInterfaces } from 'node:os'
import type { SecureContextOptions } from 'node:tls'
import { certificateRequest } from '../../../proto/csr.ts'
import { createKey } from '../../../agent/identity/identity.ts'
import { issueHttpsCertificate } from '../../../manager/access/certificate.ts'
import { rootsOf } from '../../../manager/nodes/ca/rotation.ts'
import type { Cluster } from '../../../proto/index.ts'
import { hasCode } from '../../../runtime/errors.ts'
import type { DaemonConfig } from '../../options.ts'
import type { Membership } from '../../member/membership.ts'
import type { ListenerDeps } from '../deps.ts'
import { fileOfOption } from '../docker/tls.ts'

const DAY_MS = 24 * 3_600_000
/** Validity period of the certificate. The certificate is renewed daily. */
const VALID_MS = 30 * DAY_MS

/** @throws StatusError InvalidArgument if the certificate or key file cannot be read */
export async function httpsCertificate(
  { identity, place }: Pick<Membership, 'identity' | 'place'>,
  cluster: Cluster,
  { config, clock, random }: Pick<ListenerDeps, 'clock' | 'config' | 'random'>,
  clientNames: readonly string[],
): Promise<SecureContextOptions> {
  const ca = [...rootsOf(cluster)]
  const common = { ca, minVersion: 'TLSv1.2' as const }
  if (config.apiTlsCert !== '') {
    const [cert, key] = await Promise.all([
      fileOfOption('api-tls-cert', config.apiTlsCert),
      fileOfOption('api-tls-key', config.apiTlsKey),
    ])
    return { ...common, cert, key }
  }
  const key = await createKey()
  const nowMs = clock.now()
  const names = namesOf(config, place.address, [
    cluster.spec?.proxy?.consoleHost ?? '',
    ...clientNames,
  ])
  const request = { id: identity.nodeId, csrPem: certificateRequest(key), names }
  try {
    const leaf = await issueHttpsCertificate({ random, nowMs }, cluster, {
      ...request,
      expiresAtMs: nowMs + VALID_MS,
    })
    // Include the root certificate, so that the CLI can verify it against the digest in its token.
    return { ...common, key, cert: [leaf, ...ca].join('\n') }
  } catch (error) {
    if (!hasCode(error, 'FailedPrecondition')) throw error
    // External CAs only sign node certificates, so fall back to serving the node's own certificate.
    return { ...common, key: identity.keyPem, cert: identity.certificatePem }
  }
}

function namesOf(
  { hostname, apiNames }: DaemonConfig,
  address: string,
  others: readonly string[],
): readonly string[] {
  const addresses = Object.values(networkInterfaces())
    .flatMap(each => each ?? [])
    .map(each => each.address.replace(/%.*$/, ''))
    .filter(each => !each.startsWith('fe80'))
  const given = apiNames.split(',').map(name => name.trim())
  return [...new Set([hostname, 'localhost', address, ...addresses, ...given, ...others])].filter(
    Boolean,
  )
}
