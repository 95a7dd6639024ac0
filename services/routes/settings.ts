// The defaults of the cluster's proxy settings.
import type { Cluster } from '../../proto/index.ts'

export const HTTP_PORT = 80
export const HTTPS_PORT = 443
export const IDLE_TIMEOUT_MS = 10 * 60_000
/** The path on which every proxy reports its health to external load balancers, for any host. */
export const HEALTH_PATH = '/.well-known/skein/health'

export const ACCESS_LOG_MODES = ['all', 'errors', 'off'] as const
export type AccessLogMode = (typeof ACCESS_LOG_MODES)[number]

/** Returns which requests are logged, according to the proxy's settings or a route table. */
export function accessLogMode(
  settings: { readonly accessLog: string } | null | undefined,
): AccessLogMode {
  return ACCESS_LOG_MODES.find(mode => mode === settings?.accessLog) ?? 'errors'
}

export function proxyPorts(cluster: Cluster | undefined): {
  readonly httpPort: number
  readonly httpsPort: number
} {
  const proxy = cluster?.spec?.proxy
  return { httpPort: proxy?.httpPort || HTTP_PORT, httpsPort: proxy?.httpsPort || HTTPS_PORT }
}
