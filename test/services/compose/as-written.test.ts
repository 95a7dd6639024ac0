// Goal: Skein interprets constructs found in published Compose files the same way as Docker
// Compose.
// Method: parse a few lines per construct and check the resulting spec and warnings.
import t from 'tap'
import { MountType, RestartCondition, UpdateOrder } from '../../../proto/index.ts'
import { parseCompose } from '../../../services/compose/parse.ts'
import type { ComposeOptions, Stack } from '../../../services/compose/stack.ts'

const parse = (text: string, options: Partial<ComposeOptions> = {}): Stack =>
  parseCompose(text, {
    fileName: '/srv/c.yml',
    env: {},
    defaultName: 'app',
    findPath: () => undefined,
    ...options,
  })

const taskOf = (stack: Stack, name = 'w') => stack.services.get(name)?.task

t.test('files can use the project name as a variable', async t => {
  const text = 'services: { w: { image: x, hostname: "${COMPOSE_PROJECT_NAME}-w" } }'
  const hostname = (file: string, options = {}): unknown =>
    taskOf(parse(file, options))?.container?.hostname
  t.equal(hostname(text), 'app-w')
  t.equal(hostname(`name: shop\n${text}`), 'shop-w')
  t.equal(hostname(`name: shop\n${text}`, { projectName: 'given' }), 'given-w')
  t.equal(hostname(text, { env: { COMPOSE_PROJECT_NAME: 'set' } }), 'set-w')
})

t.test('normalizes a project name as Compose does, with a warning', async t => {
  const { name, warnings } = parse('name: My.Shop\nservices: { w: { image: x } }')
  t.equal(name, 'myshop')
  t.match(warnings, [
    '/srv/c.yml:1:7: name: stack name normalized to myshop; names may contain only lowercase',
  ])
  t.equal(parse('name: My-Shop\nservices: { w: { image: x } }').name, 'my-shop')
})

t.test('restart_policy accepts the same values as the restart key', async t => {
  const condition = (word: string): unknown =>
    taskOf(
      parse(`services: { w: { image: x, deploy: { restart_policy: { condition: "${word}" } } } }`),
    )?.restart?.condition
  t.equal(condition('unless-stopped'), RestartCondition.ANY)
  t.equal(condition('always'), RestartCondition.ANY)
  t.equal(condition('no'), RestartCondition.NONE)
})

t.test('merges a port that is listed twice or for both address families', async t => {
  const ports = (text: string): unknown =>
    parse(`services: { w: { image: x, ports: [${text}] } }`)
      .services.get('w')
      ?.endpoint?.ports?.map(({ hostIp, published }) => `${hostIp}:${published}`)
  t.same(ports('"80:80", "80:80/tcp"'), [':80'])
  t.same(ports('"0.0.0.0:80:80", "[::]:80:80"'), ['0.0.0.0:80'])
  t.same(ports('"127.0.0.1:80:80", "[::1]:80:80"'), ['127.0.0.1:80'])
  const { services, warnings } = parse(
    'services: { w: { image: x, ports: ["[2001:db8::1]:80:80"] } }',
  )
  t.same(services.get('w')?.endpoint?.ports, [])
  t.match(warnings, [/port 80 on 2001:db8::1 is ignored because ports are published only on IPv4/])
})

t.test('the later of two mounts at the same path takes precedence', async t => {
  const stack = parse('services: { w: { image: x, volumes: ["/a:/x", "/b:/x"] } }')
  t.match(taskOf(stack)?.container?.mounts, [{ source: '/b', target: '/x' }])
  t.equal(taskOf(stack)?.container?.mounts?.length, 1)
})

t.test('unused networks and secrets do not fail a deploy', async t => {
  const stack = parse(`services: { w: { image: x } }
networks: { lan: { driver: macvlan } }
secrets: { key: { file: ./key.txt } }`)
  t.same([...stack.networks.keys()], ['default'])
  t.equal(stack.secrets.size, 0)
  t.match(stack.warnings, [/secrets.key.file: ignored because no service uses it/])
  t.throws(
    () =>
      parse(
        'services: { w: { image: x, networks: [lan] } }\nnetworks: { lan: { driver: macvlan } }',
      ),
    /macvlan networks must be configured per host/,
  )
})

t.test('a container name refers to its service', async t => {
  const stack = parse(`services:
  w: { image: x, network_mode: "container:data", volumes_from: ["container:data:ro"] }
  db: { image: y, container_name: data, volumes: ["/d:/d"] }`)
  t.match(taskOf(stack), {
    networks: { length: 0 },
    container: {
      networkMode: 'service:app_db',
      mounts: [{ type: MountType.BIND, source: '/d', readOnly: true }],
    },
  })
  t.match(taskOf(stack, 'db')?.networks, [{ aliases: ['db', 'w', 'data'] }])
})

t.test('a service joins the network, processes and IPC of another one', async t => {
  const stack = parse(`services:
  vpn: { image: v, cap_add: [NET_ADMIN], ports: ["8080:80"], ipc: shareable }
  w: { image: x, network_mode: "service:vpn", pid: "service:vpn", ipc: "service:vpn" }
  late: { image: x, network_mode: "service:vpn", hostname: h, ports: ["81:81"], deploy: { update_config: { order: start-first } } }`)
  const joined = 'service:app_vpn'
  t.match(taskOf(stack), {
    networks: { length: 0 },
    container: { networkMode: joined, pidMode: joined, ipcMode: joined },
  })
  t.match(taskOf(stack, 'vpn')?.networks, [{ aliases: ['vpn', 'w', 'late'] }])
  t.match(stack.services.get('late'), { update: { order: 0 }, endpoint: { ports: { length: 0 } } })
  t.match(stack.warnings, [
    /hostname: ignored because this setting is inherited from the service whose network this service joins/,
    /ports: ignored; publish the ports on the service whose network this service joins/,
    /using stop-first/,
  ])
  t.throws(
    () => parse('services: { w: { image: x, network_mode: "service:vpn" } }'),
    /service "vpn" is not defined or its profile is not active/,
  )
})

t.test('container names and hostnames resolve to their service, as on a single engine', async t => {
  const aliases = (lines: string): unknown =>
    taskOf(parse(`services: { w: { image: x, ${lines} }, db: { image: y } }`))?.networks?.[0]
      ?.aliases
  t.same(aliases('container_name: my_db, hostname: my.db'), ['w', 'my_db', 'my.db'])
  t.same(aliases('container_name: db, hostname: "{{.Node.Hostname}}"'), ['w'])
})

t.test('warns about and omits settings that Docker Engine ignores', async t => {
  const stack = parse(
    'services: { w: { image: x, ipc: host, shm_size: 1g, networks: { default: { aliases: ["*.lan", b] } } } }',
  )
  t.match(taskOf(stack), { container: { ipcMode: 'host' }, networks: [{ aliases: ['w', 'b'] }] })
  t.equal(taskOf(stack)?.container?.shmSizeBytes, undefined)
  t.match(stack.warnings, [/shm_size: ignored/, /"\*.lan" is ignored/])
})

t.test('accepts less common pull policies and mount options', async t => {
  const { container } =
    taskOf(parse('services: { w: { image: x, pull_policy: every_12h, volumes: ["/a:/a:U"] } }')) ??
    {}
  t.match(container, { pull: { policy: 'missing' }, mounts: [{ target: '/a' }] })
})

t.test('reports spec validation errors with their line, together with parse errors', async t => {
  const text = `services:
  a:
    image: x
    cap_add: [NET_ADMIN, FLY, RUN]
    ulimits: { nofiles: 5 }
    working_dir: srv
  b: { image: y, ports: [http] }`
  t.throws(() => parse(text), {
    message: [
      '/srv/c.yml:4:26: services.a.cap_add[1]: "FLY" is not a known capability',
      '/srv/c.yml:4:31: services.a.cap_add[2]: "RUN" is not a known capability',
      '/srv/c.yml:5:14: services.a.ulimits: unknown ulimit "nofiles"',
      '/srv/c.yml:6:18: services.a.working_dir: working directory "srv" must be an absolute path',
      '/srv/c.yml:7:26: services.b.ports[0]: invalid port "http"; expected [PUBLISHED:]TARGET[/PROTOCOL]',
    ].join('\n'),
  })
})

t.test('accepts the << merge key with an explicit YAML tag', async t => {
  const stack = parse('x-a: &a { image: y }\nservices:\n  w:\n    !!merge <<: *a\n')
  t.equal(taskOf(stack)?.container?.image, 'y')
})

t.test('treats a value left empty by an unset variable as absent', async t => {
  const empty = ['restart', 'network_mode', 'dns', 'dns_search', 'tmpfs'].map(key => `${key}: $U`)
  const policies = 'mode: $U, endpoint_mode: $U, restart_policy: { condition: $U }'
  const text = (lines: readonly string[]): string =>
    `services: { w: { ${['image: x', ...lines].join(', ')} } }`
  t.same(parse(text(empty)).services, parse(text([])).services)
  const { task, replicated } = parse(text([`deploy: { ${policies} }`])).services.get('w') ?? {}
  t.same(replicated, { replicas: 1 })
  t.equal(task?.restart?.condition, RestartCondition.ANY)
})

t.test('a service with a fixed address stops its old task before the new one starts', async t => {
  const { services, warnings } = parse(`
services:
  w:
    image: x
    networks: { n: { ipv4_address: 10.5.0.9 } }
    deploy: { update_config: { order: start-first } }
networks: { n: { ipam: { config: [{ subnet: 10.5.0.0/16 }, { gateway: 10.5.0.1 }] } } }
`)
  t.equal(services.get('w')?.update?.order, UpdateOrder.STOP_FIRST)
  t.match(warnings, [
    /ipam\.config\[1\]: ignored because it does not specify a subnet/,
    /deploy: using stop-first instead of start-first because two tasks cannot share a fixed address/,
  ])
})

t.test('paths in containers, devices, durations and numbers are read as in Compose', async t => {
  const container = taskOf(
    parse(`
services:
  w:
    image: x
    volumes: ["/etc/w/:/etc/w/", /data/]
    tmpfs: ["/run/:size=50%"]
    devices: ["/dev/a:r", "/dev/b:/dev/c:rw"]
    stop_grace_period: 1d2h
    environment: { A: .inf, B: -.Inf, C: .nan }
`),
  )?.container
  t.same(
    container?.mounts?.map(({ target }) => target),
    ['/etc/w', '/data', '/run'],
  )
  t.same(container?.mounts?.[2]?.tmpfsOptions, ['size=50%'])
  t.match(container?.devices, [
    { pathInContainer: '/dev/a', permissions: 'r' },
    { pathInContainer: '/dev/c', permissions: 'rw' },
  ])
  t.equal(container?.stopGraceMs, 26 * 3_600_000)
  t.same(container?.env, ['A=+Inf', 'B=-Inf', 'C=NaN'])
})

t.test('reports a missing env file and suggests the example file next to it', async t => {
  const file = { kind: 'file', sizeBytes: 1, mode: 0o644, uid: 0, gid: 0 } as const
  const options: Partial<ComposeOptions> = {
    readFile: () => new Uint8Array(),
    findPath: path =>
      path === '/srv/.env.example'
        ? file
        : path === '/srv/d'
          ? { kind: 'folder', names: [] }
          : undefined,
  }
  const message = (name: string): unknown =>
    t.throws(() => parse(`services: { w: { image: x, env_file: ${name} } }`, options))
  t.match(message('.env'), {
    message: /env_file: \.env does not exist; create it from \.env\.example/,
  })
  t.match(message('other'), { message: /env_file: other does not exist$/ })
  t.match(message('d'), { message: /env_file: d is a directory$/ })
})

t.test(
  'a service whose successful completion others depend on runs until it succeeds once',
  async t => {
    const { services, warnings } = parse(`
services:
  web:
    image: x
    depends_on:
      migrate: { condition: service_completed_successfully }
      seed: { condition: service_completed_successfully }
      db: { condition: service_healthy }
  migrate: { image: x }
  seed: { image: x, restart: "no" }
  db: { image: x }
  test: { image: x, restart: "no" }
`)
    const condition = (name: string): unknown => services.get(name)?.task?.restart?.condition
    t.equal(condition('migrate'), RestartCondition.ON_FAILURE)
    t.equal(condition('seed'), RestartCondition.ON_FAILURE)
    t.equal(condition('db'), undefined)
    t.equal(condition('test'), RestartCondition.NONE)
    for (const name of ['migrate', 'seed']) t.ok(services.get(name)?.task?.restart?.unlessFailed)
    t.same(warnings, [])
  },
)

t.test('accepts a YAML alias as a key', async t => {
  const stack = parse('x-k: &k CITY\nservices: { w: { image: x, environment: { *k : Bonn } } }')
  t.same(taskOf(stack)?.container?.env, ['CITY=Bonn'])
})

t.test('names may end with punctuation, and network names may contain any characters', async t => {
  const { services, networks, secrets } = parse(
    `services:
  web-: { image: x, networks: [lan-, wide], secrets: [key_] }
networks: { lan-: , wide: { name: "wide area" } }
secrets: { key_: { environment: KEY } }`,
    { env: { KEY: 'k' } },
  )
  t.match(services.get('web-'), {
    annotations: { name: 'app_web' },
    task: { networks: [{ target: 'app_lan-', aliases: ['web-'] }, { target: 'wide area' }] },
  })
  t.match(networks.get('wide'), { spec: { askedDriver: 'bridge' } })
  t.equal(secrets.get('key_')?.name, 'app_key')
})

t.test('an empty file is an empty secret or config', async t => {
  const { configs, secrets } = parse(
    'services: { w: { image: x } }\nsecrets: { s: { environment: E } }\nconfigs: { c: { content: "" } }',
    { env: { E: '' } },
  )
  for (const declared of [configs.get('c'), secrets.get('s')])
    t.match(declared, { spec: { data: Buffer.from('{{""}}'), templating: { name: 'golang' } } })
})

t.test('adjusts subnets that are valid on a single engine but not in a cluster', async t => {
  const { networks, warnings } = parse(`services: { w: { image: x, networks: [a, b] } }
networks:
  a: { ipam: { config: [{ subnet: 10.1.2.3/24 }] } }
  b: { ipam: { config: [{ subnet: 10.1.3.0/30 }] } }`)
  t.match(networks.get('a'), { spec: { ipam: [{ subnet: '10.1.2.0/24' }] } })
  t.match(networks.get('b'), { spec: { ipam: { length: 0 } } })
  t.match(warnings, [
    /a.*subnet: normalized to 10.1.2.0\/24/,
    /b.*the cluster will choose a subnet/,
  ])
})

t.test('network_mode can refer to a network', async t => {
  const networksOf = (mode: string): unknown =>
    taskOf(
      parse(`services: { w: { image: x, network_mode: ${mode} } }\nnetworks: { n: { name: lan } }`),
    )?.networks
  t.match(networksOf('lan'), [{ target: 'lan' }])
  t.match(networksOf('proxy'), [{ target: 'proxy' }])
  const { networks } = parse('services: { w: { image: x, network_mode: proxy } }')
  t.same(networks.get('proxy'), { name: 'proxy', external: true })
})

t.test('settings that Docker Engine ignores do not fail a deploy', async t => {
  const { services, warnings } = parse(`services:
  w:
    image: x
    volumes: ["/a:/a:ro:z", { type: bind, source: /b, target: /b, volume: { nocopy: true } }]
    networks: { default: { use_service_name_alias: false, aliases: [y] } }
    ports: ["80:80"]
    deploy: { endpoint_mode: dnsrr, resources: { limits: { memory: 512Mi } } }
  v: { image: x, volumes: ["d:/d"], deploy: { mode: global, replicas: 2 } }
volumes: { d: { driver_opts: { type: none, o: bind, device: ./d } } }`)
  t.match(services.get('w'), {
    endpoint: { mode: 0 },
    task: {
      networks: [{ aliases: ['y'] }],
      resources: { limits: { memoryBytes: 2 ** 29 } },
      container: { mounts: [{ readOnly: true }, { source: '/b' }] },
    },
  })
  t.match(taskOf({ services } as Stack, 'v')?.container?.mounts, [
    { volumeOptions: { device: '/srv/d' } },
  ])
  t.match(warnings.toSorted(), [
    /SELinux/,
    /volumes\[1\]\.volume: ignored because the mount type is bind/,
    /endpoint_mode: using vip/,
    /replicas: ignored because mode global/,
  ])
})
