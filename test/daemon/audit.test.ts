// Goal: every audit entry is written to the file and, if configured, to syslog. Entries have a
// bounded size and contain no secret values. Retry loops are summarized, and listing entries reads
// only the end of the file.
// Method: use real files, a simulated clock, and a UDP socket as the syslog server.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import t from 'tap'
import { lineOf } from '../../cli/commands/audit.ts'
import { describeChanges } from '../../daemon/api/audit/changes.ts'
import { entryJson, entryOf } from '../../daemon/api/audit/entry.ts'
import { AuditFile, auditDir, currentFile, rotatedFile } from '../../daemon/api/audit/file.ts'
import { listAudit } from '../../daemon/api/audit/list.ts'
import { RepeatedFailures } from '../../daemon/api/audit/repeats.ts'
import { secretsOf } from '../../daemon/api/audit/secrets.ts'
import { Syslog } from '../../daemon/api/audit/syslog.ts'
import { CallTrace, MAX_CHANGES_BYTES } from '../../daemon/api/rpc/trace.ts'
import { type InitOf, make } from '../../proto/codec.ts'
import { type AuditEntry, MountType, v1, type ListAuditRequest } from '../../proto/index.ts'
import { SimClock, systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { silentLog } from '../../runtime/log.ts'

const deps = { clock: systemClock, log: silentLog }
const call = {
  who: 'ann',
  from: '10.0.0.9',
  via: 'docker',
  action: 'Control.removeService',
  object: 'web\n<0>forged',
} as const

t.test('writes successful and denied calls to the file and to syslog', async t => {
  const server = createSocket('udp4')
  server.bind(0, '127.0.0.1')
  await once(server, 'listening')
  const syslog = new Syslog(`udp://127.0.0.1:${server.address().port}`, deps)
  t.teardown(() => {
    syslog.close()
    server.close()
  })
  const dir = t.testdir()
  const audit = new AuditFile(dir, { ...deps, hostname: 'm1', also: syslog })
  t.teardown(() => audit.close())
  const messages: string[] = []
  const arrived = new Promise<void>(resolve =>
    server.on('message', message => {
      if (messages.push(String(message)) === 2) resolve()
    }),
  )
  await audit.around(call, async () => 'done')
  const refused = new StatusError('PermissionDenied', 'not yours')
  await t.rejects(
    audit.around(call, () => Promise.reject(refused)),
    refused,
  )
  await arrived
  const lines = (await readFile(currentFile(dir), 'utf8')).trimEnd().split('\n')
  t.same(
    lines.map(line => (JSON.parse(line) as { outcome: string }).outcome),
    ['ok', 'PermissionDenied'],
  )
  const [done = '', denied = ''] = messages
  t.match(done, /^<85>1 \S+ \S+ skein \d+ audit \[/)
  t.match(denied, /^<84>1 /)
  t.ok(done.endsWith(lines[0] ?? '-'))
  t.ok(denied.endsWith(lines[1] ?? '-'))
})

t.test('rejects an invalid syslog address at startup', async t => {
  t.throws(() => new Syslog('syslog.example', deps), { code: 'InvalidArgument' })
})

const anEntry = (fields: InitOf<typeof v1.AuditEntry>): AuditEntry =>
  make(v1.AuditEntry, { ...call, object: 'web', outcome: 'PermissionDenied', ...fields })

function aService(container: InitOf<typeof v1.ContainerSpec>, name = 'web') {
  return make(v1.Service, { id: name, spec: { annotations: { name }, task: { container } } })
}

t.test('lists changed fields, and shows secret values only as changed', async t => {
  const before = aService({ image: 'a:1', env: ['KEY=old-value', 'GONE=gone-value', 'SAME=1'] })
  const after = aService({
    image: 'a:2',
    env: ['NEW=new-value', 'SAME=1', 'KEY=next-value'],
    mounts: [{ type: MountType.VOLUME, source: 'data', target: '/data' }],
    pull: { registryAuth: 'auth-value' },
  })
  const { described } = describeChanges([{ kind: 'service', before, after }])
  t.notMatch(JSON.stringify(described), /-value/)
  t.same(described[0]?.fields.slice(0, 4), [
    'task.container.image: "a:1" → "a:2"',
    'task.container.env: - "GONE=(hidden)"',
    'task.container.env: + "NEW=(hidden)"',
    'task.container.env: "KEY=(hidden)" changed',
  ])
  t.match(described[0]?.fields.join('\n'), /mounts: \+ {.*"source":"data"[^]*registryAuth: set/)
})

t.test('a large deploy lists its objects within the size limit', async t => {
  const env = Array.from({ length: 100 }, (_, at) => `VARIABLE_${at}=x`)
  const changes = Array.from({ length: 40 }, (_, at) => ({
    kind: 'service' as const,
    before: undefined,
    after: aService({ image: 'a:1', env }, `web${at}`),
  }))
  const { described, omitted } = describeChanges(changes)
  const trace = new CallTrace()
  trace.add(described)
  t.same([trace.changes.length, trace.omittedChanges, omitted], [30, 0, 10])
  t.ok(Buffer.byteLength(JSON.stringify(trace.changes)) <= MAX_CHANGES_BYTES + 100)
  t.match(trace.changes[0]?.fields.join('\n'), /^task.container.image: "a:1"[^]*and \d+ more$/)
})

const engineConfig = Buffer.from(
  JSON.stringify({
    Image: 'a:1',
    Env: ['A=env-value'],
    Tty: false,
    HostConfig: {
      Privileged: true,
      Binds: ['/:/host'],
      LogConfig: { Type: 'splunk', Config: { 'splunk-token': 'log-value' } },
    },
  }),
)

t.test('docker run lists its settings without their secret values', async t => {
  const after = make(v1.StandaloneContainer, { spec: { engineConfig, asked: engineConfig } })
  const { described } = describeChanges([{ kind: 'container', before: undefined, after }])
  t.same(described[0]?.fields, [
    'engineConfig.Image: "a:1"',
    'engineConfig.Env: + "A=(hidden)"',
    'engineConfig.HostConfig.Privileged: true',
    'engineConfig.HostConfig.Binds: ["/:/host"]',
    'engineConfig.HostConfig.LogConfig.Type: "splunk"',
    'engineConfig.HostConfig.LogConfig.Config.splunk-token: "(hidden)"',
  ])
})

t.test('identifies the secret values in a request by field type', async t => {
  const { spec } = aService({ image: 'a:1', env: ['A=env'], postStart: [{ env: ['B=hook'] }] })
  const secrets = [{ name: 'key', spec: { data: Buffer.from('data') } }]
  const deploy = make(v1.DeployStackRequest, { name: 'shop', services: [spec ?? {}], secrets })
  t.same(secretsOf(v1.DeployStackRequest, deploy), ['env', 'hook', 'data'])
  const run = make(v1.CreateContainerRequest, { spec: { engineConfig } })
  t.same(secretsOf(v1.CreateContainerRequest, run), ['env-value', 'log-value'])
})

t.test("redacts the request's secret values from an error message", async t => {
  const trace = new CallTrace()
  trace.secrets.push(() => ['pass"word', 'a-long-secret-that-is-cut-off', 'on', 'x{{abc}}y'])
  const message = String.raw`options "pass\"word", "a-long-secret-th…" and on: wrong "abc"`
  const result = { atMs: 0, manager: 'm1', name: '', outcome: 'InvalidArgument', message }
  t.equal(
    entryOf(call, result, trace).message,
    'options "(hidden)", "(hidden)…" and (hidden): wrong "(hidden)"',
  )
})

t.test('user input is kept on one line and cannot control a terminal', async t => {
  const text = 'a\n\u001b[2J\u009b\u202e'
  const changes = [{ name: text, fields: [text] }]
  const entry = anEntry({ who: text, name: text, message: text, command: [text], changes })
  t.match(lineOf(entry), /^[ -~]+\n$/)
  t.match(entryJson(entry), /^[ -~]+$/)
  t.same(JSON.parse(entryJson(entry)), entry)
})

t.test('a retry loop is summarized, and every call is counted', async t => {
  const cases: readonly [string, (at: number) => AuditEntry, number][] = [
    ['one call', at => anEntry({ from: `10.0.0.9:${at}` }), 10],
    ['different objects', at => anEntry({ object: `web${at}` }), 110],
    ['different logins', at => anEntry({ who: `u${at}`, action: 'log in' }), 110],
  ]
  for (const [title, entryAt, most] of cases) {
    const clock = new SimClock(0)
    const written: AuditEntry[] = []
    const repeats = new RepeatedFailures(clock, summary => written.push(summary))
    for (let at = 0; at < 590; at++) {
      if (repeats.admit(entryAt(at))) written.push(entryAt(at))
      if (at % 10 === 9) clock.advance(60_000)
    }
    t.ok(repeats.admit(anEntry({ who: 'bob' })), `${title}: another user is still recorded`)
    t.ok(
      repeats.admit({ ...entryAt(0), outcome: 'ok' }),
      `${title}: a successful call is still recorded`,
    )
    clock.advance(60_000)
    t.ok(written.length <= most, `${title}: ${written.length} entries in an hour`)
    t.equal(
      written.reduce((sum, entry) => sum + (entry.repeats || 1), 0),
      590,
    )
  }
})

t.test('listing reads both files from the end, and parses only what it needs', async t => {
  const dataDir = t.testdir({ audit: {} })
  const lines = Array.from({ length: 1_000 }, (_, at) => {
    const who = at === 5 ? 'bob' : 'ann'
    // These entries use release 0.2's format and contain multibyte characters.
    const entry = {
      atMs: at + 1,
      who,
      outcome: at === 7 ? 'NotFound' : 'ok',
      object: 'é'.repeat(150),
    }
    return `${JSON.stringify(entry)}\n`
  })
  await writeFile(rotatedFile(auditDir(dataDir)), lines.slice(0, 400).join(''))
  await writeFile(currentFile(auditDir(dataDir)), `${lines.slice(400).join('')}{"atMs":10`)
  const parses = t.capture(JSON, 'parse', JSON.parse)
  const list = async (query: Partial<ListAuditRequest>) => {
    const all = { sinceMs: 0, limit: 0, all: false, who: '', refused: false, ...query }
    const { entries } = await listAudit(dataDir, all, {} as never)
    return { entries, times: entries.map(({ atMs }) => atMs), parsed: parses().length }
  }
  const { entries } = await list({})
  t.equal(entries.length, 1_000)
  t.ok(entries.every(({ atMs, object }, at) => atMs === at + 1 && object === 'é'.repeat(150)))
  t.same(entries[0]?.changes, [])
  for (const [query, times] of [
    [{ limit: 2 }, [999, 1_000]],
    [{ sinceMs: 998 }, [999, 1_000]],
    [{ who: 'bob' }, [6]],
    [{ refused: true }, [8]],
  ] as const) {
    const found = await list(query)
    t.same(found.times, times)
    t.ok(found.parsed <= 3, `${JSON.stringify(query)} parsed ${found.parsed} lines`)
  }
})
