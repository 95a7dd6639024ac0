// Goal: Compose settings that would otherwise be silently dropped are rejected, with an error that
// gives their position and a remedy.
// Method: make one mistake per case and check the exact error message.
import t from 'tap'
import { parseCompose } from '../../../services/compose/parse.ts'
import type { Stack } from '../../../services/compose/stack.ts'

const parse = (text: string): Stack =>
  parseCompose(text, { fileName: 'c.yml', env: {}, projectName: 'app', directory: '/srv' })

t.test('rejects invalid files with the file name, line, column and remedy', async t => {
  const service = (line: string): string => `services:\n  a:\n    image: x\n    ${line}\n`
  const table: readonly (readonly [string, string])[] = [
    [
      service('enviroment: {}'),
      'c.yml:4:5: services.a.enviroment: unknown key "enviroment"; did you mean "environment"?',
    ],
    [
      service('stopSignal: x'),
      'c.yml:4:5: services.a.stopSignal: unknown key "stopSignal"; did you mean "stop_signal"?',
    ],
    [service('qqqqqq: x'), 'c.yml:4:5: services.a.qqqqqq: unknown key "qqqqqq"'],
    [service('volumes_from: [b]'), 'c.yml:4:20: services.a.volumes_from[0]: service "b" not found'],
    [
      service('deploy: { replica: 2 }'),
      'c.yml:4:15: services.a.deploy.replica: unknown key "replica"; did you mean "replicas"?',
    ],
    [
      service('deploy: { replicas: two }'),
      'c.yml:4:25: services.a.deploy.replicas: must be a number, got "two"',
    ],
    [
      service('deploy: { replicas: -1 }'),
      'c.yml:4:25: services.a.deploy.replicas: must be an integer between 0 and 4294967295, got -1',
    ],
    [
      service('deploy: { mode: all }'),
      'services.a.deploy.mode: must be one of replicated, global, replicated-job, global-job; got "all"',
    ],
    [
      service('ports: ["8080:http"]'),
      'c.yml:4:13: services.a.ports[0]: invalid port "8080:http"; expected [PUBLISHED:]TARGET[/PROTOCOL]',
    ],
    [
      service('ports: ["1-2:80-82"]'),
      'services.a.ports[0]: invalid port "1-2:80-82": the ranges differ in length',
    ],
    [service('ports: 80'), 'c.yml:4:12: services.a.ports: must be a list, got 80'],
    [
      service('volumes: [data:/d]'),
      'c.yml:4:15: services.a.volumes[0]: volume "data" is not declared in the top-level "volumes" section',
    ],
    [
      service('networks: [n]'),
      'c.yml:4:16: services.a.networks[0]: network "n" is not declared in the top-level "networks" section',
    ],
    [
      service('secrets: [s]'),
      'services.a.secrets[0]: secret "s" is not declared in the top-level "secrets" section',
    ],
    [
      service('stop_grace_period: 10'),
      'services.a.stop_grace_period: invalid duration "10": expected a value such as 10s, 1m30s or 500ms',
    ],
    [service('init: perhaps'), 'services.a.init: must be true or false, got "perhaps"'],
    [
      service('restart: sometimes'),
      'services.a.restart: must be no, always, unless-stopped or on-failure[:N], got "sometimes"',
    ],
    [
      service('network_mode: container:b'),
      'services.a.network_mode: no service in this file has container_name: b',
    ],
    [service('command: echo "x'), 'services.a.command: unclosed " in the command'],
    [
      service('links: ["db:a"]'),
      'services.a.links[0]: alias "a" conflicts with a service of the same name; refer to "db" by its service name',
    ],
    [
      service('image: "${X:?set X}"').replace('    image: x\n', ''),
      'c.yml:3:12: required variable X is missing a value: set X',
    ],
    [
      service('x-skein: { address: {} }'),
      'services.a.x-skein.address: unknown key "address"; did you mean "addresses"?',
    ],
    [
      service('x-skein: { addresses: { n: [] } }'),
      'services.a.x-skein.addresses.n: the service is not attached to network "n"',
    ],
    [
      service('x-skein: { volumes: { v: { per_slot: true } } }'),
      'services.a.x-skein.volumes.v: the service does not mount volume "v"',
    ],
    [
      'services:\n  a: { command: x }\n',
      'c.yml:2:6: services.a: invalid image reference for service a: no image specified',
    ],
    [
      'web:\n  image: x\n',
      'c.yml:2:3: web: "web" looks like a service in the version 1 file format; move it under "services"',
    ],
    ['service: {}\n', 'c.yml:1:1: service: unknown key "service"; did you mean "services"?'],
    ['services: {}\n', 'the file declares no services'],
    ['', 'c.yml:1:1: the file is empty'],
    ['services:\n  a: [\n', 'c.yml:3:1: '],
    [
      'services: { a: { image: x, deploy: { replicas: 2 }, networks: { n: { ipv4_address: 10.0.0.2 } } } }\nnetworks: { n: }\n',
      'a single address cannot be shared by 2 replicas; use x-skein.addresses to set one address per slot',
    ],
    [
      'services: { a: { image: x } }\nsecrets: { s: { content: hi } }\n',
      'secrets.s.content: secrets cannot be defined inline',
    ],
    [
      'services: { a: { image: x } }\nconfigs: { s: }\n',
      'configs.s: exactly one of "file", "content", "environment" or "external" is required',
    ],
  ]
  for (const [text, message] of table)
    t.throws(() => parse(text), { code: 'InvalidArgument', message }, message)
})

t.test('limits the expansion of YAML aliases', async t => {
  let text = 'services: { a: { image: x } }\nx-0: &x0 [1,1,1,1,1,1,1,1,1,1]\n'
  for (let i = 1; i < 9; i++)
    text += `x-${i}: &x${i} [${Array(10)
      .fill(`*x${i - 1}`)
      .join(',')}]\n`
  t.throws(() => parse(text), { message: 'limit exceeded: values after expanding aliases' })
})

t.test('rejects an unsupported provider with a single error', async t => {
  const reasonsOf = (lines: string): readonly string[] => {
    const error = t.throws(() => parse(`services: { w: { ${lines} } }`)) as unknown
    return (error as Error).message.split('\n')
  }
  const reasons = reasonsOf('provider: { type: p }')
  t.match(reasons, [
    /provider: not supported because providers are docker compose plugins that run on a single host/,
  ])
  t.equal(reasons.length, 1)
})
