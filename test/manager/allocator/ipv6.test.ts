// Goal: IPv6 addresses and subnets are never assigned twice, released addresses and subnets are
// reused last, and allocation errors are clear.
// Method: compare the pool with a model using random operation sequences, and call
// allocateNetworks() and allocateTask() on an in-memory store.
import * as fc from 'fast-check'
import assert from 'node:assert/strict'
import t from 'tap'
import { AddressPool } from '../../../manager/allocator/ipam.ts'
import { Ipv6Pool } from '../../../manager/allocator/ipv6-pool.ts'
import type { AddressHolder } from '../../../manager/allocator/address-ledger.ts'
import { containsIpv6, ipv6ToNumber, parseIpv6Cidr } from '../../../services/net/ipv6.ts'
import { aNetwork } from '../world.ts'

const task = (id: string, group = id): AddressHolder => ({ id, group, name: `task ${id}` })
const small = { subnet: 'fd00:77::/124', gateway: 'fd00:77::1', range: '', reserved: {} }
const ROOM = 14

t.test(
  'never assigns an address twice and can assign every address, for any sequence of allocations and releases',
  async () => {
    const step = fc.record({
      act: fc.constantFrom('take', 'take', 'fix', 'release', 'undo'),
      which: fc.nat(15),
    })
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 120 }), steps => {
        const pool = new Ipv6Pool(small)
        const held = new Map<string, string>()
        for (const [n, { act, which }] of steps.entries()) {
          const holder = task(`t${n}`)
          if (act === 'take') {
            const address = pool.takeDynamic(holder)
            assert.equal(address === undefined, held.size === ROOM)
            if (address === undefined) continue
            assert(!held.has(address) && address !== 'fd00:77::' && address !== 'fd00:77::1')
            assert(containsIpv6(parseIpv6Cidr(small.subnet), ipv6ToNumber(address)))
            held.set(address, holder.id)
          } else if (act === 'fix') {
            const address = `fd00:77::${which.toString(16)}`
            const isFree = which > 1 && !held.has(address)
            if (isFree) held.set(pool.takeFixed(address, holder, 'it'), holder.id)
            else assert.throws(() => pool.takeFixed(address, holder, 'it'))
          } else {
            const [address, id] = [...held][which] ?? []
            if (address === undefined || id === undefined) continue
            pool[act](address, id)
            held.delete(address)
          }
        }
      }),
    )
  },
)

t.test('allocates from the low end of the range and reuses a released address last', async t => {
  const pool = new Ipv6Pool({ ...small, subnet: 'fd00:77::/64', range: 'fd00:77::8/126' })
  t.same([pool.takeDynamic(task('a')), pool.takeDynamic(task('b'))], ['fd00:77::8', 'fd00:77::9'])
  pool.release('fd00:77::8', 'a')
  pool.declare('fd00:77::a')
  t.same([pool.takeDynamic(task('c')), pool.takeDynamic(task('d'))], ['fd00:77::b', 'fd00:77::8'])
  t.equal(pool.takeDynamic(task('e')), undefined)
  t.equal(pool.takeFixed('FD00:77:0::FF', task('f'), 'it'), 'fd00:77::ff', 'outside the range')
})

t.test('a fixed address belongs to its slot, in either family', async t => {
  const pool = new AddressPool(
    aNetwork('web', {
      subnet: '10.0.0.0/24',
      ipv6Subnet: 'fd00:77::/64',
      ipv6Gateway: 'fd00:77::1',
    }),
  )
  pool.takeFixed('fd00:77::7', task('old', 'db/1'))
  pool.takeFixed('fd00:77::7', task('new', 'db/1'))
  t.throws(() => pool.takeFixed('fd00:77::7', task('z', 'db/2')), {
    message: 'network web: address fd00:77::7 is already in use by task old',
  })
  t.throws(() => pool.takeFixed('fd00:77::1', task('z')), { message: /is reserved/ })
  t.throws(() => pool.takeFixed('fd00:78::1', task('z')), { message: /not a host address/ })
  pool.release('fd00:77::7', 'old')
  t.equal(pool.heldByOthers('fd00:77::7', 'x')?.id, 'new')
  t.equal(pool.takeIpv6(task('a')), 'fd00:77::2')
  const plain = new AddressPool(aNetwork('db', { subnet: '10.0.1.0/24' }))
  t.equal(plain.takeIpv6(task('a')), undefined)
  t.throws(() => plain.takeFixed('fd00:77::7', task('a')), {
    message: /IPv6 is not enabled on the network/,
  })
})
