// A simulated node's part in backups and restores. It stores and restores Disk.contents.
import { type InitOf, make } from '../../proto/codec.ts'
import {
  type BackupOrder,
  type RestoreOrder,
  type StreamFrame,
  type StreamRequest,
  v1,
  type VolumeOrder,
  type VolumeSnapshot,
} from '../../proto/index.ts'
import { errorFrame } from '../../proto/status.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import { StatusError } from '../../runtime/errors.ts'
import { lacksPassword } from '../../services/backup/password.ts'
import { isCopyName } from '../../services/data/checkpoint.ts'
import { SET_ASIDE_LABEL, setAsideName } from '../../services/data/set-aside.ts'
import { WORKSPACE_PREFIX } from '../../services/data/workspace-volume.ts'
import type { Disk } from './disk.ts'
import { sha256 } from './node-requests.ts'

type Report = InitOf<typeof v1.VolumeReport>
/** The snapshots of each repository, newest first. */
export type Repositories = Map<string, (VolumeSnapshot & { readonly content: string })[]>

const BARRIERS = 4

export class SimulatedBackups {
  /** Nodes that are given the same map share their destinations. Unset, backups are not simulated. */
  repositories: Repositories | undefined
  /** The backup requests that the node has received, oldest first. */
  readonly orders: VolumeOrder[] = []
  /** Called before each step. It may throw to fail the step. */
  onStep: (step: 'backup' | 'stage' | 'swap', volume: string) => void = () => undefined
  /** What the node reports about any backup that it is asked to measure. */
  space = { bytes: 1e6, sparse: false, freeBytes: 100e9, reserveBytes: 5e9 }
  readonly #clock: Clock
  readonly #disk: Disk
  /** The restored content, and after the swap the replaced one, by move ID. */
  readonly #workspaces = new Map<string, { content: string; isSwapped: boolean }>()

  constructor(clock: Clock, disk: Disk) {
    this.#clock = clock
    this.#disk = disk
  }

  /** @returns whether the request has been dealt with */
  serve({ id, volume: order }: StreamRequest, stream: Duplex<StreamFrame, StreamFrame>): boolean {
    if (!order || !this.repositories) return false
    const send = (frame: InitOf<typeof v1.StreamFrame>): void =>
      stream.send(make(v1.StreamFrame, { ...frame, streamId: id }))
    const finish = (work: () => readonly Report[]): void => {
      try {
        for (const volume of work()) send({ volume })
        send({ end: true })
      } catch (error) {
        send(errorFrame(error))
      }
    }
    if (order.kind === 'remove') this.#cleanUp(order.volume, order.moveId, order.remove.kind)
    if (order.kind === 'remove' && order.remove.kind === v1.VolumeLeftover.Kind.SUPERSEDED)
      finish(() => [{ setAside: this.#supersede(order) }])
    else if (order.kind === 'list') finish(() => [{ snapshots: this.#snapshots(order.list) }])
    else if (order.kind === 'measure') finish(() => [{ space: this.space }])
    else if (order.kind === 'restore') finish(() => [this.#restore(order, order.restore)])
    else if (order.kind === 'serve')
      send({ volume: { link: { volumeId: order.serve.volumeId, address: 'holder:1' } } })
    else if (order.kind === 'backup' || order.kind === 'backupSet') {
      this.orders.push(order)
      const reach = (barrier: number): void =>
        order.together && barrier <= BARRIERS
          ? send({ volume: { atBarrier: barrier } })
          : finish(() => this.#backUp(order))
      stream.onMessage(({ openBarrier = 0 }) => reach(openBarrier + 1))
      reach(1)
    } else return false
    return true
  }

  #backUp({ moveId: setId, volume, backup, backupSet }: VolumeOrder): readonly Report[] {
    this.onStep('backup', volume)
    const members = backupSet?.members ?? [{ volume, order: backup }]
    for (const { order } of members)
      if (
        lacksPassword(keyOf(order), order?.environment ?? {}) &&
        !this.repositories?.has(keyOf(order))
      )
        throw new StatusError('FailedPrecondition', 'a new repository needs its own password')
    return members.map(({ volume: name, order }) => {
      const content = this.#disk.contents.get(order?.directory || name) ?? ''
      const [id, key] = [sha256(setId + name), keyOf(order)]
      const { dataId = '', revision = '' } = order ?? {}
      const snapshot = { id, setId, atMs: this.#clock.now(), dataId, revision, content }
      this.repositories?.set(key, [snapshot, ...(this.repositories.get(key) ?? [])])
      return { volume: name, snapshot: id }
    })
  }

  #snapshots(order: Pick<BackupOrder, 'backup' | 'link'>) {
    const snapshots = this.repositories?.get(keyOf(order))
    if (snapshots) return snapshots
    throw new StatusError('NotFound', `there is no backup repository at ${keyOf(order)}`)
  }

  #restore(
    { volume, moveId }: VolumeOrder,
    { restore, link, setAside, step }: RestoreOrder,
  ): Report {
    if (setAside) {
      const content = this.#disk.contents.get(setAside) ?? ''
      this.#workspaces.set(moveId, { content, isSwapped: false })
      if (step === v1.RestoreOrder.Step.CREATE) this.#exchange(volume, moveId)
      return {}
    }
    this.onStep(restore ? 'stage' : 'swap', volume)
    if (!restore) {
      if (this.#workspaces.get(moveId)?.isSwapped === false) this.#exchange(volume, moveId)
      return { setAside: this.#disk.volumes.has(setAsideName(volume, moveId)) }
    }
    const backup = make(v1.VolumeBackup, { repository: restore.repository })
    const found = this.#snapshots({ backup, link }).find(({ id }) =>
      id.startsWith(restore.snapshot),
    )
    if (!found) throw new StatusError('NotFound', `no backup ${restore.snapshot}`)
    this.#workspaces.set(moveId, { content: found.content, isSwapped: false })
    // A sealed copy stages its backups where a checkpoint's step finds them.
    const staging = WORKSPACE_PREFIX + moveId
    if (isCopyName(staging)) {
      this.#disk.volume(staging).isWritten = true
      this.#disk.contents.set(staging, found.content)
    }
    if (step === v1.RestoreOrder.Step.CREATE) this.#exchange(volume, moveId)
    return { snapshot: found.id }
  }

  #supersede({ volume, moveId }: VolumeOrder): boolean {
    const aside = setAsideName(volume, moveId)
    if (this.#disk.volumes.delete(volume)) {
      this.#disk.volume(aside, { [SET_ASIDE_LABEL]: volume }).isWritten = true
      this.#disk.contents.set(aside, this.#disk.contents.get(volume) ?? '')
      this.#disk.contents.delete(volume)
    }
    return this.#disk.volumes.has(aside)
  }

  #cleanUp(volume: string, moveId: string, kind: number): void {
    if (kind === v1.VolumeLeftover.Kind.REPLACED)
      this.#disk.volumes.delete(setAsideName(volume, moveId))
    const isUndone = kind === v1.VolumeLeftover.Kind.ROLLBACK
    if (isUndone && this.#workspaces.get(moveId)?.isSwapped) this.#exchange(volume, moveId)
  }

  #exchange(volume: string, moveId: string): void {
    const { content = '', isSwapped = false } = this.#workspaces.get(moveId) ?? {}
    const replaced = this.#disk.contents.get(volume) ?? ''
    this.#workspaces.set(moveId, { content: replaced, isSwapped: !isSwapped })
    const aside = setAsideName(volume, moveId)
    if (isSwapped) this.#disk.volumes.delete(aside)
    else if (this.#disk.volumes.has(volume)) {
      this.#disk.volume(aside, { [SET_ASIDE_LABEL]: volume }).isWritten = true
      this.#disk.contents.set(aside, replaced)
    }
    this.#disk.volume(volume).isWritten = true
    this.#disk.contents.set(volume, content)
  }
}

function keyOf(order: Pick<BackupOrder, 'backup' | 'link'> | null | undefined): string {
  return order?.link?.volumeId ?? order?.backup?.repository ?? ''
}
