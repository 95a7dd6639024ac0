// Goal: the built-in deployer role can neither read nor overwrite hidden values, and cannot gain
// host access through hooks.
// Method: call the console routes and the control API on a manager with in-memory state.
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { consoleSite } from '../../../../daemon/api/console/site.ts'
import { make } from '../../../../proto/codec.ts'
import { type Service, v1 } from '../../../../proto/index.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { aSpec } from '../../../manager/api/fixture.ts'
import { documents } from '../../../support/documents.ts'
import { startHttpsApi, ROOT } from './fixture.ts'

const FILE = 'name: shop\nservices:\n  db:\n    image: db:1\n'
const withPassword = (value: string): string => `${FILE}    environment: { PASSWORD: ${value} }\n`

async function withConsole(t: Test) {
  const at = await startHttpsApi(t, undefined, calls => {
    const site = consoleSite({
      documents,
      calls,
      clock: systemClock,
      log: silentLog,
      registry: new Registry(),
    })
    t.teardown(() => site.close())
    return site
  })
  const [admin, deployer] = [await at.tokenOf('a', 'admin'), await at.tokenOf('d', 'deployer')]
  const deploy = (token: string, text: string, dryRun = false) =>
    at.ask('POST /api/stack', { token, body: { text, dryRun } })
  return { ...at, admin, deployer, deploy }
}

t.test('editing a stack in the console keeps its environment', async t => {
  const { ask, admin, deployer, deploy, store } = await withConsole(t)
  await deploy(admin, withPassword('stored-value'))
  const { text } = JSON.parse((await ask('GET /api/stack/shop', { token: deployer })).text)
  t.match(text, '(hidden)')
  await deploy(deployer, text.replace('db:1', 'db:2'))
  const container = store.view(tx => tx.byName('service', 'shop_db')[0]?.spec?.task?.container)
  t.equal(container?.image, 'db:2')
  t.same(container?.env, ['PASSWORD=stored-value'])
})

t.test('a plan shows the changed variable without its stored value', async t => {
  const { admin, deployer, deploy } = await withConsole(t)
  await deploy(admin, withPassword('stored-value'))
  const planOf = async (token: string): Promise<string> =>
    JSON.stringify(JSON.parse((await deploy(token, withPassword('x'), true)).text).steps)
  t.match(await planOf(admin), 'stored-value')
  t.match(await planOf(deployer), 'env')
  t.notMatch(await planOf(deployer), 'stored-value')
})

t.test('a privileged post_start requires the "host" permission', async t => {
  const { admin, deployer, deploy } = await withConsole(t)
  const file = (privileged: boolean): string =>
    `${FILE}    post_start: [{ command: "true", privileged: ${privileged} }]\n`
  t.equal((await deploy(deployer, file(false))).status, 200)
  t.equal((await deploy(deployer, file(true))).status, 403)
  t.equal((await deploy(admin, file(true))).status, 200)
})

t.test('a rollout hook in a privileged service requires the "host" permission', async t => {
  const { control, call, admin, deployer } = await withConsole(t)
  const task = { container: { image: 'agent:1', privileged: true } }
  await control.createService({ spec: aSpec('agent', { task }) }, ROOT)
  const found = await call(deployer, 'Control', 'getService', { id: 'agent' })
  const { spec } = (found as { service: Service }).service
  const update = (token: string, change: object) =>
    call(token, 'Control', 'updateService', { id: 'agent', spec: { ...spec, ...change } })
  const hook = { task: { ...spec?.task, forceUpdate: 1 }, rollout: { before: { command: ['id'] } } }
  await t.resolves(update(deployer, { replicated: { replicas: 2 } }))
  await t.rejects(update(deployer, hook), { code: 'PermissionDenied' })
  await t.resolves(update(admin, hook))
})

t.test('the DNS hook and the job that runs it require the "cluster" permission', async t => {
  const { store, call, admin, deployer } = await withConsole(t)
  await store.update(tx => {
    const { spec, ...cluster } = tx.cluster()
    const proxy = make(v1.ProxySettings, { acme: { dnsHook: 'dns' } })
    tx.update('cluster', { ...cluster, spec: spec && { ...spec, proxy } })
  })
  const create = (token: string, name: string) =>
    call(token, 'Control', 'createService', { spec: aSpec(name) })
  const denied = /which is the cluster's DNS hook, requires the "cluster" permission/
  for (const name of ['dns', 'DNS', 'dns-run']) await t.rejects(create(deployer, name), denied)
  await t.resolves(create(deployer, 'dns2'))
  await t.resolves(create(admin, 'dns'))
  const spec = aSpec('dns', { task: { container: { image: 'other:1' } } })
  await t.rejects(call(deployer, 'Control', 'updateService', { id: 'dns', spec }), denied)
  await t.rejects(call(deployer, 'Control', 'removeService', { id: 'dns' }), denied)
  await t.resolves(call(admin, 'Control', 'updateService', { id: 'dns', spec }))
})

t.test('a deploy is authorized before its file is parsed', async t => {
  const { ask, tokenOf, roleOf, noted } = await withConsole(t)
  await roleOf('shop', ['view', 'deploy'], ['shop'])
  const [viewer, shop] = [await tokenOf('v', 'viewer'), await tokenOf('s', 'shop')]
  const deploy = (token: string, name: string) =>
    ask('POST /api/stack', { token, body: { name, text: 'services: [' } })
  t.match(await deploy(viewer, ''), { status: 403 })
  t.match(await deploy(shop, 'blog'), { status: 403, text: 'stack blog requires' })
  t.match(noted.at(-1), { who: 's', action: 'Control.deployStack', object: 'blog' })
  t.match(await deploy(shop, 'shop'), { status: 400, text: 'compose.yaml:1' })
})

t.test('a body with too many values is rejected before it is parsed', async t => {
  const { ask, admin: token } = await withConsole(t)
  const body = { first: '\\', list: Array.from({ length: 100_001 }, () => ({})) }
  const list = 'POST /api/call/Control/listNodes'
  for (const line of [list, 'POST /api/stack', 'POST /services/create', 'POST /containers/create'])
    t.match(await ask(line, { token, body }), { text: 'too many values' }, line)
  const headers = { 'content-type': 'application/x-www-form-urlencoded' }
  t.match(await ask('POST /containers/x/stop', { token, headers, body: 'a&'.repeat(200_001) }), {
    text: 'too many values',
  })
  t.match(await ask(list, { token, body: { text: '",{['.repeat(200_000) } }), { status: 200 })
})
