// Converts extra host entries between three notations: `HOST:IP` (docker run --add-host and Skein's
// spec), `IP HOST…` (Docker's ContainerSpec, as in hosts(5)), and the mapping used in compose
// files.
import type { ComposeReader } from '../compose/reader/reader.ts'
import { asText, invalidField } from '../docker/fields.ts'
import { tryIpToNumber } from '../net/ip.ts'
import { isIpv6 } from '../spec/check.ts'
import { each, only } from './checks.ts'
import type { ContainerFieldType } from './kind.ts'

export const hosts: ContainerFieldType<readonly string[]> = {
  compose: composeHosts,
  docker: (fields, name) =>
    fields.list(name, (value, path) => readHosts(asText(value, path), path)).flat(),
  json: entries => entries.map(writeHost),
  engine: entries => entries.map(entry => extraHostParts(entry).join(':')),
  check: each(only(isHost, 'must have the form HOST:IP')),
}

/** Converts `db:10.0.0.1` to `10.0.0.1 db`. */
function writeHost(entry: string): string {
  const [host, address] = partsOf(entry)
  return `${address} ${host}`
}

/**
 * Converts `10.0.0.1 db db.lan` to `db:10.0.0.1` and `db.lan:10.0.0.1`.
 * @throws StatusError InvalidArgument
 */
function readHosts(line: string, path: string): readonly string[] {
  const [address = '', ...names] = line.split(/\s+/).filter(word => word !== '')
  if (names.length === 0) throw invalidField(path, `"${line}" must have the form IP HOST`)
  return names.map(name => `${name}:${address}`)
}

/**
 * Parses `extra_hosts:` of a service or build into `HOST:IP` entries. An item may list several
 * addresses: `db=IP,IP`.
 */
export function composeHosts(reader: ComposeReader): readonly string[] {
  if (!reader.isList)
    return reader.entries().flatMap(([host, value]) => value.oneOrMore().map(ip => `${host}:${ip}`))
  return reader.texts().flatMap(text => {
    const [host, addresses] = partsOf(text)
    return host === '' ? [text] : addresses.split(',').map(ip => `${host}:${ip}`)
  })
}

/**
 * Normalizes an entry to the engine's notation. Clients and compose files also use `v6:[::1]` and
 * `db=10.0.0.1`.
 */
export function extraHostParts(entry: string): readonly [host: string, address: string] {
  const [host, address] = partsOf(entry)
  return [host, address.replace(/^\[(.*)\]$/, '$1')]
}

function isHost(entry: string): boolean {
  const [host, address] = partsOf(entry)
  return host !== '' && (isAddress(address) || address === 'host-gateway')
}

export function isAddress(text: string): boolean {
  return tryIpToNumber(text) !== undefined || isIpv6(text.replace(/^\[(.*)\]$/, '$1'))
}

/** Splits an entry into a host and an address. The host is empty if there is no separator. */
function partsOf(entry: string): readonly [host: string, address: string] {
  const at = entry.search(/[:=]/)
  return at < 0 ? ['', entry] : [entry.slice(0, at), entry.slice(at + 1)]
}
