// Goal: a link's default role covers only its stack, and lasts exactly as long as it is needed.
// Method: link scripted repositories without a role, and deploy with the tokens of their attempts.
import t, { type Test } from 'tap'
import { requireImageName } from '../../../manager/access/images.ts'
import { principalOf } from '../../../manager/access/principal.ts'
import { authorizeSettings } from '../../../manager/data/volumes/backup/access.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, SHOP, web } from './fixture.ts'

async function start(t: Test) {
  const s = await aLinkedStack(t)
  await s.link({ roles: [] })
  await s.push('c1', [web('v1')])
  return { ...s, roles: () => s.w.store.view(tx => tx.list('role').map(nameOf)) }
}

t.test('deploys and backs up its stack, but reaches neither staging nor the host', async t => {
  const s = await start(t)
  t.equal(await s.attempt(), '1 c1 GIT_SUCCEEDED')
  await s.link({ annotations: { name: 'shop-staging' }, branch: 'next', roles: [] })
  s.w.store.view(tx => {
    const user = principalOf(tx, tx.resolve('link', 'shop').credentialId, 0)
    const backup = make(v1.VolumeBackup, { repository: 'cluster', before: 'pg_dump' })
    t.ok(authorizeSettings(tx, user, make(v1.Volume, { owner: 'shop' }), backup).confined)
    t.notOk(user.rights.allows('view', 'shop-staging'))
    t.doesNotThrow(() => requireImageName(tx, user, 'shop_shop-app'))
    for (const image of ['shop-staging_shop-app', 'shop-staging-web', 'postgres:16'])
      t.throws(() => requireImageName(tx, user, image), { code: 'PermissionDenied' }, image)
  })
  await s.push('c2', [
    aSpec('shop_web', { task: { container: { image: 'v1', privileged: true } } }),
  ])
  t.match((await s.status()).link?.attempt?.message, /"host" permission/)
})

t.test('is removed when the link gets another role, and can be brought back', async t => {
  const s = await start(t)
  await s.link({ roles: ['deployer'] })
  await s.run(20 * SECOND)
  t.strictSame(s.roles(), [])
  await s.link({ roles: [] })
  t.strictSame(s.roles(), ['git:shop'])
})

t.test('outlives its link only until the last deploy is decided', async t => {
  const s = await start(t)
  await s.push('c2', [web('bad')], 0)
  while (!(await s.attempt()).includes('c2')) await s.run(10, 10)
  t.equal(await s.attempt(), '2 c2 GIT_ROLLING_OUT')
  await s.control.unlinkGit(SHOP, caller)
  await s.run(180 * SECOND, 2 * SECOND)
  t.strictSame([s.image(), s.roles(), s.tokens()], ['v1', [], 0])
})

t.test('a rejected image name identifies the stack that holds it', async t => {
  const s = await start(t)
  const deploy = (name: string, image: string) => {
    const services = [aSpec(`${name}_tool`, { task: { container: { image } } })]
    return s.control.deployStack(make(v1.DeployStackRequest, { name, services }), caller)
  }
  const build = (): void =>
    s.w.store.view(tx => {
      const user = principalOf(tx, tx.resolve('link', 'shop').credentialId, 0)
      requireImageName(tx, user, 'shop_app')
    })
  await deploy('crm', 'shop_app')
  t.throws(build, /service crm_tool of stack crm uses this image/)
  await deploy('crm', 'other')
  t.throws(build, /service crm_tool of stack crm can roll back to this image/)
  await deploy('shop_app', 'other')
  t.throws(build, /the name belongs to stack shop_app/)
})
