import { ClientIp, type Port, PortProtocol, PublishMode } from '../../../proto/index.ts'
import { CLIENT_IPS, protocolFromName, PROTOCOLS, PUBLISH_MODES } from '../../format/ports.ts'
import { PORT, PORT_EXTRA } from '../keys.ts'
import type { ComposeReader } from '../reader/reader.ts'

const SHORT =
  /^(?:(?:(\d+\.\d+\.\d+\.\d+(?:\/\d+)?|\[[0-9a-fA-F:]+\])?:)?(\d+(?:-\d+)?)?:)?(\d+(?:-\d+)?)(?:\/([a-z]+)?)?$/i
const PORT_MAX = 65_535
const RANGE_MAX = 1000

/**
 * Reads a service's `ports:` in short or long form. The result is sorted, so that an unchanged file
 * produces an unchanged spec.
 */
export function readPorts(reader: ComposeReader): readonly Port[] {
  const ports = reader
    .each(item => (item.isMap ? [longForm(item)] : shortForm(item.text(), item)))
    .flat()
  // A later port entry replaces an equivalent earlier one, regardless of the syntax that each uses.
  // An IPv6 entry never replaces another entry.
  const distinct = new Map<string, Port>()
  for (const written of ports)
    for (const port of onIpv4(written, ports, reader))
      if (port === written || !distinct.has(keyOf(port))) distinct.set(keyOf(port), port)
  return [...distinct.values()].toSorted(
    (a, b) => a.target - b.target || a.published - b.published || a.protocol - b.protocol,
  )
}

/**
 * Maps an IPv6 host address to IPv4, because ports are published only on IPv4. Files often list a
 * port for both families, such as `0.0.0.0:80:80` and `[::]:80:80`.
 */
function onIpv4(port: Port, all: readonly Port[], reader: ComposeReader): readonly Port[] {
  const address = port.hostIp.replace(/^\[(.*)\]$/, '$1')
  if (!address.includes(':')) return [port]
  if (address === '::') {
    const everywhere = { ...port, hostIp: '' }
    if (!all.some(other => keyOf(other) === keyOf(everywhere)))
      reader.reportError(
        `port ${port.published || port.target} cannot be published only on IPv6; to publish it on IPv4 too, remove the address [::]`,
      )
    return [everywhere]
  }
  if (address === '::1') return [{ ...port, hostIp: '127.0.0.1' }]
  reader.warn(
    `port ${port.published} on ${address} is ignored because ports are published only on IPv4 addresses`,
  )
  return []
}

function keyOf({ published, target, protocol, hostIp }: Port): string {
  return `${hostIp === '0.0.0.0' ? '' : hostIp}:${published}:${target}/${protocol}`
}

/**
 * Parses the short port syntax: `8080:80/tcp`, `80`, `127.0.0.1:8080:80`, `8000-8002:80-82`.
 * Without a host address, the port is published on all addresses.
 */
export function shortForm(text: string, reader: ComposeReader): readonly Port[] {
  const match = SHORT.exec(text)
  if (match === null)
    return reader.fail(`invalid port "${text}"; expected [PUBLISHED:]TARGET[/PROTOCOL]`)
  const [, hostIp = '', published = '', target = '', protocolText = 'tcp'] = match
  const protocol = protocolFromName(protocolText)
  if (protocol === undefined)
    return reader.fail(`invalid port "${text}": unknown protocol "${protocolText}"`)
  const targets = range(target, reader)
  reader.spend('ports', targets.length)
  const requested = /^0*$/.test(published) ? targets.map(() => 0) : range(published, reader)
  const isOneOf = targets.length === 1 && requested.length > 1
  if (isOneOf) reader.warn(`using ${requested[0]}, the first port in the range ${published}`)
  const publishedPorts = isOneOf ? requested.slice(0, 1) : requested
  if (publishedPorts.length !== targets.length)
    return reader.fail(`invalid port "${text}": the ranges differ in length`)
  return targets.map((port, i) => ({
    name: '',
    protocol,
    target: port,
    published: publishedPorts[i] ?? 0,
    mode: PublishMode.INGRESS,
    hostIp,
    clientIp: ClientIp.PRESERVE,
  }))
}

/** Reads a protocol name, ignoring case. */
function protocolOf(reader: ComposeReader): PortProtocol {
  return protocolFromName(reader.text()) ?? reader.word(PROTOCOLS)
}

function longForm(reader: ComposeReader): Port {
  reader.only(PORT)
  reader.spend('ports', 1)
  const target = reader.get('target') ?? reader.fail('"target" is required')
  const extra = reader.get('x-skein')?.only(PORT_EXTRA)
  const protocol = reader.given('protocol')
  return {
    name: reader.get('name')?.text() ?? '',
    protocol: protocol?.attempt(PortProtocol.TCP, protocolOf) ?? PortProtocol.TCP,
    target: target.integer(1, PORT_MAX),
    published: publishedOf(reader.get('published')),
    mode: reader.given('mode')?.word(PUBLISH_MODES) ?? PublishMode.INGRESS,
    hostIp: reader.get('host_ip')?.text() ?? '',
    clientIp: extra?.get('client_ip')?.word(CLIENT_IPS) ?? ClientIp.PRESERVE,
  }
}

/** Reads the published port. Compose allows a range here, meaning any one port from that range. */
function publishedOf(reader: ComposeReader | undefined): number {
  if (reader === undefined || reader.isEmpty) return 0
  if (!reader.text().includes('-')) return reader.integer(0, PORT_MAX)
  const [first = 0] = range(reader.text(), reader)
  reader.warn(`using ${first}, the first port in the range ${reader.text()}`)
  return first
}

function range(text: string, reader: ComposeReader): readonly number[] {
  const [first = 0, last = first] = text.split('-').map(Number)
  if (first < 1 || last > PORT_MAX || last < first)
    return reader.fail(`invalid port range "${text}"`)
  if (last - first >= RANGE_MAX)
    return reader.fail(
      `port range "${text}" exceeds the limit of ${RANGE_MAX} ports; use network_mode: host to expose all ports`,
    )
  return Array.from({ length: last - first + 1 }, (_, i) => first + i)
}
