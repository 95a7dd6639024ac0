// Goal: an error reveals nothing about an object that the caller may not use, and never contains a
// secret's value.
// Method: refer to other stacks' objects in requests that fail validation.
import t from 'tap'
import { storeFor } from '../../../../manager/access/caller-store.ts'
import { parseUserToken } from '../../../../proto/user-token.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { HIDDEN_MARK, UNPARSABLE } from './isolation/scene.ts'
import { startTeams } from './teams.ts'

const spec = { annotations: { name: 'shop' }, url: 'https://git.test/shop.git', roles: ['shop'] }

t.test('git link authorizes before it parses a secret', async t => {
  const { admin, shop, store, tokenOf, call } = await startTeams(t)
  const viewer = await tokenOf('ann', 'shop', 'viewer')
  const asViewer = (secret: string) => call(viewer, 'Control', 'linkGit', { spec, secret })
  for (const [name, data] of Object.entries(UNPARSABLE)) {
    await admin.call('createSecret', { spec: { annotations: { name }, data } })
    const { id } = store.view(tx => tx.resolve('secret', name))
    await t.rejects(shop.call('linkGit', { spec, secret: id }), /not found/)
    await t.rejects(asViewer(name), /permission denied/)
    const error = await admin.call('linkGit', { spec, secret: name }).catch(messageOf)
    t.match(error, /is not a token, .* \(line 1\)|needs an SSH URL/)
    t.notMatch(error, HIDDEN_MARK)
  }

  for (const stack of ['shop', 'bank']) await admin.addSecret(`${stack}_git`, 'A=1\nB=2', stack)
  await admin.call('linkGit', { spec, secret: 'shop_git' })
  await t.resolves(asViewer('shop_git'), "a team can repeat its link's own secret")
  await admin.call('linkGit', { spec, secret: 'bank_git' })
  await t.rejects(asViewer('bank_git'), /permission denied/)
})

t.test('a handler resolves the value of a secret only if the caller may use it', async t => {
  const { admin, store, tokenOf } = await startTeams(t)
  const credentialId = parseUserToken(await tokenOf('ann', 'shop', 'viewer'))?.id ?? ''
  const scoped = storeFor(store, systemClock, { person: { credentialId } })
  const sizeOf = (name: string) => scoped.view(tx => tx.resolve('secret', name).spec?.data.length)
  for (const stack of ['shop', 'bank']) await admin.addSecret(`${stack}_key`, 'value', stack)
  t.same([sizeOf('shop_key'), sizeOf('bank_key')], [5, 0])
})

t.test("a hidden network's ID resolves only after an administrator has shared it", async t => {
  const { admin, shop, store } = await startTeams(t)
  await admin.call('createNetwork', { spec: { annotations: { name: 'bank_net' } } })
  const target = store.view(tx => tx.resolve('network', 'bank_net').id)
  const task = { container: { image: 'web' }, networks: [{ target }] }
  const twice = { ...task, networks: [{ target }, { target: 'bank_net' }] }
  await t.rejects(shop.save('shop', 'shop_web', { task: twice }), new RegExp(`${target} not found`))
  await admin.save('shop', 'shop_web', { task })
  await t.resolves(shop.save('shop', 'shop_web', { task, replicated: { replicas: 2 } }))
})

t.test("joining another stack's service does not reveal its settings", async t => {
  const { admin, shop } = await startTeams(t)
  await admin.save('bank', 'bank_web', { replicated: { replicas: 3 } })
  await shop.save('shop', 'shop_old')
  const task = { container: { image: 'web', networkMode: 'service:bank_web' } }
  for (const name of ['shop_new', 'shop_old'])
    await t.rejects(
      shop.save('shop', name, { task, replicated: { replicas: 9 } }),
      /not found|permission denied/,
    )
})
