// Goal: the Docker API manages containers across the cluster. Lists cover all nodes, a request for
// a container is routed to its node, and unresponsive nodes are reported.
// Method: run the API with an in-memory store and fake engines. The test acts as the agents.
import { connect } from 'node:net'
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { NodeState, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { platformCheck } from '../../../../services/image/platform.ts'

import { BODY, ID, image, rig, type FakeEngineResponse } from './engines.ts'

t.test(
  "start returns once every node on the container's networks can reach it, or it has exited",
  async t => {
    let looks = 0
    const api = await rig(
      t,
      {
        m1: () => undefined,
        w1: line => image(line) ?? (line.endsWith('start') ? { status: 204 } : undefined),
      },
      () => {
        looks += 1
        if (looks > 4) throw new StatusError('Unavailable', 'no manager leads')
        return looks === 4
      },
    )
    await api.ask('POST', '/containers/create?name=box', BODY)
    const attached = make(v1.Task, { networks: [{ networkId: 'blue' }] }).networks
    await api.store.update(tx => {
      for (const task of tx.list('task')) tx.update('task', { ...task, networks: attached })
    })
    looks = 0
    t.equal((await api.ask('POST', '/containers/box/start')).status, 204)
    t.equal(looks, 4)
    looks = 3
    t.equal((await api.ask('POST', '/containers/box/restart')).status, 204)
  },
)

t.test(
  'creates a container on a node with capacity, then finds and removes it by name',
  async t => {
    const api = await rig(t, {
      m1: () => undefined,
      w1: line =>
        image(line) ??
        (line === `DELETE /containers/${ID}?force=1`
          ? { status: 204 }
          : line === `GET /containers/${ID}/json`
            ? { json: { Id: ID, Name: '/box', HostConfig: {} } }
            : undefined),
    })
    const made = await api.ask('POST', '/containers/create?name=box', BODY)
    t.same([made.status, made.json], [201, { Id: ID, Warnings: [] }])
    const kept = api.store.view(tx => tx.resolve('container', 'box'))
    t.same(
      kept.spec?.task?.placement?.constraints,
      [],
      'no constraint is needed, because the image can be copied to any node',
    )
    const shown = await api.ask('GET', '/containers/box/json')
    t.match(shown.json, { Id: ID, Name: '/box', Node: { ID: 'w1', Name: 'host-w1' } })
    const gone = await api.ask('DELETE', `/containers/${ID.slice(0, 6)}?force=1`)
    t.equal(gone.status, 204, gone.text)
    t.same((await api.ask('GET', '/containers/box/json')).json, {
      message: 'No such container: box',
    })
    t.equal((await api.ask('POST', '/containers/create?name=box', BODY)).status, 201)
  },
)

t.test('create returns 404 for a missing image, so that clients pull it', async t => {
  const api = await rig(t, { m1: () => undefined, w1: () => undefined })
  for (const [name, said] of [
    ['nosuch', 'nosuch:latest'],
    ['nosuch:1', 'nosuch:1'],
  ]) {
    const refused = await api.ask('POST', '/containers/create', { Image: name })
    t.same([refused.status, refused.json], [404, { message: `No such image: ${said}` }])
  }
  t.same(
    api.store.view(tx => tx.list('container')),
    [],
  )
})

t.test('warns about mounts that behave differently than on a single engine', async t => {
  const engine = (line: string): FakeEngineResponse | undefined =>
    line.startsWith('GET /_skein/paths')
      ? { json: { '/run/skein': 'directory', '/run/skein/skein.sock': 'other' } }
      : image(line)
  const api = await rig(t, { m1: engine, w1: engine })
  const made = async (bind: string): Promise<unknown> => {
    const body = { ...BODY, HostConfig: { Binds: [bind] } }
    const { status, json } = await api.ask('POST', '/containers/create', body)
    t.equal(status, 201)
    return (json as { Warnings: unknown }).Warnings
  }
  t.match(await made('/run/skein/skein.sock:/var/run/docker.sock'), [/mount its directory/])
  t.same(await made('/new:/data'), [
    '/new did not exist on any node and will be created on host-w1, where the container runs',
  ])
  t.same(await made('/run/skein:/run/skein'), [])
})

t.test(
  'rejects a name that is in use, unless the container no longer exists on its node',
  async t => {
    let isThere = true
    const api = await rig(t, {
      w1: line =>
        image(line) ??
        (line === `GET /containers/${ID}/json` && isThere ? { json: { Id: ID } } : undefined),
    })
    t.equal((await api.ask('POST', '/containers/create?name=box', BODY)).status, 201)
    const again = await api.ask('POST', '/containers/create?name=box', BODY)
    t.equal(again.status, 409)
    t.match((again.json as { message: string }).message, /^Conflict\. The container name "\/box"/)
    isThere = false
    t.equal((await api.ask('POST', '/containers/create?name=box', BODY)).status, 201, '--rm')
  },
)

t.test('ps lists the containers of every node, and reports unresponsive nodes', async t => {
  const row = (id: string, name: string, created: number, labels = {}) => ({
    Ports: id === 'b1' ? [{ PrivatePort: 80, PublicPort: 8080, Type: 'tcp' }] : [],
    Id: id,
    Names: [`/${name}`],
    Created: created,
    Labels: labels,
    State: 'running',
  })
  const api = await rig(t, {
    m1: line =>
      line.startsWith('GET /containers/json')
        ? {
            json: [
              row('a1', 'web.1.x', 2, { 'io.skein.service.id': 's', 'io.skein.task.id': 'x' }),
            ],
          }
        : undefined,
    w1: line => {
      if (line.startsWith('GET /containers/json'))
        return { json: [row('b1', 'box', 3), row('b2', 'old', 1)] }
      if (line === 'GET /containers/old/json')
        return { json: { Id: 'b2', Created: '1970-01-01T00:00:01.000Z' } }
      if (line === 'GET /containers/b2/json')
        return { json: { Id: 'b2', Created: '1970-01-01T00:00:01.000Z' } }
      return image(line)
    },
  })
  const all = await api.ask('GET', '/containers/json?all=1')
  t.match(all.json, [
    { Id: 'b1', Names: ['/box', '/host-w1/box'] },
    { Id: 'a1', Labels: { 'com.docker.swarm.task.id': 'x' } },
    { Id: 'b2' },
  ])
  t.equal(all.headers['skein-warning'], 'node host-w2 is down')
  const ids = async (query: string): Promise<unknown> =>
    ((await api.ask('GET', `/containers/json?${query}`)).json as { Id: string }[]).map(r => r.Id)
  const filters = (of: object): string => `filters=${encodeURIComponent(JSON.stringify(of))}`
  t.same(await ids('limit=2'), ['b1', 'a1'])
  t.same(await ids(filters({ 'is-task': ['true'] })), ['a1'])
  t.same(await ids(filters({ node: ['host-w1'] })), ['b1', 'b2'])
  t.same(await ids(filters({ publish: ['8000-8100'] })), ['b1'])
  t.same(await ids(filters({ publish: ['80'] })), [])
  t.same(await ids(filters({ publish: ['80'], expose: ['80/tcp'] })), ['b1'])
  t.same(await ids(filters({ expose: ['80/udp'] })), [])
  t.same(await ids(filters({ since: ['old'] })), ['b1', 'a1'])
  t.same(await ids(filters({ before: ['old'] })), [])
  const unknown = await api.ask('GET', `/containers/json?${filters({ since: ['nosuch'] })}`)
  t.same([unknown.status, unknown.json], [404, { message: 'No such container: nosuch' }])
  t.same(await ids(filters({ label: ['com.docker.swarm.service.id=s', 'a=b'] })), ['a1'])
  t.match(decodeURIComponent(api.asked.at(-1) ?? ''), '"label":["a=b"]')
  t.same(await ids(filters({ label: ['com.docker.swarm.task'] })), ['a1'])
})

t.test('built-in engine networks list the containers of all nodes', async t => {
  const bridge = (gateway: string, id: string) => (line: string) =>
    line === 'GET /networks/bridge'
      ? {
          json: {
            Name: 'bridge',
            Id: `${id}${id}`,
            IPAM: { Config: [{ Gateway: gateway }] },
            Containers: { [id]: { Name: id } },
          },
        }
      : undefined
  const api = await rig(t, { m1: bridge('172.17.0.1', 'a'), w1: bridge('172.18.0.1', 'b') })
  t.match((await api.ask('GET', '/networks/bridge')).json, {
    Id: 'bridge',
    IPAM: { Config: [{ Gateway: '172.17.0.1' }] },
    Containers: { a: { Name: 'a' }, b: { Name: 'b' } },
  })
  t.match((await api.ask('GET', '/networks')).json, [
    { Id: 'bridge', IPAM: { Config: [{ Gateway: '172.17.0.1' }] } },
  ])
  const host = (await api.ask('GET', '/networks/host')).json as { Id: string; Containers: object }
  t.strictSame([host.Id, host.Containers], ['host', {}])
})

t.test('a list error from one engine does not hide the results of the others', async t => {
  const isList = (line: string): boolean => /^GET .(?:containers.json|volumes|system.df)/.test(line)
  const broken = { status: 500, json: { message: 'the disk is broken' } }
  let isOther = true
  const api = await rig(t, {
    m1: line => (isList(line) ? broken : undefined),
    w1: line => {
      if (!isOther) return broken
      if (line.startsWith('GET /containers/json')) return { json: [{ Id: 'b1', Names: ['/box'] }] }
      return isList(line) ? { json: { Volumes: [{ Name: 'data' }] } } : undefined
    },
  })
  const named = 'node host-m1: the disk is broken'
  const rows = await api.ask('GET', '/containers/json')
  t.match(rows, { status: 200, json: [{ Id: 'b1' }], headers: { 'skein-warning': RegExp(named) } })
  const volumes = await api.ask('GET', '/volumes')
  t.match(volumes.json, { Volumes: [{ Name: 'data' }], Warnings: ['node host-w2 is down', named] })
  t.equal((await api.ask('GET', '/system/df')).status, 200)
  isOther = false
  t.match(await api.ask('GET', '/containers/json'), {
    status: 500,
    json: { message: 'the disk is broken' },
  })
})

t.test('reports a container on a down node as lost, and removes it with force', async t => {
  const api = await rig(t, { w1: image })
  await api.ask('POST', '/containers/create?name=box', BODY)
  await api.store.update(tx => {
    const node = tx.get('node', 'w1')
    if (node?.status)
      tx.update('node', { ...node, status: { ...node.status, state: NodeState.DOWN } })
  })
  const listed = await api.ask('GET', '/containers/json')
  t.match(listed.json, [{ Id: ID, State: 'dead', Status: 'Lost: node host-w1 is not responding' }])
  const shown = await api.ask('GET', '/containers/box/json')
  t.match(shown.json, { State: { Status: 'dead', Error: 'lost: its node host-w1 is down' } })
  const refused = await api.ask('POST', '/containers/box/start')
  t.same(
    [refused.status, refused.json],
    [503, { message: 'container box is on node host-w1, which is down' }],
  )
  t.equal((await api.ask('DELETE', '/containers/box')).status, 409)
  t.equal((await api.ask('DELETE', '/containers/box?force=1')).status, 204)
  t.equal((await api.ask('GET', '/containers/box/json')).status, 404)
})

t.test('exec runs on the container’s node, and its stream reaches the client', async t => {
  const session = 'e'.repeat(64)
  const api = await rig(t, {
    m1: () => undefined,
    w1: (line, body) =>
      image(line) ??
      (line === `POST /containers/${ID}/exec` && body.includes('"Cmd"')
        ? { status: 201, json: { Id: session } }
        : line === `POST /exec/${session}/start` && body === '{"Tty":false}'
          ? { echo: true }
          : line === `GET /exec/${session}/json`
            ? { json: { ExitCode: 0 } }
            : undefined),
  })
  await api.ask('POST', '/containers/create?name=box', BODY)
  const made = await api.ask('POST', '/containers/box/exec', { Cmd: ['sh'] })
  t.same([made.status, made.json], [201, { Id: session }])
  const heard = await upgraded(api.path, `/v1.41/exec/${session}/start`, '{"Tty":false}', 'typed')
  t.match(heard, /^HTTP\/1\.1 101 UPGRADED\r\n/)
  t.match(heard, /\r\n\r\nTYPED$/)
  t.same((await api.ask('GET', `/exec/${session}/json`)).json, { ExitCode: 0 })
  const unknown = await upgraded(api.path, '/exec/ffff/start', '{}', '')
  t.match(unknown, /^HTTP\/1\.1 404 /)
  t.match(unknown, 'No such exec instance: ffff')
  for (const id of ['..', '%2e%2e', 'x%2f..%2fy', 'zz'])
    t.equal((await api.ask('GET', `/exec/${id}/json`)).status, 404, id)
})

/** Sends an upgrade request immediately followed by input, and returns everything received. */
function upgraded(
  path: string,
  url: string,
  body: string,
  typed: string,
  protocol = 'tcp',
): Promise<string> {
  const method = protocol === 'websocket' ? 'GET' : 'POST'
  return new Promise((resolve, reject) => {
    let heard = ''
    const socket = connect({ path, allowHalfOpen: true })
    socket.on('data', chunk => (heard += chunk.toString()))
    socket.on('error', reject)
    socket.on('end', () => {
      socket.end()
      resolve(heard)
    })
    socket.write(
      `${method} ${url} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}${typed}`,
    )
    if (typed !== '') socket.end()
  })
}

t.test('attach accepts input from a client that does not request an upgrade', async t => {
  const api = await rig(t, {
    m1: () => undefined,
    w1: line => image(line) ?? (line.includes('/attach?') ? { echo: true } : undefined),
  })
  await api.ask('POST', '/containers/create?name=box', BODY)
  const socket = connect(api.path)
  const body = '{"stdin":true}'
  socket.write(
    `POST /containers/box/attach?stream=true&stdin=true&stdout=true HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
  )
  let heard = ''
  for await (const chunk of socket) {
    heard += String(chunk)
    if (heard.endsWith('\r\n\r\n')) socket.write('get / http/1.1\r\n\r\n')
    if (heard.includes('GET / HTTP/1.1')) break
  }
  t.match(heard, /^HTTP\/1\.1 200 /)
  t.notMatch(
    heard,
    /HTTP\/1\.1 4/,
    'input that resembles an HTTP request is still treated as input',
  )
})

t.test('engine events include their node, and cluster events come from the managers', async t => {
  const event = (id: string) => ({
    Type: 'container',
    Action: 'start',
    Actor: { ID: id, Attributes: {} },
  })
  const told = (line: string, id: string): FakeEngineResponse | undefined =>
    line.startsWith('GET /events') ? { json: event(id) } : undefined
  const api = await rig(t, { m1: line => told(line, 'a'), w1: line => told(line, 'b') })
  const all = await api.ask('GET', '/events?since=0&until=1')
  t.match(all.text, '"ID":"a","Attributes":{"node.name":"host-m1"}')
  t.match(all.text, '"ID":"b","Attributes":{"node.name":"host-w1"}')
  const asked = api.asked.length
  const filters = encodeURIComponent(JSON.stringify({ type: ['service'] }))
  const own = await api.ask('GET', `/events?since=0&until=1&filters=${filters}`)
  t.equal(own.text, '')
  t.equal(api.asked.length, asked, 'engines are not queried for service events')
})

t.test("network connect and disconnect events use the cluster network's name", async t => {
  const event = (action: string, name: string): string =>
    `{"Type":"network","Action":"${action}","Actor":{"ID":"e1","Attributes":{"container":"c1","name":"${name}","type":"bridge"}},"timeNano":1766304000123456789}`
  const lines = [
    event('create', 'blue'),
    event('connect', 'blue'),
    event('disconnect', 'blue.10.1.0.0'),
    event('connect', '0.ingress'),
    event('connect', 'bridge'),
  ]
  const api = await rig(t, {
    m1: line => (line.startsWith('GET /events') ? { text: lines.join('\n') } : undefined),
    w1: () => ({ text: '' }),
  })
  await api.store.update(tx => {
    for (const [id, name, ingress] of [
      ['net-1', 'blue', false],
      ['net-2', 'ingress', true],
    ] as const)
      tx.create('network', make(v1.Network, { id, spec: { annotations: { name }, ingress } }))
  })
  const told = async (filters: object): Promise<readonly string[]> => {
    const query = encodeURIComponent(JSON.stringify(filters))
    const { text } = await api.ask('GET', `/events?since=0&until=1&filters=${query}`)
    return text.trim().split('\n')
  }
  const blue = (action: string): string =>
    `{"Type":"network","Action":"${action}","Actor":{"ID":"net-1","Attributes":{"node.name":"host-m1","container":"c1","name":"blue","type":"overlay"}},"timeNano":1766304000123456789}`
  const all = await told({ type: ['network'] })
  t.same(all.slice(0, 2), [blue('connect'), blue('disconnect')])
  t.match(all[2], /"ID":"bridge",.*"name":"bridge","type":"bridge"/)
  t.equal(all.length, 3)
  t.same(await told({ network: ['blue'] }), [blue('connect'), blue('disconnect')])
})

t.test("service containers have Swarm's labels in inspect, events and filters", async t => {
  const own = { 'io.skein.task.id': 't1', 'io.skein.task.name': 'web.1', mine: '"}' }
  const [ofService, standalone] = ['s1', ''].map(id => ({ ...own, 'io.skein.service.id': id }))
  const event = (id: string, labels: unknown): string =>
    `{"Type":"container","Actor":{"ID":"${id}","Attributes":${JSON.stringify(labels)}},"timeNano":123456789012345678${id}}`
  const api = await rig(t, {
    m1: line => (line.startsWith('GET /events') ? { text: '' } : undefined),
    w1: line =>
      line.startsWith('GET /events')
        ? { text: `${event('1', ofService)}\n${event('2', standalone)}` }
        : { json: { Id: ID, Config: { Labels: ofService } } },
  })
  const swarm = {
    'com.docker.swarm.service.id': 's1',
    'com.docker.swarm.task': '',
    'com.docker.swarm.task.id': 't1',
    'com.docker.swarm.task.name': 'web.1.t1',
  }
  const { Config } = (await api.ask('GET', '/containers/web/json')).json as { Config: object }
  t.strictSame(Config, { Labels: { ...ofService, ...swarm } })
  const lines = async (...label: string[]): Promise<readonly string[]> => {
    const query = encodeURIComponent(JSON.stringify({ type: ['container'], label }))
    const { text } = await api.ask('GET', `/events?since=0&until=1&filters=${query}`)
    return text.split('\n').filter(Boolean)
  }
  const [first = '', second] = await lines()
  t.match(JSON.parse(first), { Actor: { Attributes: swarm } })
  t.equal(second, event('2', { 'node.name': 'host-w1', mine: '"}' }))
  t.strictSame(await lines('com.docker.swarm.task.id=t1'), [first])
  t.notMatch(api.asked.at(-1), 'label')
  t.strictSame(await lines('com.docker.swarm.service.id=s2'), [])
})

t.test('the task list omits standalone containers', async t => {
  const api = await rig(t, { w1: image })
  await api.ask('POST', '/containers/create?name=box', BODY)
  await api.store.update(tx => tx.create('task', make(v1.Task, { id: 't1', serviceId: 's1' })))
  const tasks = (await api.ask('GET', '/tasks')).json as { ID: string }[]
  t.strictSame(
    tasks.map(task => task.ID),
    ['t1'],
  )
  t.equal(api.store.view(tx => tx.list('task')).length, 2)
})

t.test(
  'a network link is resolved through DNS, and may refer to a container that does not exist yet',
  async t => {
    const api = await rig(t, { w1: image })
    await api.ask('POST', '/networks/create', { Name: 'blue' })
    const HostConfig = { NetworkMode: 'blue', Links: ['/db:/box/sql'] }
    const made = await api.ask('POST', '/containers/create?name=box', { ...BODY, HostConfig })
    t.equal(made.status, 201, made.text)
    const { spec } = api.store.view(tx => tx.resolve('container', 'box'))
    t.strictSame(spec?.task?.networks[0]?.links, ['db:sql'])
    t.notMatch(Buffer.from(spec?.engineConfig ?? []).toString(), 'ExtraHosts')
  },
)

t.test('network prune keeps networks that were created after `until`', async t => {
  const api = await rig(t, {})
  await api.ask('POST', '/networks/create', { Name: 'blue' })
  const createdAtMs = api.store.view(tx => tx.resolve('network', 'blue')).meta?.createdAtMs ?? 0
  const prune = async (...until: string[]): Promise<unknown> => {
    const query = encodeURIComponent(JSON.stringify({ until }))
    return (await api.ask('POST', `/networks/prune?filters=${query}`)).json
  }
  t.strictSame(await prune(String(createdAtMs / 1_000 - 1)), { NetworksDeleted: [] })
  t.strictSame(await prune('x'), { message: 'failed to parse value as time or duration: "x"' })
  t.strictSame(await prune('1h', '2h'), { message: 'more than one until filter specified' })
  t.strictSame(await prune(new Date(createdAtMs).toISOString()), { NetworksDeleted: ['blue'] })
})

t.test('attach/ws is forwarded as a WebSocket, with input only if it was requested', async t => {
  const api = await rig(t, {
    m1: () => undefined,
    w1: line => image(line) ?? (line.includes('/attach') ? { echo: true } : undefined),
  })
  await api.ask('POST', '/containers/create?name=box', BODY)
  const attach = (version: string, query: string): Promise<string> =>
    upgraded(api.path, `/v${version}/containers/box/attach/ws?${query}`, '', 'typed', 'websocket')
  t.match(await attach('1.42', 'stdin=1'), /^HTTP\/1\.1 101 [^]*Upgrade: websocket\r\n\r\nTYPED$/)
  t.equal(api.asked.at(-1), `w1 GET /containers/${ID}/attach/ws?stdin=1`)
  t.match(await attach('1.41', 'stdout=1'), /TYPED$/)
  t.match(await attach('1.42', 'stdout=1'), /websocket\r\n\r\n$/)
  t.match(await upgraded(api.path, '/containers/box/attach?stdout=1', '', 'typed'), /tcp\r\n\r\n$/)
  t.equal((await api.ask('GET', '/containers/box/attach/ws')).status, 400)
})

t.test('a container is restricted to the nodes that can run its image', async t => {
  const placed = async (w1: object, query = '') => {
    const json = { Id: 'sha256:1', Os: 'linux', Architecture: 'arm', Variant: 'v7' }
    const api = await rig(t, { m1: line => image(line) && { json }, w1: () => undefined })
    const x86 = { platform: { os: 'linux', architecture: 'x86_64' }, emulation: {} }
    await api.store.update(tx => {
      for (const node of tx.list('node')) {
        const description = make(v1.NodeDescription, { ...x86, ...(node.id === 'w1' && w1) })
        tx.update('node', { ...node, description })
      }
    })
    await api.ask('POST', `/containers/create?name=box${query}`, BODY)
    return api.store.view(tx => {
      const supports = platformCheck(tx.list('task')[0]?.spec)
      return ['m1', 'w1'].filter(id => supports(tx.resolve('node', id))).join()
    })
  }
  const arm = (architecture: string) => ({ platform: { os: 'linux', architecture } })
  t.equal(await placed(arm('armv7l')), 'w1')
  t.equal(await placed(arm('armv6l')), '')
  t.equal(await placed({ emulation: { architectures: ['arm'] } }), 'w1')
  t.equal(await placed(arm('armv7l'), '&platform=linux/arm/v7'), 'w1')
  t.equal(await placed({}, '&platform=linux/arm/v7'), 'm1,w1', 'creating needs no emulator')
})

t.test("an update's CPU limit is capped at the cores of the container's node", async t => {
  const sent: unknown[] = []
  const w1 = (line: string, body: string): FakeEngineResponse | undefined => {
    if (!line.endsWith('/update')) return image(line)
    sent.push(JSON.parse(body))
    return { json: { Warnings: null } }
  }
  const api = await rig(t, { m1: () => undefined, w1 })
  await api.store.update(tx => {
    const node = tx.resolve('node', 'w1')
    const resources = { nanoCpus: 2e9 }
    tx.update('node', {
      ...node,
      description: make(v1.NodeDescription, { ...node.description, resources }),
    })
  })
  await api.ask('POST', '/containers/create?name=box', BODY)
  const update = async (NanoCpus: number): Promise<unknown> =>
    (await api.ask('POST', '/containers/box/update', { NanoCpus, Memory: 1e8 })).json
  t.same(await update(1e9), { Warnings: null })
  t.match(await update(4e9), { Warnings: [/limit of 4 CPUs was lowered to the 2/] })
  t.same(
    sent,
    [1e9, 2e9].map(NanoCpus => ({ NanoCpus, Memory: 1e8 })),
  )
})
