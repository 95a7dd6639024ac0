// Checks whether a host name's A and AAAA records lead to the cluster's proxies.
import { isIP } from 'node:net'
import type { HttpChallenge, Node } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { namesText } from '../../services/format/counted.ts'
import { numberToIpv6, tryIpv6ToNumber } from '../../services/net/ipv6.ts'
import { HTTP_PORT } from '../../services/routes/settings.ts'
import { clusterProbe } from '../routes/cluster-probe.ts'
import { servingNodes } from '../routes/routed-workloads.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { InternetClient } from './internet.ts'

/** The number of foreign addresses that are probed for one name. */
const PROBES_MAX = 8
const LISTED_MAX = 4
/** A CDN or firewall may deny the leader's request and still admit the authority's. */
const DENIALS = new Set([401, 403, 406, 429, 451])
/**
 * Addresses that are never probed. Users control their names' records, and must not be able to
 * direct the leader at its own loopback services or at a cloud's metadata service.
 */
const HOST_LOCAL = /^(0\.|127\.|169\.254\.|::|fe[89ab].:|fd00:ec2:)/

/**
 * - `here`: every address belongs to a serving node or forwards to one.
 * - `elsewhere`: another server responds at one of the addresses.
 * - `missing`: the name has no address.
 * - `unverified`: the lookup failed, or the probe was inconclusive. The name may still work from
 *   outside. For example, many routers do not forward a host's requests to its own public address.
 */
export type DnsVerdict = 'here' | 'elsewhere' | 'missing' | 'unverified'

export interface DnsCheck {
  readonly verdict: DnsVerdict
  readonly addresses: readonly string[]
  /** The cause and the next step. Empty if the verdict is `here`. */
  readonly problem: string
}

/** What identifies the cluster from outside. */
export interface DnsTarget {
  /** The floating address and the addresses of the serving nodes. */
  readonly addresses: ReadonlySet<string>
  readonly probe: HttpChallenge
}

export function dnsTarget(tx: ReadTx): DnsTarget {
  const { id, spec } = tx.cluster()
  const addresses = [spec?.proxy?.floatingAddress ?? '', ...servingNodes(tx).flatMap(addressesOf)]
  return {
    addresses: new Set(addresses.filter(each => isIP(each) !== 0).map(canonical)),
    probe: clusterProbe(id),
  }
}

/**
 * Resolves a name, and probes those of its addresses that no node has, as a certificate authority
 * would. For a wildcard, one name below it is checked. Never rejects.
 */
export async function checkDns(
  internet: InternetClient,
  target: DnsTarget,
  name: string,
): Promise<DnsCheck> {
  const host = name.replace(/^\*\./, 'skein-dns-check.')
  const advice = `point its A or AAAA records at the cluster (${namesText([...target.addresses], LISTED_MAX) || 'no node serves routes'})`
  let addresses: readonly string[]
  try {
    addresses = [...new Set((await internet.resolveHost(host)).map(canonical))]
  } catch (error) {
    const problem = `cannot resolve ${name}: ${messageOf(error)}`
    return { verdict: 'unverified', addresses: [], problem }
  }
  if (addresses.length === 0)
    return { verdict: 'missing', addresses, problem: `${name} has no address in DNS; ${advice}` }
  const foreign = addresses.filter(each => !target.addresses.has(each)).slice(0, PROBES_MAX)
  const results = await Promise.all(foreign.map(each => probe(internet, target, host, each)))
  for (const verdict of ['elsewhere', 'unverified'] as const) {
    const cause = results.find(result => result.verdict === verdict)?.cause
    if (cause === undefined) continue
    const found = foreign.filter((_, index) => results[index]?.cause === cause)
    const problem = `${name} resolves to ${namesText(found, LISTED_MAX)}, where ${cause}; ${advice}`
    return { verdict, addresses, problem }
  }
  return { verdict: 'here', addresses, problem: '' }
}

async function probe(
  internet: InternetClient,
  { probe: { token, keyAuthorization } }: DnsTarget,
  host: string,
  address: string,
): Promise<{ readonly verdict: DnsVerdict; readonly cause: string }> {
  const cause = `the leader cannot reach this cluster on port ${HTTP_PORT}`
  if (HOST_LOCAL.test(address)) return { verdict: 'unverified', cause }
  const path = `/.well-known/acme-challenge/${token}`
  const response = await internet.probe({ address, port: HTTP_PORT, host, path }).catch(() => null)
  if (!response) return { verdict: 'unverified', cause }
  const { status, body } = response
  if (status === 200 && body.trim() === keyAuthorization) return { verdict: 'here', cause: '' }
  // A load balancer in front of the cluster may redirect to HTTPS, which authorities follow, or may
  // not have found a healthy node yet.
  return DENIALS.has(status) || [3, 5].includes(Math.floor(status / 100))
    ? { verdict: 'unverified', cause: `${cause} (status ${status})` }
    : { verdict: 'elsewhere', cause: 'another server responds' }
}

function addressesOf({ description, status }: Node): readonly string[] {
  const withoutPort = (text = ''): string =>
    isIP(text) === 0 ? text.replace(/:\d+$/, '').replace(/^\[|\]$/g, '') : text
  // The leader sees its own agent at a loopback address.
  const seen = [description?.dataPathAddress, description?.apiAddress, status?.address]
    .map(text => withoutPort(text))
    .filter(each => !HOST_LOCAL.test(each))
  return [...seen, ...(description?.proxy?.addresses ?? [])]
}

function canonical(address: string): string {
  const value = tryIpv6ToNumber(address)
  return value === undefined ? address : numberToIpv6(value)
}
