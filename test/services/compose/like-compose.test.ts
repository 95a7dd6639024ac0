// Goal: a file that works with `docker compose` means the same when deployed with Skein, and
// settings that do not apply to a cluster produce a warning.
// Method: for each rule, parse one service and check its validated spec and warnings.
import t from 'tap'
import { MountType, PublishMode } from '../../../proto/index.ts'
import { parseComposeFiles } from '../../../services/compose/parse.ts'
import { locate } from '../../../services/compose/request/locate.ts'
import type { ComposeOptions, FoundPath, Stack } from '../../../services/compose/stack.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import { validateService } from '../../../services/spec/validate.ts'

const parse = (text: string, options: Partial<ComposeOptions> = {}): Stack =>
  parseComposeFiles([{ fileName: '/srv/c.yml', text }], {
    fileName: '/srv/c.yml',
    directory: '/srv',
    env: { HOME: '/root' },
    projectName: 'app',
    ...options,
  })

function service(lines: string, rest = '', options: Partial<ComposeOptions> = {}) {
  const stack = parse(`services:\n  w: { image: x, ${lines} }\n${rest}`, options)
  const spec = withDefaults(stack.services.get('w') ?? {})
  validateService(spec)
  return { spec, task: spec.task, container: spec.task?.container, warnings: stack.warnings, stack }
}

/** Creates an in-memory file system. */
function filesOf(files: Readonly<Record<string, string>>): Partial<ComposeOptions> {
  const names = Object.keys(files)
  return {
    readFile: path => Buffer.from(files[path] ?? ''),
    findPath: (path): FoundPath | undefined => {
      const text = files[path]
      if (text !== undefined)
        return { kind: 'file', sizeBytes: text.length, mode: 0o100644, uid: 7, gid: 8 }
      const below = names.filter(name => name.startsWith(`${path}/`))
      const own = below.map(name => name.slice(path.length + 1).split('/')[0] ?? '')
      return below.length === 0 ? undefined : { kind: 'folder', names: [...new Set(own)] }
    },
  }
}

t.test('restarts, entrypoints, logs and limits', async t => {
  t.match(service('restart: always').task?.restart, { delayMs: 5000 })
  t.match(service('restart: "on-failure:3"').task?.restart, { delayMs: 5000, maxAttempts: 3 })
  for (const empty of ['""', '[]'])
    t.same(service(`entrypoint: ${empty}, command: env`).container?.command, [''])
  t.same(service('logging: { options: { max-size: 1m } }').task?.logDriver, {
    name: '',
    options: { 'max-size': '1m' },
  })
  const plain = service('mem_limit: 256m, cpus: 0.5, pids_limit: 100, mem_reservation: 128m')
  t.match(plain.task?.resources, {
    limits: { memoryBytes: 2 ** 28, nanoCpus: 5e8 },
    reservations: { memoryBytes: 2 ** 27 },
  })
  t.equal(plain.container?.pidsLimit, 100)
  t.match(service('cpu_quota: 50000').task?.resources?.limits, { nanoCpus: 5e8 })
})

t.test(
  'a CMD-SHELL health check with several arguments runs as it does on a single engine',
  async t => {
    const { container, warnings } = service(
      'healthcheck: { test: [CMD-SHELL, pg_isready, -U, me] }',
    )
    t.same(container?.healthcheck?.test, ['CMD-SHELL', 'pg_isready', '-U', 'me'])
    t.match(warnings, [/the shell runs only "pg_isready"/])
  },
)

t.test('converts numbers to the same strings as Compose', async t => {
  const { container, warnings } = service('environment: { A: 1.10, B: 010, C: True, D: "1.10" }')
  t.same(container?.env, ['A=1.1', 'B=8', 'C=true', 'D=1.10'])
  t.match(warnings, [
    /A: YAML parses 1.10 as a number, so it becomes 1.1; quote the value/,
    /B: YAML parses 010/,
  ])
})

t.test('networks', async t => {
  const outside = (name: string): string => `networks: { o: { external: true, name: ${name} } }`
  t.match(service('networks: [o]', outside('host')), {
    container: { networkMode: 'host' },
    task: { networks: { length: 0 } },
  })
  for (const [lines, rest] of [
    ['network_mode: bridge', ''],
    ['networks: [o]', outside('bridge')],
  ] as const) {
    const { task, warnings } = service(lines, rest)
    t.match(task?.networks, [{ target: 'app_default' }], lines)
    t.equal(warnings.length, 1, lines)
  }
  const hosted = service('network_mode: host, ports: ["80:80"]')
  t.same(hosted.spec.endpoint?.ports, [])
  t.match(hosted.warnings, [
    /ports: ignored because all ports are directly reachable with host networking/,
  ])
  t.match(
    service(
      'networks: [n]',
      'networks: { n: { driver_opts: { com.docker.network.bridge.name: b } } }',
    ).warnings,
    [/com.docker.network.bridge.name is ignored/],
  )
  const dotted = parse(
    'services: { a.b: { image: x, networks: { my.net: } } }\nnetworks: { my.net: }',
  )
  t.match(dotted.services.get('a.b'), {
    annotations: { name: 'app_a-b' },
    task: { networks: [{ target: 'app_my.net', aliases: ['a.b'] }] },
  })
  const linked = parse('services: { w: { image: x, links: ["db:mysql"] }, db: { image: y } }')
  t.match(linked.services.get('db')?.task?.networks, [{ aliases: ['db', 'mysql'] }])
})

t.test('ports', async t => {
  const ports = (text: string) =>
    service(`ports: [${text}]`).spec.endpoint?.ports.map(
      ({ hostIp, published, target }) => `${hostIp}:${published}:${target}`,
    )
  t.same(ports('":443:443"'), [':443:443'])
  t.same(ports('"127.0.0.1::80"'), ['127.0.0.1:0:80'])
  t.same(ports('"9000-9010:80"'), [':9000:80'])
})

t.test('mounts', async t => {
  const { container, warnings } = service(
    'volumes: ["v:/v:Z", "/a:/a:ro,z", "/b:/b:cached"], tmpfs: ["/t:rw,noexec,size=64m,exec,uid=5"]',
    'volumes: { v: }',
  )
  t.match(container?.mounts, [
    { type: MountType.VOLUME, source: 'app_v' },
    { type: MountType.BIND, source: '/a', readOnly: true },
    { type: MountType.BIND, source: '/b' },
    {
      type: MountType.TMPFS,
      target: '/t',
      tmpfsSizeBytes: 2 ** 26,
      tmpfsOptions: ['exec', 'uid=5'],
    },
  ])
  t.match(warnings, [/SELinux/])
  const shared = parse(
    'services: { w: { image: x, volumes_from: ["db:ro"] }, db: { image: y, volumes: ["v:/v", /anon] } }\nvolumes: { v: }',
  )
  t.match(shared.services.get('w')?.task?.container?.mounts, [{ source: 'app_v', readOnly: true }])
})

t.test('volumes_from shares anonymous volumes, also through another service', async t => {
  const stack = parse(`services:
  a: { image: x, volumes: [/data, /cache] }
  b: { image: x, volumes_from: ["a:ro", many], volumes: ["/srv/own:/cache"] }
  c: { image: x, volumes_from: [b] }
  many: { image: x, scale: 2, volumes: [{ type: volume, target: /many }] }
  alone: { image: x, volumes: [/data] }`)
  const mountsOf = (name: string): readonly string[] =>
    (stack.services.get(name)?.task?.container?.mounts ?? []).map(
      ({ source, target, readOnly, volumeNoCopy }) =>
        `${source?.replace(/-[0-9a-f]{8}-/, '-#-') ?? ''}:${target}${readOnly ? ':ro' : ''}${volumeNoCopy ? ':nocopy' : ''}`,
    )
  const inherited = ['/srv/own:/cache', 'app_a-#-1:/data:ro:nocopy', 'app_many-#-1:/many:nocopy']
  t.same(mountsOf('a'), ['app_a-#-1:/data', 'app_a-#-1:/cache'])
  t.same(mountsOf('b'), inherited)
  t.same(mountsOf('c').toSorted(), inherited)
  t.same(mountsOf('many'), ['app_many-#-{{.Task.Slot}}:/many'])
  t.same(mountsOf('alone'), [':/data'])
  const [data, cache] = stack.services.get('a')?.task?.container?.mounts ?? []
  t.not(data?.source, cache?.source)
  t.equal(stack.services.get('b')?.task?.container?.mounts?.[1]?.source, data?.source)
  const { warnings } = parse('services: { a: { image: x }, b: { image: x, volumes_from: [a] } }')
  t.match(warnings, [/service "a" has no volumes; to share a VOLUME from its image/])
})

t.test('uploads small read-only files as configs', async t => {
  const files = filesOf({
    '/srv/my.conf': 'x=1',
    '/srv/conf.d/a': 'a',
    '/srv/conf.d/sub/b': '',
    '/srv/certs/c': 'c',
    '/srv/big': 'b'.repeat(2 ** 20 + 1),
  })
  const parsed = service(
    'volumes: ["./my.conf:/etc/my.conf:ro", "./conf.d/:/etc/conf.d/:ro", "./big:/big:ro", "./certs:/tls:ro", "./data:/data"]',
    '  certbot: { image: y, volumes: ["./certs:/out"] }',
  )
  const { stack } = await locate(parsed.stack, {
    files: { fileName: '/srv/compose.yml', directory: '/srv', env: {}, ...files },
    nodeId: async () => '',
    locatePaths: async () => ({ locations: [], carried: ['./my.conf', './conf.d'] }),
  })
  const container = withDefaults(stack.services.get('w') ?? {}).task?.container
  t.same(
    container?.configs.map(({ configName, file }) => [
      configName,
      file?.name,
      file?.uid,
      file?.mode,
    ]),
    [
      ['app_file-my.conf', '/etc/my.conf', '0', 0o644],
      ['app_file-conf.d-a', '/etc/conf.d/a', '0', 0o644],
      ['app_file-conf.d-sub-b', '/etc/conf.d/sub/b', '0', 0o644],
    ],
  )
  t.match(
    container?.mounts.map(({ type, target }) => [type, target]),
    [
      [MountType.TMPFS, '/etc/conf.d'],
      [MountType.BIND, '/big'],
      [MountType.BIND, '/tls'],
      [MountType.BIND, '/data'],
    ],
    'files that are too large or writable by any service are not converted to configs',
  )
  t.equal(stack.configs.size, 3)
  t.same(
    stack.hostPaths.map(({ name }) => name),
    ['./big', './certs', './data', './certs'],
  )
})

t.test('included files have their own directory and variables', async t => {
  const files = filesOf({
    '/srv/db/compose.yml':
      'services: { db: { image: "pg:${TAG}", environment: { TAG: , OWN: }, volumes: ["./data:/d"] } }\nvolumes: { v: }',
    '/srv/db/.env': 'TAG=9\nOWN=o',
    '/srv/loop.yml': 'include: [loop.yml]\nservices: { a: { image: x } }',
  })
  const stack = parse('include: [./db/compose.yml]\nservices: { w: { image: x } }', {
    ...files,
    env: { TAG: '10' },
  })
  t.match(stack.services.get('db')?.task?.container, {
    image: 'pg:10',
    env: ['OWN=o', 'TAG=10'],
    mounts: [{ source: '/srv/db/data' }],
  })
  t.throws(() => parse('include: [db/compose.yml]\nservices: { db: { image: x } }', files), {
    message: /services.db: also defined in an included file \(\/srv\/db\/compose.yml:1:13\)/,
  })
  t.throws(
    () => parse('include: [loop.yml]', files),
    /circular reference: loop.yml includes itself/,
  )
})

t.test('converts build sections to docker buildx build arguments', async t => {
  const { builds } = parse(
    `services:
  w: { build: . }
  x:
    image: r.example/x
    build: { context: ./x, dockerfile: D, target: t, args: { A: 1, HOME: }, secrets: [s], additional_contexts: [base=service:w] }
secrets: { s: { file: ./s.txt } }`,
    filesOf({ '/srv/s.txt': 's' }),
  )
  t.match(builds, [
    { image: 'app-w', isNamed: false, context: '/srv', flags: { length: 0 } },
    {
      image: 'r.example/x',
      isNamed: true,
      context: '/srv/x',
      flags: [
        '--file /srv/x/D --target t --build-arg A=1 --build-arg HOME=/root'.split(' '),
        '--secret id=s,src=/srv/s.txt --build-context base=docker-image://app-w'.split(' '),
      ].flat(),
    },
  ])
})

t.test('an include can merge several compose files and use several env files', async t => {
  const files = filesOf({
    '/srv/db/one.yml': 'services: { db: { image: "db:${TAG}", user: a } }',
    '/srv/db/two.yml': 'services: { db: { user: "${USER}" } }',
    '/srv/a.env': 'TAG=1',
    '/srv/b.env': 'USER=b',
    '/srv/x/compose.yml': 'services: { x: { image: "x:${TAG}" } }',
    '/srv/x/.env': 'TAG=2',
  })
  const { services } = parse(
    `include:
  - path: [db/one.yml, db/two.yml]
    env_file: [a.env, b.env]
  - path: x/compose.yml
`,
    files,
  )
  t.match(services.get('db')?.task?.container, { image: 'db:1', user: 'b' })
  t.equal(services.get('x')?.task?.container?.image, 'x:2')
})

t.test('a key without a value unsets that of an env_file, unless the client has it', async t => {
  const files = filesOf({ '/srv/w.env': 'A=1\nB=2\nHOME=/w' })
  const { container } = service('env_file: w.env, environment: [A, HOME]', '', {
    ...files,
    env: { HOME: '/root' },
  })
  t.same(container?.env, ['B=2', 'HOME=/root'])
})

t.test('accepts settings that are disabled or redundant', async t => {
  const { spec, warnings } = service(
    'use_api_socket: false, oom_kill_disable: false, scale: 2, deploy: { replicas: 2 }',
  )
  t.strictSame([spec.replicated?.replicas, warnings], [2, []])
  t.throws(
    () => service('scale: 2, deploy: { replicas: 3 }'),
    /scale: conflicts with deploy.replicas \(3\)/,
  )
  t.ok(service('deploy: { mode: global, replicas: 1 }').spec.global)
  const { endpoint } = service('ports: [{ target: 53, protocol: UDP }]').spec
  t.match(endpoint?.ports, [{ protocol: 1 }])
})

t.test('an env_file can reference variables from earlier env files', async t => {
  const texts: Record<string, string> = { '/a.env': 'HOST=db', '/b.env': 'URL=pg://$HOST/x' }
  const { container } = service('env_file: [/a.env, /b.env]', '', {
    readFile: path => new TextEncoder().encode(texts[path]),
  })
  t.same(container?.env, ['HOST=db', 'URL=pg://db/x'])
})

t.test('treats a value left empty by an unset variable as absent', async t => {
  const built = parse('services: { w: { image: "", build: { dockerfile: "", target: "" } } }')
  t.match(built.builds, [{ image: 'app-w', isNamed: false, flags: { length: 0 } }])
  t.equal(built.services.get('w')?.task?.container?.image, 'app-w')
  t.throws(() => parse('services: { w: { image: "" } }'), /image reference must be provided/)
  t.equal(service('dns_opt: [""]').container?.dns, null)
  t.equal(service('pull_policy: ""').container?.pull, null)
  t.equal(service('devices: ["/dev/a:/dev/b:"]').container?.devices[0]?.permissions, 'rwm')
  t.equal(service('network_mode: host, networks: []').container?.networkMode, 'host')
  const { task } = service('scale: 2, networks: { default: { ipv4_address: "" } }')
  t.strictSame(task?.networks[0]?.addresses, [])
})

t.test('accepts every resource amount format that Compose accepts', async t => {
  const limits = (lines: string) => service(lines).task?.resources?.limits
  t.equal(limits('cpus: 0.6666666666666666')?.nanoCpus, 666_666_667)
  t.equal(limits('cpus: "1e-1"')?.nanoCpus, 100_000_000)
  t.equal(limits('cpus: 0, cpu_quota: 50000')?.nanoCpus, 500_000_000)
  t.throws(() => limits('cpus: 1.2.3'), /invalid number of CPUs "1.2.3"/)
  t.equal(limits('mem_limit: .5g')?.memoryBytes, 512 * 1024 * 1024)
  t.equal(service('stop_grace_period: 1.5d').container?.stopGraceMs, 36 * 3_600_000)
  for (const count of ['-1', 'ALL'])
    t.equal(service(`gpus: [{ count: ${count} }]`).container?.deviceRequests[0]?.count, -1)
  const swap = (lines: string) => service(lines).task?.resources?.swapBytes
  t.equal(swap('memswap_limit: -1'), undefined)
  t.equal(swap('mem_limit: 1g, memswap_limit: -1'), -1)
  t.equal(swap('mem_limit: 1g, memswap_limit: 0m'), undefined)
})

t.test('a later port replaces an earlier one, however each is written', async t => {
  const ports = (list: string) =>
    service(`ports: [${list}]`).spec.endpoint?.ports.map(
      ({ published, target, mode }) =>
        `${published}:${target}${mode === PublishMode.HOST ? ' host' : ''}`,
    )
  const onHost = '{ target: 80, published: 80, mode: host }'
  t.strictSame(ports(`"0.0.0.0:80:80", ${onHost}`), ['80:80 host'])
  t.strictSame(ports(`"80-81:80-81", ${onHost}`), ['80:80 host', '81:81'])
  t.strictSame(ports(`${onHost}, "[::]:80:80"`), ['80:80 host'])
  t.strictSame(ports('"0:80", "81:81/", { target: 82, protocol: "", mode: "" }'), [
    '0:80',
    '81:81',
    '0:82',
  ])
})

t.test('parses hosts, SSH keys, commands and pull policies as Compose does', async t => {
  t.strictSame(service('extra_hosts: ["db=10.0.0.1,10.0.0.2"]').container?.hosts, [
    'db:10.0.0.1',
    'db:10.0.0.2',
  ])
  const flags = (lines: string) => service(`build: { ${lines} }`).stack.builds[0]?.flags.join(' ')
  t.equal(
    flags('extra_hosts: { db: [10.0.0.1, "::1"] }'),
    '--add-host db=10.0.0.1 --add-host db=::1',
  )
  t.equal(flags('ssh: { default: , deploy: ./id }'), '--ssh default --ssh deploy=/srv/id')
  t.strictSame(service('command: "a b\u00a0c"').container?.args, ['a', 'b\u00a0c'])
  t.equal(service('pull_policy: refresh').container?.pull?.policy, 'missing')
})

t.test('replica settings that do not fit the mode cause a warning', async t => {
  const global = service('deploy: { mode: global, placement: { max_replicas_per_node: 1 } }')
  t.match(global.warnings, [
    /max_replicas_per_node: ignored because a global service runs one task/,
  ])
  const job = service('deploy: { mode: replicated-job, replicas: 0 }')
  t.match(job.warnings, [/replicas: using 1 because a job runs at least one task/])
})

t.test("an included service's env file sees the variables of the project only", async t => {
  const files = filesOf({
    '/srv/lib/c.yml': 'services: { w: { image: x, env_file: w.env, environment: [C=$OWN] } }',
    '/srv/lib/.env': 'OWN=lib',
    '/srv/lib/w.env': 'A=${OWN:-none}\nB=$HOME/$COMPOSE_PROJECT_NAME',
  })
  const { services } = parse('include: [lib/c.yml]', files)
  t.strictSame(services.get('w')?.task?.container?.env, ['A=none', 'B=/root/app', 'C=lib'])
})

t.test('env files of the same name in the directories of two services are both read', async t => {
  const files = filesOf({
    '/srv/lib/base.yml': 'services: { base: { image: x, env_file: .env } }',
    '/srv/base.yml': 'services: { base: { image: x, env_file: [./.env, lib/.env] } }',
    '/srv/lib/.env': 'A=lib\nB=lib',
    '/srv/.env': 'B=own',
  })
  const env = (file: string) => {
    const text = `services: { w: { extends: { file: ${file}, service: base }, env_file: .env } }`
    return parse(text, files).services.get('w')?.task?.container?.env
  }
  t.strictSame(env('lib/base.yml'), ['A=lib', 'B=own'])
  t.strictSame(env('base.yml'), ['A=lib', 'B=lib'], 'one file keeps its first position')
})

t.test('no_cache_filter selects the stages that are built without the cache', async t => {
  const flags = (keys: string) => service(`build: { ${keys} }`).stack.builds[0]?.flags.join(' ')
  t.equal(flags('no_cache_filter: a'), '--no-cache-filter a')
  t.equal(flags('no_cache_filter: [a, b]'), '--no-cache-filter a --no-cache-filter b')
  t.equal(flags('no_cache_filter: a, no_cache: true'), '--no-cache')
})
