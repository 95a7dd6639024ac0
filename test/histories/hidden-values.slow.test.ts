// Goal: a value that a Compose file substitutes into a command, health check, hook, label or driver
// option appears in no plan, history, event or error, and in nothing that a viewer reads.
// Method: deploy files with markers in random fields to simulated nodes with the real CLI, and
// search all output for the markers.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import t, { type Test } from 'tap'
import { DOCUMENT_JOBS } from '../../daemon/api/console/documents/jobs.ts'
import { exportStack } from '../../daemon/api/console/export.ts'
import { make } from '../../proto/codec.ts'
import { CredentialKind, TaskState, v1 } from '../../proto/index.ts'
import { shownStep } from '../../services/format/masking.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster, SimulatedCluster } from './cluster.ts'

const V = '${PASSWORD}'
const MARKER = /hunter/
const NFS = { type: 'nfs', o: `addr=10.0.0.1,pass=${V}`, device: `:/${V}` }

/** Each entry is merged into the file. */
const FIELDS: Readonly<Record<string, object>> = {
  command: service({ command: `server --requirepass ${V}` }),
  entrypoint: service({ entrypoint: [V, V] }),
  healthcheck: service({ healthcheck: { test: `check -a ${V}` } }),
  pre_start: service({ pre_start: [{ image: 'tools:1', command: [V] }, { command: `a ${V}` }] }),
  post_start: service({ post_start: [{ command: [V] }] }),
  pre_stop: service({ pre_stop: [{ command: `flush ${V}`, environment: { A: V } }] }),
  before: service({ 'x-skein': { before: `migrate ${V}` } }),
  after: service({ 'x-skein': { after: `notify ${V}` } }),
  header: service({
    'x-skein': { routes: [{ host: 'app.test', port: 80, headers: { request: { Token: V } } }] },
  }),
  labels: service({ labels: [`token=${V}`], deploy: { labels: { token: V } } }),
  logging: service({ logging: { driver: 'json-file', options: { tag: V } } }),
  attachment: service({ networks: { default: { driver_opts: { token: V } } } }),
  network: { networks: { default: { labels: { token: V } } } },
  config: {
    ...service({ configs: ['settings'] }),
    configs: { settings: { content: 'a', labels: { token: V } } },
  },
  share: { ...service({ volumes: ['share:/share'] }), volumes: { share: { driver_opts: NFS } } },
  backup: {
    ...service({ volumes: ['data:/data'] }),
    volumes: {
      data: {
        labels: { token: V },
        'x-skein': { backup: { to: 'cluster', every: '1h', before: `dump ${V}` } },
      },
    },
  },
}
const ALL = Object.keys(FIELDS)

function service(fields: object): object {
  return { services: { web: fields } }
}

function merged(a: unknown, b: unknown): unknown {
  if (Array.isArray(a) && Array.isArray(b)) return [...a, ...b]
  if (typeof a !== 'object' || typeof b !== 'object') return b ?? a
  const keys = new Set(Object.keys({ ...a, ...b }))
  const of = (object: object | null, key: string): unknown => object && Reflect.get(object, key)
  return Object.fromEntries([...keys].map(key => [key, merged(of(a, key), of(b, key))]))
}

function files(names: readonly string[], password: string): Record<string, string> {
  const parts = names.map((name): unknown => FIELDS[name])
  const file = parts.reduce(merged, service({ image: 'site:${TAG}' }))
  return {
    'compose.yml': JSON.stringify(file),
    '.env': `PASSWORD=${password}\nTAG=${password.length}`,
  }
}

async function logIn(cluster: SimulatedCluster, role: string): Promise<void> {
  const spec = { annotations: { name: role }, roles: [role], kind: CredentialKind.TOKEN }
  await cluster.store.update(tx => {
    tx.create('credential', make(v1.Credential, { id: role, spec }))
  })
  cluster.credentialId = role
}

/** Output that hides values from every user. */
const REPORTS = [
  ...['service history app_web', 'stack history app'].flatMap(line => [
    `${line} --no-trunc`,
    `${line} --format json`,
  ]),
  ...['service diff app_web', 'stack diff app', 'rollback --dry-run app'].flatMap(line => [
    line,
    `${line} --format json`,
  ]),
  'status',
  'why app_web',
  'service ps --no-trunc app_web',
]
const READS = [
  'service inspect app_web',
  'service inspect --pretty app_web',
  'network inspect app_default',
  'network ls --format json',
  'volume ls --format json',
  'volume inspect app_data',
  'config ls --format json',
]
const LISTS = ['Services', 'Tasks', 'Networks', 'Volumes', 'Configs', 'Stacks', 'Events'] as const

/** Returns the output that contains a marker. */
async function leaks(cluster: SimulatedCluster, plans: readonly string[]): Promise<string[]> {
  const outputs = [...plans, JSON.stringify(cluster.store.events)]
  const run = async (lines: readonly string[]): Promise<void> => {
    for (const line of lines) {
      const { exit, output } = await cluster.skein(...line.split(' '))
      if (exit === 2 && /unknown|usage/i.test(output)) throw new Error(`${line}: ${output}`)
      outputs.push(`${line}: ${output}`)
    }
  }
  await run(REPORTS)
  await logIn(cluster, 'viewer')
  await run([
    ...REPORTS.map(line => line.replace(/(history|diff) /, '$& --show-values ').replace('  ', ' ')),
    ...READS,
  ])
  const { control } = cluster.api
  for (const name of LISTS)
    outputs.push(JSON.stringify(await cluster.during<object>(control[`list${name}`]({}))))
  outputs.push(JSON.stringify(await cluster.during(control.listStackRevisions({ name: 'app' }))))
  const dir = join(cluster.root, 'out')
  await run([`stack export app ${dir}`])
  // The export is rejected if a failed release may have changed the data.
  if (existsSync(dir)) outputs.push(readFileSync(join(dir, 'compose.yaml'), 'utf8'))
  return outputs.flatMap(text => /.{0,200}hunter.{0,40}/s.exec(text) ?? [])
}

t.test('no output has a marker, whichever fields the old and the new file have', async t => {
  const names = fc.subarray(ALL)
  const property = fc.asyncProperty(names, names, async (before, after) => {
    const cluster = await SimulatedCluster.start()
    try {
      const results = [
        await cluster.deploy(files(before, 'hunter-one')),
        await cluster.deploy(files(after, 'hunter-three'), '--dry-run', '--format', 'json'),
        await cluster.deploy({}, '--force'),
      ]
      const outputs = results.map(({ output }) => output)
      t.strictSame(
        results.map(({ exit }) => exit),
        [0, 0, 0],
        'the deploys',
        { outputs },
      )
      t.match(outputs[2], 'site:10 → site:12', 'a substituted tag is readable')
      t.strictSame(await leaks(cluster, outputs), [], `${before.join()} → ${after.join()}`)
    } finally {
      await cluster.close()
    }
  })
  const examples: [string[], string[]][] = [
    [ALL, ALL],
    [ALL, []],
    [[], ALL],
    [['labels'], ['labels', 'pre_start']],
  ]
  await fc.assert(property, { numRuns: 4, examples })
})

t.test('a plan names the fields that change, and has the values on request', async t => {
  const cluster = await aCluster(t)
  const names = ['command', 'healthcheck', 'network', 'before']
  await cluster.deploy(files(names, 'hunter-one'))
  const { output } = await cluster.deploy(files(names, 'hunter-two'), '--dry-run')
  t.match(output, 'task.container.args: (hidden) → (changed)')
  t.match(output, 'task.container.healthcheck.test: (hidden) → (changed)')
  t.match(output, /labels: .*token=\(hidden\) → \(changed\)/)
  t.match(output, 'before: (hidden)')
  const shown = (...flags: string[]) => cluster.deploy({}, '--dry-run', '--show-values', ...flags)
  t.match((await shown()).output, /token=hunter-two.*args\[2]: hunter-one → hunter-two/s)
  t.match((await shown('--format', 'json')).output, /"Before": ?"hunter-one"/)
  await logIn(cluster, 'deployer')
  t.notMatch((await shown()).output, MARKER, 'which requires the secrets permission')
})

t.test('the plan of a leader that does not hide values is not printed', async t => {
  const fields = [{ path: 'args[0]', before: '"hunter-one"', after: '"hunter-two"' }]
  const step = make(v1.StackStep, { kind: 'service', details: ['args[0]: hunter-one'], fields })
  const plan = make(v1.DeployStackResponse, {})
  t.notMatch(JSON.stringify(shownStep(step, plan)), MARKER)
  t.strictSame(shownStep(step, plan, true), step)
})

async function failing(t: Test, names: readonly string[], error: string): Promise<string> {
  const cluster = await aCluster(t)
  await cluster.deploy(files(names, 'hunter-one'))
  for (const node of cluster.nodes) {
    node.outcome = () => TaskState.FAILED
    node.details = ({ spec }, state) => {
      const [password = ''] = /hunter-\w+/.exec(JSON.stringify(spec)) ?? []
      return state === TaskState.FAILED ? { error: error.replaceAll(V, password) } : {}
    }
  }
  const { exit, output } = await cluster.deploy(files(names, 'hunter-three'), '--force')
  await cluster.run(10 * SECOND)
  t.not(exit, 0)
  t.strictSame(await leaks(cluster, [output]), [], names.join())
  return output
}

t.test('failures quote no value', async t => {
  const missing = `exec: "${V}": stat ${V}: no such file or directory`
  t.match(await failing(t, ['before'], missing), 'the "before" hook failed: exec: "(hidden)"')
  t.match(await failing(t, ['pre_start'], missing), 'pre_start step 1 failed')
  const mount = `mount :/${V}:/var/lib/docker, data: pass=${V}: permission denied`
  t.match(await failing(t, ['share'], mount), 'pass=(hidden): permission denied')
})

t.test('errors and warnings about a file quote no value', async t => {
  const cluster = await aCluster(t)
  for (const part of [
    service({ command: `a "${V}` }),
    service({ command: `a (${V}` }),
    service({ command: `a ${V}\\` }),
    service({ command: `a && b ${V}` }),
    service({ healthcheck: { test: [V] } }),
    service({ post_start: [{ command: `a; ${V}` }] }),
    service({ pre_start: [{ command: `'${V}` }] }),
    service({ 'x-skein': { before: `'${V}` } }),
    service({ 'x-skein': { after: `a && ${V}` } }),
    service({ logging: { options: { 'max-size': V } } }),
    { networks: { default: { driver_opts: { encrypted: V } } } },
    { networks: { default: { driver_opts: { other: V } } } },
    { networks: { default: { driver_opts: { 'com.docker.network.other': V } } } },
    { ...service({ volumes: ['a:/a'] }), volumes: { a: { driver_opts: { o: V, other: V } } } },
  ]) {
    const text = JSON.stringify(merged(service({ image: 'site:1' }), part))
    const given = { 'compose.yml': text, '.env': 'PASSWORD=hunter-one' }
    t.notMatch((await cluster.deploy(given, '--dry-run')).output, MARKER, text)
  }
})

t.test('a viewer does not see the commands that earlier releases stored with results', async t => {
  const cluster = await aCluster(t)
  await cluster.deploy(files(['before'], 'hunter-one'))
  const message = 'the "before" hook (migrate (hunter)) failed: exited with code 1'
  const passed = ['before: migrate hunter done in 3s']
  await cluster.store.update(tx => {
    const stored = tx.resolve('service', 'app_web')
    const reports = [{ command: ['hunter'] }]
    const rollout = make(v1.Rollout, { ...stored.rollout, message, passed, reports })
    tx.update('service', { ...stored, rollout, updateStatus: make(v1.UpdateStatus, { message }) })
    for (const each of tx.list('revision')) tx.update('revision', { ...each, result: message })
  })
  await logIn(cluster, 'viewer')
  const { control } = cluster.api
  const id = { id: 'app_web' }
  const calls = [control.getService(id), control.listRevisions(id), control.listEvents({})]
  const text = JSON.stringify(await cluster.during(Promise.all(calls)))
  t.notMatch(text, MARKER)
  t.match(text, 'hook failed: exited with code 1')
})

t.test('the file that a deployer exports has no marker, and changes nothing', async t => {
  const cluster = await aCluster(t)
  await cluster.deploy(files(ALL, 'hunter-one'))
  const kinds = ['service', 'network', 'config', 'volume'] as const
  const specs = (): unknown =>
    cluster.store.view(tx => kinds.map(kind => tx.list(kind).map(({ spec }) => spec)))
  const before = specs()
  await logIn(cluster, 'deployer')
  const { control } = cluster.api
  const context = {
    control,
    run: async (name: 'composeText', input: never) => DOCUMENT_JOBS[name](input),
  }
  const { text } = await cluster.during(exportStack(context as never, 'app'))
  t.notMatch(text, MARKER)
  const { exit, output } = await cluster.deploy({ 'compose.yml': text }, '--dry-run', '--exit-code')
  t.equal(exit, 0, 'the plan is empty', { text, output })
  t.equal((await cluster.deploy({})).exit, 0)
  t.strictSame(specs(), before)
  t.equal(
    cluster.store.view(tx => tx.resolve('volume', 'app_data')).backup?.before,
    'dump hunter-one',
  )
})
