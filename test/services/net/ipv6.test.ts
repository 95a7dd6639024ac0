// Goal: IPv6 arithmetic is exact, every address has one canonical form, and parsing is strict.
// Method: check round trips and set-theoretic properties on random addresses and subnets, using
// Node's parser as a reference. Also check tables of invalid strings.
import * as fc from 'fast-check'
import { isIPv6, SocketAddress } from 'node:net'
import t from 'tap'
import {
  containsIpv6,
  formatIpv6Cidr,
  ipv6CidrOf,
  ipv6ToNumber,
  numberToIpv6,
  overlapsIpv6,
  parseIpv6Cidr,
  tryIpv6ToNumber,
} from '../../../services/net/ipv6.ts'
import { byFamily, subnetAt } from '../../../services/net/subnets.ts'

/** Random addresses that contain runs of zeros, as real addresses do. */
const address = fc
  .array(fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 0xffff })), {
    minLength: 8,
    maxLength: 8,
  })
  .map(groups => groups.reduce((sum, group) => (sum << 16n) + BigInt(group), 0n))
const subnet = fc.tuple(address, fc.integer({ min: 0, max: 128 })).map(([a, p]) => ipv6CidrOf(a, p))

t.test('addresses survive the round trip, in the canonical form', async t => {
  await fc.assert(
    fc.property(address, value => {
      const text = numberToIpv6(value)
      // Node formats these addresses with a dotted IPv4 suffix.
      const isMapped = value >> 32n === 0xffffn || value >> 32n === 0n
      const node = new SocketAddress({ address: text, family: 'ipv6' }).address
      return isIPv6(text) && ipv6ToNumber(text) === value && (isMapped || node === text)
    }),
  )
  t.equal(numberToIpv6(ipv6ToNumber('FD00:0077:0:0::0A')), 'fd00:77::a')
  t.equal(numberToIpv6(0n), '::')
  t.equal(
    numberToIpv6(ipv6ToNumber('1:0:2:0:0:3:0:0')),
    '1:0:2::3:0:0',
    'compresses the first longest run of zeros',
  )
  t.equal(
    numberToIpv6(ipv6ToNumber('1:2:3:4:5:6:0:8')),
    '1:2:3:4:5:6:0:8',
    'does not compress a single zero',
  )
})

t.test('subnets survive the round trip, and overlap when one contains the other', async t => {
  await fc.assert(
    fc.property(subnet, subnet, (a, b) => {
      const nested = containsIpv6(a, b.base) || containsIpv6(b, a.base)
      const text = formatIpv6Cidr(a)
      return overlapsIpv6(a, b) === nested && formatIpv6Cidr(parseIpv6Cidr(text)) === text
    }),
  )
  t.match(parseIpv6Cidr('fd00:77::5/64'), { base: 0xfd000077n << 96n, prefix: 64 })
})

t.test('rejects invalid strings and quotes them in the error', async t => {
  const bad = ['', ':', ':::', '1::2::3', '1:2:3:4:5:6:7', '1:2:3:4:5:6:7:8:9', '1:2:3:4:5:6:7::8']
  for (const text of [...bad, '12345::', 'g::', 'fe80::1%eth0', '10.0.0.1', ' ::1'])
    t.equal(tryIpv6ToNumber(text), undefined, text)
  t.throws(() => ipv6ToNumber('g::'), { message: 'invalid IPv6 address "g::"' })
  for (const text of ['fd00::', 'fd00::/129', 'fd00::/064', 'fd00::/64/1', '10.0.0.0/8'])
    t.throws(() => parseIpv6Cidr(text), { code: 'InvalidArgument' }, text)
})

t.test('subnets of both families are distinguished', async t => {
  const [v4, v6] = [{ subnet: '10.0.0.0/24' }, { subnet: 'fd00:77::/64' }]
  t.strictSame(byFamily([v6, v4, { subnet: '' }]), { ipam: [v4, { subnet: '' }], ipv6Ipam: [v6] })
  const subnets = ['fd00:77::/64', '10.0.0.0/24']
  t.same(
    ['10.0.0.7', 'fd00:77::7', 'fd00:78::7', 'web', 'x:y'].map(each => subnetAt(subnets, each)),
    [1, 0, -1, -1, -1],
  )
})
