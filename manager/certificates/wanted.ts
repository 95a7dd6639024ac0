// Decides which host names need a certificate, and from which issuer.
import { CertificateIssuer, RouteTls, type WebRoute } from '../../proto/index.ts'
import { ANY_HOST } from '../../services/routes/identity.ts'
import { isPrivateName } from '../../services/routes/private-names.ts'
import { routedWorkloads } from '../routes/routed-workloads.ts'
import type { ReadTx } from '../state/store/types.ts'

export interface WantedCertificate {
  readonly issuer: CertificateIssuer
  /** For ISSUER_SECRET, the secrets that hold the chain and the key. */
  readonly secretIds: readonly string[]
  /** Whether a route selected the issuer, instead of relying on the default. */
  readonly isExplicit?: boolean
}

/** Returns the certificates that routes and the console need, by host name. */
export function wantedCertificates(tx: ReadTx): ReadonlyMap<string, WantedCertificate> {
  const { acme, consoleHost } = tx.list('cluster')[0]?.spec?.proxy ?? {}
  const wanted = new Map<string, WantedCertificate>()
  const want = ({
    host,
    tls,
    certificate,
  }: Pick<WebRoute, 'host' | 'tls' | 'certificate'>): void => {
    // An explicit choice on one route of a host takes precedence over the default on the others.
    if (tls === RouteTls.TLS_AUTO && wanted.has(host)) return
    const isAcme = tls === RouteTls.TLS_AUTO && Boolean(acme) && !isPrivateName(host)
    const issued = isAcme ? CertificateIssuer.ISSUER_ACME : CertificateIssuer.ISSUER_CLUSTER
    const issuer = tls === RouteTls.TLS_SECRET ? CertificateIssuer.ISSUER_SECRET : issued
    const secretIds = certificate.map(({ secretId }) => secretId)
    wanted.set(host, { issuer, secretIds, isExplicit: tls !== RouteTls.TLS_AUTO })
  }
  for (const { routes } of routedWorkloads(tx))
    for (const route of routes)
      if (route.tls !== RouteTls.TLS_OFF && route.host !== ANY_HOST) want(route)
  if (consoleHost) want({ host: consoleHost, tls: RouteTls.TLS_AUTO, certificate: [] })
  return wanted
}
