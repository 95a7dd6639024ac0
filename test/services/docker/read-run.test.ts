// Goal: the cluster extracts the placement-related settings from a container create request and
// leaves the rest to the engine.
// Method: use request bodies as the Docker CLI and Compose send them.
import t from 'tap'
import { constraintsFor } from '../../../services/docker/containers/placement.ts'
import { mergeImages, mergeVolumes } from '../../../services/docker/merge.ts'
import { linkVariables } from '../../../services/docker/containers/link-variables.ts'
import { readRun } from '../../../services/docker/containers/read-run.ts'

t.test('parses the run request of a Redis Cluster node', async t => {
  const body = {
    Image: 'redis:5.0.9',
    Cmd: ['redis-server', '/etc/redis/redis.conf'],
    ExposedPorts: { '6379/tcp': {} },
    HostConfig: {
      Binds: ['/mydata/data:/data', '/mydata/redis.conf:/etc/redis/redis.conf:ro', 'logs:/logs'],
      NetworkMode: 'redis',
      PortBindings: {
        '6379/tcp': [{ HostIp: '', HostPort: '6371' }],
        '53/udp': [{ HostPort: '' }],
      },
      RestartPolicy: { Name: 'on-failure', MaximumRetryCount: 3 },
    },
    NetworkingConfig: {
      EndpointsConfig: {
        redis: {
          IPAMConfig: { IPv4Address: '172.38.0.11', IPv6Address: 'fd00::b' },
          Aliases: ['r1'],
        },
      },
    },
  }
  const run = readRun(body)
  t.match(run.spec.task?.networks, [
    { target: 'redis', aliases: ['r1'], addresses: ['172.38.0.11'], ipv6Addresses: ['fd00::b'] },
  ])
  t.match(run.spec.ports, [
    { target: 6379, published: 6371, mode: 0 },
    { target: 53, published: 0, protocol: 1 },
  ])
  t.equal(run.spec.restartPolicy, 'on-failure:3')
  t.same(
    run.binds.map(({ source, readOnly }) => [source, readOnly]),
    [
      ['/mydata/data', false],
      ['/mydata/redis.conf', true],
    ],
  )
  t.same(run.volumes, ['logs'])
  t.match(run.config, { Cmd: body.Cmd, HostConfig: { Binds: body.HostConfig.Binds } })
  t.same(run.config['ExposedPorts'], { '6379/tcp': {}, '53/udp': {} })
  t.equal((run.config['HostConfig'] as { PortBindings: unknown }).PortBindings, null, 'ours')
})

t.test('parses built-in networks, references to other containers, and constraints', async t => {
  for (const mode of ['', 'default', 'bridge', 'host', 'none'])
    t.same(readRun({ Image: 'x', HostConfig: { NetworkMode: mode } }).spec.task?.networks, [], mode)
  const run = readRun({
    Image: 'x',
    Env: ['A=1', 'constraint:node==h2', 'constraint:node.labels.disk!=ssd'],
    HostConfig: {
      NetworkMode: 'container:web',
      VolumesFrom: ['data:ro'],
      Links: ['/db:database'],
      Mounts: [
        { Type: 'volume', Source: 'v', Target: '/v' },
        { Type: 'tmpfs', Target: '/t' },
      ],
    },
  })
  t.same(run.beside, ['data', 'web'])
  t.same(run.links, [['db', 'database']], 'a link is only a name and does not constrain placement')
  t.same(run.constraints, ['node.hostname==h2', 'node.labels.disk!=ssd'])
  t.same(run.config['Env'], ['A=1'])
  t.same(run.volumes, ['v'])
  const linked = readRun({ Image: 'x', HostConfig: { NetworkMode: 'net', Links: ['db:alias'] } })
  t.same(
    [linked.links, linked.beside],
    [[['db', 'alias']], []],
    'the cluster handles links on a user network',
  )
})

t.test('keys match in any case, and unread ones reach the engine unchanged', async t => {
  const run = readRun({
    image: 'x',
    hostConfig: { networkMode: 'blue', portBindings: { '80/tcp': [{ HostPort: '8080' }] }, New: 1 },
    networkingConfig: { endpointsConfig: { blue: { Aliases: ['a'] } } },
    Unheard: { Of: true },
  })
  t.match(run.spec.task?.networks, [{ target: 'blue', aliases: ['a'] }])
  t.match(run.spec.ports, [{ target: 80, published: 8080 }])
  t.match(run.config, { Image: 'x', Unheard: { Of: true }, HostConfig: { New: 1 } })
})

t.test('settings for a network are stored with its address', async t => {
  const { spec } = readRun({
    Image: 'x',
    MacAddress: '02:42:ac:11:00:02',
    HostConfig: { NetworkMode: 'blue' },
    NetworkingConfig: {
      EndpointsConfig: { blue: { Links: ['db:database'], GwPriority: 3, DriverOpts: { a: 'b' } } },
    },
  })
  t.match(spec.task?.networks, [
    {
      mac: '02:42:ac:11:00:02',
      links: ['db:database'],
      gatewayPriority: 3,
      driverOptions: { a: 'b' },
    },
  ])
})

t.test('rejects a value of the wrong type and reports the field', async t => {
  const bad: readonly (readonly [unknown, string])[] = [
    [null, 'config cannot be empty'],
    [[], 'config cannot be empty'],
    [{}, 'Image: is required'],
    [{ Image: 5 }, 'Image: must be a string'],
    [{ Image: 'x', HostConfig: 'y' }, 'HostConfig: must be an object'],
    [{ Image: 'x', Env: 'A=1' }, 'Env: must be a list'],
    [{ Image: 'x', Env: [1] }, 'Env[0]: must be a string'],
    [{ Image: 'x', HostConfig: { Binds: {} } }, 'Binds: must be a list'],
    [{ Image: 'x', HostConfig: { Mounts: [null] } }, 'HostConfig.Mounts[0]: must be an object'],
    [{ Image: 'x', HostConfig: { PortBindings: { x: [] } } }, 'HostConfig.PortBindings.x: is no'],
    [
      { Image: 'x', HostConfig: { MemoryReservation: -1 } },
      'MemoryReservation: must be a non-negative integer',
    ],
    [{ Image: 'x', Labels: { a: 1 } }, 'a: must be a string'],
  ]
  for (const [body, message] of bad)
    t.throws(() => readRun(body), new RegExp(RegExp.escape(message)))
})

t.test('converts node requirements to constraints', async t => {
  const nodes = new Map([
    ['n1', 'h1'],
    ['n2', 'h2'],
    ['n3', 'h3'],
  ])
  const on = (what: string, ...ids: string[]) => ({ what, nodeIds: new Set(ids) })
  t.same(constraintsFor([], nodes), [])
  t.same(
    constraintsFor([on('image a', 'n1', 'n2', 'n3')], nodes),
    [],
    'no constraint is needed if every node has the image',
  )
  t.same(constraintsFor([on('volume v', 'n2')], nodes), ['node.id==n2'])
  t.same(constraintsFor([on('image a', 'n1', 'n2')], nodes), ['node.id!=n3'])
  t.same(constraintsFor([on('a', 'n1', 'n2'), on('b', 'n2', 'n3')], nodes), ['node.id==n2'])
  t.throws(() => constraintsFor([on('volume a', 'n1'), on('volume b', 'n3')], nodes), {
    code: 'FailedPrecondition',
    message:
      'no single node has everything this container needs: volume a is on h1; volume b is on h3',
  })
  const moved = { ...on('volume b', 'n3'), remedy: (host: string) => `move b to ${host}` }
  const beside = { ...on('volume a', 'n1'), remedy: () => 'unneeded' }
  t.throws(() => constraintsFor([beside, moved], nodes), {
    message: /volume b is on h3\. To run it on h1: move b to h1$/,
  })
})

t.test('lists of several engines are merged', async t => {
  const image = (Id: string, Created: number, tag: string) => ({ Id, Created, RepoTags: [tag] })
  t.match(
    mergeImages([[image('a', 1, 'x:1')], [image('b', 2, 'y:1'), image('a', 1, 'x:2')], null]),
    [{ Id: 'b' }, { Id: 'a', RepoTags: ['x:1', 'x:2'] }],
  )
  const volumes = mergeVolumes([
    { host: 'h1', json: { Volumes: [{ Name: 'v' }] } },
    { host: 'h2', json: { Volumes: [{ Name: 'a' }, { Name: 'v' }] } },
    { host: 'h3', json: { Volumes: null } },
  ])
  t.same(
    volumes.map(each => [each['Name'], (each['Status'] as { node: string }).node]),
    [
      ['a', 'h2'],
      ['v', 'h1'],
      ['v', 'h2'],
    ],
  )
})

t.test('a link has the variables that an engine sets', async t => {
  const target = {
    alias: 'my-db',
    address: '10.1.0.5',
    env: ['A=a=b', 'B=theirs', 'UNSET', 'HOME=/x', 'PATH=/bin'],
    ports: ['53/udp', '81/tcp', '80/tcp'],
  }
  const ofPort = (port: number, protocol: string): readonly string[] =>
    [
      `=${protocol}://10.1.0.5:${port}`,
      '_ADDR=10.1.0.5',
      `_PORT=${port}`,
      `_PROTO=${protocol}`,
    ].map(each => `MY_DB_PORT_${port}_${protocol.toUpperCase()}${each}`)
  t.strictSame(linkVariables('web', [target], ['MY_DB_ENV_B=mine']), [
    'MY_DB_PORT=tcp://10.1.0.5:80',
    ...ofPort(80, 'tcp'),
    ...ofPort(81, 'tcp'),
    ...ofPort(53, 'udp'),
    'MY_DB_PORT_80_TCP_START=tcp://10.1.0.5:80',
    'MY_DB_PORT_80_TCP_PORT_START=80',
    'MY_DB_PORT_80_TCP_END=tcp://10.1.0.5:81',
    'MY_DB_PORT_80_TCP_PORT_END=81',
    'MY_DB_NAME=/web/my-db',
    'MY_DB_ENV_A=a=b',
  ])
})
