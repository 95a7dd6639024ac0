// Simulated nodes that store backups in the same way as agent/volumes/holder, modelling each
// repository as a list of snapshots. The volumes are on n1, where one service mounts them all.
import { make } from '../../../../proto/codec.ts'
import {
  type BackupOrder,
  MountType,
  type Node,
  type RepositoryLink,
  type StreamFrame,
  type StreamRequest,
  type Volume,
  type VolumeBackup,
  type VolumeOrder,
  type VolumeReport,
  v1,
} from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { grpcCode, StatusError, toStatusError } from '../../../../runtime/errors.ts'
import { aService, aTaskSpec, SECOND, World } from '../../world.ts'
import { HolderDisks } from './holder-disks.ts'

const WORK_MS = 200

export class HolderWorld {
  readonly world = new World()
  readonly disks = new HolderDisks(this.world.clock)
  /** Snapshot IDs, keyed by "node/volume id". */
  readonly repositories = this.disks.repositories
  /** Maps a node ID to the error that the node returns when asked to open a repository. */
  readonly rejections = new Map<string, StatusError>()
  rejected = 0
  /** If set, a backup set reports this many snapshots and never ends. */
  hangsAfterSnapshots: number | undefined
  /** A "from>to" entry for each backup or copy that a backup node has received. */
  readonly writes: string[] = []
  /** Maps the token of each open repository to its writer. */
  readonly #writers = new Map<string, string>()
  #count = 0

  async start(
    nodes: number,
    volumes: readonly string[],
    constraints = ['node.hostname==n1'],
  ): Promise<void> {
    const { world } = this
    await world.start(Array.from({ length: nodes }, (_, index) => `n${index + 1}`))
    for (const id of world.agents.keys()) await this.#equip(id)
    const mounts = volumes.map(source => ({ type: MountType.VOLUME, source, target: `/${source}` }))
    const placement = { constraints }
    const task = aTaskSpec({ container: { image: 'db:1', mounts }, placement })
    const { id } = await world.create(aService('db', { task }))
    await world.until(() => world.running(id).length === 1, 2 * SECOND)
  }

  async connect(nodeId: string, waitMs = 61 * SECOND): Promise<void> {
    this.world.connect(nodeId).onStream = request => this.#serve(nodeId, request)
    await this.world.run(100)
    await this.#equip(nodeId)
    await this.world.run(waitMs)
  }

  /** Backs up all volumes and waits for the backups to be copied. */
  async backUp(settings: Partial<VolumeBackup> = {}): Promise<void> {
    await this.changeVolumes(({ backup }) => {
      const run = { runId: `run${++this.#count}`, askedAtMs: this.world.clock.now() }
      return {
        backup: make(v1.VolumeBackup, { ...backup, repository: 'cluster', ...settings, ...run }),
      }
    })
    await this.world.run(3 * SECOND)
  }

  async changeVolumes(change: (volume: Volume) => Partial<Volume>): Promise<void> {
    await this.world.store.update(tx => {
      for (const volume of tx.list('volume')) tx.update('volume', { ...volume, ...change(volume) })
    })
  }

  async changeNode(id: string, change: (node: Node) => object): Promise<void> {
    await this.world.store.update(tx => {
      const node = tx.resolve('node', id)
      tx.update('node', { ...node, ...change(node) })
    })
  }

  volume(name = 'data'): Volume {
    return this.world.store.view(tx => tx.resolve('volume', name))
  }

  backup(name = 'data'): VolumeBackup {
    return this.volume(name).backup ?? make(v1.VolumeBackup, {})
  }

  /** Returns the nodes that the store lists as holding the volume's backups. */
  holders(name = 'data'): readonly string[] {
    return this.backup(name)
      .holders.map(({ nodeId }) => nodeId)
      .toSorted()
  }

  /** Returns the nodes that have a repository for the volume `data`. */
  stored(): readonly string[] {
    return [...this.world.agents.keys()].filter(id => this.snapshotsOn(id).length > 0).toSorted()
  }

  snapshotsOn(nodeId: string): readonly string[] {
    return this.repositories.get(`${nodeId}/${this.volume().id}`) ?? []
  }

  intactOn(nodeId: string): readonly string[] {
    return this.disks.intact(`${nodeId}/${this.volume().id}`)
  }

  damage(nodeId: string, snapshot: string): void {
    this.disks.damage(`${nodeId}/${this.volume().id}`, snapshot)
  }

  async #equip(id: string): Promise<void> {
    this.world.agent(id).onStream = request => this.#serve(id, request)
    await this.changeNode(id, node => ({
      description: { ...node.description, logFormat: LOG_FORMAT },
    }))
  }

  #serve(nodeId: string, request: StreamRequest): void {
    if (request.kind !== 'volume' || this.world.agent(nodeId).silent) return
    const { clock, dispatcher } = this.world
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const first = make(v1.StreamFrame, { streamId: request.id })
    const send = (frame: Partial<StreamFrame>): void => ours.send({ ...first, ...frame })
    dispatcher.attachStream({ nodeId }, first, theirs)
    const { volume: order } = request
    const work = (): void => {
      try {
        const limit = order.kind === 'backupSet' ? this.hangsAfterSnapshots : undefined
        for (const report of this.#execute(nodeId, order, request.id).slice(0, limit))
          send({ volume: make(v1.VolumeReport, report) })
        if (limit !== undefined) return
        if (order.kind !== 'serve' && order.kind !== 'offer') send({ end: true })
      } catch (thrown) {
        const { message, code } = toStatusError(thrown)
        send({ end: true, error: message, errorCode: grpcCode(code) })
      }
    }
    const cancel = clock.after(WORK_MS, work)
    ours.onEnd(() => {
      cancel()
      this.#writers.delete(request.id)
    })
  }

  #execute(nodeId: string, order: VolumeOrder, token: string): readonly Partial<VolumeReport>[] {
    if (order.kind === 'serve') {
      const rejection = this.rejections.get(nodeId)
      if (rejection) {
        this.rejected++
        throw rejection
      }
      const { volumeId, toNodeId, write, checkAll = false } = order.serve
      if (write) this.#writers.set(token, toNodeId)
      const link = { nodeId, volumeId, address: `${nodeId}:1`, token }
      return [{ link, repairs: write ? this.disks.openForWriting(keyOf(link), checkAll) : [] }]
    }
    if (order.kind === 'backup') return [this.#backUp(nodeId, order.backup, order.moveId)]
    if (order.kind === 'backupSet')
      return order.backupSet.members.map(member => ({
        ...this.#backUp(nodeId, member.order, order.moveId),
        volume: member.volume,
      }))
    if (order.kind === 'copy' && order.copy.to) {
      const { to, snapshot } = order.copy
      this.disks.copy(`${nodeId}/${to.volumeId}`, this.#write(nodeId, to), order.copy)
      return [{ snapshot }]
    }
    return order.kind === 'sweep' ? [this.disks.sweep(nodeId, order.sweep)] : this.#read(order)
  }

  #read(order: VolumeOrder): readonly Partial<VolumeReport>[] {
    if (order.kind === 'offer') return [{ offer: make(v1.VolumeOffer, {}) }]
    if (order.kind === 'list' && order.list.link) {
      const ids = this.repositories.get(keyOf(order.list.link)) ?? []
      return [
        { snapshots: ids.map(id => make(v1.VolumeSnapshot, { id, ...this.disks.made.get(id) })) },
      ]
    }
    if (order.kind !== 'restore' || !order.restore.link) return []
    const snapshot = order.restore.restore?.snapshot ?? ''
    this.disks.requireIntact(keyOf(order.restore.link), snapshot)
    return [{ snapshot }]
  }

  #backUp(nodeId: string, order: BackupOrder | null, setId: string): Partial<VolumeReport> {
    // No ID may be a prefix of another.
    const snapshot = `snapshot${String(++this.#count).padStart(4, '0')}`
    if (!order?.link || !order.backup) return { snapshot }
    const { link, backup, dataId = '' } = order
    const key = this.#write(nodeId, link)
    this.disks.made.set(snapshot, { atMs: this.world.clock.now(), setId, dataId })
    this.disks.add(key, [snapshot], { ...backup, dataId }, [snapshot, backup.snapshot])
    return { snapshot }
  }

  /** Checks and records a write. @returns the repository's key */
  #write(from: string, link: RepositoryLink): string {
    if (this.#writers.get(link.token) !== from) throw new StatusError('Internal', 'not the writer')
    this.writes.push(`${from}>${link.nodeId}`)
    return keyOf(link)
  }
}

const keyOf = ({ nodeId, volumeId }: RepositoryLink): string => `${nodeId}/${volumeId}`
