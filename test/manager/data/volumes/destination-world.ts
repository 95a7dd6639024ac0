// A cluster with two nodes, in which volumes are backed up through the Control API.
import type { Test } from 'tap'
import { settingsUpdate } from '../../../../cli/backup/settings.ts'
import { backupVolume } from '../../../../manager/api/volume/backup/backup.ts'
import { type BackupUpdate, MountType, type VolumeBackup } from '../../../../proto/index.ts'
import { requireDestination } from '../../../../services/backup/destinations.ts'
import { caller } from '../../api/fixture.ts'
import { aService, aTaskSpec, SECOND, World } from '../../world.ts'
import { DataWorld } from './data-world.ts'
import { addBackupSecret, BACKUP_SECRET } from '../../../support/backup-secret.ts'

export const MINUTE = 60 * SECOND
export const NEAR = { repository: 's3:near', everyMs: MINUTE, secret: BACKUP_SECRET }
export const FAR = { repository: 's3:far', everyMs: 1_440 * MINUTE, secret: BACKUP_SECRET }

/** @param services the volumes that each service mounts */
export async function destinationWorld(t: Test, services = [['db-data']]) {
  const w = new World()
  await w.start(['n1', 'n2'])
  t.teardown(() => w.stop())
  for (const [at, names] of services.entries()) {
    const mounts = names.map(source => ({ type: MountType.VOLUME, source, target: `/${source}` }))
    const task = aTaskSpec({ container: { image: 'db:1', mounts } })
    const { id } = await w.create(aService(`db${at}`, { task }))
    await w.until(() => w.running(id).length === 1, 2 * SECOND)
  }
  const disks = new DataWorld(w)
  disks.write()
  await addBackupSecret(w.store)
  const deps = {
    ...w.deps,
    nodeId: () => 'n1',
    openStream: w.dispatcher.openStream.bind(w.dispatcher),
  }
  const completed = async <T>(call: Promise<T>, ms = SECOND): Promise<T> => {
    await Promise.allSettled([call, w.run(ms)])
    return call
  }
  const request = (
    specified: Partial<VolumeBackup>,
    id = 'db-data',
    more: Partial<BackupUpdate> = {},
  ) => {
    const { settings, update } = settingsUpdate(specified)
    return completed(backupVolume(deps, { id, settings, update: { ...update, ...more } }, caller))
  }
  const volume = (id = 'db-data') => w.store.view(tx => tx.resolve('volume', id))
  const at = ({ repository }: typeof NEAR, id?: string) =>
    requireDestination(volume(id), repository)
  return { w, disks, deps, completed, request, volume, at }
}
