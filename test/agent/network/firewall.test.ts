// Goal: Skein's nftables tables and the engine's iptables chain are repaired whenever they drift,
// and the connections of removed tasks are dropped exactly once.
// Method: use a model of nft, iptables and conntrack.
import t from 'tap'
import { removeBlocks } from '../../../agent/network/nft/engine-chains.ts'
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
    changed: ['table', 'forward', 'docker-user'],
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

const MARKED = '-m connmark --mark 0x4f540000/0xfffc0000'
const BRIDGED = '-i ovb+ -m physdev --physdev-is-bridged'
const fromOutside = (copy: number): string =>
  `-A FORWARD ${MARKED} -m comment --comment skein-${copy} -j ACCEPT`
const withinCluster = (copy: number): string[] =>
  [BRIDGED, `-i ovb+ ${MARKED}`, `-i ovwg0 ${MARKED}`, `-i docker0 ${MARKED}`].map(
    match => `-A DOCKER-USER ${match} -m comment --comment skein-${copy} -j ACCEPT`,
  )

t.test('only traffic inside the cluster is accepted before the user’s rules', async t => {
  const kernel = new KernelModel()
  const firewall = new Firewall(kernel)
  await firewall.apply(tableOf(1))
  t.strictSame(kernel.dockerUser, [...withinCluster(1), '-A DOCKER-USER -j RETURN'])
  t.strictSame(kernel.forward, [
    '-A FORWARD -j DOCKER-USER',
    fromOutside(1),
    '-A FORWARD -j DOCKER-FORWARD',
  ])
  kernel.dockerUser = []
  t.strictSame((await firewall.apply(tableOf(1))).changed, ['docker-user'])
  kernel.dockerUser = undefined
  kernel.forward = []
  t.strictSame(await firewall.apply(tableOf(1)), { changed: [], problems: [], unloaded: {} })
  t.strictSame(kernel.forward, [], 'nothing is added without the engine’s chains')
})

t.test('displaced rules are moved back, without a moment in which they are missing', async t => {
  const kernel = new KernelModel()
  const firewall = new Firewall(kernel)
  await firewall.apply(tableOf(1))
  const [engines, users] = [
    '-A FORWARD -j DOCKER-ISOLATION-STAGE-1',
    '-A DOCKER-USER -i ovb+ -j DROP',
  ]
  kernel.forward.splice(1, 0, engines)
  kernel.dockerUser?.unshift(users)
  kernel.ran.length = 0
  t.strictSame(await firewall.apply(tableOf(1)), { changed: [], problems: [], unloaded: {} })
  t.strictSame(kernel.forward.slice(1, 3), [fromOutside(2), engines])
  t.equal(kernel.forward.length, 4)
  t.strictSame(kernel.dockerUser, [...withinCluster(2), users, '-A DOCKER-USER -j RETURN'])
  t.equal(kernel.ran.flatMap(line => / -([ID]) /.exec(line)?.[1] ?? []).join(''), 'IDIIIIDDDD')
})

t.test('a rule of Skein’s that would bypass the user’s rules is deleted', async t => {
  const kernel = new KernelModel()
  const users = '-A DOCKER-USER -i eth0 -j DROP'
  kernel.dockerUser = [BRIDGED, MARKED].map(match => `-A DOCKER-USER ${match} -j ACCEPT`)
  kernel.dockerUser.push(users)
  await new Firewall(kernel).apply(tableOf(1))
  t.strictSame(kernel.dockerUser, [...withinCluster(1), users])
  await removeBlocks(kernel)
  t.strictSame([kernel.dockerUser, kernel.forward.length], [[users], 2], 'after leaving')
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
  t.equal(kernel.raw[0], '-A PREROUTING -i ovwg0 -m comment --comment skein-1 -j ACCEPT')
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
  t.strictSame(result.changed, ['forward', 'docker-user'])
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
