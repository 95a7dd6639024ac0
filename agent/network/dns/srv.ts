import type { PortProtocol, EndpointEntry, Port } from '../../../proto/index.ts'
import { protocolFromName } from '../../../services/format/ports.ts'

// SRV records of services (RFC 2782). A port is identified by its name (`_http._tcp.web`) or by its
// container port number (`_80._tcp.web`). Each READY task has one record, whose hostname this
// server also resolves.

export interface SrvRecord {
  readonly target: string
  readonly port: number
}

/** Ports and hosts of a service on one network. */
export interface SrvService {
  readonly ports: readonly Port[]
  /** Host names of the READY tasks. */
  readonly hosts: readonly string[]
}

export interface SrvQuestion {
  readonly port: string
  readonly protocol: PortProtocol
  /** Service name, such as `web` or `web.<network>`. */
  readonly service: string
}

/** Parses an SRV name, which must be in lower case. @returns undefined if it is not an SRV name */
export function parseSrvName(name: string): SrvQuestion | undefined {
  const [, port = '', protocol = '', service = ''] =
    /^_([a-z0-9-]{1,62})\._(tcp|udp|sctp)\.(.+)$/.exec(name) ?? []
  const known = protocolFromName(protocol)
  return known === undefined ? undefined : { port, protocol: known, service }
}

/**
 * Returns a task's hostname qualified by its network, such as `web.2.blue`, so that it is
 * unambiguous for a client on several networks.
 */
export function srvHost(entry: Pick<EndpointEntry, 'names'>, network: string): string | undefined {
  const [name] = entry.names
  return name === undefined ? undefined : `${name}.${network}`
}

export function srvRecords(question: SrvQuestion, { ports, hosts }: SrvService): SrvRecord[] {
  const wanted = ports.filter(
    port =>
      port.protocol === question.protocol &&
      (port.name.toLowerCase() === question.port || String(port.target) === question.port),
  )
  const numbers = [...new Set(wanted.map(port => port.target))]
  return numbers.flatMap(port => hosts.map(target => ({ target, port })))
}
