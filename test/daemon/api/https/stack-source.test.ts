// Goal: a stack keeps its compose file across revisions, and only users who may see environment
// values can read it.
// Method: call the console routes and the control API on a manager with in-memory state.
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { describeChanges } from '../../../../daemon/api/audit/changes.ts'
import { consoleSite } from '../../../../daemon/api/console/site.ts'
import { decodeSnapshot, encodeSnapshot } from '../../../../manager/state/store/snapshot.ts'
import type { StoreChange } from '../../../../manager/state/store/types.ts'
import type { StackFiles } from '../../../../proto/console.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { documents } from '../../../support/documents.ts'
import { startHttpsApi } from './fixture.ts'

const TEXT = '# private comment\nname: shop\nservices:\n  db:\n    image: db:${TAG}\n'
const VARIABLES = '# private note\nTAG=1\nSPARE=private\n'

async function withConsole(t: Test) {
  const at = await startHttpsApi(t, undefined, calls => {
    const registry = new Registry()
    const site = consoleSite({ documents, calls, clock: systemClock, log: silentLog, registry })
    t.teardown(() => site.close())
    return site
  })
  const admin = await at.tokenOf('a', 'admin')
  const deploy = (text: string, variables: string, token = admin) =>
    at.ask('POST /api/stack', { token, body: { text, variables, dryRun: false } })
  const files = async (token = admin): Promise<StackFiles> =>
    JSON.parse((await at.ask('GET /api/stack/shop', { token })).text)
  const stored = () => at.store.view(tx => tx.list('source'))
  return { ...at, admin, deploy, files, stored }
}

t.test('the file is in no other response, and requires the "secrets" permission', async t => {
  const { admin, deploy, files, call, tokenOf, store } = await withConsole(t)
  const changes: StoreChange[] = []
  store.watch(event => void changes.push(...event.changes))
  t.notMatch((await deploy(TEXT, VARIABLES)).text, 'private')
  t.strictSame((await files()).written, { text: TEXT, variables: VARIABLES })
  for (const method of ['listStacks', 'listStackRevisions', 'listServices', 'listEvents'] as const)
    t.notMatch(JSON.stringify(await call(admin, 'Control', method, { name: 'shop' })), 'private')
  t.ok(changes.some(({ kind }) => kind === 'source'))
  t.notMatch(JSON.stringify(describeChanges(changes)), 'private', 'audit log')
  const deployer = await tokenOf('d', 'deployer')
  t.match(await files(deployer), { written: null, reason: '"secrets" permission' })
  const direct = await call(deployer, 'Control', 'getStackSource', { name: 'shop' })
  t.notMatch(JSON.stringify(direct), 'private')
  await deploy(`${TEXT}# (hidden)`, 'TAG=1', deployer)
  t.equal((await files()).written?.text, TEXT, 'a deploy of placeholders that changes nothing')
  t.match(await deploy(`${TEXT}# by the deployer`, 'TAG=2', deployer), { status: 200 })
  t.match((await files()).written, { text: 'by the deployer' })
})

t.test('a rollback restores the file of its revision, with later comments', async t => {
  const { admin, deploy, files, call, stored, store } = await withConsole(t)
  await deploy(TEXT, 'TAG=1')
  await deploy(`${TEXT}# more`, 'TAG=1')
  t.equal(stored().length, 1, 'the unused version is deleted')
  const before = store.view(tx => tx.list('stack'))
  await deploy(`${TEXT}# more`, 'TAG=1')
  t.strictSame(
    store.view(tx => tx.list('stack')),
    before,
    'the same file writes nothing',
  )
  await deploy(TEXT, 'TAG=2')
  await call(admin, 'Control', 'rollBackStack', { name: 'shop', revision: 1 })
  t.strictSame((await files()).written, { text: `${TEXT}# more`, variables: 'TAG=1' })
  t.equal(stored().length, 2)
  const [all, snapshot] = [stored(), store.captureSnapshot()]
  store.restore(decodeSnapshot(await encodeSnapshot(snapshot)), snapshot.version)
  t.same(stored(), all, 'snapshots, and so backups, contain the files')
  await call(admin, 'Control', 'removeStack', { name: 'shop' })
  t.same(stored(), [])
})

t.test('the plan of a service rollback hides values without the "secrets" permission', async t => {
  const { admin, deploy, ask, tokenOf } = await withConsole(t)
  for (const value of ['private', 'other'])
    await deploy(`${TEXT}    environment: [A=${value}]`, 'TAG=1')
  const history = async (token: string): Promise<string> =>
    (await ask('GET /api/history/service/shop_db', { token })).text
  t.match(
    await history(admin),
    /"backByDefault":\{"masked":\["env\[A]: A=\(hidden\) → \(changed\)"],"revealed":\["[^"]*A=private/,
  )
  const hidden = await history(await tokenOf('d', 'deployer'))
  t.match(hidden, 'backByDefault')
  t.notMatch(hidden, 'private')
})

t.test('a change from a client that sends no file makes the stored one outdated', async t => {
  const { admin, deploy, files, call } = await withConsole(t)
  await deploy(TEXT, 'TAG=1')
  const services = [{ annotations: { name: 'shop_db' }, task: { container: { image: 'db:9' } } }]
  await call(admin, 'Control', 'deployStack', { name: 'shop', services })
  t.match(await files(), { written: null, reason: 'no file was stored', text: 'db:9' })
})

t.test('a variable that only provides a secret is not stored', async t => {
  const { deploy, files, store } = await withConsole(t)
  const text = `${TEXT}    secrets: [a, b]\nsecrets: { a: { environment: A }, b: { environment: B } }`
  await deploy(text, '# keys\nA="two\nlines"\nB=shared\nTAG=${B:?}\n')
  const variables = '# keys\nB=shared\nTAG=${B:?}\n'
  t.strictSame((await files()).written, { text, variables })
  t.match(await deploy(text, variables), { status: 200, text: 'the stored secret is kept' })
  t.equal(
    store.view(tx => tx.list('revision').filter(each => each.stack).length),
    1,
  )
  t.match(await deploy(text, `${variables}A=new`), { text: /"versionName":"shop_a-/ })
  t.match(await deploy(text, 'TAG=1\nnot valid'), { status: 400, text: '.env: line 2' })
})

t.test('the console rejects text that is encrypted with SOPS', async t => {
  const { deploy, store } = await withConsole(t)
  const value = 'ENC[AES256_GCM,data:zw==,iv:Qyb=,tag:Gqu=,type:str]'
  const metadata = `sops:\n  mac: ${value}\n`
  const rejection = 'the console cannot decrypt values that are encrypted with SOPS'
  t.match(await deploy(TEXT, `TAG=1\nA=${value}\n`), { status: 400, text: `.env: ${rejection}` })
  t.match(await deploy(TEXT + metadata, 'TAG=1'), { status: 400, text: `.yaml: ${rejection}` })
  t.strictSame(
    store.view(tx => tx.list('service')),
    [],
  )
  const inline = `configs:\n  c:\n    content: |\n${metadata.replaceAll(/^(?=.)/gm, '      ')}`
  t.match(await deploy(TEXT + inline, 'TAG=1'), { status: 200 }, 'an inline config stays as it is')
})
