// Goal: a role that is limited to a stack can use only that stack's link, and cannot redirect it or
// gain permissions through it.
// Method: call an in-memory manager as different users.
import t from 'tap'
import { describeChanges } from '../../../../daemon/api/audit/changes.ts'
import type { StoreChange } from '../../../../manager/state/store/types.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, v1 } from '../../../../proto/index.ts'
import { startTeams } from './teams.ts'

const specOf = (name: string, roles: string[]) => ({
  annotations: { name },
  url: `https://git.test/acme/${name}.git`,
  roles,
})
const DENIED = /permission denied/

t.test("a limited role changes its link's variables, and nothing more", async t => {
  const { admin, shop, store } = await startTeams(t)
  const changes: StoreChange[] = []
  t.teardown(store.watch(batch => changes.push(...batch.changes)))
  const spec = specOf('shop', ['shop'])
  await t.rejects(shop.call('linkGit', { spec }), DENIED)
  await admin.call('linkGit', { spec, secrets: { token: 'git-token' } })
  await admin.call('linkGit', { spec: specOf('blog', ['deployer']) })

  await shop.call('linkGit', { spec, secrets: { variables: { A: 'hidden-value' } } })
  for (const change of [{ url: 'https://other.test/a' }, { roles: ['admin'] }])
    await t.rejects(shop.call('linkGit', { spec: { ...spec, ...change } }), DENIED)
  await t.rejects(shop.call('linkGit', { spec, renewWebhookSecret: true }), DENIED)
  await t.rejects(
    shop.call('linkGit', { spec, secrets: { webhookSecret: 'x'.repeat(16) } }),
    DENIED,
  )
  await t.rejects(shop.call('getGitLog', { stack: 'shop' }), DENIED)
  await admin.call('linkGit', { spec: specOf('shop', ['operator']) })
  await t.rejects(shop.call('linkGit', { spec }), DENIED)

  for (const method of [
    'listGitLinks',
    'listGitAttempts',
    'cancelGit',
    'syncGit',
    'pollGit',
    'pauseGit',
    'resumeGit',
    'unlinkGit',
  ])
    await t.rejects(shop.call(method, { stack: 'blog' }), /not found|permission denied/, method)
  const lists = ['listGitLinks', 'listEvents', 'listProblems'].map(method => shop.call(method, {}))
  const seen = JSON.stringify(await Promise.all(lists))
  t.match(seen, /shop\.git/)
  t.notMatch(seen, /blog|git-token|hidden-value/)
  t.notMatch(JSON.stringify(describeChanges(changes)), /git-token|hidden-value/)
  await shop.call('unlinkGit', { stack: 'shop' })
})

t.test('the default role gives no user a permission', async t => {
  const { admin, shop, store, roleOf, tokenOf, userOf, call } = await startTeams(t)
  const spec = specOf('shop', [])
  await roleOf('weak', ['view', 'deploy', 'cluster'], ['*'])
  await t.rejects((await userOf('weak')).call('linkGit', { spec }), /"exec" permission on shop/)
  t.strictSame(
    store.view(tx => [...tx.byName('role', 'git:shop'), ...tx.list('link')]),
    [],
  )
  await roleOf('linker', ['view', 'deploy', 'exec', 'cluster'], ['*'])
  await (await userOf('linker')).call('linkGit', { spec })
  await t.rejects(shop.call('linkGit', { spec }), /"exec" permission on shop/)

  const reserved = /reserved for the Git link/
  await t.rejects(tokenOf('ci', 'GIT:shop'), reserved)
  await t.rejects(admin.call('linkGit', { spec: specOf('blog', ['git:shop']) }), reserved)
  const wider = { id: 'git:shop', spec: { rights: ['host'], stacks: ['*'] } }
  await t.rejects(call(admin.token, 'Access', 'updateRole', wider), reserved)
  await t.rejects(roleOf('git:blog', ['view'], ['*']), /invalid name/)
})

t.test('the default role gives no user more domains', async t => {
  const { admin, userOf, call } = await startTeams(t)
  const rights = ['view', 'deploy', 'exec', 'cluster']
  await call(admin.token, 'Access', 'createRole', {
    spec: { annotations: { name: 'lead' }, rights, stacks: ['*'], domains: ['crm.test'] },
  })
  const [lead, spec] = [await userOf('lead'), specOf('crm', [])]
  await t.rejects(lead.call('linkGit', { spec }), /can route any domain/)
  await admin.call('linkGit', { spec })
  await t.rejects(lead.call('linkGit', { spec: { ...spec, branch: 'own' } }), /route any domain/)
})

t.test("another stack cannot block a link's builds by naming its image", async t => {
  const { admin, shop, teamOf, store } = await startTeams(t)
  const crm = await teamOf('crm')
  const task = { container: { image: 'shop_app' } }
  const pulled = { container: { image: 'shop/public' } }
  await admin.save('shop', 'shop_web', { task })
  await store.update(tx => {
    const web = tx.resolve('service', 'shop_web')
    const built = make(v1.TaskSpec, { container: { image: 'shop_app', imageId: 'sha256:a' } })
    tx.update('service', { ...web, spec: web.spec && { ...web.spec, task: built } })
  })
  await admin.save('shop', 'shop_public', { task: pulled })
  await crm.save('crm', 'crm_old', { task })
  await admin.call('linkGit', { spec: specOf('shop', []) })

  const blocks = /image shop_app:latest is built by the Git link of stack shop/
  const mounts = [{ type: MountType.IMAGE, source: 'shop_app:latest', target: '/app' }]
  for (const user of [crm, admin])
    for (const container of [{ image: 'shop_app' }, { image: 'web', mounts }])
      await t.rejects(user.save('crm', 'crm_web', { task: { container } }), blocks)
  const box = (name: string) => ({ spec: { annotations: { name }, task } })
  await t.rejects(crm.call('createContainer', box('crm-box')), blocks)

  await admin.call('createContainer', box('debug'))
  await shop.save('shop', 'shop_worker', { task })
  await crm.save('crm', 'crm_public', { task: pulled })
  await crm.save('crm', 'crm_old', { task, replicated: { replicas: 2 } })
  await admin.call('linkGit', { spec: specOf('shop', ['deployer']) })
  await crm.save('crm', 'crm_web', { task })
})
