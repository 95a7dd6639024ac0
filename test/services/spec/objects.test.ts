// Goal: specs of networks, secrets, configs, nodes and standalone containers are validated.
// Method: start from one valid spec, apply one mutation per case, and compare exact error messages.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import {
  validateConfig,
  validateNetwork,
  validateNode,
  validateSecret,
  validateStandaloneContainer,
} from '../../../services/spec/validate.ts'

t.test('validates networks, secrets, configs, nodes and containers', async t => {
  const network = (rest: Parameters<typeof make<typeof v1.NetworkSpec>>[1]) => () =>
    validateNetwork(make(v1.NetworkSpec, { annotations: { name: 'net' }, ...rest }))
  t.doesNotThrow(
    network({ ipam: [{ subnet: '172.38.0.0/16', gateway: '172.38.0.1', range: '172.38.1.0/24' }] }),
  )
  t.doesNotThrow(
    network({ driver: 'macvlan', configFrom: 'lan', internal: true, attachable: true }),
  )
  const ipv6 = { subnet: 'fd00:77::/64', gateway: 'fd00:77::1', range: 'fd00:77::100/120' }
  t.doesNotThrow(network({ ipv6: true, ipv6Ipam: [ipv6] }))
  const bad: readonly (readonly [() => void, string])[] = [
    [
      network({ driver: 'macvlan' }),
      'network net: driver: "macvlan" networks cannot span hosts; use overlay, or use --config-from to create a node-local network',
    ],
    [
      network({ driver: 'overlay', configFrom: 'lan' }),
      'network net: driver: must be one of macvlan, ipvlan, bridge with configFrom, got "overlay"',
    ],
    [
      network({ driver: 'macvlan', configFrom: 'lan', ipam: [{ subnet: '10.0.0.0/24' }] }),
      'network net: ipam: must be set in the config network on each node instead',
    ],
    [
      network({ ipam: [{ subnet: '172.38.0.1/16' }] }),
      'network net: ipam[0]: invalid subnet 172.38.0.1/16: it should be 172.38.0.0/16',
    ],
    [
      network({ ipam: [{ subnet: '10.0.0.0/24', gateway: '10.0.1.1' }] }),
      'gateway 10.0.1.1 is not a host address of 10.0.0.0/24',
    ],
    [
      network({ ipam: [{ subnet: '10.0.0.0/24', range: '10.0.0.0/16' }] }),
      'range 10.0.0.0/16 is not within 10.0.0.0/24',
    ],
    [network({ ipam: [{ subnet: '10.0.0.0/30' }] }), 'the prefix length must be between 8 and 29'],
    [network({ ipam: [{ gateway: '10.0.0.1' }] }), 'ipam[0].subnet: is required'],
    [network({ ipv6: true, ingress: true }), 'ipv6: the ingress network supports only IPv4'],
    [
      network({ ipv6: true, ipam: [{ subnet: '10.0.0.0/24' }, { subnet: '10.0.1.0/24' }] }),
      'ipam: a network with IPv6 can have only one IPv4 subnet',
    ],
    [network({ ipv6: true, mtu: 1200 }), 'mtu: must be at least 1280 with IPv6, got 1200'],
    [
      network({ ipv6Ipam: [{ subnet: 'fd00:77::1/64' }] }),
      'ipv6Ipam[0]: invalid subnet fd00:77::1/64: it should be fd00:77::/64',
    ],
    [network({ ipv6Ipam: [{ subnet: 'fd00::/127' }] }), 'the prefix length must not exceed 125'],
    [network({ ipv6Ipam: [{ subnet: 'fe80::/64' }] }), 'link-local addresses'],
    [
      network({ ipv6Ipam: [{ subnet: 'fd00:77::/64', gateway: 'fd00:78::1' }] }),
      'gateway fd00:78::1 is not in fd00:77::/64',
    ],
    [
      network({ ipv6Ipam: [{ subnet: 'fd00:77::/64', range: 'fd00:78::/80' }] }),
      'range fd00:78::/80 is not within fd00:77::/64',
    ],
    [
      network({ ipv6Ipam: [{ subnet: 'fd00:77::/64' }, { subnet: 'fd00:78::/64' }] }),
      'ipv6Ipam: a network can have only one IPv6 subnet',
    ],
    [
      () => validateSecret(make(v1.SecretSpec, { annotations: { name: 'pw' } })),
      'secret pw: data: must not be empty',
    ],
    [
      () =>
        validateSecret(
          make(v1.SecretSpec, { annotations: { name: 'pw' }, data: new Uint8Array(512001) }),
        ),
      'secret pw: data: is too large: 512001 bytes (maximum 512000)',
    ],
    [
      () =>
        validateConfig(
          make(v1.ConfigSpec, {
            annotations: { name: 'c' },
            data: Buffer.from('{{x}}'),
            templating: { name: 'golang' },
          }),
        ),
      'config c: data: template: expansion:1: function "x" not defined',
    ],
    [
      () =>
        validateConfig(
          make(v1.ConfigSpec, {
            annotations: { name: 'c' },
            data: Buffer.from('x'),
            templating: { name: 'jinja' },
          }),
        ),
      'unknown templating driver "jinja"; use golang',
    ],
    [
      () => validateNode(make(v1.NodeSpec, { annotations: { labels: { '': 'x' } } }), 'n1'),
      'node n1: annotations.labels: has an entry with an empty key',
    ],
    [
      () =>
        validateStandaloneContainer(
          make(v1.StandaloneContainerSpec, {
            annotations: { name: 'c1' },
            task: { container: { image: 'x' } },
            restartPolicy: 'maybe',
          }),
        ),
      'container c1: restartPolicy: unknown restart policy "maybe"',
    ],
  ]
  for (const [check, message] of bad) t.throws(check, { code: 'InvalidArgument', message }, message)
})
