// Goal: `skein login` sends no secret to a server that it has not verified, and leaves no valid
// credential behind after a logout or another login.
// Method: run the CLI against the HTTPS API of a real node without an engine.
import 'reflect-metadata'
import { X509Certificate, webcrypto } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import * as x509 from '@peculiar/x509'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { ContextStore } from '../../cli/contexts/store.ts'
import { writePrivateFile } from '../../cli/private-file.ts'
import { presentedChain } from '../../cli/server-trust.ts'
import { consoleSite } from '../../daemon/api/console/site.ts'
import { serveHttpsApi } from '../../daemon/api/https/listen.ts'
import { accessOf, controlOf } from '../../daemon/api/local/local.ts'
import { SIGNATURE, privateKeyPem } from '../../manager/nodes/ca/root.ts'
import { API_SERVER_UNIT } from '../../proto/certificate.ts'
import { make } from '../../proto/codec.ts'
import { type CredentialSpecInit, v1 } from '../../proto/index.ts'
import { splitAddress } from '../../runtime/address.ts'
import { systemClock as clock } from '../../runtime/clock.ts'
import { silentLog as log } from '../../runtime/log.ts'
import { systemRandom as random } from '../../runtime/random.ts'
import { STACK_LABEL } from '../../services/compose/stack.ts'
import { ROOT } from '../daemon/api/https/fixture.ts'
import { aConfig, aDaemon, freePort, init } from '../daemon/node-fixture.ts'
import { runOk } from '../lab/run.ts'
import { until } from '../support/cluster.ts'
import { aLaptop } from './laptop.ts'

const PASSWORD = 'correct horse battery'
const ANN = '-u ann --password-stdin'
const stdin = `${PASSWORD}\n`

/** Starts a manager that has the user ann. */
async function aManager(t: Test, options: object = {}) {
  const address = `127.0.0.1:${await freePort()}`
  const config = { ...(await aConfig(t)), apiListen: address, ...options }
  const { node } = aDaemon(t, config)
  await node.start()
  await node.init(init())
  const registry = new Registry()
  /** The calls that have reached the server. */
  const calls: string[] = []
  const server = serveHttpsApi(node, {
    config,
    clock,
    random,
    log,
    registry,
    audit: { around: (call, work) => (calls.push(call.action), work()) },
    site: async () => calls => consoleSite({ calls, registry, clock, log }),
  })
  t.teardown(() => server.close())
  const access = accessOf(node)
  const spec = { annotations: { name: 'ann' }, roles: ['viewer'] }
  await access.createUser(make(v1.CreateUserRequest, { spec, password: PASSWORD }), ROOT)
  const peek = () => presentedChain(address, { verify: 'hostname' }, AbortSignal.timeout(10_000))
  await until(
    () => peek().then(Boolean, () => false),
    30_000,
    () => 'the HTTPS API is not listening',
  )
  const token = async (spec: CredentialSpecInit): Promise<string> =>
    (await access.createCredential(make(v1.CreateCredentialRequest, { spec }), ROOT)).secret ?? ''
  const names = async (): Promise<readonly string[]> => {
    const { credentials } = await access.listCredentials({}, ROOT)
    return (credentials ?? []).map(({ spec }) => spec?.annotations?.name ?? '')
  }
  const fingerprint = (await peek()).chain.at(-1)?.fingerprint256 ?? ''
  return { url: `https://${address}`, node, access, calls, token, names, fingerprint }
}

/** Writes a company's CA, and a certificate for `localhost` that resembles a manager's. */
async function companyCertificate(dir: string) {
  const pair = () =>
    webcrypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign', 'verify'])
  const [keys, own] = await Promise.all([pair(), pair()])
  const common = { signingAlgorithm: SIGNATURE, notBefore: new Date(Date.now() - 60_000) }
  const root = await x509.X509CertificateGenerator.createSelfSigned({
    ...common,
    name: 'CN=Company',
    keys,
    extensions: [new x509.BasicConstraintsExtension(true)],
  })
  const leaf = await x509.X509CertificateGenerator.create({
    ...common,
    subject: `CN=localhost, OU=${API_SERVER_UNIT}`,
    issuer: root.subject,
    publicKey: own.publicKey,
    signingKey: keys.privateKey,
    extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: 'localhost' }])],
  })
  const file = (name: string, text: string): string => {
    writeFileSync(join(dir, name), text)
    return join(dir, name)
  }
  return {
    ca: file('ca.pem', root.toString('pem')),
    apiTlsCert: file('cert.pem', leaf.toString('pem')),
    apiTlsKey: file('key.pem', await privateKeyPem(own)),
  }
}

const { ca: companyCa, ...custom } = await companyCertificate(t.testdir())
const manager = await aManager(t)
const { url, fingerprint } = manager
const TRUSTED = `login ${url} ${ANN} --fingerprint ${fingerprint}`

t.test('sends nothing until the CA is trusted', async t => {
  const { skein } = aLaptop(t)
  const other = new X509Certificate(readFileSync(companyCa)).fingerprint256
  for (const [flags, replies, message] of [
    ['', [], /is not trusted/],
    ['', [''], /is not trusted/],
    [`--fingerprint ${other}`, ['y'], /does not match --fingerprint/],
    [`--ca-file ${companyCa}`, ['y'], /cannot verify the certificate/],
    [`--ca-file ${custom.apiTlsKey}`, ['y'], /does not contain a PEM certificate/],
  ] as const)
    t.match((await skein(`login ${url} ${ANN} ${flags}`, { stdin, replies })).stderr, message)
  t.strictSame(manager.calls, [])
  t.match(await skein(TRUSTED, { stdin: 'wrong' }), { code: 1, stderr: /incorrect user name/ })
  t.equal((await skein('context ls -q')).stdout, 'default\n')
})

t.test('each login replaces the previous token, and logout revokes it', async t => {
  const { skein, directory } = aLaptop(t)
  t.match(await skein(`${TRUSTED} --name prod`, { stdin }), { code: 0, stdout: /as ann until/ })
  t.notMatch(readFileSync(join(directory, 'contexts/prod.json'), 'utf8'), PASSWORD)
  const first = await manager.names()
  t.match(await skein('login', { replies: ['', PASSWORD] }), { code: 0, stderr: /^$/ })
  const second = await manager.names()
  t.match([first, second], [{ length: 1 }, { length: 1 }], 'no session remains either')
  t.notSame(first, second)
  t.match((await skein('node ls')).stdout, /h1/)
  t.match(await skein('logout'), { code: 0, stderr: /^$/ })
  t.strictSame(await manager.names(), [])
  t.match((await skein('node ls')).stderr, /not logged in to context prod/)
  t.match(await skein('logout'), { code: 0, stdout: /Not logged in/ })
})

t.test('a supplied token identifies the CA, and outlives the logout', async t => {
  const { skein } = aLaptop(t)
  const stdin = await manager.token({ annotations: { name: 'ci' }, roles: ['viewer'] })
  t.match(await skein(`login --token-stdin ${url}`, { stdin }), { code: 0, stdout: /as ci\n/ })
  await skein(`logout ${url}`)
  t.equal((await skein('login --token-stdin', { stdin })).code, 0)
  await manager.access.removeCredential({ id: 'ci' }, ROOT)
  for (const command of ['node ls', 'image ls', 'events'])
    t.match((await skein(command)).stderr, /was rejected[^]*log in again: skein login --name/)
  t.match((await skein('login --token-stdin', { stdin })).stderr, /rejected the token/)
})

t.test("Docker accepts an address that only the login knows, such as a NAT's", async t => {
  const target = splitAddress(url.replace('https://', ''))
  const nat = createServer(socket => pipeline(socket, connect(target), socket, () => undefined))
  await once(nat.listen(target.port, '127.0.0.2'), 'listening')
  t.teardown(() => void nat.close())
  const config = t.testdir()
  const docker = (args: readonly string[]): Promise<string> =>
    runOk(['docker', '--config', config, ...args])
  const runProgram = (_name: string, args: readonly string[]) => docker(args)
  const { skein } = aLaptop(t, undefined, { runProgram, writePrivateFile })
  const login = `login 127.0.0.2:${target.port} ${ANN} --fingerprint ${fingerprint} --name nat`
  const nodes = () => docker(['--context', 'nat', 'node', 'ls'])
  await skein(login, { stdin })
  t.match(await skein('context docker'), { code: 0, stderr: /^$/ })
  t.match(await nodes(), /h1/)
  t.match(await skein(login, { stdin }), { code: 0, stderr: /^$/ })
  t.match(await nodes(), /h1/, 'a new login renews the context')
  await skein('logout')
  const check = () =>
    presentedChain(url.replace('https://', ''), { verify: 'hostname' }, AbortSignal.timeout(10_000))
  await until(
    async () => (await check()).chain[0]?.checkIP('127.0.0.2') === undefined,
    30_000,
    () => 'the certificate still lists the address after the logout',
  )
})

t.test('suggests only services that the caller may view', async t => {
  const { node, access, token, url } = await aManager(t)
  for (const stack of ['blog', 'shop']) {
    const annotations = { name: `${stack}_web`, labels: { [STACK_LABEL]: stack } }
    const spec = {
      annotations,
      replicated: { replicas: 0 },
      task: { container: { image: 'web:1' } },
    }
    await controlOf(node).createService(make(v1.CreateServiceRequest, { spec }), ROOT)
  }
  const spec = {
    annotations: { name: 'blog' },
    rights: ['view', 'deploy', 'logs'],
    stacks: ['blog'],
  }
  await access.createRole(make(v1.CreateRoleRequest, { spec }), ROOT)
  const stdin = await token({ annotations: { name: 'ci' }, roles: ['blog'] })
  const { skein } = aLaptop(t)
  await skein(`login --token-stdin ${url}`, { stdin })
  for (const command of ['service inspect', 'service pause', 'logs', 'ps']) {
    t.match(await skein(`${command} web`), { code: 1, stderr: 'did you mean blog_web?' })
    t.notMatch((await skein(`${command} shop_wbe`)).stderr, 'shop_web')
  }
})

t.test('a changed CA must be confirmed again', async t => {
  const { skein, directory } = aLaptop(t)
  const store = new ContextStore({ SKEIN_CONFIG_DIR: directory })
  await skein(`${TRUSTED} --name prod`, { stdin })
  const trust = { verify: 'cluster', ca: readFileSync(companyCa, 'utf8') } as const
  await store.save({ ...store.get('prod'), trust })
  t.match((await skein('node ls')).stderr, /not the one that you trusted[^]*log in again/)
  t.match(await skein(`login ${ANN}`, { stdin }), { code: 1, stderr: /has changed/ })
  t.equal((await skein(`login ${ANN}`, { stdin, replies: ['yes'] })).code, 0)
  t.equal((await skein('context rm --force prod')).code, 0)
  t.strictSame(await manager.names(), [])
})

t.test('logins that are never logged out do not exhaust the quota', async t => {
  const abandoned = Array.from({ length: 20 }, (_, at) => `login.ci.${10_000_000 + at}`)
  for (const name of ['login.mine', ...abandoned])
    await manager.token({ annotations: { name }, userId: 'ann' })
  t.equal((await aLaptop(t).skein(TRUSTED, { stdin })).code, 0)
  const names = await manager.names()
  t.equal(names.length, 21)
  t.ok(names.includes('login.mine'))
  t.ok(names.includes('login.ci.10000019'))
})

t.test("with another CA, the certificate must list the server's address", async t => {
  const { url, calls } = await aManager(t, custom)
  const { skein } = aLaptop(t)
  const named = url.replace('127.0.0.1', 'localhost')
  t.match((await skein(`login ${named} ${ANN}`, { stdin, replies: ['y'] })).stderr, /--ca-file/)
  const flags = `${ANN} --ca-file ${companyCa}`
  t.match((await skein(`login ${url} ${flags}`, { stdin })).stderr, /127.0.0.1 is not in the cert/)
  t.strictSame(calls, [])
  t.equal((await skein(`login ${named} ${flags}`, { stdin })).code, 0)
  t.match((await skein('node ls')).stdout, /h1/)
})
