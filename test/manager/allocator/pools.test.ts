// Goal: addresses, subnets, VXLAN IDs and ports are never assigned twice and can be released, and
// an exhausted pool is reported clearly.
// Method: test the pools in isolation, using random operation sequences for the address pool.
import t from 'tap'
import * as fc from 'fast-check'
import { AddressPool } from '../../../manager/allocator/ipam.ts'
import { type UnavailablePorts, resolvePorts } from '../../../manager/allocator/ports.ts'
import { collision, findFreeSubnet, takenByRoute } from '../../../manager/allocator/subnet.ts'
import type { AddressHolder } from '../../../manager/allocator/address-ledger.ts'
import { takeVni, VNI_MAX, VNI_MIN } from '../../../manager/allocator/vni.ts'
import { make } from '../../../proto/codec.ts'
import { type Port, PortProtocol, PublishMode, v1 } from '../../../proto/index.ts'
import { PortSet } from '../../../services/net/port.ts'
import { parseCidr } from '../../../services/net/ip.ts'
import { aNetwork } from '../world.ts'

const task = (id: string, group = id): AddressHolder => ({ id, group, name: `task ${id}` })

t.test('never assigns an address twice, for any sequence of allocations and releases', async t => {
  await fc.assert(
    fc.property(
      fc.array(fc.record({ take: fc.boolean(), gateway: fc.boolean(), which: fc.nat(30) }), {
        maxLength: 80,
      }),
      steps => {
        const pool = new AddressPool(
          aNetwork('web', { subnet: '10.0.0.0/28', gateway: '10.0.0.1' }),
        )
        const held = new Map<string, string>()
        let n = 0
        for (const { take, gateway, which } of steps) {
          if (take) {
            const id = `t${n++}`
            if (held.size === pool.capacity) continue
            const address =
              gateway || held.size + 1 === pool.capacity
                ? pool.takeGateway(task(id))
                : pool.takeDynamic(task(id))
            if (held.has(address) || address === '10.0.0.1' || address === '10.0.0.15') return false
            held.set(address, id)
          } else {
            const [address, id] = [...held][which] ?? []
            if (address === undefined || id === undefined) continue
            pool.release(address, id)
            held.delete(address)
          }
        }
        return pool.used === held.size
      },
    ),
  )
  t.end()
})

t.test(
  'allocates task addresses from the bottom and gateways from the top, and reuses released addresses last',
  async t => {
    const pool = new AddressPool(aNetwork('web', { subnet: '10.0.0.0/29' }))
    pool.hold('10.0.0.6', { ...task('g0'), isGateway: true })
    t.equal(pool.takeDynamic(task('a')), '10.0.0.1')
    t.equal(pool.takeGateway(task('g')), '10.0.0.5')
    pool.release('10.0.0.1', 'a')
    t.same(
      [1, 2, 3, 4].map(n => pool.takeDynamic(task(`b${n}`))),
      ['10.0.0.2', '10.0.0.3', '10.0.0.4', '10.0.0.1'],
    )
  },
)

t.test('reports an exhausted pool', async t => {
  const pool = new AddressPool(aNetwork('web', { subnet: '10.0.0.0/29', gateway: '10.0.0.1' }))
  for (let n = 0; n < 4; n++) pool.takeDynamic(task(`t${n}`))
  t.throws(() => pool.takeDynamic(task('x')), {
    message: /4 of 5 in use, 1 reserved for a node gateway/,
  })
  pool.takeGateway({ ...task('g'), isGateway: true })
  const error =
    'network web: no free address in 10.0.0.0/29 (5 of 5 in use); to add a subnet, run: skein network update web --add-subnet CIDR'
  t.throws(() => pool.takeDynamic(task('x')), { code: 'ResourceExhausted', message: error })
  t.throws(() => pool.takeGateway(task('x')), { message: error })
  t.equal(pool.hasFreeInSubnet('10.0.0.2'), false)
})

t.test(
  'a pool with several subnets allocates from the first one that has a free address',
  async t => {
    const small = { subnet: '10.0.0.0/29' }
    const network = (...ipam: { subnet: string; gateway?: string }[]) =>
      aNetwork('web', { ...small, spec: { annotations: { name: 'web' }, ipam } })
    const pool = new AddressPool(network(small))
    const gateway = { ...task('g'), isGateway: true }
    t.equal(pool.takeGateway(gateway, '10.0.0.1'), '10.0.0.6')
    for (let n = 1; n < 6; n++) t.equal(pool.takeDynamic(task(`t${n}`)), `10.0.0.${n}`)
    t.throws(() => pool.takeDynamic(task('x')), /no free address in 10.0.0.0\/29 \(6 of 6 in use\)/)
    pool.extend(network(small, { subnet: '10.7.0.0/29', gateway: '10.7.0.1' }))
    t.same([pool.used, pool.capacity], [6, 11], 'existing allocations are preserved')
    t.equal(pool.takeDynamic(task('x')), '10.7.0.2')
    t.throws(() => pool.takeGateway(task('h'), '10.0.0.1'), /no free address in 10.0.0.0\/29 \(6/)
    t.equal(
      pool.takeGateway(gateway, '10.7.0.2'),
      '10.7.0.6',
      'a node needs a gateway in each subnet',
    )
    t.equal(pool.takeVirtual(task('vip')), '10.7.0.5')
    pool.release('10.0.0.3', 't3')
    t.equal(pool.takeDynamic(task('y')), '10.0.0.3')
    t.equal(pool.takeFixed('10.7.0.3', task('fixed')), '10.7.0.3')
    t.throws(
      () => pool.takeFixed('10.8.0.3', task('z')),
      /not a host address of any of its subnets/,
    )
    t.throws(() => pool.takeFixed('10.7.0.1', task('z')), /is reserved/)
  },
)

t.test('a fixed address belongs to its slot and is not assigned to other tasks', async t => {
  const pool = new AddressPool(aNetwork('web', { subnet: '172.38.0.0/16' }))
  pool.declare('172.38.0.1')
  t.equal(pool.takeDynamic(task('other')), '172.38.0.2')
  pool.takeFixed('172.38.0.1', task('old', 'redis/1'))
  pool.takeFixed('172.38.0.1', task('new', 'redis/1'))
  t.throws(() => pool.takeFixed('172.38.0.1', task('z', 'redis/2')), {
    message: 'network web: address 172.38.0.1 is already in use by task old',
  })
  t.throws(() => pool.takeFixed('172.39.0.1', task('z')), { message: /not a host address/ })
  pool.release('172.38.0.1', 'old')
  t.equal(pool.heldByOthers('172.38.0.1', 'x')?.id, 'new')
})

t.test('subnets avoid networks and host routes', async t => {
  const taken = [
    { cidr: parseCidr('10.0.0.0/16'), what: 'network a (10.0.0.0/16)' },
    ...['10.1.0.0/24', 'default', '0.0.0.0/0', 'fe80::/64'].flatMap(
      r => takenByRoute(r, 'h1') ?? [],
    ),
  ]
  t.equal(findFreeSubnet(['10.0.0.0/8'], 24, taken), '10.1.1.0/24')
  t.equal(findFreeSubnet(['10.0.0.0/16'], 24, taken), undefined)
  t.equal(findFreeSubnet(['10.0.0.0/16', '192.168.0.0/16'], 20, taken), '192.168.0.0/20')
  t.equal(collision('10.1.0.128/25', taken), 'route 10.1.0.0/24 of node h1')
})

t.test('VXLAN IDs increase, wrap around and can be exhausted', async t => {
  t.same(takeVni(0, new Set()), { vni: VNI_MIN, next: VNI_MIN + 1 })
  t.same(takeVni(5000, new Set([5000, 5001])), { vni: 5002, next: 5003 })
  t.same(takeVni(VNI_MAX, new Set([VNI_MAX])), { vni: VNI_MIN, next: VNI_MIN + 1 })
})

const port = (init: Partial<Port>): Port => make(v1.Port, { target: 80, ...init })
const others = (...published: readonly number[]): UnavailablePorts => ({
  taken: new PortSet(published.map(each => port({ published: each }))),
  kept: new PortSet(),
})
const numbers = (ports: readonly Port[]): number[] => ports.map(({ published }) => published)

t.test('unspecified ports are assigned once and do not change', async t => {
  const first = resolvePorts([port({}), port({ target: 81, published: 8080 })], [], others(30_000))
  t.same(numbers(first), [30_001, 8080])
  t.same(
    numbers(resolvePorts([port({}), port({ target: 82 })], first, others(30_000))),
    [30_001, 30_002],
  )
  t.equal(resolvePorts([port({ mode: PublishMode.HOST })], [], others())[0]?.published, 0)
  const udp = port({ protocol: PortProtocol.UDP })
  t.same(numbers(resolvePorts([udp], [], others(30_000))), [30_000])
})

t.test(
  'a new port never takes the number of an existing port, regardless of its position in the list',
  async t => {
    const before = resolvePorts([port({}), port({ target: 90 })], [], others())
    t.same(numbers(before), [30_000, 30_001])
    const wanted = [port({ target: 8 }), port({ target: 85 }), port({ target: 90 }), port({})]
    t.same(numbers(resolvePorts(wanted, before, others())), [30_002, 30_003, 30_001, 30_000])
    t.same(numbers(resolvePorts([port({ target: 90 })], before, others())), [30_001])
    // Two entries with the same target port each keep their published port.
    const named = [port({ name: 'a' }), port({ name: 'b' })]
    const both = resolvePorts(named, [], others())
    t.same(numbers(resolvePorts(named.slice(1), both, others())), [30_001])
  },
)

t.test('the same port number on different host addresses does not conflict', async t => {
  const at = (hostIp: string): Port => port({ published: 80, hostIp })
  const taken = new PortSet([at('10.0.0.5')])
  t.equal(taken.has(at('10.0.0.6')), false)
  for (const hostIp of ['10.0.0.5', '', '0.0.0.0', '10.0.0.0/24'])
    t.equal(taken.has(at(hostIp)), true, hostIp)
})

t.test('virtual addresses are reused in the order of their release', async t => {
  const pool = new AddressPool(aNetwork('web', { subnet: '10.0.0.0/29' }))
  const taken = Array.from({ length: 12 }, () => {
    const address = pool.takeVirtual(task('vip'))
    pool.release(address, 'vip')
    return Number(address.split('.')[3])
  })
  t.strictSame(taken, [6, 5, 4, 3, 2, 1, 6, 5, 4, 3, 2, 1])
})
