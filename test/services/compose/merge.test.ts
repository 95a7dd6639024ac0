// Goal: multiple compose files are merged by Compose's rules, errors point to the file that caused
// them, and extends and profiles are honoured.
// Method: merge pairs of files, one rule per case, and check the specs and error positions of
// complete stacks.
import t from 'tap'
import { stringify } from 'yaml'
import { PlacementStrategy, UpdateOrder } from '../../../proto/index.ts'
import { composeTree, parseComposeFiles } from '../../../services/compose/parse.ts'
import type { ComposeOptions } from '../../../services/compose/stack.ts'
import type { ComposeNode } from '../../../services/compose/file/tree.ts'

const NAMES = ['a.yml', 'b.yml', 'c.yml']
const options = (more: Partial<ComposeOptions> = {}): ComposeOptions => ({
  fileName: 'a.yml',
  env: {},
  projectName: 'app',
  directory: '/srv',
  ...more,
})
const named = (texts: readonly string[]) =>
  texts.map((text, index) => ({ fileName: NAMES[index] ?? '', text }))
const plain = (tree: ComposeNode): unknown => {
  if (tree.kind === 'scalar') return tree.value
  if (tree.kind === 'list') return tree.items.map(plain)
  return Object.fromEntries([...tree.entries].map(([key, { value }]) => [key, plain(value)]))
}
const whole = (...texts: string[]) => plain(composeTree(named(texts), options()).tree)
const stackOf = (texts: readonly string[], more: Partial<ComposeOptions> = {}) =>
  parseComposeFiles(named(texts), options(more))
const service = (content: object | string): string =>
  typeof content === 'string' ? content : stringify({ services: { w: { image: 'x', ...content } } })

t.test('each key of a service is merged by its own rule', async t => {
  const cases: readonly (readonly [string, object, object, object])[] = [
    [
      'single values',
      { hostname: 'a', user: 'u' },
      { hostname: 'b' },
      { hostname: 'b', user: 'u' },
    ],
    [
      'a label file that is listed again takes precedence again',
      { label_file: 'b' },
      { label_file: ['a', 'b'] },
      { label_file: ['b', 'a', 'b'] },
    ],
    [
      'GPUs are added to all',
      { gpus: 'all' },
      { gpus: [{ count: 1 }] },
      { gpus: [{ count: 'all' }, { count: 1 }] },
    ],
    ['an empty value changes nothing', { hostname: 'a' }, { hostname: null }, { hostname: 'a' }],
    [
      'maps',
      { deploy: { replicas: 2, mode: 'replicated' } },
      { deploy: { replicas: 3 } },
      { deploy: { replicas: 3, mode: 'replicated' } },
    ],
    [
      'nested maps',
      { deploy: { resources: { limits: { cpus: '1', memory: '1g' } } } },
      { deploy: { resources: { limits: { cpus: '2' } } } },
      { deploy: { resources: { limits: { cpus: '2', memory: '1g' } } } },
    ],
    [
      'lists are appended',
      { security_opt: ['a'] },
      { security_opt: ['b'] },
      { security_opt: ['a', 'b'] },
    ],
    [
      'constraints',
      { deploy: { placement: { constraints: ['node.labels.a==b'] } } },
      { deploy: { placement: { constraints: ['node.labels.c==d'] } } },
      { deploy: { placement: { constraints: ['node.labels.a==b', 'node.labels.c==d'] } } },
    ],
    [
      'commands',
      { command: ['a', 'b'], entrypoint: 'e' },
      { command: ['c'], entrypoint: ['f'] },
      { command: ['c'], entrypoint: ['f'] },
    ],
    [
      'health check tests',
      { healthcheck: { test: ['CMD', 'a'], retries: 2 } },
      { healthcheck: { test: 'b' } },
      { healthcheck: { test: 'b', retries: 2 } },
    ],
    [
      'environment, map and list',
      { environment: { A: '1', B: '2' } },
      { environment: ['B=3', 'C'] },
      { environment: ['A=1', 'B=3', 'C'] },
    ],
    [
      'environment, overridden by a name without a value',
      { environment: { A: '1' } },
      { environment: { A: null } },
      { environment: ['A'] },
    ],
    ['labels', { labels: ['a=1', 'b'] }, { labels: { a: '2' } }, { labels: ['a=2', 'b'] }],
    ['sysctls', { sysctls: { 'a.b': 1 } }, { sysctls: ['a.b=2'] }, { sysctls: ['a.b=2'] }],
    [
      'labels of the service',
      { deploy: { labels: { a: '1' } } },
      { deploy: { labels: ['b=2'] } },
      { deploy: { labels: ['a=1', 'b=2'] } },
    ],
    [
      'DNS, one or many',
      { dns: '1.1.1.1' },
      { dns: ['8.8.8.8', '1.1.1.1'] },
      { dns: ['1.1.1.1', '8.8.8.8'] },
    ],
    [
      'capabilities',
      { cap_add: ['A', 'B'] },
      { cap_add: ['B', 'C'] },
      { cap_add: ['A', 'B', 'C'] },
    ],
    [
      'hosts',
      { extra_hosts: { db: '1.1.1.1' } },
      { extra_hosts: ['db:1.1.1.1', 'db:2.2.2.2'] },
      { extra_hosts: ['db:1.1.1.1', 'db:2.2.2.2'] },
    ],
    [
      'env files',
      { env_file: 'a.env' },
      { env_file: ['b.env', { path: 'a.env', required: false }] },
      { env_file: [{ path: 'a.env', required: false }, 'b.env'] },
    ],
    [
      'tmpfs, by target path',
      { tmpfs: '/run' },
      { tmpfs: ['/run:size=1m', '/tmp'] },
      { tmpfs: ['/run:size=1m', '/tmp'] },
    ],
    [
      'ports, by all fields',
      { ports: ['80:80', '53:53/udp'] },
      { ports: [{ target: 80, published: 80 }, '81:80'] },
      { ports: [{ target: 80, published: 80 }, '53:53/udp', '81:80'] },
    ],
    [
      'volumes, by target path',
      { volumes: ['a:/data', './x:/x'] },
      { volumes: ['b:/data:ro'] },
      { volumes: ['b:/data:ro', './x:/x'] },
    ],
    [
      'volumes, long and short',
      { volumes: ['a:/data'] },
      { volumes: [{ type: 'tmpfs', target: '/data' }] },
      { volumes: [{ type: 'tmpfs', target: '/data' }] },
    ],
    [
      'devices, by target path',
      { devices: ['/dev/a:/dev/x'] },
      { devices: ['/dev/b:/dev/x:r'] },
      { devices: ['/dev/b:/dev/x:r'] },
    ],
    [
      'secrets, by target path',
      { secrets: ['pw', 'key'] },
      { secrets: [{ source: 'other', target: 'pw' }] },
      { secrets: [{ source: 'other', target: 'pw' }, 'key'] },
    ],
    [
      'configs, by target path',
      { configs: ['c'] },
      { configs: [{ source: 'd', target: '/c' }] },
      { configs: [{ source: 'd', target: '/c' }] },
    ],
    [
      'networks, list and map',
      { networks: ['n'] },
      { networks: { n: { aliases: ['b'] }, m: null } },
      { networks: { n: { aliases: ['b'] }, m: null } },
    ],
    [
      'aliases',
      { networks: { n: { aliases: ['a'] } } },
      { networks: { n: { aliases: ['b', 'a'] } } },
      { networks: { n: { aliases: ['a', 'b'] } } },
    ],
    [
      'options of the same log driver',
      { logging: { driver: 'json-file', options: { a: '1' } } },
      { logging: { options: { b: '2' } } },
      { logging: { driver: 'json-file', options: { a: '1', b: '2' } } },
    ],
    [
      'a different log driver',
      { logging: { driver: 'json-file', options: { a: '1' } } },
      { logging: { driver: 'journald' } },
      { logging: { driver: 'journald' } },
    ],
    [
      'ulimits',
      { ulimits: { nofile: { soft: 1, hard: 2 }, nproc: 5 } },
      { ulimits: { nofile: 9 } },
      { ulimits: { nofile: 9, nproc: 5 } },
    ],
    [
      'addresses by slot',
      { 'x-skein': { addresses: { n: ['10.0.0.2'] } } },
      { 'x-skein': { addresses: { n: ['10.0.0.3'] } } },
      { 'x-skein': { addresses: { n: ['10.0.0.3'] } } },
    ],
  ]
  for (const [what, one, other, together] of cases)
    t.same(
      whole(service(one), service(other)),
      { services: { w: { image: 'x', ...together } } },
      what,
    )
})

t.test('merges top-level sections other than services', async t => {
  t.same(
    whole(
      'name: one\nservices: { a: { image: x } }\nnetworks: { n: { ipam: { config: [{ subnet: 10.1.0.0/16 }] } } }\nvolumes: { v: }\n',
      'name: two\nservices: { b: { image: y } }\nnetworks: { n: { internal: true, ipam: { config: [{ subnet: 10.1.0.0/16, gateway: 10.1.0.9 }] } } }\nvolumes: { v: { external: true } }\n',
    ),
    {
      name: 'two',
      services: { a: { image: 'x' }, b: { image: 'y' } },
      networks: {
        n: { internal: true, ipam: { config: [{ subnet: '10.1.0.0/16', gateway: '10.1.0.9' }] } },
      },
      volumes: { v: { external: true } },
    },
  )
})

t.test('!reset removes a value and !override replaces it, in either file order', async t => {
  const base =
    'services: { w: { image: x, ports: ["80:80"], environment: { A: 1 }, dns: 1.1.1.1 } }'
  const over =
    'services:\n  w:\n    ports: !override ["81:80"]\n    environment: !reset null\n    dns: !reset []\n'
  t.same(whole(base, over), { services: { w: { image: 'x', ports: ['81:80'] } } })
  t.same(whole(over, base), {
    services: {
      w: {
        image: 'x',
        ports: ['80:80'].concat('81:80').toReversed(),
        environment: { A: 1 },
        dns: '1.1.1.1',
      },
    },
  })
  t.same(whole('services: { w: { image: x, user: !reset u } }'), {
    services: { w: { image: 'x' } },
  })
  t.throws(() => whole('services: { w: { image: !ref x } }'), {
    message: 'a.yml:1:30: unknown tag !ref; supported tags: !reset, !override',
  })
})

t.test('an error identifies the file that caused it', async t => {
  const bad = (one: object | string, other: object | string, message: RegExp | string) =>
    t.throws(() => stackOf([service(one), service(other)]), { code: 'InvalidArgument', message })
  bad(
    {},
    { deploy: { replicas: 'two' } },
    /^b.yml:5:17: services.w.deploy.replicas: must be a number/,
  )
  bad({ stopp: 1 }, {}, /^a.yml:4:5: services.w.stopp: unknown key/)
  bad(
    { ports: ['80:80'] },
    { ports: { a: 'b' } },
    /^b.yml:5:7: services.w.ports: cannot merge a mapping with a list from an earlier file/,
  )
  bad({ labels: { a: { b: 'c' } } }, { labels: ['d'] }, /^a.yml:6:9: a: must be a string/)
  bad({}, 'services: { w: [', /^b.yml:1:/)
})

t.test('an override file can turn checkpoints off', async t => {
  const base = `x-skein: { checkpoint: { keep: 3 } }\n${service({})}`
  t.match(stackOf([base, 'x-skein: { checkpoint: false }']).checkpointSettings, { enabled: false })
})

t.test('a service can extend a service in the same file or in another file', async t => {
  const files = new Map([
    [
      '/srv/lib/base.yml',
      'services:\n  base:\n    image: x:${TAG}\n    env_file: v.env\n    environment: { A: base, B: base }\n    deploy: { update_config: { order: start-first } }\n  loop: { extends: { file: base.yml, service: loop } }\n',
    ],
    ['/srv/lib/v.env', 'FROM=library\n'],
  ])
  const readFile = (path: string): Uint8Array => {
    const text = files.get(path)
    if (text === undefined) throw new Error(`${path}: no such file`)
    return Buffer.from(text)
  }
  const more = { readFile, env: { TAG: '7' } }
  const stack = stackOf(
    [
      'services:\n  mid: { extends: { file: lib/base.yml, service: base }, environment: { B: mid } }\n  web: { extends: mid, deploy: { replicas: 4 } }\n',
    ],
    more,
  )
  t.match(stack.services.get('web'), {
    replicated: { replicas: 4 },
    update: { order: UpdateOrder.START_FIRST },
    task: { container: { image: 'x:7', env: ['A=base', 'B=mid', 'FROM=library'] } },
  })
  const bad = (text: string, message: RegExp) =>
    t.throws(() => stackOf([text], more), { code: 'InvalidArgument', message })
  bad(
    'services: { a: { extends: b }, b: { extends: { service: a } } }',
    /circular reference: .* extends itself/,
  )
  bad(
    'services: { a: { extends: { file: lib/base.yml, service: loop } } }',
    /circular reference: .* extends itself/,
  )
  bad(
    'services: { a: { extends: zz } }',
    /^a.yml:1:27: services.a.extends: service "zz" not found in this file/,
  )
  bad('services: { a: { extends: { file: no.yml, service: a } } }', /no such file/)
  bad(
    'services: { a: { extends: { services: a } } }',
    /unknown key "services"; did you mean "service"/,
  )
})

t.test(
  'runs a profile’s services when it is enabled, and warns about them when it is not',
  async t => {
    const text = 'services:\n  web: { image: x }\n  db: { image: y, profiles: [data, all] }\n'
    const names = (...profiles: string[]) => [...stackOf([text], { profiles }).services.keys()]
    t.same(names(), ['web'])
    t.same(stackOf([text]).warnings, [
      'a.yml:3:29: services.db.profiles: service skipped; enable it with --profile data or all',
    ])
    t.same(names('data'), ['web', 'db'])
    t.same(names('*'), ['web', 'db'])
    t.same(names('other'), ['web'])
  },
)

t.test('x-skein: parses job concurrency and placement strategy', async t => {
  const spec = (content: object) => stackOf([service(content)]).services.get('w')
  const extra = { max_concurrent: 2, placement_strategy: 'binpack' }
  t.match(
    spec({
      deploy: {
        mode: 'replicated-job',
        replicas: 9,
        placement: { constraints: ['node.labels.a==b'] },
      },
      'x-skein': extra,
    }),
    {
      replicatedJob: { totalCompletions: 9, maxConcurrent: 2 },
      task: {
        placement: { constraints: ['node.labels.a==b'], strategy: PlacementStrategy.BINPACK },
      },
    },
  )
  t.throws(() => spec({ 'x-skein': { max_concurrent: 2 } }), {
    message: /x-skein.max_concurrent: can only be used with replicated-job mode/,
  })
  t.throws(() => spec({ 'x-skein': { placement_strategy: 'random' } }), {
    message: /must be one of spread, binpack; got "random"/,
  })
})

t.test('GPUs replace the `all` of an extended service in the same file', async t => {
  const text = 'services: { a: { image: x, gpus: all }, w: { extends: a, gpus: [{ count: 1 }] } }'
  t.strictSame(whole(text), {
    services: { a: { image: 'x', gpus: 'all' }, w: { image: 'x', gpus: [{ count: 1 }] } },
  })
})
