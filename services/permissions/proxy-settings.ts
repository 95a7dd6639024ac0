// Field declarations for the cluster's proxy settings.
import type * as P from '../../proto/index.ts'
import { message, plain } from './field.ts'

export const PROXY_SETTINGS = message<P.ProxySettings>({
  ...plain('constraints httpPort httpsPort trustedProxies idleTimeoutMs'),
  ...plain('readLabels floatingAddress consoleHost proxyProtocolSources accessLog'),
  acme: message<P.AcmeSettings>({
    ...plain('directoryUrl email eabKeyId eabSecret rootPem'),
    ...plain('dnsHook dnsDomains profile skipDnsCheck'),
  }),
})
