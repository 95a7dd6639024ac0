// Sends each node the list of backup repositories that are still needed, and discovers which
// repositories the node stores and which of them it has repaired.
import { SetMap } from '../../../../runtime/collections.ts'
import type { Volume, VolumeReport } from '../../../../proto/index.ts'
import type { LeaderOperation, OperationContext } from '../../../controller/operations.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { orderNode, type NodeLoopDeps } from '../node-orders.ts'
import type { CopiedBackups } from './copy.ts'
import { recordRepairs } from './damage.ts'
import { chosenFor, holderOn, placements } from './placement.ts'
import { updateBackup } from './records.ts'
import { isAgentUp } from '../../../../services/node/node.ts'

const EVERY_MS = 3_600_000
const RETRY_MS = 30_000

export class RepositorySweeper {
  readonly #deps: NodeLoopDeps
  /**
   * Monotonic time of each node's last repository cleanup, by node ID. A node that reconnects is
   * cleaned up immediately.
   */
  readonly #sweptAtMs = new Map<string, number>()
  /**
   * The volumes whose backup copies this leader has replaced, by node ID. Only these copies are
   * removed immediately. After a cluster restore, any other repository that the store does not list
   * may be the only remaining copy.
   */
  readonly #replaced = new SetMap<string>()
  /** The volumes whose copies may be damaged, by node ID. */
  readonly #suspected = new SetMap<string>()

  constructor(deps: NodeLoopDeps) {
    this.#deps = deps
  }

  removeReplaced(nodeId: string, volumeId: string): void {
    this.#replaced.add(nodeId, volumeId)
  }

  /** Has the node check all files of a copy now. */
  suspect(nodeId: string, volumeId: string): void {
    this.#suspected.add(nodeId, volumeId)
  }

  reset(): void {
    this.#suspected.clear()
    this.#sweptAtMs.clear()
    this.#replaced.clear()
  }

  due(): readonly LeaderOperation<CopiedBackups>[] {
    const { store, clock } = this.#deps
    const nodes = store.view(tx => tx.list('node'))
    const available = new Set(nodes.filter(isAgentUp).map(({ id }) => id))
    for (const id of this.#sweptAtMs.keys()) if (!available.has(id)) this.#sweptAtMs.delete(id)
    for (const pending of [this.#replaced, this.#suspected])
      for (const id of pending.keys()) if (!nodes.some(node => node.id === id)) pending.delete(id)
    const isDue = (id: string): boolean =>
      this.#replaced.has(id) ||
      this.#suspected.has(id) ||
      clock.monotonic() >= (this.#sweptAtMs.get(id) ?? -Infinity) + EVERY_MS
    return [...available].filter(isDue).map(id => ({
      key: `sweep/${id}`,
      subject: { kind: 'node', id },
      run: context => this.#sweep(id, context).then(() => new Map()),
      retryInMs: () => RETRY_MS,
    }))
  }

  async #sweep(nodeId: string, context: OperationContext): Promise<void> {
    const { store, clock } = this.#deps
    const before = store.view(tx => tx.list('volume').filter(volume => holderOn(volume, nodeId)))
    const needed = [
      ...new Set([...before.map(({ id }) => id), ...store.view(tx => neededVolumeIds(tx, nodeId))]),
    ]
    const replaced = [...(this.#replaced.get(nodeId) ?? [])]
    const suspected = [...(this.#suspected.get(nodeId) ?? [])]
    const sweep = { needed, replaced, suspected }
    const order = { moveId: '', volume: '', kind: 'sweep', sweep } as const
    let result: VolumeReport | undefined
    await orderNode(this.#deps, nodeId, order, context.signal, report => {
      if (report.held) result = report
    })
    // Write first, because the sweep is cancelled as soon as it is no longer due.
    if (result) await this.#record(nodeId, before, result, context)
    for (const id of replaced) this.#replaced.remove(nodeId, id)
    for (const id of suspected) this.#suspected.remove(nodeId, id)
    this.#sweptAtMs.set(nodeId, clock.monotonic())
  }

  async #record(
    nodeId: string,
    before: readonly Volume[],
    { held, repairs }: VolumeReport,
    context: OperationContext,
  ): Promise<void> {
    if (!held) return
    const { store, log } = this.#deps
    const { volumeIds, expired } = held
    const isAffected = ({ id, backup }: Volume): boolean =>
      repairs.some(each => each.volumeId === id) ||
      (backup?.damage ?? []).some(each => each.nodeId === nodeId)
    for (const { id } of store.view(tx => tx.list('volume').filter(isAffected)))
      await context.write(tx => recordRepairs(tx, id, nodeId, repairs))
    for (const volume of expired)
      log.warn('removed backups that no longer belong to any volume', { node: nodeId, volume })
    const lost = before.filter(({ id }) => !volumeIds.includes(id))
    if (lost.length > 0) await context.write(tx => removeCopyRecords(tx, lost, nodeId))
  }
}

/**
 * Returns the volumes whose backups the node must keep. While a volume has too few copies, even a
 * copy that the store does not list is kept.
 */
function neededVolumeIds(tx: ReadTx, nodeId: string): readonly string[] {
  return placements(tx).flatMap(placement =>
    placement.volumes
      .filter(
        each => each.backup?.copiesError !== '' || chosenFor(each, placement).includes(nodeId),
      )
      .map(({ id }) => id),
  )
}

/**
 * Removes the records of lost copies. A copy that was recorded while the cleanup was running is
 * kept.
 */
function removeCopyRecords(tx: Tx, volumes: readonly Volume[], nodeId: string): void {
  for (const volume of volumes) {
    const lost = holderOn(volume, nodeId)?.snapshot
    updateBackup(tx, volume.id, backup => ({
      ...backup,
      holders: backup.holders.filter(each => each.nodeId !== nodeId || each.snapshot !== lost),
    }))
  }
}
