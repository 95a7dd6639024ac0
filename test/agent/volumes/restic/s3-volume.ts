// A volume that the agent's code backs up to S3, pausing its one container.
import { randomBytes } from 'node:crypto'
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { backupVolumes } from '../../../../agent/volumes/backup.ts'
import type { VolumeLinks } from '../../../../agent/volumes/links.ts'
import { ResticCaches } from '../../../../agent/volumes/restic/cache.ts'
import { restoreVolume } from '../../../../agent/volumes/restore.ts'
import { make } from '../../../../proto/codec.ts'
import { v1, type VolumeBackup, type VolumeReport } from '../../../../proto/index.ts'
import type { DelayedS3 } from '../../../support/s3.ts'
import { directoryNode, type Side } from '../two-nodes.ts'

export interface MeasuredBackup extends Partial<VolumeReport> {
  readonly requests: readonly string[]
  readonly requestsWhilePaused: number
}

export class S3Volume {
  readonly node: Side
  readonly cacheDirectory: string
  /** The free space that the node's disk reports. */
  freeBytes = 2 ** 40
  nowMs = Date.now()
  /** Called just before the container is paused. */
  onPause = (): void => this.write('log')
  readonly #s3: DelayedS3

  constructor(root: string, s3: DelayedS3) {
    const node = directoryNode(root, 'n1', {} as VolumeLinks)
    const space = async () => ({ freeBytes: this.freeBytes, totalBytes: 2 ** 40 })
    const clock = { ...node.clock, now: () => this.nowMs }
    const deps = { ...node, clock, largeFiles: { ...node.largeFiles, space } }
    this.cacheDirectory = join(root, 'cache')
    this.node = { ...deps, caches: new ResticCaches(deps, this.cacheDirectory) }
    this.#s3 = s3
    node.volumes.users.add('db')
  }

  /** The file appears an hour old, so that only the next backup reads it. */
  write(name: string, content: Buffer | string = randomBytes(4_000)): void {
    const path = join(this.node.path('db'), name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, content)
    const time = new Date(Date.now() - 3_600_000)
    utimesSync(path, time, time)
  }

  async restore(snapshot = ''): Promise<void> {
    const { address, environment } = this.#s3
    const restore = { repository: `${address}/db`, snapshot }
    const order = make(v1.RestoreOrder, { restore, environment })
    const { signal } = new AbortController()
    this.node.volumes.users.clear()
    await restoreVolume(this.node, { volume: 'copy', moveId: 'restore' }, order, signal)
  }

  async backUp(settings: Partial<VolumeBackup> = {}): Promise<MeasuredBackup> {
    const { address, environment, requests } = this.#s3
    const { node } = this
    let requestsWhilePaused = 0
    requests.length = 0
    const pause = (id: string): Promise<void> => {
      this.onPause()
      requestsWhilePaused -= requests.length
      return node.volumes.pause(id)
    }
    const resume = (id: string): Promise<void> => {
      requestsWhilePaused += requests.length
      return node.volumes.resume(id)
    }
    const backup = { repository: `${address}/db`, pause: true, ...settings }
    const members = [{ volume: 'db', order: make(v1.BackupOrder, { backup, environment }) }]
    const deps = { ...node, volumes: { ...node.volumes, pause, resume } }
    const { signal } = new AbortController()
    const [report] = await backupVolumes(deps, { id: 'set', members }, signal, () => undefined)
    return { ...report, requests: [...requests], requestsWhilePaused }
  }
}
