// A PathWorld whose nodes also execute volume requests, with `./data` deployed on n2.
import type { Test } from 'tap'
import { backupVolume } from '../../../../manager/api/volume/backup/backup.ts'
import { restoreVolume } from '../../../../manager/api/volume/backup/restore.ts'
import { moveVolume } from '../../../../manager/api/volume/move.ts'
import { make } from '../../../../proto/codec.ts'
import { v1, type Volume, type VolumeBackup, type VolumeOrder } from '../../../../proto/index.ts'
import type { PathState } from '../../../../runtime/host-paths.ts'
import { withUnboundMounts } from '../../../../services/data/bound-volume.ts'
import { SECOND } from '../../world.ts'
import { PathWorld, service } from './path-world.ts'
import { DataWorld } from '../volumes/data-world.ts'
import { addBackupSecret, BACKUP_SECRET } from '../../../support/backup-secret.ts'

export const DB: string = service('db', ['./data:/data'])
export const VOLUME = 'shop_path-data'
export const LOCAL = { nodeId: 'test', role: 'local', address: '' } as const

export class DirectoryWorld extends PathWorld {
  readonly orders: (VolumeOrder & { readonly nodeId: string })[] = []
  disks!: DataWorld

  override async start(): Promise<void> {
    await super.start()
    const agents = [...this.world.agents.values()].map(agent => ({ agent, paths: agent.onStream }))
    this.disks = new DataWorld(this.world)
    for (const { agent, paths } of agents) {
      agent.details = () => ({ anonymousVolumes: { names: {} } })
      const volumes = agent.onStream
      agent.onStream = request => {
        if (request.kind !== 'volume' || request.volume.kind === 'check') return paths?.(request)
        this.orders.push({ ...request.volume, nodeId: agent.nodeId })
        return volumes?.(request)
      }
    }
  }

  volume(name: string = VOLUME): Volume {
    return this.world.store.view(tx => tx.resolve('volume', name))
  }

  /** Returns the node and the source of each mount that the service's containers get. */
  mounted(name: string): readonly string[] {
    return this.tasks(name).flatMap(task =>
      (withUnboundMounts(task).spec?.container?.mounts ?? []).map(({ source, volumeSubpath }) =>
        `${task.nodeId} ${source} ${volumeSubpath}`.trim(),
      ),
    )
  }

  async move(toNode: string, id: string = VOLUME): Promise<void> {
    await moveVolume(this.deps, make(v1.MoveVolumeRequest, { id, toNode }))
    await this.settle()
  }

  async backUp(id: string, more: Partial<VolumeBackup> = {}, node = ''): Promise<Volume> {
    await this.during(addBackupSecret(this.deps.store))
    const remote = !more.repository && { repository: 's3://backups/shop', secret: BACKUP_SECRET }
    const settings = make(v1.VolumeBackup, { ...remote, ...more })
    const { volume } = await this.during(backupVolume(this.deps, { id, node, settings }, LOCAL))
    await this.world.run(SECOND)
    return volume
  }

  async restore(id: string = VOLUME): Promise<void> {
    await this.during(restoreVolume(this.deps, make(v1.RestoreVolumeRequest, { id }), LOCAL))
  }

  settle(): Promise<void> {
    return this.world.run(15 * SECOND)
  }
}

export async function aDirectoryWorld(
  t: Test,
  services: string = DB,
  disk: Readonly<Record<string, PathState>> = {},
): Promise<DirectoryWorld> {
  const p = new DirectoryWorld()
  for (const [key, state] of Object.entries(disk)) p.disk.set(key, state)
  await p.start()
  t.teardown(() => p.world.stop())
  if (services !== '') await p.deploy(services, { on: 'n2' })
  return p
}
