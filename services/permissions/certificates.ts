// Field declarations for site certificates and their issuers. Private keys never leave the cluster.
import type * as P from '../../proto/index.ts'
import { message, secret, status } from './field.ts'

export const SITE_CERTIFICATE = message<P.SiteCertificate>({
  ...status('id meta issuer chainPem fingerprint notBeforeMs notAfterMs'),
  ...status('renewAtMs error failures nextAttemptMs secretIds acme'),
  keyPem: secret(''),
  order: message<P.AcmeOrder>({
    ...status('url httpChallenge accountUrl begunAtMs challengeUrl'),
    keyPem: secret(''),
  }),
})

export const ACME_ACCOUNT = message<P.AcmeAccount>({
  ...status('directoryUrl url email'),
  keyPem: secret(''),
})

export const SITE_AUTHORITY = message<P.SiteAuthority>({
  ...status('certificatePem notBeforeMs notAfterMs fallbackAddresses'),
  fallback: SITE_CERTIFICATE,
  keyPem: secret(''),
})
