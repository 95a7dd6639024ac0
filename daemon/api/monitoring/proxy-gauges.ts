// The cluster gauges for site certificates and for the nodes' proxies.
import { wantedCertificates } from '../../../manager/certificates/wanted.ts'
import type { GaugeText } from '../../../manager/metrics/gauge-text.ts'
import { servingNodes } from '../../../manager/routes/routed-workloads.ts'
import type { ReadTx } from '../../../manager/state/store/types.ts'
import type { SiteCertificate } from '../../../proto/index.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'

/** Unused certificates are omitted, because they are left to expire. */
export function certificatesInUse(
  tx: ReadTx,
): readonly (readonly [string, SiteCertificate | undefined])[] {
  return [...wantedCertificates(tx).keys()].map(host => [host, tx.get('certificate', host)])
}

export function certificateSeries(
  text: GaugeText,
  host: string,
  certificate?: SiteCertificate,
): void {
  const { chainPem = '', notBeforeMs = 0, notAfterMs = 0, failures = 0 } = certificate ?? {}
  const set = text.of({ host })
  set(
    'skein_site_certificate_issued',
    '1 if the host name has a certificate, otherwise 0',
    Number(chainPem !== ''),
  )
  set(
    'skein_site_certificate_failures',
    'Consecutive failed attempts to issue or renew the certificate',
    failures,
  )
  if (chainPem === '') return
  set(
    'skein_site_certificate_start_timestamp_seconds',
    "Start of the certificate's validity",
    notBeforeMs / 1_000,
  )
  set(
    'skein_site_certificate_expiry_timestamp_seconds',
    'Expiry time of the certificate',
    notAfterMs / 1_000,
  )
}

export function proxySeries(text: GaugeText, tx: ReadTx): void {
  for (const node of servingNodes(tx)) {
    const proxy = node.description?.proxy
    if (!proxy) continue
    const set = text.of({ node: nodeName(node) })
    set(
      'skein_node_proxy_running',
      '1 if the proxy of a node that serves routes accepts connections, otherwise 0',
      Number(proxy.running),
    )
    set(
      'skein_node_proxy_problem',
      '1 if the proxy is down or the latest change is not in force, otherwise 0',
      Number(proxy.problem !== ''),
    )
  }
}
