// Reads TXT records from a zone's own name servers, as a certificate authority does. A caching
// resolver would keep reporting a new record as absent.
import { Resolver } from 'node:dns/promises'
import { asObject } from '../../runtime/json.ts'

const ALIASES_MAX = 8
const NAME_SERVERS_MAX = 8

interface Lookups extends Pick<Resolver, 'resolveCname' | 'resolveNs' | 'resolveTxt'> {
  resolve4(name: string): Promise<string[]>
}

/** Returns a resolver that queries the server at `address`, or the host's servers by default. */
type OpenResolver = (address?: string) => Lookups

/**
 * Returns the values that all responding name servers have for a name, following aliases. If none
 * responds, for example because of a firewall, the host's resolver is used.
 */
export async function publishedText(
  name: string,
  open: OpenResolver = openResolver,
): Promise<readonly string[]> {
  const local = open()
  const target = await followAliases(local, name)
  const servers = await nameServers(local, target)
  const results = await Promise.allSettled(servers.map(server => textOf(open(server), target)))
  const lists = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []))
  const [first, ...others] = lists
  return first?.filter(value => others.every(list => list.includes(value))) ?? textOf(local, target)
}

/** Whether a lookup failed because the name or the record does not exist. */
export function isAbsentRecord(error: unknown): boolean {
  return ['ENOTFOUND', 'ENODATA'].includes(String(asObject(error)['code']))
}

/** Returns a resolver that queries `servers`, or the host's servers if none is given. */
export function openResolver(servers: string | readonly string[] = []): Resolver {
  const resolver = new Resolver({ timeout: 2_000, tries: 2 })
  if (servers.length > 0) resolver.setServers([servers].flat())
  return resolver
}

async function followAliases(local: Lookups, name: string): Promise<string> {
  let target = name
  for (let count = 0; count < ALIASES_MAX; count++) {
    const [alias] = await local.resolveCname(target).catch(() => [])
    if (alias === undefined) break
    target = alias
  }
  return target
}

/** Returns one address for each name server of the closest zone that contains the name. */
async function nameServers(local: Lookups, name: string): Promise<readonly string[]> {
  for (let zone = name; zone.includes('.'); zone = zone.slice(zone.indexOf('.') + 1)) {
    const names = (await local.resolveNs(zone).catch(() => [])).slice(0, NAME_SERVERS_MAX)
    if (names.length === 0) continue
    const found = await Promise.all(names.map(each => local.resolve4(each).catch(() => [])))
    return found.flatMap(addresses => addresses.slice(0, 1))
  }
  return []
}

async function textOf(resolver: Lookups, name: string): Promise<readonly string[]> {
  try {
    return (await resolver.resolveTxt(name)).map(parts => parts.join(''))
  } catch (error) {
    if (isAbsentRecord(error)) return []
    throw error
  }
}
