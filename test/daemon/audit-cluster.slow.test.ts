// Goal: audit entries describe each call on every API, even when the receiving manager forwarded it
// to the leader. No secret value is written to the log.
// Method: run three real managers in this process, without engines. Users call a follower over TLS.
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { request } from 'node:https'
import { Metadata, credentials } from '@grpc/grpc-js'
import { Registry } from 'prom-client'
import t from 'tap'
import { AuditFile, auditDir, currentFile } from '../../daemon/api/audit/file.ts'
import { consoleSite } from '../../daemon/api/console/site.ts'
import { accessOf, controlOf } from '../../daemon/api/local/local.ts'
import { serveHttpsApi } from '../../daemon/api/https/listen.ts'
import { unary } from '../../proto/call.ts'
import { make } from '../../proto/codec.ts'
import { clientFor } from '../../proto/grpc.ts'
import { callsOf } from '../../proto/handlers.ts'
import { type AuditEntry, NodeAvailability, v1 } from '../../proto/index.ts'
import { parseUserToken } from '../../proto/user-token.ts'
import { sleep } from '../../runtime/clock.ts'
import { silentLog as log } from '../../runtime/log.ts'
import { systemRandom as random } from '../../runtime/random.ts'
import {
  clock,
  startFirstManager,
  freePort,
  startJoinedNode,
  leads,
  until,
} from './node-fixture.ts'
import { ROOT } from './api/https/fixture.ts'

const { manager, address } = await startFirstManager(t)
const managerToken = (await controlOf(manager).getJoinTokens({}, ROOT)).manager ?? ''
const { node: follower, config } = await startJoinedNode(t, address, managerToken)
await until(() => follower.membership?.managing !== undefined, 'the second manager')
const { node: third } = await startJoinedNode(t, address, managerToken)
await until(() => third.membership?.managing !== undefined, 'the third manager')

const port = await freePort()
const dir = auditDir(config.dataDir)
const audit = new AuditFile(dir, {
  clock,
  log,
  hostname: 'follower',
  nameOf: call => follower.membership?.managing?.nameOf(call),
})
const registry = new Registry()
const people = serveHttpsApi(follower, {
  config: { ...config, apiListen: `127.0.0.1:${port}` },
  clock,
  random,
  log,
  registry,
  audit,
  site: async () => calls => consoleSite({ calls, registry, clock, log }),
})
t.teardown(() => {
  people.close()
  return audit.close()
})

function replicated(): Promise<void> {
  const versionOf = (node: typeof manager): number =>
    node.membership?.managing?.manager.store.version ?? 0
  const version = versionOf(manager)
  return until(() => versionOf(follower) >= version, 'replication')
}

const spec = make(v1.CredentialSpec, { annotations: { name: 'boss' }, roles: ['admin'] })
const created = await accessOf(manager).createCredential({ spec, csrPem: '' }, ROOT)
const [adminToken, ca] = [created.secret ?? '', created.rootPem ?? '']
await replicated()

function http(line: string, headers: Record<string, string>, body?: object): Promise<number> {
  const [method, path] = line.split(' ')
  return new Promise((resolve, reject) => {
    const options = { host: 'localhost', port, method, path, ca, agent: false }
    request({ ...options, headers: { 'content-type': 'application/json', ...headers } }, answer =>
      answer.resume().on('end', () => resolve(answer.statusCode ?? 0)),
    )
      .on('error', reject)
      .end(body && JSON.stringify(body))
  })
}
const bearer = (token: string) => ({ authorization: `Bearer ${token}` })

for (let left = 300; left > 0 && !(await http('GET /_ping', {}).catch(() => 0)); left--)
  await sleep(clock, 100)

/** Returns the clients that a CLI on another machine would use. */
function cli(token: string) {
  const metadata = new Metadata()
  metadata.set('authorization', `Bearer ${token}`)
  const tls = credentials.createSsl(Buffer.from(ca))
  const clientOf = <S extends object>(service: { prototype: S }) => {
    const client = clientFor(service, v1, `localhost:${port}`, tls)
    t.teardown(() => client.close())
    return client
  }
  const calls = <K extends 'Access' | 'Control' | 'Local'>(name: K) => {
    const client = clientOf<object>(v1[name])
    return callsOf(name, ({ key }) => {
      return asked => unary(client, client[key as never], asked, { metadata, timeoutMs: 30_000 })
    })
  }
  const logs = clientOf(v1.Logs)
  return {
    access: calls('Access'),
    control: calls('Control'),
    local: calls('Local'),
    logsError: (target: string) => once(logs.subscribe({ targets: [target] }, metadata), 'error'),
  }
}
const admin = cli(adminToken)

/** Returns the follower's audit entries, requested through the leader. */
async function entries(): Promise<readonly AuditEntry[]> {
  await audit.close()
  const query = make(v1.ListAuditRequest, { all: true })
  return ((await accessOf(manager).listAudit(query, ROOT)).entries ?? []) as AuditEntry[]
}
const latest = async (): Promise<AuditEntry | undefined> => (await entries()).at(-1)
const latestFields = async (): Promise<string> =>
  (await latest())?.changes.flatMap(({ fields }) => fields).join('\n') ?? ''

const serviceSpec = (name: string, image: string, password: string) => ({
  annotations: { name },
  task: { container: { image, env: [`PASSWORD=${password}`] } },
})

t.test('records changes to users, roles, tokens, nodes and the cluster', async t => {
  const ann = { annotations: { name: 'ann' }, roles: ['viewer'] }
  const { user } = await admin.access.createUser({ spec: ann, password: 'first-s3cret-password' })
  await replicated()
  const id = user?.id ?? ''
  await admin.access.updateUser({
    id,
    spec: { roles: ['admin'] },
    password: 'next-s3cret-password',
  })
  t.match(await latest(), { who: 'boss', via: 'cli', object: id, name: 'ann', outcome: 'ok' })
  t.equal(await latestFields(), 'roles: ["viewer"] → ["admin"]\npassword: changed')

  const rights = ['view', 'logs', 'deploy', 'exec']
  await admin.access.createRole({
    spec: { annotations: { name: 'shop' }, rights, stacks: ['shop'] },
  })
  t.equal(await latestFields(), 'rights: ["view","logs","deploy","exec"]\nstacks: ["shop"]')

  const { node } = await admin.control.getNode({ id: third.membership?.identity.nodeId ?? '' })
  await admin.control.updateNode({
    id: node?.id ?? '',
    spec: { ...node?.spec, availability: NodeAvailability.DRAIN },
  })
  t.match(await latest(), { name: 'h1' })
  t.equal(await latestFields(), 'availability: "active" → "drain"')

  await admin.control.updateCluster({ rotateWorkerToken: true })
  t.match(await latestFields(), /rootCa.workerSecret: changed/)
})

t.test('records a plan, a deploy, an update and a rollback', async t => {
  const stack = (image: string, password: string) => ({
    name: 'crm',
    services: [serviceSpec('crm_web', image, password)],
    secrets: [
      {
        name: 'crm_key',
        spec: { annotations: { name: 'crm_key' }, data: Buffer.from('s3cret-data') },
      },
    ],
  })
  await admin.control.deployStack(stack('web:1', 's3cret-1'))
  t.match(await latest(), { name: 'crm', dryRun: false })
  t.match(await latestFields(), /image: "web:1"/)
  for (const dryRun of [true, false]) {
    await admin.control.deployStack({ ...stack('web:2', 's3cret-2'), dryRun })
    t.match(await latest(), { dryRun, outcome: 'ok' })
    t.match(await latestFields(), /"web:1" → "web:2"\n.*"PASSWORD=\(hidden\)" changed/)
  }
  const { service } = await admin.control.getService({ id: 'crm_web' })
  await admin.control.updateService({ id: service?.id.slice(0, 8) ?? '', rollback: true })
  t.match(await latest(), { name: 'crm_web' })
  t.match(await latestFields(), /"web:2" → "web:1"/)
  await admin.control
    .createOneOff({ id: 'crm_web', command: ['ls', '/'], detach: true })
    .catch(() => undefined)
  t.same((await latest())?.command, ['ls', '/'])
  await admin.control.updateService({
    id: 'crm_web',
    spec: {
      annotations: service?.spec?.annotations ?? null,
      task: { container: { image: 'web:1', args: ['s3cret'], labels: { a: 's3cret' } } },
    },
  })
  t.match(await latestFields(), 'args: + "(hidden)"')
  t.notMatch(await latestFields(), 's3cret')
})

t.test('records Docker API requests', async t => {
  const body = { Name: 'db', TaskTemplate: { ContainerSpec: { Image: 'db:1', Env: ['A=s3cret'] } } }
  t.equal(await http('POST /services/create', bearer(adminToken), body), 201)
  t.match(await latest(), { via: 'docker', name: 'db', changes: [{ operation: 'create' }] })
  await replicated()
  const id = (await latest())?.changes[0]?.id ?? ''
  await http(`DELETE /services/${id}`, bearer(adminToken))
  t.match(await latest(), { object: id, name: 'db', changes: [{ operation: 'remove' }] })

  const exec = { Cmd: ['sh', '-c', 'id'], Env: ['A=s3cret'] }
  await http('POST /containers/db/exec', bearer(adminToken), exec)
  t.same((await latest())?.command, exec.Cmd)

  const template = { ContainerSpec: { Image: 'db:1', Env: ['A=x{{s3cret}}'] } }
  await http('POST /services/create', bearer(adminToken), { Name: 'db', TaskTemplate: template })
  t.match(await latest(), { outcome: 'InvalidArgument', message: /\(hidden\)/ })
})

t.test('records docker run', async t => {
  const engineConfig = Buffer.from(
    JSON.stringify({ Image: 'a:1', Env: ['A=s3cret'], HostConfig: { Privileged: true } }),
  )
  const task = { container: { image: 'a:1' } }
  await admin.control.createContainer({
    spec: { annotations: { name: 'job' }, task, engineConfig },
  })
  t.match(await latestFields(), /"A=\(hidden\)"\n.*Privileged: true/)
  await replicated()
  await http(`POST /containers/${(await latest())?.changes[0]?.id}/exec`, bearer(adminToken), {})
  t.match(await latest(), { action: 'POST /containers/{id+}/exec', name: 'job' })
})

t.test('records rejected reads and the use of revoked credentials', async t => {
  await admin.access.createUser({ spec: { annotations: { name: 'bob' }, roles: ['shop'] } })
  const { secret: token } = await admin.access.createCredential({
    spec: { annotations: { name: 'laptop' }, userId: 'bob' },
  })
  t.match(await latest(), { changes: [{ kind: 'credential', id: parseUserToken(token)?.id }] })
  await replicated()
  const bob = cli(token)
  const before = (await entries()).length
  await bob.control.listServices({})
  await t.rejects(bob.control.getService({ id: 'missing' }), { code: 'NotFound' })
  t.equal(
    (await entries()).length,
    before,
    'allowed reads and reads of missing objects are not recorded',
  )

  const hidden = { who: 'bob', name: 'crm_web', outcome: 'NotFound', hidden: true }
  const error = await bob.control.getService({ id: 'crm_web' }).catch((thrown: Error) => thrown)
  t.notMatch(
    JSON.stringify((error as Error).cause),
    /trace/,
    'the trace is not returned to the caller',
  )
  t.match(await latest(), { ...hidden, action: 'Control.getService' })
  t.equal(await http('GET /services/crm_web', bearer(token)), 404)
  t.match(await latest(), { ...hidden, via: 'docker' })
  await bob.logsError('crm_web')
  t.match(await latest(), { ...hidden, action: 'Logs.subscribe' })
  await t.rejects(bob.local.leave({}), { code: 'PermissionDenied' })
  t.match(await latest(), { action: 'Local.leave', outcome: 'PermissionDenied' })

  await admin.access.removeUser({ id: 'bob' })
  await replicated()
  const object = parseUserToken(token)?.id
  const revoked = { who: 'bob', object, name: 'token laptop of bob', message: /revoked/ }
  await t.rejects(bob.control.listServices({}), { code: 'Unauthenticated' })
  t.match(await latest(), { ...revoked, via: 'cli' })
  t.equal(await http('GET /api/session', bearer(token)), 401)
  t.match(await latest(), { ...revoked, via: 'console' })
  for (let left = 20; left > 0; left--) await http('GET /services', bearer(token))
  t.match(await latest(), { ...revoked, via: 'docker', repeats: 17 })
  await http('GET /services', bearer(`${token.slice(0, -50)}${'0'.repeat(50)}`))
  t.match(
    await latest(),
    { who: '(unknown)', object },
    'a wrong secret is not attributed to the user',
  )
})

t.test('the audit file contains no secret value', async t => {
  t.ok(leads(manager)(), 'the calls were forwarded')
  const text = await readFile(currentFile(dir), 'utf8')
  t.notMatch(text, /s3cret|czNjcmV0|SKNUSR/)
  const cluster = manager.membership?.managing?.manager.store.view(tx => tx.cluster())
  t.notOk(text.includes(cluster?.rootCa?.workerSecret ?? ''))
})
