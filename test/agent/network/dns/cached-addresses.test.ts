// Goal: a node delays a withdrawal only while its clients may have cached the task's own address.
// Method: serve an address, withdraw the task, and measure the delay in virtual time.
import t from 'tap'
import { CachedAddresses } from '../../../../agent/network/dns/cached-addresses.ts'
import { make } from '../../../../proto/codec.ts'
import { EndpointState, v1 } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'

const TASK = { taskId: 't', serviceId: 'web', address: '10.0.0.5', ipv6Address: 'fd00::5' }
const VIP = '10.0.0.2'

function delayMs(address: string, { ageMs = 0, virtualIp = VIP } = {}): number {
  const clock = new SimClock(0)
  const cached = new CachedAddresses(clock)
  const tables = (revision: number, state: EndpointState) => {
    const table = { services: [{ serviceId: 'web', virtualIp }], endpoints: [{ ...TASK, state }] }
    return { revision, networks: new Map([['blue', make(v1.NetworkTable, table)]]) }
  }
  cached.served([address])
  clock.advance(ageMs)
  let before = tables(1, EndpointState.ENDPOINT_READY)
  do {
    const after = tables(before.revision + 1, EndpointState.ENDPOINT_DRAINING)
    cached.tablesChanged(before, after)
    before = after
    // A task's own name still resolves, which must not extend the delay.
    cached.served([address])
    if (cached.revisionLimit === 1) clock.advance(100)
  } while (cached.revisionLimit === 1)
  t.equal(cached.revisionLimit, Infinity)
  return clock.now() - ageMs
}

t.equal(delayMs(VIP), 0, 'the virtual IP')
t.equal(delayMs(TASK.address), 2_000, "the task's address")
t.equal(delayMs(TASK.ipv6Address), 2_000, "the task's IPv6 address")
t.equal(delayMs(TASK.address, { ageMs: 4_500 }), 500, 'a response that expires soon')
t.equal(delayMs(TASK.address, { ageMs: 5_000 }), 0, 'an expired response')
t.equal(delayMs(TASK.address, { virtualIp: '' }), 0, "dnsrr, for which the task's agent waits")
