// Goal: every task can resolve the names on its own networks, and no others.
// Method: send queries from different source addresses on two networks.
import t from 'tap'
import { answer, nameTables, type DnsAnswer } from '../../../../agent/network/dns/answer.ts'
import { EndpointState, PortProtocol } from '../../../../proto/index.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aTable, aTask } from '../builders.ts'

const { ENDPOINT_DRAINING, ENDPOINT_STARTING } = EndpointState
const front = aTable(1, ['h1', 'h2'], {
  name: 'Front',
  services: [
    {
      serviceId: 'web',
      name: 'web',
      ports: [
        { name: 'http', target: 80, published: 8080 },
        { target: 53, protocol: PortProtocol.UDP },
      ],
    },
    { serviceId: 'api', name: 'api', virtualIp: '10.1.0.200' },
    { serviceId: 'idle', name: 'idle' },
  ],
  endpoints: [
    aTask('web1', '10.1.0.11', 'h1', {
      serviceId: 'web',
      names: ['web.1', 'web.1.web1'],
      aliases: ['www', 'site'],
    }),
    aTask('web2', '10.1.0.12', 'h2', {
      serviceId: 'web',
      names: ['web.2', 'Box-2'],
      aliases: ['www'],
    }),
    aTask('web3', '10.1.0.13', 'h2', {
      serviceId: 'web',
      names: ['web.3'],
      aliases: ['www'],
      state: ENDPOINT_STARTING,
    }),
    aTask('web4', '10.1.0.14', 'h2', {
      serviceId: 'web',
      names: ['web.4'],
      aliases: ['www'],
      state: ENDPOINT_DRAINING,
    }),
    aTask('api1', '10.1.0.21', 'h1', {
      serviceId: 'api',
      names: ['api.1'],
      aliases: ['service'],
      weight: 1,
    }),
  ],
})
const back = aTable(2, ['h1'], {
  name: 'back',
  services: [{ serviceId: 'db', name: 'db' }],
  endpoints: [
    aTask('api1', '10.2.0.21', 'h1', { serviceId: 'api', names: ['api.1'] }),
    aTask('db1', '10.2.0.31', 'h1', { serviceId: 'db', names: ['db.1'] }),
  ],
})
const tables = nameTables('h1', [front, back, aTable(9, ['h1'], { subnet: 'nonsense' })])
const WEB1 = '10.1.0.11'
const WEB2_ELSEWHERE = '10.1.0.12'
const API1 = '10.1.0.21'

const ask = (name: string, source = WEB1, type = 'A'): DnsAnswer =>
  answer({ name, type }, source, tables, seededRandom(1))
const addresses = (name: string, source?: string): readonly string[] | string => {
  const found = ask(name, source)
  return found.kind === 'addresses' ? [...found.addresses].sort() : found.kind
}

t.test('a service name resolves to the addresses of its READY tasks, or to its virtual IP', t => {
  t.strictSame(addresses('web'), ['10.1.0.11', '10.1.0.12'])
  t.strictSame(addresses('WEB.'), ['10.1.0.11', '10.1.0.12'], 'case and a trailing dot are ignored')
  t.strictSame(addresses('tasks.web'), ['10.1.0.11', '10.1.0.12'])
  t.strictSame(addresses('api'), ['10.1.0.200'])
  t.strictSame(addresses('tasks.api'), ['10.1.0.21'])
  t.equal(addresses('idle'), 'empty', 'a service without ready tasks exists')
  t.end()
})

t.test('an alias resolves to the addresses of all its tasks', t => {
  t.strictSame(addresses('www'), ['10.1.0.11', '10.1.0.12'])
  t.strictSame(addresses('site'), ['10.1.0.11'])
  t.strictSame(addresses('service'), ['10.1.0.200'])
  t.strictSame(addresses('tasks.www'), ['10.1.0.11', '10.1.0.12'])
  t.end()
})

t.test('a task name resolves to the task’s address in any state', t => {
  t.strictSame(addresses('web.3'), ['10.1.0.13'])
  t.strictSame(addresses('web.4'), ['10.1.0.14'])
  t.strictSame(addresses('box-2'), ['10.1.0.12'])
  t.end()
})

t.test('any name can be qualified with its network name', t => {
  t.strictSame(addresses('web.front'), ['10.1.0.11', '10.1.0.12'])
  t.strictSame(addresses('web.2.front'), ['10.1.0.12'])
  t.strictSame(addresses('api.1.back', API1), ['10.2.0.21'])
  t.strictSame(addresses('api.1.front', API1), ['10.1.0.21'])
  t.strictSame(
    addresses('api.1', API1),
    ['10.1.0.21'],
    'only the first network that has the name is used',
  )
  t.equal(addresses('db.front', API1), 'forward', 'a name that is not on that network is forwarded')
  t.end()
})

t.test(
  'projects that use the same aliases on a shared network resolve them to their own tasks',
  t => {
    const { ENDPOINT_READY } = EndpointState
    /**
     * Builds a project's `web` and `worker` tasks, on the project's network and on the shared
     * network `proxy`.
     */
    const parts = (project: string, k: number, state = ENDPOINT_READY) => {
      const row = (name: string, last: number) => (network: number) =>
        aTask(`${project}-${name}`, `10.${network}.0.${k}${last}`, 'h1', {
          serviceId: `${project}-${name}`,
          names: [`${project}-${name}-1`],
          aliases: [name],
          project,
          namedNetworks: 2,
          state: name === 'web' ? state : ENDPOINT_READY,
        })
      return [row('web', 1), row('worker', 2)]
    }
    const tablesOf = (
      shopWeb = ENDPOINT_READY,
      names = ['shop_default', 'blog_default', 'proxy'],
    ) => {
      const [shop, blog] = [parts('shop', 1, shopWeb), parts('blog', 2)]
      const edge = aTask('edge', '10.3.0.9', 'h1', { names: ['edge'], aliases: ['edge'] })
      const rows = [shop, blog, [...shop, ...blog]].map((of, i) => of.map(row => row(i + 1)))
      rows[2]?.push(edge as never)
      return rows.map((endpoints, i) => aTable(i + 1, ['h1'], { name: names[i], endpoints }))
    }
    const from = (source: string, name: string, tables = tablesOf(), node = 'h1') => {
      const found = answer({ name, type: 'A' }, source, nameTables(node, tables), seededRandom(1))
      return found.kind === 'addresses' ? [...found.addresses].sort() : found.kind
    }
    t.strictSame(from('10.3.0.12', 'web'), ['10.3.0.11'], 'proxy comes before shop_default')
    t.strictSame(
      from('10.1.0.12', 'web'),
      ['10.3.0.11'],
      'the result does not depend on the network that the query arrives on',
    )
    t.strictSame(from('10.3.0.22', 'web'), ['10.2.0.21'], 'blog_default comes before proxy')
    t.strictSame(from('10.3.0.22', 'web.proxy'), ['10.3.0.21'])
    t.strictSame(
      from('10.3.0.9', 'web'),
      ['10.3.0.11', '10.3.0.21'],
      'a client outside both projects receives both addresses',
    )
    t.strictSame(
      from('10.3.0.12', 'edge'),
      ['10.3.0.9'],
      'a name that the client’s project does not define resolves to other projects',
    )
    t.strictSame(from('10.3.0.12', 'blog-web-1'), ['10.3.0.21'])
    const down = tablesOf(ENDPOINT_STARTING)
    t.equal(
      from('10.3.0.12', 'web', down),
      'empty',
      'does not fall back to another project when the project’s own task is not ready',
    )
    const [, , proxy] = tablesOf()
    const alone = proxy
      ? [{ ...proxy, endpoints: proxy.endpoints.filter(e => e.taskId !== 'shop-web') }]
      : []
    t.equal(
      from('10.3.0.12', 'web', alone, 'h2'),
      'servfail',
      'the name may exist on shop_default, which this node does not have',
    )
    t.strictSame(
      from('10.3.0.12', 'edge', alone, 'h2'),
      ['10.3.0.9'],
      'an unambiguous name still resolves',
    )
    t.end()
  },
)

t.test(
  'an alias of a service without tasks exists, and internal networks have the lowest priority',
  t => {
    const service = (k: number, virtualIp: string) => ({
      serviceId: `s${k}`,
      name: `s${k}`,
      virtualIp,
      aliases: ['db'],
    })
    const endpoints = (k: number) => [aTask('me', `10.${k}.0.2`, 'h1', { namedNetworks: 2 })]
    const tables = [
      aTable(1, ['h1'], {
        internal: true,
        services: [service(1, '10.1.0.200')],
        endpoints: endpoints(1),
      }),
      aTable(2, ['h1'], { services: [service(2, '10.2.0.200')], endpoints: endpoints(2) }),
    ]
    const from = (source: string) =>
      answer({ name: 'db', type: 'A' }, source, nameTables('h1', tables), seededRandom(1))
    t.strictSame(from('10.1.0.2'), { kind: 'addresses', addresses: ['10.2.0.200'] })
    t.end()
  },
)

t.test('SRV records exist by port name and number, one for each READY task', t => {
  const places = (name: string, source?: string): readonly string[] | string => {
    const found = ask(name, source, 'SRV')
    return found.kind === 'srv'
      ? found.records.map(({ target, port }) => `${target}:${port}`).sort()
      : found.kind
  }
  t.strictSame(places('_http._tcp.web'), ['web.1.Front:80', 'web.2.Front:80'])
  t.strictSame(places('_80._tcp.WEB.front'), ['web.1.Front:80', 'web.2.Front:80'])
  t.strictSame(places('_53._udp.web'), ['web.1.Front:53', 'web.2.Front:53'])
  t.strictSame(addresses('web.2.front'), ['10.1.0.12'], 'the SRV target resolves to an address')
  t.equal(places('_53._tcp.web'), 'empty')
  t.equal(places('_http._tcp.idle'), 'empty')
  t.equal(places('_http._tcp.nosuch'), 'forward')
  t.equal(places('web'), 'empty')
  t.end()
})

t.test('a task can only resolve names of its own networks', t => {
  t.equal(addresses('db'), 'nxdomain')
  t.equal(addresses('db.back'), 'forward')
  t.strictSame(addresses('db', API1), ['10.2.0.31'])
  t.strictSame(
    addresses('db', '10.1.0.254'),
    ['10.2.0.31'],
    'the host can resolve names on all networks',
  )
  t.equal(addresses('web', '203.0.113.9'), 'refused')
  t.equal(addresses('web', '::1'), 'refused')
  t.end()
})

t.test('unknown names get NXDOMAIN or are forwarded', t => {
  t.equal(addresses('nosuch'), 'nxdomain')
  t.equal(addresses('tasks.nosuch'), 'forward')
  t.equal(addresses('example.com'), 'forward')
  t.equal(
    addresses('nosuch', WEB2_ELSEWHERE),
    'servfail',
    'the task’s own node may have more networks',
  )
  t.strictSame(addresses('web', WEB2_ELSEWHERE), ['10.1.0.11', '10.1.0.12'])
  t.strictSame(
    addresses('web', '10.1.0.99'),
    ['10.1.0.11', '10.1.0.12'],
    'serves a client that is not in the table yet',
  )
  t.end()
})

t.test('a name resolves to its containers’ IPv6 addresses, which have PTR records', t => {
  const at = (last: number, name: string) => {
    const row = { serviceId: name, names: [`${name}.1`], ipv6Address: `fd00:77::${last}` }
    return aTask(name, `10.5.0.${last}`, 'h1', row)
  }
  const dual = aTable(5, ['h1'], {
    name: 'dual',
    ipv6Subnet: 'fd00:77::/64',
    services: [
      { serviceId: 'web', name: 'web' },
      { serviceId: 'api', name: 'api', virtualIp: '10.5.0.200' },
    ],
    endpoints: [at(2, 'web'), at(3, 'api')],
  })
  const both = nameTables('h1', [dual])
  const of = (name: string, type: string): DnsAnswer =>
    answer({ name, type }, '10.5.0.2', both, seededRandom(1))
  for (const name of ['web', 'web.1', 'web.1.dual'])
    t.strictSame(of(name, 'AAAA'), { kind: 'addresses', addresses: ['fd00:77::2'] }, name)
  t.equal(of('api', 'AAAA').kind, 'empty', 'virtual IPs are IPv4 only')
  t.strictSame(of('tasks.api', 'AAAA'), { kind: 'addresses', addresses: ['fd00:77::3'] })
  t.strictSame(of('web', 'A'), { kind: 'addresses', addresses: ['10.5.0.2'] })
  const reverse = `3.${'0.'.repeat(23)}7.7.0.0.0.0.d.f.ip6.arpa`
  t.strictSame(of(reverse, 'PTR'), { kind: 'pointer', name: 'api.1.dual' })
  t.equal(of(reverse.replace('3', '9'), 'PTR').kind, 'forward')
  t.end()
})

t.test('a known name has no other records, and no AAAA records without IPv6', t => {
  for (const type of ['AAAA', 'MX', 'UNKNOWN_65']) t.equal(ask('web', WEB1, type).kind, 'empty')
  t.equal(ask('web', WEB1, 'ANY').kind, 'addresses')
  t.end()
})

t.test('addresses have PTR records', t => {
  const ptr = (address: string, source?: string): DnsAnswer =>
    ask(`${address.split('.').reverse().join('.')}.in-addr.arpa`, source, 'PTR')
  t.strictSame(ptr('10.1.0.12'), { kind: 'pointer', name: 'web.2.Front' })
  t.strictSame(ptr('10.1.0.200'), { kind: 'pointer', name: 'api.Front' })
  t.equal(ptr('10.1.0.77').kind, 'nxdomain')
  t.equal(ptr('10.2.0.31').kind, 'forward', "lookups of another network's addresses are forwarded")
  t.equal(ptr('8.8.8.8').kind, 'forward')
  t.equal(ptr('10.1.0.999').kind, 'nxdomain')
  t.equal(ask('b._dns-sd._udp.local', WEB1, 'PTR').kind, 'forward')
  t.end()
})

t.test('addresses are returned in random order', t => {
  const random = seededRandom(7)
  const firsts = new Set(
    Array.from({ length: 50 }, () => {
      const found = answer({ name: 'web', type: 'A' }, WEB1, tables, random)
      return found.kind === 'addresses' ? found.addresses[0] : ''
    }),
  )
  t.equal(firsts.size, 2)
  t.end()
})

t.test('a link alias resolves only for the container that declares the link', async t => {
  const id = 'c0ffee'.padEnd(64, '0')
  const endpoints = [
    aTask('app', '10.1.0.11', 'h1', { names: ['app'], links: ['/DB:database', `${id}:cache`] }),
    aTask('db', '10.1.0.12', 'h1', { names: ['db'] }),
    aTask('redis', '10.1.0.13', 'h2', { names: ['redis', id.slice(0, 12)] }),
  ]
  const linked = nameTables('h1', [aTable(1, ['h1', 'h2'], { name: 'net', endpoints })])
  const ask = (name: string, source: string): DnsAnswer =>
    answer({ name, type: 'A' }, source, linked, seededRandom(1))
  t.same(ask('Database', '10.1.0.11'), { kind: 'addresses', addresses: ['10.1.0.12'] })
  t.same(ask('database.net', '10.1.0.11'), { kind: 'addresses', addresses: ['10.1.0.12'] })
  t.same(ask('cache', '10.1.0.11'), { kind: 'addresses', addresses: ['10.1.0.13'] })
  t.equal(ask('database', '10.1.0.12').kind, 'nxdomain')
})

t.test('skips a virtual IP without tasks only for the same service on another network', async t => {
  const resolve = (serviceId: string) => {
    const joined = aTable(2, ['h1'], {
      name: 'Added',
      services: [{ serviceId, name: serviceId, aliases: ['service'], virtualIp: '10.2.0.200' }],
      endpoints: [aTask('web1', '10.2.0.11', 'h1', { serviceId: 'web' })],
    })
    const both = nameTables('h1', [joined, front])
    return answer({ name: 'service', type: 'A' }, '10.2.0.11', both, seededRandom(1))
  }
  t.has(resolve('api'), { addresses: ['10.1.0.200'] })
  t.has(resolve('other'), { addresses: ['10.2.0.200'] })
})
