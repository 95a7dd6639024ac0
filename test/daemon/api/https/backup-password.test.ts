// Goal: the password of the cluster's backups reaches no workload and no volume backup. A cluster
// that already shares it keeps working, warns, and can change the password.
// Method: call an in-memory manager, and inspect the instructions that nodes would receive.
import t, { type Test } from 'tap'
import { settingsUpdate } from '../../../../cli/backup/settings.ts'
import { backupOrder } from '../../../../manager/data/volumes/backup/order.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { type ServiceParts, startTeams } from './teams.ts'

const RESERVED = /password of the cluster's backups/
const mounting = (secretName: string, image = 'web:1'): ServiceParts => ({
  task: { container: { image, secrets: [{ secretName, file: { name: 'keys' } }] } },
})

async function setUp(t: Test) {
  const teams = await startTeams(t)
  const { admin, store } = teams
  await admin.addSecret('state', 'RESTIC_PASSWORD=one')
  await admin.addSecret('copy', 'A=b\nexport RESTIC_PASSWORD="one"')
  await admin.addSecret('other', 'RESTIC_PASSWORD=two')
  const volume = { id: 'v', spec: { annotations: { name: 'data' } }, copies: [{ nodeId: 'm1' }] }
  await store.update(tx => tx.create('volume', make(v1.Volume, volume)))
  const schedule = (secret: string, repository: string) =>
    settingsUpdate({ repository, secret, everyMs: 3_600_000 })
  return {
    ...teams,
    deployer: await teams.userOf('deployer'),
    backUpCluster: (secret: string, to = '/state') =>
      admin.call('backupCluster', schedule(secret, to)),
    backUpVolume: (secret: string) =>
      admin.call('backupVolume', { id: 'data', ...schedule(secret, '/volumes') }),
    addTarget: (secret: string) =>
      admin.call('createBackupTarget', {
        name: 'nightly',
        repository: '/t',
        secret,
        stacks: ['*'],
      }),
  }
}

t.test('nothing else can use the password, even from another secret', async t => {
  const { admin, deployer, backUpCluster, backUpVolume, addTarget } = await setUp(t)
  await backUpCluster('state')
  for (const secret of ['state', 'copy']) {
    for (const user of [admin, deployer])
      await t.rejects(user.save('app', 'app', mounting(secret)), RESERVED)
    const spec = { annotations: { name: 'box' }, ...mounting(secret) }
    await t.rejects(deployer.call('createContainer', { spec }), RESERVED)
    await t.rejects(backUpVolume(secret), RESERVED)
    await t.rejects(addTarget(secret), RESERVED)
  }
  await t.resolves(deployer.save('app', 'app', mounting('other')))
  await t.resolves(backUpVolume('other'))
})

t.test('a limited role cannot test guesses of the password', async t => {
  const { shop, backUpCluster } = await setUp(t)
  await backUpCluster('state')
  await shop.addSecret('shop_guess', 'RESTIC_PASSWORD=one', 'shop')
  await t.resolves(shop.save('shop', 'shop_web', mounting('shop_guess')))
})

t.test("backups reject a password that is in use, and a team's secret", async t => {
  const { admin, shop, backUpCluster, backUpVolume } = await setUp(t)
  await backUpVolume('copy')
  await t.rejects(backUpCluster('state'), /the backups of volume data/)
  await admin.save('app', 'app', mounting('other'))
  await t.rejects(backUpCluster('other'), /service app/)
  await shop.addSecret('backups', 'RESTIC_PASSWORD=three', 'shop')
  await t.rejects(backUpCluster('backups'), /belongs to stack shop/)
  await t.rejects(backUpVolume('backups'), /belongs to stack shop/)
})

t.test('a shared password keeps working until it is changed', async t => {
  const { admin, deployer, store, backUpCluster, backUpVolume, addTarget } = await setUp(t)
  await backUpVolume('state')
  await addTarget('copy')
  await admin.save('app', 'app', mounting('state'))
  const backup = make(v1.VolumeBackup, { repository: '/state/skein-cluster', secret: 'state' })
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), backup }))

  t.match(await backUpCluster('state'), { warnings: [/service app.*volume data.*target nightly/] })
  t.match(await backUpVolume('state'), { warnings: [RESERVED] })
  const order = store.view(tx => backupOrder(tx, tx.resolve('volume', 'data'), 'm1'))
  t.same(order.environment, { RESTIC_PASSWORD: 'one' })
  await t.resolves(
    deployer.save('app', 'app', { ...mounting('state'), replicated: { replicas: 3 } }),
  )
  await t.rejects(deployer.save('app', 'app', mounting('state', 'cat:1')), RESERVED)
  await t.resolves(admin.save('app', 'app', mounting('state', 'web:2')))

  t.match(await backUpCluster('other', '/new'), { warnings: { length: 0 } })
  t.match(await backUpVolume('state'), { warnings: { length: 0 } })
  await t.rejects(deployer.save('new', 'new', mounting('state')), RESERVED, 'it opens old backups')
})
