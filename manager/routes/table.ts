// Builds the route table that the leader sends to the nodes that serve routes.
import { make } from '../../proto/codec.ts'
import {
  type CertificateEntry,
  type ProxyFrame,
  type RouteEntry,
  RouteTls,
  type SiteCertificate,
  v1,
} from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { equal } from '../../runtime/equal.ts'
import { FALLBACK_HOST } from '../../services/routes/identity.ts'
import { isPrivateName } from '../../services/routes/private-names.ts'
import { IDLE_TIMEOUT_MS, proxyPorts } from '../../services/routes/settings.ts'
import { NO_ROUTES, type RouteTable } from '../../services/routes/table.ts'
import type { ReadTx } from '../state/store/types.ts'
import { clusterProbe } from './cluster-probe.ts'
import { resolveRoutes } from './entries.ts'

/**
 * Returns the table for a serving node that is not draining and does not hold the floating address.
 * The parts that are equal to those of `before` keep their identity, and so does the table.
 */
export function buildRouteTable(tx: ReadTx, before: RouteTable = NO_ROUTES): RouteTable {
  const entries = resolveRoutes(tx).map(({ entry }) => entry)
  const built = frameOf(tx, entries.length > 0)
  if (!built.serves) return NO_ROUTES
  const frame = equal(built, before.frame) ? before.frame : built
  const routes = reusing(before.routes, entries, ({ id }) => id)
  const certificates = reusing(before.certificates, certificatesOf(tx, entries), ({ name }) => name)
  const isSame =
    frame === before.frame && routes === before.routes && certificates === before.certificates
  return isSame ? before : { frame, routes, certificates }
}

function frameOf(tx: ReadTx, hasRoutes: boolean): ProxyFrame {
  const [cluster] = tx.list('cluster')
  const { acme, consoleHost, trustedProxies, idleTimeoutMs } = cluster?.spec?.proxy ?? {}
  const challenges = tx
    .list('certificate')
    .flatMap(({ order }) => order?.httpChallenge ?? [])
    .sort((a, b) => (a.token < b.token ? -1 : 1))
  // The proxies must be running before the console's certificate can be ordered or renewed.
  const validatesConsole = Boolean(acme && consoleHost && !isPrivateName(consoleHost))
  return make(v1.ProxyFrame, {
    serves: hasRoutes || challenges.length > 0 || validatesConsole,
    ...proxyPorts(cluster),
    trustedProxies: trustedProxies ?? [],
    proxyProtocolSources: cluster?.spec?.proxy?.proxyProtocolSources ?? [],
    accessLog: cluster?.spec?.proxy?.accessLog ?? '',
    idleTimeoutMs: idleTimeoutMs || IDLE_TIMEOUT_MS,
    challenges: cluster ? [clusterProbe(cluster.id), ...challenges] : challenges,
    floatingAddress: cluster?.floating?.address ?? '',
    ...(cluster?.floating?.previousAddress && {
      floatingPrevious: cluster.floating.previousAddress,
    }),
  })
}

/** Returns the certificates that routes use. The console's key is not sent unless one uses it. */
function certificatesOf(tx: ReadTx, entries: readonly RouteEntry[]): readonly CertificateEntry[] {
  const hosts = new Set<string>()
  for (const { route } of entries)
    if (route && route.tls !== RouteTls.TLS_OFF) hosts.add(route.host)
  // A route must not be able to supply the certificate for everyone else's names.
  hosts.delete(FALLBACK_HOST)
  const fallback = tx.list('cluster')[0]?.siteAuthority?.fallback
  return tx
    .list('certificate')
    .filter(({ id, chainPem, keyPem }) => hosts.has(id) && chainPem !== '' && keyPem !== '')
    .concat(fallback ?? [])
    .map(certificateEntry)
}

/** Stored objects never change, so the text of an unchanged certificate is not compared again. */
const certificateEntry = memoized((certificate: SiteCertificate): CertificateEntry => {
  const { id, chainPem, keyPem, fingerprint } = certificate
  return { name: id, pem: `${chainPem.trimEnd()}\n${keyPem}`, fingerprint }
})

/** Indexes the entries, reusing the equal entries of `before`, or `before` itself. */
function reusing<T>(
  before: ReadonlyMap<string, T>,
  entries: readonly T[],
  keyOf: (entry: T) => string,
): ReadonlyMap<string, T> {
  const after = new Map<string, T>()
  let isSame = entries.length === before.size
  for (const entry of entries) {
    const known = before.get(keyOf(entry))
    const isKnown = known !== undefined && equal(known, entry)
    after.set(keyOf(entry), isKnown ? known : entry)
    isSame &&= isKnown
  }
  return isSame ? before : after
}
