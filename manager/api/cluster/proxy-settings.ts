// Admission of the cluster's proxy settings.
import { type AcmeSettings, PortProtocol, type ProxySettings } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isJob } from '../../../services/service/service.ts'
import { HTTPS_PORT, HTTP_PORT, proxyPorts } from '../../../services/routes/settings.ts'
import {
  normalizeProxySettings,
  validateProxySettings,
} from '../../../services/routes/validate-settings.ts'
import { failFor } from '../../../services/spec/check.ts'
import { certificatesIn, pemBlocks } from '../../nodes/ca/pem-blocks.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { withErrorContext } from '../../workloads/admission/error-context.ts'
import { skeinPorts } from '../../allocator/node-ports.ts'
import { hostPort, reservedPortProblem } from '../../../services/net/reserved-ports.ts'

const MAX_ROOT_BYTES = 64 * 1024
const fail = failFor('proxy')

/**
 * Returns the settings to store. A request that omits the settings keeps them.
 * Only changed references are checked, so a removed job does not block other cluster updates.
 * @throws StatusError InvalidArgument or NotFound
 */
export function admitProxySettings(
  tx: ReadTx,
  requested: ProxySettings | null,
): ProxySettings | null {
  const cluster = tx.cluster()
  const before = cluster.spec?.proxy ?? null
  if (!requested || equal(requested, before)) return before
  // A client must not turn access logs back on by omitting the field.
  const accessLog = requested.accessLog || (before?.accessLog ?? '')
  const settings = normalizeProxySettings({ ...requested, accessLog })
  validateProxySettings(settings, fail)
  const current = Object.values(proxyPorts(cluster))
  for (const port of [settings.httpPort || HTTP_PORT, settings.httpsPort || HTTPS_PORT])
    if (!current.includes(port)) requireUnpublished(tx, port)
  return { ...settings, acme: settings.acme && resolveAcme(tx, settings.acme, before?.acme) }
}

/** The packet filter forwards a published port before the proxy could accept its connections. */
function requireUnpublished(tx: ReadTx, port: number): void {
  const problem = reservedPortProblem([hostPort(port)], skeinPorts(tx))
  if (problem !== undefined) fail('ports', `${problem}; choose another port`)
  const publishers = [
    ...tx.list('service').map(one => ({
      what: `service ${nameOf(one)}`,
      ports: [...(one.endpoint?.ports ?? []), ...(one.spec?.endpoint?.ports ?? [])],
    })),
    ...tx.list('container').map(one => ({
      what: `container ${nameOf(one)}`,
      ports: one.spec?.ports ?? [],
    })),
  ]
  for (const { what, ports } of publishers)
    if (
      ports.some(({ published, protocol }) => published === port && protocol === PortProtocol.TCP)
    )
      fail('ports', `port ${port} is published by ${what}; choose another port`)
}

function resolveAcme(tx: ReadTx, acme: AcmeSettings, before?: AcmeSettings | null): AcmeSettings {
  const resolved = (
    key: 'dnsHook' | 'eabSecret' | 'rootPem',
    resolve: (value: string) => string,
  ): string => (acme[key] === '' || acme[key] === before?.[key] ? acme[key] : resolve(acme[key]))
  return {
    ...acme,
    eabSecret: resolved('eabSecret', name =>
      nameOf(withErrorContext('proxy: EAB secret', () => tx.resolve('secret', name))),
    ),
    dnsHook: resolved('dnsHook', name => hookName(tx, name)),
    rootPem: resolved('rootPem', onlyCertificates),
  }
}

function hookName(tx: ReadTx, reference: string): string {
  const service = withErrorContext('proxy: DNS hook', () => tx.resolve('service', reference))
  if (!service.spec || !isJob(service.spec))
    fail(
      'DNS hook',
      `service ${nameOf(service)} is not a job; create it with --mode replicated-job`,
    )
  return nameOf(service)
}

/** Every user can view the settings, so a private key in the same file must not be stored. */
function onlyCertificates(pem: string): string {
  if (pem.length > MAX_ROOT_BYTES) fail('ACME root', `is larger than ${MAX_ROOT_BYTES} bytes`)
  return withErrorContext('proxy: ACME root', () =>
    certificatesIn(pemBlocks([Buffer.from(pem)])).join(''),
  )
}
