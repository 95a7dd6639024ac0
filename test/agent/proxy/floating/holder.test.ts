// Goal: the agent adds, announces and removes the floating address as assigned, never touches the
// host's own addresses, and reports why it cannot hold the address.
// Method: virtual time and a model of ip and arping. test/e2e/floating.slow.test.ts uses the real
// tools.
import t from 'tap'
import { FloatingHolder } from '../../../../agent/proxy/floating/holder.ts'
import type { CommandResult } from '../../../../agent/tools/commands.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { MemoryFs } from '../../../../runtime/fs.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { advance } from '../../builders.ts'

const OWN = '192.0.2.1/24'
const FLOATING = '192.0.2.100'

class ModelHost {
  readonly clock = new SimClock()
  readonly fs = new MemoryFs()
  readonly addresses = new Set([OWN])
  flags = ['BROADCAST', 'LOWER_UP']
  hasArping = true
  isConnected = true
  announcements = 0
  holder = this.newHolder()

  newHolder(): FloatingHolder {
    return new FloatingHolder({
      clock: this.clock,
      fs: this.fs,
      random: seededRandom(1),
      log: silentLog,
      commands: this,
      recordPath: '/run/floating',
      isConnected: () => this.isConnected,
      changed: () => undefined,
    })
  }

  async run([tool, , verb, cidr = '']: readonly string[]): Promise<CommandResult> {
    if (tool === 'arping' && !this.hasArping) throw new StatusError('NotFound', 'not installed')
    if (verb === '-U') this.announcements++
    if (verb === 'add') this.addresses.add(cidr)
    if (verb === 'del') this.addresses.delete(cidr)
    const addr_info = [...this.addresses]
      .map(each => each.split('/'))
      .map(([local, prefix]) => ({ local, prefixlen: Number(prefix) }))
    const links = [{}, { ifname: 'eth0', flags: this.flags, addr_info }]
    return { code: 0, stdout: JSON.stringify(links), stderr: '' }
  }

  /** @returns the host's addresses ten seconds later */
  async assign(floatingAddress: string, holdsFloatingAddress: boolean): Promise<string[]> {
    this.holder.update(make(v1.ProxyFrame, { serves: true, floatingAddress, holdsFloatingAddress }))
    await advance(this.clock, 10_000, 500)
    return [...this.addresses]
  }
}

t.test('follows the assignment, and restores an address that was removed', async t => {
  const host = new ModelHost()
  t.same(await host.assign(FLOATING, false), [OWN])
  t.equal(host.announcements, 0)
  t.same(await host.assign(FLOATING, true), [OWN, `${FLOATING}/32`])
  t.ok(host.announcements >= 3)
  host.addresses.delete(`${FLOATING}/32`)
  t.same(await host.assign(FLOATING, true), [OWN, `${FLOATING}/32`])
  t.same(await host.assign('192.0.2.101', true), [OWN, '192.0.2.101/32'])
  t.same(await host.assign('', false), [OWN])
})

t.test('keeps the address without a session or a daemon, but does not announce it', async t => {
  const host = new ModelHost()
  await host.assign(FLOATING, true)
  host.isConnected = false
  host.announcements = 0
  await advance(host.clock, 60_000, 500)
  await host.holder.stop()
  host.holder = host.newHolder()
  await advance(host.clock, 60_000, 500)
  t.same([[...host.addresses], host.announcements], [[OWN, `${FLOATING}/32`], 0])
  t.same(await host.assign(FLOATING, false), [OWN], 'a restarted agent drops a stale address')
})

t.test('leaves an address alone that another program has added', async t => {
  const host = new ModelHost()
  host.addresses.add(`${FLOATING}/32`)
  await host.assign(FLOATING, true)
  t.equal(host.holder.problem(), `${FLOATING} is already configured on eth0`)
  t.same(await host.assign('', false), [OWN, `${FLOATING}/32`])
})

t.test('reports why it cannot hold the address, until the cause is fixed', async t => {
  const host = new ModelHost()
  const problem = async (address = FLOATING): Promise<string> => {
    await host.assign(address, false)
    return host.holder.problem()
  }
  host.hasArping = false
  t.match(await problem('198.51.100.1'), 'no interface is in a subnet that contains 198.51.100.1')
  t.match(await problem(), 'apt install iputils-arping')
  host.hasArping = true
  t.equal(await problem(), '')
  host.flags = ['BROADCAST', 'NO-CARRIER']
  t.equal(await problem(), 'link eth0 is down')
})
