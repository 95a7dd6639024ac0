// Goal: an error reveals nothing about an object that the caller may not use, and never contains a
// secret's value.
// Method: refer to other stacks' objects in requests that fail validation.
import t from 'tap'
import { storeFor } from '../../../../manager/access/caller-store.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, v1 } from '../../../../proto/index.ts'
import { parseUserToken } from '../../../../proto/user-token.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { ANONYMOUS_LABEL } from '../../../../services/compose/stack.ts'
import { aSpec, aTask } from '../../../manager/api/fixture.ts'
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
    t.match(error, /is not a token, .* env file|needs an SSH URL/)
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

t.test("errors do not reveal the host path or driver of another stack's volume", async t => {
  const { admin, shop, store } = await startTeams(t)
  const annotations = { name: 'bank_data' }
  const directory = { path: '/srv/ledger', nodeId: 'm1' }
  const volume = { id: 'v1', owner: 'bank', spec: { annotations, driver: 'tape' }, directory }
  await store.update(tx => tx.create('volume', make(v1.Volume, volume)))
  const mounts = [{ type: MountType.VOLUME, source: 'bank_data', target: '/data' }]
  const task = { container: { image: 'web', mounts } }
  await t.rejects(shop.save('shop', 'shop_web', { task }), /bank_data not found/)
  await t.rejects(shop.call('createVolume', { spec: { annotations } }), /bank_data not found/)
  await t.rejects(admin.save('bank', 'bank_web', { task }), /ledger/)
  await t.rejects(admin.call('createVolume', { spec: { annotations } }), /tape/)
})

t.test("a deploy does not confirm a guess of another stack's environment", async t => {
  const { admin, shop, store, service } = await startTeams(t)
  const anonymous = { type: MountType.VOLUME, target: '/data' }
  const shared = { ...anonymous, source: 'crm_x', volumeLabels: { [ANONYMOUS_LABEL]: 'bank_web' } }
  const parts = (pin: number, mount = anonymous) => ({
    task: { container: { image: 'web', env: [`PIN=${pin}`], mounts: [mount] } },
  })
  await admin.save('bank', 'bank_web', parts(1))
  const serviceId = service('bank_web').id
  await store.update(tx => tx.create('task', aTask('t1', { serviceId })))
  const guess = (pin: number) => {
    const services = ['bank_web', 'shop_web'].map(name => aSpec(name, parts(pin, shared)))
    return shop.call('deployStack', { name: 'shop', services }).catch(messageOf)
  }
  t.equal(await guess(1), await guess(2))
})

t.test("a deploy does not confirm a guess of a hidden volume's backup destination", async t => {
  const { admin, shop, store } = await startTeams(t)
  const named = { annotations: { name: 'ledger' } }
  const backup = { repository: '/right/ledger', everyMs: 3_600_000 }
  await store.update(tx => tx.create('volume', make(v1.Volume, { id: 'v1', spec: named, backup })))
  const deploy = (user: typeof shop, repository: string) =>
    user.call('deployStack', {
      name: 'shop',
      volumes: [{ spec: named, backup: { ...backup, repository } }],
    })
  for (const guess of ['/right', '/wrong']) await t.rejects(deploy(shop, guess), /ledger not found/)
  await deploy(admin, '/right')
  await t.resolves(deploy(shop, '/right'), "a team can repeat an administrator's deploy")
})

t.test('a team can publish ports, scale and restart with a shared secret and network', async t => {
  const { admin, shop, store } = await startTeams(t)
  await admin.addSecret('bank_key', 'value', 'bank')
  await admin.call('createNetwork', { spec: { annotations: { name: 'bank_net' } } })
  const secrets = [{ secretName: 'bank_key', file: { name: 'key' } }]
  const task = { container: { image: 'web', secrets }, networks: [{ target: 'bank_net' }] }
  const stack = (replicas: number) => ({
    name: 'shop',
    networks: [{ name: 'bank_net' }],
    secrets: [{ name: 'bank_key' }],
    services: [
      aSpec('shop_web', { task, replicated: { replicas } }),
      aSpec('shop_api', { endpoint: { ports: [{ target: 80, published: 8080 + replicas }] } }),
    ],
  })
  await admin.call('deployStack', stack(1))
  await shop.call('deployStack', stack(2))
  await shop.call('restartService', { id: 'shop_web' })
  t.equal(store.view(tx => tx.resolve('secret', 'bank_key')).spec?.data.length, 5)
})
