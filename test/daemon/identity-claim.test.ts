// Goal: a daemon knows when its data directory comes from another machine.
// Method: compare stored addresses with made-up interfaces, in virtual time.
import t from 'tap'
import type { Interfaces } from '../../daemon/host/choose-addresses.ts'
import { IdentityClaim } from '../../daemon/member/identity-claim.ts'
import { SimClock } from '../../runtime/clock.ts'

const ADDRESS = '10.0.0.1'
const STORED = {
  address: ADDRESS,
  dataPathAddress: ADDRESS,
  managers: [],
  device: 'eth0',
  mac: 'a',
}

const machine = (mac: string, address = ADDRESS): Interfaces => ({
  eth0: [{ address, mac, family: 'IPv4', netmask: '', internal: false, cidr: null }],
})

t.test('a new address or an interface that is not up yet is not another machine', async t => {
  for (const interfaces of [machine('a', '10.0.0.2'), {}]) {
    const claim = new IdentityClaim(new SimClock(0))
    claim.begin(STORED, interfaces)
    t.notOk(claim.isMoved)
  }
})

t.test('another machine is recorded once it has held the identity for five minutes', async t => {
  const clock = new SimClock(0)
  const claim = new IdentityClaim(clock)
  claim.begin(STORED, machine('b'))
  clock.advance(600_000)
  t.match(claim, { isMoved: true, isInDoubt: true })
  claim.accepted()
  t.match(claim, { isMoved: true, isInDoubt: false })
  t.equal(claim.check(STORED, machine('b')), STORED)
  clock.advance(300_000)
  t.notOk(claim.isMoved)
  t.equal(claim.check(STORED, machine('b')).mac, 'b')
})
