// A kept anonymous volume gets a Volume object only when it has to be moved or marked.
import { make } from '../../proto/codec.ts'
import { type Service, type SlotVolumes, type Task, v1, type Volume } from '../../proto/index.ts'
import { ANONYMOUS_LABEL } from '../../services/docker/swarm/write-volume.ts'
import { keptVolumesOf } from '../../services/data/kept-volumes.ts'
import { storedOwner } from './owner.ts'
import type { ReadTx, Tx } from './store/types.ts'

const KEPT_LABEL = 'io.skein.kept'
const LABELS = { [ANONYMOUS_LABEL]: '', [KEPT_LABEL]: '' }

export interface KeptSlot extends SlotVolumes {
  readonly service: Service
}

/** Returns the objects for a slot's volumes. Those without `meta` are not stored yet. */
export function volumesOfSlot(
  tx: ReadTx,
  { service, slot, nodeId, volumes }: KeptSlot,
): readonly Volume[] {
  const common = { owner: storedOwner(service), copies: slot > 0 ? [{ nodeId }] : [] }
  return Object.values(volumes).map(
    name =>
      tx.byName('volume', name)[0] ??
      make(v1.Volume, { ...common, id: name, spec: { annotations: { name, labels: LABELS } } }),
  )
}

/**
 * A container also vanishes if the engine starts without its disk. Call this in the transaction
 * that stores the task's status, so that its replacement requires the volumes.
 */
export function markVolumesIfVanished(tx: Tx, before: Task, task: Task): void {
  const { container, reason, anonymousVolumes } = task.status ?? {}
  const hasVanished =
    !container && reason === 'exit' && anonymousVolumes && before.status?.container
  // After a restore of older state, only the node knows that the volumes have left it.
  if (!hasVanished && reason !== 'data-moved') return
  const service = tx.get('service', task.serviceId)
  const kept = task.storage?.keepsVolumes ? keptVolumesOf(service, task) : undefined
  if (!service || kept?.nodeId !== task.nodeId) return
  const marks = requiredMarks(task.nodeId)
  for (const volume of volumesOfSlot(tx, { ...kept, service }))
    if (!volume.meta) tx.create('volume', { ...volume, marks })
}

/** The agent has marked a slot's volumes, and accepts any token in the place of this one. */
export function requiredMarks(nodeId: string): Volume['marks'] {
  return [{ nodeId, mark: 'unknown', missing: '' }]
}

/** Gives a slot an anonymous volume that was set aside, or was restored without its service. */
export function reclaimKeptVolume(tx: Tx, name: string, slot: number): void {
  const [known] = tx.byName('volume', name)
  if (!known || isKeptVolume(known)) return
  const { setAside: _, ...volume } = known
  const copies = slot > 0 ? known.copies.map(copy => ({ ...copy, unclaimed: false })) : []
  const spec = make(v1.VolumeSpec, { annotations: { name, labels: LABELS } })
  tx.update('volume', { ...volume, spec, copies })
}

export function isKeptVolume({ spec }: Volume): boolean {
  return KEPT_LABEL in (spec?.annotations?.labels ?? {})
}
