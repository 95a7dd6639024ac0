// Goal: NAT rules do not depend on lookups that can fail while the kernel commits a change.
// Method: follow the generated NAT chains. nat-during-updates.slow.test.ts uses the real kernel.
import t from 'tap'
import { nftTables } from '../../../agent/network/nft/tables.ts'
import type { NftObject } from '../../../agent/network/nft/text.ts'
import { ingressTable, plan, vipTable } from './balance-fixture.ts'

const plain = plan(vipTable, ingressTable)
const networks = plain.networks.map(network => {
  const added = [{ ...network.main, subnet: '10.55.0.0/24' }]
  return network.ingress ? network : { ...network, added, encrypted: true, routed: true }
})
const parts = nftTables({ ...plain, networks }).ip?.parts ?? []
const natChains = parts.filter(part => part.kind === 'chain').filter(it => / nat /.test(it.head))

t.test('every NAT hook tries its rules twice', async t => {
  for (const hook of ['prerouting', 'output', 'postrouting']) {
    const [first, second] = natChains.filter(({ head }) => head.includes(`hook ${hook} `))
    t.strictSame(second?.rules ?? 'missing', first?.rules, hook)
  }
})

t.test('no NAT rule uses an interval set', async t => {
  const reached = new Set<NftObject>(natChains)
  for (const part of reached) {
    const text = (part.kind === 'chain' ? part.rules : part.elements).join('\n')
    const names = [...text.matchAll(/(?:@|jump |goto )(\w+)/g)].map(([, name]) => name)
    for (const other of parts) if (names.includes(other.name)) reached.add(other)
  }
  const intervals = [...reached].filter(part => part.kind !== 'chain' && part.flags === 'interval')
  t.strictSame(intervals, [])
  t.ok([...reached].map(({ name }) => name).includes('port_tcp_8080'), 'backends are searched too')
})
