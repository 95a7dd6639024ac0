import { ClientIp, type Port, PortProtocol, PublishMode } from '../../proto/index.ts'
import { usage } from '../failure.ts'
import { CLIENT_IPS, PROTOCOLS, PUBLISH_MODES } from '../../services/format/ports.ts'
import { addressesOf } from '../../services/net/port.ts'
import { choice, csvFields } from './values.ts'

const PORT_MAX = 65_535

/**
 * Parses `--publish`. The short syntax is `8080:80`, `80` or `8000-8002:80-82/udp`, optionally
 * prefixed with a host address (`10.0.0.5:8080:80`) or a subnet of host addresses
 * (`10.0.0.0/24:8080:80`). The long syntax is
 * `published=8080,target=80,protocol=tcp,mode=host,host_ip=10.0.0.5`. A range expands to several
 * ports.
 * @throws Failure (usage)
 */
export function parsePublish(text: string, flag = '--publish'): Port[] {
  return text.includes('=') ? [longForm(flag, text)] : shortForm(flag, text)
}

function longForm(flag: string, text: string): Port {
  const port = { ...EMPTY }
  for (const { key, value = '' } of csvFields(flag, text)) {
    if (key === 'target') port.target = portNumber(flag, value)
    else if (key === 'published') port.published = value === '0' ? 0 : portNumber(flag, value)
    else if (key === 'protocol') port.protocol = choice(flag, value, PROTOCOLS)
    else if (key === 'mode') port.mode = choice(flag, value, PUBLISH_MODES)
    else if (key === 'client_ip') port.clientIp = choice(flag, value, CLIENT_IPS)
    else if (key === 'host_ip') port.hostIp = hostAddress(flag, value)
    else if (key === 'name') port.name = value
    else throw usage(`${flag}: invalid field key ${key}`)
  }
  if (port.target === 0) throw usage(`${flag}: missing target in "${text}"`)
  return port
}

const EMPTY: Port = {
  name: '',
  protocol: PortProtocol.TCP,
  target: 0,
  published: 0,
  mode: PublishMode.INGRESS,
  hostIp: '',
  clientIp: ClientIp.PRESERVE,
}

function shortForm(flag: string, text: string): Port[] {
  const match = /^(?:(.*):)?([^:/]+)(?:\/([a-zA-Z]+))?$/.exec(text)
  if (match === null)
    throw usage(
      `${flag}: "${text}" is not a valid port mapping (for example 8080:80 or 8080:80/udp)`,
    )
  const [, left = '', right = '', protocolText = 'tcp'] = match
  const colon = left.lastIndexOf(':')
  const hostIp = colon === -1 ? '' : hostAddress(flag, left.slice(0, colon))
  const numbers = left.slice(colon + 1)
  const protocol = choice(flag, protocolText, PROTOCOLS) as PortProtocol
  const targets = range(flag, right)
  const published = numbers === '' ? undefined : range(flag, numbers)
  if (published !== undefined && published.length !== targets.length) {
    throw usage(
      `${flag}: invalid value "${text}": the published and target port ranges must be the same size`,
    )
  }
  return targets.map((target, index) => ({
    ...EMPTY,
    protocol,
    target,
    published: published?.[index] ?? 0,
    hostIp,
  }))
}

function hostAddress(flag: string, text: string): string {
  try {
    addressesOf({ hostIp: text })
  } catch {
    throw usage(`${flag}: "${text}" is not a valid host IPv4 address or CIDR`)
  }
  return text
}

function range(flag: string, text: string): number[] {
  const [from = '', to = from] = text.split('-')
  const [first, last] = [portNumber(flag, from), portNumber(flag, to)]
  if (last < first)
    throw usage(`${flag}: invalid port range "${text}": the first port is greater than the last`)
  return Array.from({ length: last - first + 1 }, (_, index) => first + index)
}

function portNumber(flag: string, text: string): number {
  const value = Number(text)
  if (!/^\d{1,5}$/.test(text) || value < 1 || value > PORT_MAX) {
    throw usage(`${flag}: "${text}" is not a valid port number (1 to ${PORT_MAX})`)
  }
  return value
}
