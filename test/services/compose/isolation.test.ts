// Goal: host-related settings in a compose file reach the spec with the same meaning as in docker
// compose, and a broken file produces exactly one error.
// Method: validate one key per case, then parse files with randomly modified lines.
import * as fc from 'fast-check'
import t from 'tap'
import { StatusError } from '../../../runtime/errors.ts'
import { parseCompose } from '../../../services/compose/parse.ts'
import type { ComposeOptions } from '../../../services/compose/stack.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import { validateService } from '../../../services/spec/validate.ts'

function service(lines: readonly string[], options: Partial<ComposeOptions> = {}) {
  const text = [
    'services:',
    '  web:',
    '    image: nginx:1',
    ...lines.map(line => `    ${line}`),
    '',
  ]
  const stack = parseCompose(text.join('\n'), {
    fileName: '/srv/c.yml',
    env: {},
    projectName: 'app',
    ...options,
  })
  const spec = withDefaults(stack.services.get('web') ?? {})
  validateService(spec)
  return spec.task
}

const gpu = { driver: '', count: -1, deviceIds: [], capabilities: ['gpu'], options: {} }
const reserve = (device: string): readonly string[] => [
  `deploy: { resources: { reservations: { devices: [${device}] } } }`,
]

t.test('GPUs and devices', async t => {
  const cases: readonly (readonly [readonly string[], object])[] = [
    [['gpus: all'], { deviceRequests: [gpu] }],
    [
      ['gpus: [{ driver: nvidia, count: 2 }]'],
      { deviceRequests: [{ ...gpu, driver: 'nvidia', count: 2 }] },
    ],
    [
      ['gpus: [{ device_ids: [GPU-1] }]'],
      { deviceRequests: [{ ...gpu, count: 0, deviceIds: ['GPU-1'] }] },
    ],
    [reserve('{ capabilities: [gpu], count: 1 }'), { deviceRequests: [{ ...gpu, count: 1 }] }],
    [
      ['gpus: all', ...reserve('{ driver: x, capabilities: [tpu] }')],
      { deviceRequests: [gpu, { driver: 'x', count: -1, capabilities: ['tpu'] }] },
    ],
    [
      ['devices: [/dev/fuse, "/dev/a:/dev/b:r", vendor.com/nic=eth]'],
      {
        devices: [
          { pathOnHost: '/dev/fuse', pathInContainer: '/dev/fuse', permissions: 'rwm' },
          { pathOnHost: '/dev/a', pathInContainer: '/dev/b', permissions: 'r' },
        ],
        deviceRequests: [{ driver: 'cdi', count: 0, deviceIds: ['vendor.com/nic=eth'] }],
      },
    ],
    [
      ['devices: [{ source: /dev/a, target: /dev/b, permissions: rw }]'],
      { devices: [{ pathOnHost: '/dev/a', pathInContainer: '/dev/b', permissions: 'rw' }] },
    ],
  ]
  for (const [lines, wanted] of cases) t.match(service(lines)?.container, wanted, lines.join(' '))
  t.throws(() => service(['gpus: some']), { message: /c\.yml:4:11: .*gpus: must be "all"/ })
  t.throws(() => service(['gpus: [{ count: 0 }]']), {
    message: /count: must be an integer of at least 1/,
  })
})

t.test('parses namespace, privilege and memory settings', async t => {
  const readFile = (path: string) => new TextEncoder().encode(path === '/srv/p.json' ? '{ }' : 'no')
  const lines = ['security_opt: ["seccomp:p.json", no-new-privileges, "apparmor=x"]']
  t.match(service(lines, { readFile })?.container?.securityOptions, [
    'seccomp={}',
    'no-new-privileges',
    'apparmor=x',
  ])
  t.throws(() => service(['security_opt: ["seccomp=bad"]'], { readFile }), {
    message: /c\.yml:4:20: services\.web\.security_opt\[0\]: .*JSON/,
  })
  t.match(
    service(['pid: host', 'ipc: shareable', 'userns_mode: host', 'network_mode: none'])?.container,
    {
      pidMode: 'host',
      ipcMode: 'shareable',
      usernsMode: 'host',
      networkMode: 'none',
    },
  )
  const limit = 'deploy: { resources: { limits: { memory: 64m } } }'
  const resources = (...more: string[]) => service([limit, ...more])?.resources
  t.match(resources('memswap_limit: 96m'), { swapBytes: 2 ** 25 })
  t.match(resources('memswap_limit: 64m', 'mem_swappiness: 0'), { swapBytes: 0, swappiness: 0 })
  t.match(resources('memswap_limit: "-1"'), { swapBytes: -1 })
  t.equal(resources()?.swapBytes, undefined)
  t.match(service(['mem_swappiness: 60'])?.resources, { swappiness: 60 })
  t.throws(() => resources('memswap_limit: 32m'), { message: /includes both memory and swap/ })
  t.throws(() => service(['memswap_limit: 1g']), { message: /requires deploy\.resources\.limits/ })
  const image = 'volumes: [{ type: image, source: web:1, target: /w, image: { subpath: srv } }]'
  t.match(service([image])?.container?.mounts, [{ type: 5, source: 'web:1', imageSubpath: 'srv' }])
  const mount = (way: string) =>
    service([
      `volumes: [{ type: bind, source: /a, target: /b, read_only: true, bind: { propagation: rprivate, recursive: ${way} } }]`,
    ])?.container?.mounts[0]
  t.match(mount('disabled'), { bindNonRecursive: true, bindReadOnlyForceRecursive: false })
  t.match(mount('writable'), { bindReadOnlyNonRecursive: true, bindNonRecursive: false })
  t.match(mount('readonly'), { bindReadOnlyForceRecursive: true })
})

const GOOD = [
  'services:',
  '  web:',
  '    image: nginx:1',
  '    environment: { A: "1", B: "${C:-x}" }',
  '    ports: ["8080:80", { target: 443, published: 8443 }]',
  '    volumes: ["data:/data", { type: tmpfs, target: /t }]',
  '    networks: [front]',
  '    secrets: [pw]',
  '    gpus: [{ count: 1 }]',
  '    ulimits: { core: 1 }',
  '    healthcheck: { test: [CMD, "true"], interval: 5s }',
  '    deploy:',
  '      replicas: 2',
  '      resources: { limits: { memory: 64m, cpus: "0.5" }, reservations: { memory: 8m } }',
  '      update_config: { order: start-first }',
  'networks: { front: {} }',
  'volumes: { data: {} }',
  'secrets: { pw: { external: true } }',
]

const change = fc.record({
  line: fc.nat(GOOD.length - 1),
  how: fc.constantFrom('drop', 'twice', 'cut', 'put', 'indent'),
  at: fc.nat(60),
  text: fc.oneof(
    fc.constantFrom(
      '{',
      ']',
      ':',
      '- ',
      '"',
      '&a',
      '*a',
      '${',
      '\t',
      '-1',
      'null',
      '[]',
      '{{',
      '!!binary x',
    ),
    fc.string({ maxLength: 6 }),
  ),
})

t.test(
  'a randomly corrupted file yields either a stack or one error with its position',
  async t => {
    let refused = 0
    await fc.assert(
      fc.property(fc.array(change, { minLength: 1, maxLength: 3 }), changes => {
        const lines: string[] = [...GOOD]
        for (const { line, how, at, text } of changes) {
          const old = lines[line] ?? ''
          if (how === 'drop') lines[line] = ''
          else if (how === 'twice') lines[line] = `${old}\n${old}`
          else if (how === 'cut') lines[line] = old.slice(0, at)
          else if (how === 'indent') lines[line] = `  ${old}`
          else lines[line] = `${old.slice(0, at)}${text}${old.slice(at)}`
        }
        try {
          const stack = parseCompose(lines.join('\n'), {
            fileName: '/srv/c.yml',
            env: {},
            projectName: 'app',
          })
          for (const spec of stack.services.values()) validateService(withDefaults(spec))
        } catch (error) {
          refused++
          if (!(error instanceof StatusError)) throw error
          return (
            error.code === 'InvalidArgument' &&
            /^(?:\/srv\/c\.yml|service|networks?)/.test(error.message)
          )
        }
        return true
      }),
      { numRuns: 700 },
    )
    t.ok(refused > 100, `${refused} of 700 were rejected`)
  },
)

t.test('parses post_start and pre_stop commands', async t => {
  const lines = [
    'post_start: [{ command: "sh -c \'a b\'", user: root, privileged: true, environment: [A=1] }]',
    'pre_stop: [{ command: [flush], working_dir: /data }]',
  ]
  t.match(service(lines)?.container, {
    postStart: [{ command: ['sh', '-c', 'a b'], user: 'root', privileged: true, env: ['A=1'] }],
    preStop: [{ command: ['flush'], dir: '/data' }],
  })
  t.throws(() => service(['pre_stop: [{ user: root }]']), { message: /must have a command/ })
})
