// Goal: the DNS check recognizes the cluster's own addresses and those that forward to it, and says
// what is wrong with any other.
// Method: a store with nodes, and a resolver and an HTTP client that respond from tables.
import t from 'tap'
import { checkDns, dnsTarget } from '../../../manager/certificates/dns-check.ts'
import type { HttpProbe, InternetClient } from '../../../manager/certificates/internet.ts'
import { clusterProbe } from '../../../manager/routes/cluster-probe.ts'
import { make } from '../../../proto/codec.ts'
import { NodeState, v1 } from '../../../proto/index.ts'
import { aNode, World } from '../world.ts'

const SERVERS: Readonly<Record<string, { status: number; body: string }>> = {
  '203.0.113.1': { status: 200, body: `${clusterProbe('ours').keyAuthorization}\n` },
  '203.0.113.2': { status: 200, body: clusterProbe('theirs').keyAuthorization },
  '203.0.113.3': { status: 404, body: '' },
  '203.0.113.4': { status: 301, body: '' },
}

async function check(name: string, addresses: readonly string[] | Error) {
  const { store } = new World()
  await store.update(tx => {
    const spec = { proxy: { floatingAddress: '192.0.2.100' } }
    tx.create('cluster', make(v1.Cluster, { id: 'ours', spec }))
    const description = { dataPathAddress: '192.0.2.1', proxy: { addresses: ['2001:db8:0::1'] } }
    const status = { state: NodeState.NODE_READY, address: '198.51.100.1:4000' }
    tx.create('node', aNode('n1', { description, status }))
    const down = { state: NodeState.DOWN, address: '192.0.2.2:4000' }
    tx.create('node', aNode('n2', { status: down }))
  })
  const probes: HttpProbe[] = []
  const resolved: string[] = []
  const unused = () => Promise.reject(new Error('not expected'))
  const internet: InternetClient = {
    request: unused,
    resolveText: unused,
    async resolveHost(host) {
      resolved.push(host)
      if (addresses instanceof Error) throw addresses
      return addresses
    },
    async probe(probe) {
      probes.push(probe)
      const server = SERVERS[probe.address]
      if (!server) throw new Error('no response')
      return { ...server, headers: {} }
    },
  }
  return { ...(await checkDns(internet, store.view(dnsTarget), name)), probes, resolved }
}

t.test('addresses of serving nodes need no probe', async t => {
  const own = ['192.0.2.1', '192.0.2.100', '198.51.100.1', '2001:DB8::1']
  const { verdict, probes, resolved } = await check('*.example.com', own)
  t.equal(verdict, 'here')
  t.strictSame(probes, [])
  t.strictSame(resolved, ['skein-dns-check.example.com'])
})

t.test('a foreign address is judged by what responds there', async t => {
  const forwarded = await check('example.com', ['203.0.113.1'])
  t.match(forwarded, { verdict: 'here', probes: [{ host: 'example.com', port: 80 }] })
  t.equal((await check('example.com', ['203.0.113.2'])).verdict, 'elsewhere', 'another cluster')
  t.equal((await check('example.com', ['203.0.113.4'])).verdict, 'unverified', 'a redirect')
  t.equal((await check('example.com', ['192.0.2.2'])).verdict, 'unverified', 'a node that is down')
  t.match(await check('example.com', ['192.0.2.1', '203.0.113.9', '203.0.113.3']), {
    verdict: 'elsewhere',
    problem: /^example.com resolves to 203.0.113.3, where another server responds; .*192.0.2.100/,
  })
})

t.test('a missing name differs from a failed lookup', async t => {
  t.equal((await check('example.com', [])).verdict, 'missing')
  t.match(await check('example.com', new Error('EAI_AGAIN')), {
    verdict: 'unverified',
    problem: 'cannot resolve example.com: EAI_AGAIN',
  })
})

t.test('loopback and link-local addresses are not probed', async t => {
  const local = ['127.0.1.1', '169.254.0.9', '::1', 'fe80::1', '::ffff:127.0.0.1', '0.0.0.0']
  t.match(await check('example.com', local), { verdict: 'unverified', probes: { length: 0 } })
})
