// Reads a name's A and AAAA records. A certificate authority does not see /etc/hosts, where many
// providers map the server's own public name to a loopback address.
import type { Resolver } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import { isAbsentRecord, openResolver } from './published-text.ts'

const RESOLVED_STUB = '127.0.0.53'
const RESOLVED_UPSTREAMS = '/run/systemd/resolve/resolv.conf'

export interface AddressSources {
  /** Uses the host's servers if the list is empty. */
  open(servers: readonly string[]): Pick<Resolver, 'getServers' | 'resolve4' | 'resolve6'>
  /** Returns '' if the file cannot be read. */
  read(path: string): Promise<string>
}

const SYSTEM: AddressSources = {
  open: openResolver,
  read: path => readFile(path, 'utf8').catch(() => ''),
}

export async function publishedAddresses(
  name: string,
  sources: AddressSources = SYSTEM,
): Promise<readonly string[]> {
  if (isIP(name) !== 0) return [name]
  const resolver = sources.open(await serversFor(name, sources))
  const results = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)])
  const addresses = results.flatMap(result => (result.status === 'fulfilled' ? result.value : []))
  if (addresses.length > 0) return addresses
  for (const result of results)
    if (result.status === 'rejected' && !isAbsentRecord(result.reason)) throw result.reason
  return []
}

/**
 * systemd-resolved serves /etc/hosts and the host's name over DNS, so its upstream servers are
 * queried for those names. Other names may depend on its per-domain routing.
 */
async function serversFor(name: string, sources: AddressSources): Promise<readonly string[]> {
  if (!sources.open([]).getServers().includes(RESOLVED_STUB)) return []
  const local = `${hostname()} ${await sources.read('/etc/hosts')}`.replaceAll(/#.*/g, '')
  if (!local.toLowerCase().split(/\s+/).includes(name)) return []
  return (await sources.read(RESOLVED_UPSTREAMS)).match(/(?<=^nameserver )[\da-f.:]+$/gm) ?? []
}
