// Generates nftables tables for random tasks on two networks.
import * as fc from 'fast-check'
import type { NftTable } from '../../../agent/network/nft/text.ts'
import { nftTables } from '../../../agent/network/nft/tables.ts'
import { planNetworks } from '../../../agent/network/plan/plan.ts'
import { EndpointState } from '../../../proto/index.ts'
import { aState, aTable, aTask } from './builders.ts'

const SERVICES = ['s0', 's1', 's2']
export const READY = EndpointState.ENDPOINT_READY

/** The state and node of each task. A task's position in the list determines its address. */
export type Places = readonly { readonly state: EndpointState; readonly node: string }[]

export function tableOf(places: Places): NftTable {
  const tasks = (k: number) =>
    places.map(({ state, node }, i) =>
      aTask(`t${i}`, `10.${k}.0.${i + 2}`, node, { serviceId: SERVICES[i % 3] ?? '', state }),
    )
  const services = SERVICES.map((serviceId, i) => ({ serviceId, name: serviceId, i }))
  const vips = services.map(({ i, ...each }) => ({ ...each, virtualIp: `10.5.0.${200 + i}` }))
  const ports = services.map(({ i, ...each }) => ({
    ...each,
    ports: [{ target: 80, published: 8080 + i, hostIp: i === 2 ? '192.0.2.1' : '' }],
  }))
  const blue = aTable(5, ['h1', 'h2'], { services: vips, endpoints: tasks(5) })
  const ingress = aTable(7, ['h1', 'h2'], { ingress: true, services: ports, endpoints: tasks(7) })
  const { ip } = nftTables(planNetworks(aState([blue, ingress]), 1500))
  if (ip === undefined) throw new Error('there is no table')
  return ip
}

export const places = fc.array(
  fc.record({
    state: fc.constantFrom(READY, READY, EndpointState.ENDPOINT_DRAINING),
    node: fc.constantFrom('h1', 'h2'),
  }),
  { maxLength: 9 },
)
