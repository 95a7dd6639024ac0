// Goal: values, overrides and names are parsed as in Docker Compose, with a bounded amount of work.
// Method: compare small in-memory projects with the values that Compose prints. Check limits
// by their messages and by counting file reads.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { interpolate } from '../../../services/compose/file/interpolate.ts'
import { plainValue } from '../../../services/compose/file/plain-value.ts'
import { parseComposeFiles } from '../../../services/compose/parse.ts'
import { unescaped } from '../../../services/compose/reader/templates.ts'
import type { ComposeOptions } from '../../../services/compose/stack.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import { expandTask } from '../../../services/template/expand.ts'

type Files = Readonly<Record<string, string>>

/**
 * Parses `texts` as a base compose file followed by its overrides. The entries in `files` are
 * placed in /srv. The service is named `a`.
 */
function read(texts: readonly string[], files: Files = {}, more: Partial<ComposeOptions> = {}) {
  const reads: string[] = []
  const textAt = (path: string): string | undefined => files[path.slice('/srv/'.length)]
  const stack = parseComposeFiles(
    texts.map((text, i) => ({ fileName: `/srv/${i}.yml`, text })),
    {
      fileName: '/srv/0.yml',
      env: {},
      defaultName: 'srv',
      readFile: path => {
        reads.push(path)
        return Buffer.from(textAt(path) ?? '')
      },
      findPath: path =>
        textAt(path) === undefined
          ? undefined
          : { kind: 'file', sizeBytes: 1, mode: 0o644, uid: 0, gid: 0 },
      ...more,
    },
  )
  const spec = withDefaults(stack.services.get('a') ?? {})
  const container = spec.task?.container
  const warnings = stack.warnings.map(warning => warning.replace(/^\S+ /, ''))
  return { stack, spec, container, env: container?.env, warnings, reads }
}

const a = (keys: string, rest = ''): string => `services:\n  a: {image: x, ${keys}}\n${rest}`
const lines = (count: number, line: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => `${line(i)}\n`).join('')

t.test('scalars that look like numbers', async t => {
  const table = `12e03456 12e03456, 1e309 1e309, 1e3 1000, 1e20 1e+20, 1.10 1.1, 1_0.5 10.5, _1 _1,
    010 8, 019 19, 0x_1F 31, 0B11 3, -0o17 -15, -0 -0, -0.0 -0, ._5 ._5, .iNf .iNf, .INF +Inf,
    tRue tRue, True true, yes yes, 12:30 12:30, 18446744073709551615 18446744073709551615,
    -9223372036854775809 -9.223372036854776e+18, 0xFFFFFFFFFFFFFFFFF 0xFFFFFFFFFFFFFFFFF`
  const pairs = table.split(/,\s+/).map(pair => pair.split(' '))
  t.same(
    pairs.map(([source = '']) => [source, plainValue(source).text]),
    pairs,
  )
  const { env, container } = read([
    a('pids_limit: 010, environment: {C: 12e03456, 12e03456: k, S: !!str 010, I: !!int "010"}'),
  ])
  t.same(env, ['12e03456=k', 'C=12e03456', 'I=8', 'S=010'])
  t.equal(container?.pidsLimit, 8)
  t.same(read([a('environment: {V: 1.10}'), a('environment: [W=1.10]')]).warnings, [
    'services.a.environment[0]: YAML parses V=1.10 as a number, so it becomes V=1.1; quote the value to keep it as written',
  ])
})

t.test('file modes', async t => {
  const mode = (written: string) => {
    const { container, warnings } = read([
      a(`configs: [{source: c, mode: ${written}}]`, 'configs: {c: {content: x}}'),
    ])
    return [container?.configs[0]?.file?.mode, ...warnings.map(each => each.split(': ')[1])]
  }
  for (const written of ['256', '0400', '0o400', '"400"', '"0400"', '0x100'])
    t.same(mode(written), [0o400], written)
  t.same(['420', '493', '288'].flatMap(mode), [0o644, 0o755, 0o440])
  t.same(mode('440'), [
    0o670,
    '440 is a decimal number, which is mode 0670; write 0440 for the octal mode',
  ])
  t.same(mode('644'), [
    0o644,
    '644 is a decimal number, which is mode 01204 in Compose; using 0644 instead (add the leading zero to avoid this warning)',
  ])
  t.throws(() => mode('"888"'), /must be a file mode/)
  const tmpfs = read([a('volumes: [{type: tmpfs, target: /t, tmpfs: {mode: 1023}}]')])
  t.equal(tmpfs.container?.mounts[0]?.tmpfsMode, 0o1777)
})

t.test('braces in defaults', async t => {
  const table = [
    ['${V:-{}}', '{}', 'v'],
    ['${V:-{"a":{"b":1}}}', '{"a":{"b":1}}', 'v'],
    ['${V:-{"a":{}}}', '{"a":{}}', 'v'],
    ['${V:-a{b}c}d', 'a{b}cd', 'vd'],
    ['${V:-a}b}', 'ab}', 'vb}'],
    ['${V:-${W:-{}}}', '{}', 'v'],
    ['${V:-{a}', '{a', 'v'],
    ['${V:+{x}}', '', '{x}'],
    ['${V:-{{.x}}}', '{{.x}}', 'v}'],
    ['{\n${V:-{}}\n}', '{\n{}\n}', '{\nv\n}'],
  ]
  for (const [text = '', ...values] of table)
    t.same([interpolate(text, {}).text, interpolate(text, { V: 'v' }).text], values, text)
})

t.test('an alias refers to the last anchor of its name above it', async t => {
  const { stack } = read([
    'x-base: &base {image: x, user: &u one}\nx-user: &u two\nx-list: &list [*u]\n' +
      'services:\n  a: *base\n  b: {image: x, user: *u, hostname: &u three, command: *list}',
  ])
  t.equal(stack.services.get('a')?.task?.container?.user, 'one')
  t.match(stack.services.get('b')?.task?.container, { user: 'two', args: ['two'] })
  t.throws(() => read(['x-a: &a [*a]']), /nested too deeply/)
})

t.test('precedence of env files', async t => {
  const files = {
    'a.env': 'H=dev\nP=a\nA="$P $H $X"\nG=a\n',
    'b.env': 'B0=$H\nH=prod\nB1=$H\nG\n',
    'raw.env': 'R="$H" # x\nP\nN\n',
    'inner.yml': a('environment: {B0: $B0, B1: $B1, H: $H, P: $P}'),
  }
  const env = { env: { P: 'project' } }
  t.same(read([a('env_file: [a.env, b.env], environment: {X: own}')], files, env).env, [
    'A=project dev own',
    'B0=dev',
    'B1=prod',
    'G=a',
    'H=prod',
    'P=a',
    'X=own',
  ])
  t.same(read([a('env_file: [{path: raw.env, format: raw}]')], files, env).env, [
    'P=project',
    'R="$H" # x',
  ])
  t.same(read(['include: [{path: inner.yml, env_file: [a.env, b.env]}]'], files, env).env, [
    'B0=dev',
    'B1=prod',
    'H=prod',
    'P=project',
  ])
  t.match(read([a('label_file: [a.env, b.env]')], files, env).container?.labels, {
    A: /^a dev $/,
    B1: 'dev',
    H: 'prod',
  })
})

t.test('!reset and null in overrides', async t => {
  const base = a(
    'command: serve, entrypoint: [e], user: u, environment: {TOKEN: dev, B: b}, labels: {public: x}',
  )
  const over = a(
    'command: null, entrypoint: null, user: null, environment: {TOKEN: !reset null}, labels: {public: !reset null}',
  )
  const { container } = read([base, over], {}, { env: { TOKEN: 'secret' } })
  t.same(
    [container?.args, container?.command, container?.user, container?.env],
    [[], [], 'u', ['B=b']],
  )
  t.notOk(Object.hasOwn(container?.labels ?? {}, 'public'))

  const listed = read([a('environment: [A=1]'), a('environment: {A: !reset null}')])
  t.same(listed.env, ['A=1'])
  t.match(listed.warnings, [/^services.a.environment.A: !reset has no effect \(as in Compose\)/])
  t.same(read([a('dns: [!reset 1.1.1.1, 2.2.2.2]')]).container?.dns?.nameservers, ['2.2.2.2'])
  t.same(
    [...read([a('', '  b: {image: x}'), 'services: {b: !reset null}']).stack.services.keys()],
    ['a'],
  )

  const ports = (own: string) =>
    read([
      a('ports: ["1:1"]'),
      a(`extends: b, ${own}`, '  b: {image: x, ports: !override ["2:2"]}'),
    ]).spec.endpoint?.ports.map(port => port.target)
  t.same(ports(''), [1, 2], 'tags are not inherited')
  t.same(ports('ports: !override ["3:3"]'), [3])
})

t.test('short and long forms are merged', async t => {
  const build = (texts: readonly string[], files: Files = {}) => {
    const [first] = read(texts, files).stack.builds
    return [first?.context, ...(first?.flags ?? [])].join(' ')
  }
  t.equal(build([a('build: ./x'), a('build: {target: dev}')]), '/srv/x --target dev')
  t.equal(
    build([a('build: {context: x, args: {A: 1, B: 2}}'), a('build: y'), a('build: {args: [A=3]}')]),
    '/srv/y --build-arg A=3 --build-arg B=2',
  )
  const extending = a('extends: {file: l/b.yml, service: a}, build: {target: t}')
  t.equal(build([extending], { 'l/b.yml': a('build: .') }), '/srv/l --target t')
  t.equal(build([extending], { 'l/b.yml': a('build: {}') }), '/srv --target t')
  t.equal(
    build(['include: [l/b.yml]', a('build: {target: t}')], { 'l/b.yml': a('build: {}') }),
    '/srv/l --target t',
  )
  t.equal(
    build([a('build: {platforms: [linux/amd64]}'), a('build: {platforms: [linux/amd64]}')], {}),
    '/srv --platform linux/amd64',
  )
  const labelled = read([a('label_file: 1.env'), a('label_file: [2.env]')], {
    '1.env': 'A=1',
    '2.env': 'B=2',
  })
  t.match(labelled.container?.labels, { A: '1', B: '2' })

  const ipam = (config: string) => `networks: {default: {ipam: {config: [{${config}}]}}}`
  const subnets = (config: string) =>
    JSON.stringify(
      read([
        a('', ipam('subnet: 10.1.0.0/16, gateway: 10.1.0.9')),
        ipam(config),
      ]).stack.networks.get('default'),
    ).match(/10\.[\d./]+/g)
  t.same(subnets('subnet: 10.3.0.0/16'), ['10.3.0.0/16'])
  t.same(subnets('subnet: 10.1.0.0/16')?.toSorted(), ['10.1.0.0/16', '10.1.0.9'])
})

t.test('accepts empty files and multiple YAML documents', async t => {
  for (const empty of ['', '# your changes go here\n', '---\n']) {
    t.equal(read([a('user: u'), empty]).container?.user, 'u')
    t.equal(
      read([empty, a('user: u', 'include: [i.yml]')], { 'i.yml': empty }).container?.user,
      'u',
    )
    t.throws(() => read([empty]), /0.yml:1:1: the file is empty/)
  }
  t.match(read([`${a('user: u')}---\n${a('hostname: h')}`]).container, { user: 'u', hostname: 'h' })
})

t.test('allows any indentation within brackets and quotes', async t => {
  const service = (body: string) => read([`services:\n  a:\n    image: x\n${body}`]).container
  const loose = `    command: [\n    "a",#c\nb\n]\n    environment: {\nA: b\n  }\n    working_dir: "/c\nd"#e\n`
  t.match(service(`${loose}    hostname: h`), {
    args: ['a', 'b'],
    env: ['A=b'],
    dir: '/c d',
    hostname: 'h',
  })
  t.throws(() => service(`${loose}    hostname: h\n     dns: x`), /0.yml:1[34]:/)
  t.throws(
    () => service('    user: "u\n    dns: x\n    hostname: "h"\n'),
    /0.yml:4:.*closing "quote/,
  )
  t.throws(() => service('    dns: [x\n    user: u\n    hostname: h\n'), /0.yml:5:.*end with a \]/)
})

t.test('project names', async t => {
  const names = (first: string, second: string, env = {}) => {
    const { stack, container } = read(
      [
        a('volumes: ["data:/data"], user: $COMPOSE_PROJECT_NAME', `volumes: {data: }\n${first}`),
        a('extends: {file: b.yml, service: a}, hostname: $COMPOSE_PROJECT_NAME', second),
      ],
      { 'b.yml': a('domainname: $COMPOSE_PROJECT_NAME', 'name: other') },
      { env },
    )
    t.equal(container?.mounts[0]?.source, `${stack.name}_data`)
    return [...new Set([stack.name, container?.user, container?.hostname, container?.domainname])]
  }
  t.same(names('name: MyApp', ''), ['myapp'])
  t.same(names('name: one', 'name: Two'), ['two'])
  t.same(names('name: one', 'name: ""'), ['one'])
  t.throws(
    () => names('name: Магазин', ''),
    /name: "Магазин" must contain a letter \(a-z\) or a digit/,
  )
  t.same(names('name: ""', ''), ['srv'])
  t.same(names('name: one', '', { COMPOSE_PROJECT_NAME: 'env' }), ['env'])
})

t.test('passes application templates through unchanged and expands task templates', async t => {
  const node = make(v1.Node, { description: { hostname: 'h-1' } })
  const onNode = (keys: string, rest = '') => {
    const { spec, warnings } = read([a(keys, rest)])
    const task = make(v1.Task, { slot: 2, serviceLabels: { l: 'v' }, spec: spec.task })
    return { stored: spec.task?.container, container: expandTask(task, node).container, warnings }
  }
  const env = (value: string) =>
    onNode(`environment: {V: ${JSON.stringify(value.replaceAll('$', '$$$$'))}}`)
  for (const value of [
    '{{ $json.Task }}',
    '{{ .Values.Service }}',
    '{{ range .Alerts }}{{ .Node }}{{ end }}',
    '{{ .Service.Name }}: {{ .Status }}',
    '{{ .Node.Name | quote }}',
    '{{{ x }}} {{',
    '{{ "a" }}',
  ]) {
    const { container, stored } = env(value)
    t.same(container?.env, [`V=${value}`], value)
    t.same(stored?.env.map(unescaped), [`V=${value}`], 'the value is exported unchanged')
  }
  for (const [value, expanded] of [
    ['n{{.Task.Slot}}', 'n2'],
    ['{{ add $.Task.Slot 1 }}-{{ .Service.Labels.l }}', '3-v'],
    ['{{ index (split .Node.Hostname "-") 1 }}', '1'],
    ['{{ with .Task }}{{ .Slot }}{{ end }}', '2'],
    ['{{ "{{.Task.Slot}}" }}', '{{.Task.Slot}}'],
  ] as const)
    t.same(env(value).container?.env, [`V=${expanded}`], value)
  t.match(env('{{.Task.Slott}}').warnings, [/V is passed through unchanged/])
  t.same(env('{{ $json.Task }}').warnings, [])
  const labels = 'volumes: {v: {labels: {own: "{{ .Name }}", slot: "{{.Task.Slot}}"}}}'
  t.match(onNode('volumes: ["v:/v"]', labels).container?.mounts[0]?.volumeLabels, {
    own: '{{ .Name }}',
    slot: /^2$/,
  })
})

t.test('secrets and configs of inactive profiles need no source', async t => {
  const text = a(
    '',
    '  b: {image: x, profiles: [p], secrets: [k, e], configs: [c]}\n' +
      'secrets: {k: {environment: K}, e: {external: true}}\nconfigs: {c: {environment: K}}',
  )
  const { stack } = read([text])
  t.same([...stack.secrets.keys(), ...stack.configs.keys()], [])
  t.throws(() => read([text], {}, { profiles: ['p'] }), /environment variable "K" is not set/)
})

t.test('long names are shortened and stay distinct', async t => {
  const key = 'subscription-consumer-for-generic-metrics-and-counters'
  const { stack, spec, warnings } = read(
    [
      a(
        `depends_on: [${key}], secrets: [${key}]`,
        `  ${key}: {image: x}\n  ${key}2: {image: x}\nname: some-self-hosted-app\nsecrets: {${key}: {file: s}}`,
      ),
    ],
    { s: 'x' },
  )
  const [long, other] = [key, `${key}2`].map(each => stack.services.get(each))
  const name = long?.annotations?.name
  t.match(name, /^some-self-hosted-app_subscription-consumer-fo-[\da-f]{8}$/)
  t.not(other?.annotations?.name, name)
  t.same(long?.task?.networks?.[0]?.aliases, [key])
  t.equal(spec.rollout?.dependsOn[0]?.service, name)
  t.equal(spec.task?.container?.secrets[0]?.file?.name, key)
  t.match(warnings, [`name shortened to ${name} because`])
})

t.test('files are read once, however often they are included or extended', async t => {
  const files = Object.fromEntries(
    Array.from({ length: 40 }, (_, i) => [
      `i${i}.yml`,
      i === 39 ? a('user: u') : `include: [i${i + 1}.yml, i${Math.min(i + 2, 39)}.yml]`,
    ]),
  )
  const { container, reads } = read(['include: [i0.yml, i0.yml]'], files)
  t.equal(container?.user, 'u')
  t.equal(reads.length, 40)

  const chain = `services:\n  s0: {user: u}\n${lines(300, i => `  s${i + 1}: {extends: s${i}}`)}`
  const extended = read([a('extends: {file: chain.yml, service: s300}')], { 'chain.yml': chain })
  t.same([extended.container?.user, extended.reads.length], ['u', 1])
})

t.test('exponential and repeated expansion is rejected with the limit', async t => {
  const rejects = (text: string, files: Files, limit: RegExp) =>
    t.throws(() => read([text], files), { code: 'InvalidArgument', message: limit })
  const TEXT = /limit exceeded: text after expanding .*: at most 32 MiB/
  rejects(a('env_file: e'), { e: `A=x\n${lines(40, () => 'A=$A$A')}` }, TEXT)
  rejects(`x-a: &a ${'x'.repeat(20_000)}\nx-b: [${'*a,'.repeat(2000)}]`, {}, TEXT)
  const big = `x-a: &a [${'1,'.repeat(100)}]\nx-b: &b [${'*a,'.repeat(100)}]\n`
  rejects(
    big +
      a(
        'x-big: *b',
        lines(40, i => `  s${i}: {extends: a}`),
      ),
    {},
    /limit exceeded: values after expanding .*: at most 300,000/,
  )
  rejects(
    a(`ports: [${lines(51, i => `"${i * 1000 + 1}-${i * 1000 + 1000}",`)}]`),
    {},
    /limit exceeded: ports of all services .*: at most 50,000/,
  )
  const chain = `services:\n  s0: {user: u}\n${lines(501, i => `  s${i + 1}: {extends: s${i}}`)}`
  rejects(a('extends: {file: c, service: s501}'), { c: chain }, /extends chain: at most 500$/)
  rejects(`services:\n${lines(1001, i => `  s${i}:`)}`, {}, /active services: at most 1,000/)
  rejects(`x-a: [${'{},'.repeat(42_000)}]`, {}, /YAML tokens .*: at most 450,000/)
  const nested = Array.from(
    { length: 101 },
    (_, i) => [`i${i}.yml`, `include: [i${i + 1}.yml]`] as const,
  )
  rejects('include: [i0.yml]', Object.fromEntries(nested), /levels of nested include: at most 100/)
})

t.test('mount options that contradict each other or do not apply', async t => {
  const volumes =
    '["/a:/a:ro,rw", "/b:/b:rw,ro", /c:/c:nocopy, {type: volume, source: "", target: /d}]'
  const { container } = read([a(`volumes: ${volumes}`)])
  t.same(
    container?.mounts.map(({ source, readOnly, volumeNoCopy }) => [source, readOnly, volumeNoCopy]),
    [
      ['/a', false, false],
      ['/b', true, false],
      ['/c', false, false],
      ['', false, false],
    ],
  )
})
