// Goal: a Compose file declares several backup destinations, each with its own permissions, and a
// deploy keeps those that commands have added.
// Method: deploy Compose files through the console API of an in-memory manager.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { backupsOf, destinationName } from '../../../../services/backup/destinations.ts'
import { roundTrip, stackConsole } from '../../../compose/round-trip.ts'
import { ROOT } from '../../../daemon/api/https/fixture.ts'
import { addBackupSecret, BACKUP_SECRET } from '../../../support/backup-secret.ts'

const CLUSTER = '{ to: cluster, every: 1m }'
const BOTH = `[{ to: 'rest:https://me:private@far', every: 24h, secret: ${BACKUP_SECRET} }, ${CLUSTER}]`

async function setUp(t: Test) {
  const manager = await stackConsole(t)
  await addBackupSecret(manager.store)
  const deploy = async (backup: string, role: 'admin' | 'shop' = 'admin'): Promise<string> => {
    const text = `name: shop
services: { db: { image: 'db:1', volumes: ['data:/data'] } }
volumes: { data: { x-skein: { backup: ${backup} } } }
secrets: { ${BACKUP_SECRET}: { external: true } }`
    return (await manager.deployAs(role, text)).steps.flatMap(({ details }) => details).join('\n')
  }
  const volume = () => manager.store.view(tx => tx.resolve('volume', 'shop_data'))
  const scheduled = () =>
    backupsOf(volume()).flatMap(each => (each.everyMs ? destinationName(volume(), each) : []))
  return { manager, deploy, volume, scheduled }
}

t.test('a list of destinations is planned, exported, reduced and rolled back', async t => {
  const { manager, deploy, scheduled } = await setUp(t)
  await t.rejects(deploy(BOTH, 'shop'), /host\\" permission/)
  await t.rejects(deploy(`[${CLUSTER}, ${CLUSTER}]`), /only one schedule for cluster/)
  t.match(await deploy(BOTH), /backup to cluster every 1m.*\nbackup to rest:https:..far every 24h/)
  t.equal(await deploy(BOTH, 'shop'), '')
  t.notMatch(await manager.exportAs('shop', 'shop'), /private/)
  t.strictSame(await roundTrip(manager, 'shop', 'shop'), [])
  t.match(await deploy(CLUSTER), 'no more backups to rest:https://far')
  t.strictSame(scheduled(), ['cluster'])
  await manager.control.rollBackStack(
    make(v1.RollBackStackRequest, { name: 'shop', revision: 1 }),
    ROOT,
  )
  t.strictSame(scheduled(), ['cluster', 'rest:https://far'])
  await manager.control.removeStack({ name: 'shop' }, ROOT)
  t.strictSame(scheduled(), [])
})

t.test('a deploy keeps the schedules that commands added before and after it', async t => {
  const { manager, deploy, volume, scheduled } = await setUp(t)
  const add = (repository: string) => {
    const update = { fields: ['repository', 'everyMs'], severalDestinations: true }
    const request = { id: 'shop_data', settings: { repository, everyMs: 3_600_000 }, update }
    return manager.control.backupVolume(make(v1.BackupVolumeRequest, request), ROOT)
  }
  const spec = { annotations: { name: 'shop_data' } }
  await manager.store.update(tx =>
    tx.create('volume', make(v1.Volume, { id: 'v', spec, copies: [{ nodeId: 'm1' }] })),
  )
  await add('/before')
  await deploy(CLUSTER)
  await add('/after')
  const before = volume()
  await deploy(CLUSTER)
  t.equal(volume(), before)
  t.strictSame(scheduled(), ['cluster', '/before', '/after'])
  await deploy('[]')
  t.strictSame(scheduled(), ['/before', '/after'])
})
