// Goal: strings from the cluster cannot control the user's terminal.
// Method: add escape sequences and bidirectional overrides to every string in nodes, services,
// tasks, networks and explanations, then search the command output for them.
import t from 'tap'
import { readFileSync, readdirSync } from 'node:fs'
import { TaskState, v1 } from '../../proto/index.ts'
import { make } from '../../proto/codec.ts'
import { sanitizingSink } from '../../cli/output/sink.ts'
import { sanitize, sanitizeMetrics, sanitizeLine } from '../../runtime/text.ts'
import { aNode } from './builders.ts'
import { started } from './started.ts'

const EVIL = '\u001b[2J\u001b]0;title\u0007\u009b31m\u202edeggub\u2066 \u007f\rover'
// oxlint-disable-next-line no-control-regex
const HARMFUL = /[\0-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/

/** Returns a copy of the value with EVIL appended to every string. */
function poisoned<T>(value: T): T {
  if (typeof value === 'string') return `${value}${EVIL}` as T
  if (Array.isArray(value)) return value.map(poisoned) as T
  if (value === null || typeof value !== 'object' || value instanceof Uint8Array) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [
      key,
      key === 'id' || key.endsWith('Id') ? each : poisoned(each),
    ]),
  ) as T
}

t.test(
  'commands print untrusted text without control characters or bidirectional overrides',
  async t => {
    const { daemon, skein } = await started(t)
    daemon.nodes.splice(0, 2, poisoned(aNode('n1')))
    const service = make(v1.Service, {
      id: 's1',
      spec: {
        annotations: { name: 'web', labels: { a: 'b' } },
        task: { container: { image: 'i', env: ['A=b'] } },
      },
      meta: { version: 1, specVersion: 1 },
    })
    daemon.services.set('s1', poisoned(service))
    const task = make(v1.Task, {
      id: 'task1x1',
      serviceId: 's1',
      nodeId: 'n1',
      slot: 1,
      serviceName: 'web',
      spec: service.spec?.task ?? null,
      status: { state: TaskState.FAILED, message: 'm', error: 'exit 1: said' },
    })
    daemon.tasks.set(task.id, poisoned(task))
    daemon.networks.push(
      poisoned(make(v1.Network, { id: 'net1', spec: { annotations: { name: 'back' } } })),
    )
    daemon.configs.push(
      poisoned(make(v1.Config, { id: 'c1', spec: { annotations: { name: 'conf' } } })),
    )
    daemon.explained = poisoned({
      summary: 's',
      rootCause: 'r',
      nodes: [{ hostname: 'h', failures: [{ reason: 'because' }] }],
      suggestions: [{ command: 'skein x', wouldPlace: 1 }],
    })
    for (const line of [
      'node ls',
      'node ps n1',
      'service ls',
      'service ls --format json',
      'service ls --format {{.Name}}',
      'service ls --quiet',
      'service ps s1 --no-trunc',
      'service inspect s1',
      'service inspect s1 --pretty',
      'service logs s1',
      'network ls',
      'config ls',
      'ps',
      'why s1',
      'why task1x1',
      `why nothing${EVIL}`,
      `node inspect nothing${EVIL}`,
      '__complete -- node rm ',
    ]) {
      const { stdout, stderr } = await skein(...line.split(/ (?!\u007f)/))
      t.ok(stdout + stderr, `${line} prints something`)
      t.notMatch(stdout + stderr, HARMFUL, sanitizeLine(line))
    }
    const { stdout } = await skein('service', 'inspect', 's1')
    t.match(stdout, /\\u202e/, 'JSON output escapes harmful characters')
    t.match(
      JSON.parse(stdout),
      [{ Spec: { Name: `web${EVIL}` } }],
      'the escaped JSON parses to the original value',
    )
  },
)

t.test(
  'container logs keep their colors on a terminal and are written unchanged to a file',
  async t => {
    let written = ''
    const stream = { write: (text: string) => void (written = text), columns: 80 }
    const line = '\u001b[31mred\u001b[2J\u202e\n'
    sanitizingSink({ ...stream, isTty: true }).copy(line)
    t.equal(written, '\u001b[31mred\\x1b[2J\\u202e\u001b[0m\n')
    sanitizingSink({ ...stream, isTty: false }).copy(line)
    t.equal(written, line)
    t.equal(
      sanitizeMetrics('up{n="\u202e"} 1\n'),
      'up{n="\\\\u202e"} 1\n',
      'escaped metrics remain parseable',
    )
    t.equal(
      sanitize('שלום\u200f עולם\r\n\tx'),
      'שלום\u200f עולם\r\n\tx',
      'ordinary text is unchanged',
    )
  },
)

t.test('commands cannot bypass the sanitized output streams', async t => {
  const files = readdirSync('cli', { recursive: true, encoding: 'utf8' }).filter(name =>
    name.endsWith('.ts'),
  )
  const using = (pattern: RegExp): string[] =>
    files.filter(name => pattern.test(readFileSync(`cli/${name}`, 'utf8'))).toSorted()
  t.same(using(/process\.std(?:out|err)|console\./), ['launch.ts', 'main.ts'])
  t.same(using(/\.draw\(/), ['output/progress.ts'])
  t.same(using(/\.copy\(/), [
    'commands/logs.ts',
    'commands/stack/config.ts',
    'stack/program-output.ts',
  ])
})
