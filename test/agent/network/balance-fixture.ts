// Sample networks with virtual IPs and published ports, and their nftables tables.
import { nftTables } from '../../../agent/network/nft/tables.ts'
import { tableText } from '../../../agent/network/nft/text.ts'
import { planNetworks, type DataPlanePlan } from '../../../agent/network/plan/plan.ts'
import {
  ClientIp,
  EndpointState,
  PortProtocol,
  PublishMode,
  type NetworkTable,
} from '../../../proto/index.ts'
import { aState, aTable, aTask } from './builders.ts'

export const plan = (...tables: readonly NetworkTable[]): DataPlanePlan =>
  planNetworks(aState(tables), 1500)
/** Renders the ip and bridge tables as strings. */
export const textsOf = (...tables: readonly NetworkTable[]): { ip: string; bridge: string } => {
  const { ip, bridge } = nftTables(plan(...tables))
  return { ip: ip ? tableText(ip) : '', bridge: bridge ? tableText(bridge) : '' }
}
export const web = { serviceId: 'web' }

export const vipTable = aTable(5, ['h1', 'h2'], {
  services: [
    { serviceId: 'web', name: 'web', virtualIp: '10.5.0.200' },
    { serviceId: 'idle', name: 'idle', virtualIp: '10.5.0.199' },
    { serviceId: 'rr', name: 'rr' },
  ],
  endpoints: [
    aTask('a', '10.5.0.2', 'h1', web),
    aTask('b', '10.5.0.3', 'h2', web),
    aTask('c', '10.5.0.4', 'h2', { ...web, state: EndpointState.ENDPOINT_DRAINING }),
    aTask('d', '10.5.0.5', 'h1', { serviceId: 'idle', state: EndpointState.ENDPOINT_STARTING }),
    aTask('e', '10.5.0.6', 'h1', { serviceId: 'rr' }),
  ],
})
export const ingressTable = aTable(7, ['h1', 'h2', 'h3'], {
  ingress: true,
  services: [
    {
      serviceId: 'web',
      name: 'web',
      ports: [
        { target: 80, published: 8080 },
        { target: 53, published: 53, protocol: PortProtocol.UDP, hostIp: '192.0.2.1' },
        { target: 81, published: 8081, mode: PublishMode.LOCAL },
        { target: 83, published: 8083, clientIp: ClientIp.MASQUERADE },
        { target: 84, published: 8084, clientIp: ClientIp.PROXY_PROTOCOL },
        { target: 82, published: 8082, mode: PublishMode.HOST },
        { target: 99, published: 99, protocol: PortProtocol.SCTP },
      ],
    },
    { serviceId: 'idle', name: 'idle', ports: [{ target: 9, published: 9000 }] },
  ],
  endpoints: [
    aTask('a', '10.7.0.2', 'h1', web),
    aTask('b', '10.7.0.3', 'h2', web),
    aTask('c', '10.7.0.4', 'h2', { ...web, state: EndpointState.ENDPOINT_DRAINING }),
  ],
})
