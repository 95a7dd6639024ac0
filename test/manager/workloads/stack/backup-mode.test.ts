// Goal: only new backups pause automatically, and a schedule that 0.4 stored stays live.
// Method: store such a schedule in an in-memory manager, and change it with deploys and requests.
import t from 'tap'
import { authorizedSettings } from '../../../../manager/data/volumes/backup/authorized-settings.ts'
import { settingsUpdate } from '../../../../cli/backup/settings.ts'
import { requestedDestination } from '../../../../manager/api/volume/backup/destinations.ts'
import { make } from '../../../../proto/codec.ts'
import { v1, type VolumeBackup } from '../../../../proto/index.ts'
import { backupMode } from '../../../../services/backup/mode.ts'
import { roundTrip, stackConsole } from '../../../compose/round-trip.ts'
import { ROOT } from '../../../daemon/api/https/fixture.ts'

const RELEASED = make(v1.VolumeBackup, {
  repository: 'cluster',
  everyMs: 60_000,
  keep: 3,
  copies: 1,
})

t.test('deploys', async t => {
  const manager = await stackConsole(t)
  const stored = () => manager.store.view(tx => tx.resolve('volume', 'shop_data'))
  const mode = () => backupMode(stored().backup ?? {})
  const deploy = async (settings: string) => {
    const text = `name: shop
services: { db: { image: 'db:1', volumes: ['data:/data'] } }
volumes: { data: { x-skein: { backup: { to: cluster, ${settings} } } } }`
    await manager.deployAs('shop', text)
    t.strictSame(await roundTrip(manager, 'shop', 'shop'), [])
    return mode()
  }
  t.equal(await deploy('every: 1m, keep: 3'), 'auto')
  await manager.store.update(tx => tx.update('volume', { ...stored(), backup: RELEASED }))
  const before = stored()
  for (const same of ['', 'mode: live'])
    t.equal(await deploy(`every: 1m, keep: 3, ${same}`), 'live')
  t.equal(stored(), before)
  t.equal(await deploy('every: 2m, keep: 4'), 'live')
  t.equal(await deploy('every: 2m, mode: auto-pause'), 'auto')
  t.equal(await deploy('every: 3m'), 'auto')
  for (const [revision, expected] of [
    [2, 'live'],
    [1, 'auto'],
  ] as const) {
    await manager.control.rollBackStack(
      make(v1.RollBackStackRequest, { name: 'shop', revision }),
      ROOT,
    )
    t.equal(mode(), expected)
  }
})

t.test('commands', async t => {
  const { store } = await stackConsole(t)
  const modeAfter = (backup: VolumeBackup | null, change: Partial<VolumeBackup>) => {
    const [volume, request] = [make(v1.Volume, { backup }), settingsUpdate(change)]
    const stored = requestedDestination(volume, request)
    return backupMode(
      store.view(tx => authorizedSettings(tx, undefined, volume, stored, request)).settings,
    )
  }
  const live = { repository: 'cluster', pause: false, stop: false }
  t.equal(modeAfter(null, { repository: 'cluster' }), 'auto')
  t.equal(modeAfter(null, live), 'live', '--live, as every release sends it')
  t.equal(modeAfter(RELEASED, { everyMs: 120_000, keep: 5 }), 'live')
  t.equal(modeAfter(RELEASED, { ...live, autoPause: true }), 'auto')
  t.equal(modeAfter({ ...RELEASED, autoPause: true }, { keep: 5 }), 'auto')
})
