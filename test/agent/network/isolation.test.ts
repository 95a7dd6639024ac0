// Goal: the plans that separate stacks allow exactly the declared traffic.
// Method: calls the pure planning functions. test/e2e/isolation runs the rules on real hosts.
import t from 'tap'
import { type BridgeMember, stackTables } from '../../../agent/network/containers/bridge-rules.ts'
import { planNetworks } from '../../../agent/network/plan/plan.ts'
import type { NetworkState } from '../../../agent/network/types.ts'
import { EndpointState } from '../../../proto/index.ts'
import { aState, aTask, ingress } from './builders.ts'

/** Returns undefined if the host may connect to any port. */
function portsOf(init: Parameters<typeof aTask>[3], access: Partial<NetworkState> = {}) {
  const table = ingress({
    endpoints: [aTask('a', '10.7.0.2', 'h1', { serviceId: 'sso', ...init })],
  })
  const plan = planNetworks({ ...aState([table]), authPorts: new Map(), ...access }, 1_500)
  return plan.networks[0]?.ingress?.proxied[0]?.ports
}

t.test('a host connects only to routed, published and forward authentication ports', async t => {
  t.strictSame(portsOf({ routePorts: [80], exposedPort: 90, ports: [{ target: 25 }] }), [80, 25])
  t.strictSame(portsOf({ routePorts: [0], exposedPort: 90 }), [90])
  t.strictSame(portsOf({ routePorts: [0] }), [])
  const authPorts = new Map(Object.entries({ sso: [9091], other: [22] }))
  t.strictSame(portsOf({ routePorts: [80] }, { authPorts }), [80, 9091])
})

t.test('a host is not limited while it does not know the ports', async t => {
  t.equal(portsOf({ routePorts: [0], state: EndpointState.ENDPOINT_STARTING }), undefined)
  t.equal(portsOf({ routePorts: [80] }, { authPorts: undefined }), undefined)
  t.equal(portsOf({ routePorts: [80] }, { openToHost: new Set(['a']) }), undefined)
})

t.test('the default bridge admits the same stack, links and unmanaged containers', async t => {
  const member = (n: number, stack?: string, ...links: string[]): BridgeMember => ({
    name: `/c${n}`,
    port: `veth${n}`,
    mac: `02:42:ac:11:00:0${n}`,
    address: `172.17.0.${n}`,
    ipv6Address: '',
    stack,
    links,
  })
  const { bridge } = stackTables([
    member(2, 'shop'),
    member(3, 'shop'),
    member(4, '', '/c3'),
    member(5),
  ])
  const rules = bridge?.parts.flatMap(part => (part.kind === 'chain' ? part.rules : [])) ?? []
  t.strictSame(
    rules.flatMap(rule => /^meta protocol ip ip daddr (.*) drop$/.exec(rule)?.[1] ?? []),
    [
      '{ 172.17.0.2 } iifname != { "veth2", "veth3", "veth5" }',
      '{ 172.17.0.3 } iifname != { "veth2", "veth3", "veth4", "veth5" }',
      '{ 172.17.0.4 } iifname != { "veth3", "veth4", "veth5" }',
    ],
  )
})
