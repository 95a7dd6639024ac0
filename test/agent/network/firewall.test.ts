// Goal: Skein's nftables tables and the engine's iptables chain are repaired whenever they drift,
// and the connections of removed tasks are dropped exactly once.
// Method: use a model of nft, iptables and conntrack.
import t from 'tap'
import { Firewall } from '../../../agent/network/nft/firewall.ts'
import { nftTables, type NftTables } from '../../../agent/network/nft/tables.ts'
import { planNetworks } from '../../../agent/network/plan/plan.ts'
import { aState, aTable } from './builders.ts'
import { KernelModel } from './kernel-model.ts'

const tableOf = (...numbers: readonly number[]): NftTables =>
  nftTables(planNetworks(aState(numbers.map(k => aTable(k, ['h1']))), 1500))
const NO_TABLES: NftTables = { ip: undefined, bridge: undefined }

t.test('loads the table once, and reloads it when the table or the plan changes', async t => {
  const kernel = new KernelModel()
  const firewall = new Firewall(kernel)
  t.match(await firewall.apply(tableOf(1)), {
    changed: ['table', 'docker-user', 'docker-user'],
    problems: { length: 0 },
  })
  t.match(kernel.table, '10.1.0.0/24')
  t.strictSame((await firewall.apply(tableOf(1))).changed, [])
  t.strictSame((await firewall.apply(tableOf(1, 2))).changed, ['table'])
  t.match(kernel.table, '10.2.0.0/24')
  kernel.table = kernel.table?.replace('drop', 'accept')
  t.strictSame((await firewall.apply(tableOf(1, 2))).changed, ['table'])
  t.notMatch(kernel.table, '@peers accept')
  kernel.table = undefined
  t.strictSame((await firewall.apply(tableOf(1, 2))).changed, ['table'])
})

t.test('the table is removed with the last overlay, and not examined afterwards', async t => {
  const kernel = new KernelModel()
  kernel.table = 'left over from an earlier life'
  const firewall = new Firewall(kernel)
  t.strictSame((await firewall.apply(NO_TABLES)).changed, ['table'])
  t.equal(kernel.table, undefined)
  const ran = kernel.ran.length
  t.strictSame((await firewall.apply(NO_TABLES)).changed, [])
  t.equal(kernel.ran.length, ran)
})

t.test('inserts both rules at the start of the engine’s chain, if the chain exists', async t => {
  const kernel = new KernelModel()
  const firewall = new Firewall(kernel)
  await firewall.apply(tableOf(1))
  t.strictSame(kernel.dockerUser, [
    '-A DOCKER-USER -i ovb+ -m physdev --physdev-is-bridged -j ACCEPT',
    '-A DOCKER-USER -m connmark --mark 0x4f540000/0xfffc0000 -j ACCEPT',
    '-A DOCKER-USER -j RETURN',
  ])
  kernel.dockerUser = []
  t.strictSame((await firewall.apply(tableOf(1))).changed, ['docker-user', 'docker-user'])
  kernel.dockerUser = undefined
  t.strictSame(await firewall.apply(tableOf(1)), { changed: [], problems: [] })
})

t.test('tunnel packets bypass the engine’s rules that drop external packets', async t => {
  const kernel = new KernelModel()
  const firewall = new Firewall(kernel)
  await firewall.apply(tableOf(1))
  t.strictSame(kernel.raw, [], 'no rule is added without a tunnel')
  const routed = aTable(1, ['h1'], { encrypted: true, routed: true })
  const tables = nftTables(planNetworks(aState([routed]), 1500))
  kernel.raw = ['-A PREROUTING -d 10.1.0.2/32 ! -i ovb1001 -j DROP']
  t.match((await firewall.apply(tables)).changed, ['table', 'table', 'prerouting'])
  t.equal(kernel.raw[0], '-A PREROUTING -i ovwg0 -j ACCEPT')
  t.equal(kernel.raw.length, 2)
  t.strictSame((await firewall.apply(tables)).changed, [])
  kernel.raw = []
  t.match(await firewall.differences(), ['PREROUTING is missing the rule -i ovwg0 -j ACCEPT'])
})

t.test('reports a missing tool by name and still applies the other changes', async t => {
  const kernel = new KernelModel()
  kernel.missing.add('nft')
  const result = await new Firewall(kernel).apply(tableOf(1))
  t.strictSame(result.problems, ['firewall: nft is not installed on this host'])
  t.strictSame(result.changed, ['docker-user', 'docker-user'])
})

t.test('drops the connections of an address once, unless the address is reused', async t => {
  const kernel = new KernelModel()
  const firewall = new Firewall(kernel)
  const tcp = (state: string, port: number) =>
    `tcp      6 119 ${state} src=10.1.0.9 dst=10.1.0.5 sport=${port} dport=80 src=10.1.0.2 dst=10.1.0.9 sport=80 dport=${port} [ASSURED] mark=0 use=1\n`
  kernel.flows = `${tcp('ESTABLISHED', 1)}${tcp('TIME_WAIT', 2)}${tcp('ESTABLISHED', 3)}${tcp('SYN_SENT', 4)}
udp      17 29 src=10.1.0.9 dst=10.1.0.5 sport=5 dport=53 src=10.1.0.2 dst=10.1.0.9 sport=53 dport=5 mark=0 use=1\n`
  firewall.gone(['10.1.0.2', '10.1.0.3'], 1)
  firewall.returned('10.1.0.3')
  t.strictSame(await firewall.cut(1), [])
  t.strictSame(
    kernel.ran,
    [
      'conntrack -L',
      'conntrack -D -p tcp --state ESTABLISHED',
      'conntrack -D -p tcp --state SYN_SENT',
      'conntrack -D -p udp',
    ].map(line => `${line} --reply-src 10.1.0.2`),
    'closed connections are skipped, because their port may have been reused',
  )
  await firewall.cut(1)
  t.equal(kernel.ran.length, 4)
  kernel.missing.add('conntrack')
  firewall.gone(['10.1.0.4'], 1)
  t.match(await firewall.cut(1), [
    /conntrack entries of removed endpoints: conntrack is not installed/,
  ])
})
