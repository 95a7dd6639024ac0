// Added replicas share a volume's only copy, as on one engine, unless the spec declares separate
// copies. The choice is stored in the volume.
import { make } from '../../../proto/codec.ts'
import {
  type Mount,
  PublishMode,
  type Service,
  type ServiceSpec,
  type Volume,
  type VolumeCopy,
  VolumeLocality,
  v1,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { serviceVolumeClaims, serviceVolumes } from '../../../services/data/selections.ts'
import { holdsDatabase, isPerTask, storedRecords } from '../../../services/data/databases.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { isJob, maxReplicas } from '../../../services/service/service.ts'
import { dataSlotName, isDesired } from '../../../services/task/task.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import type { DataRisk } from '../risks.ts'
import { isOfService } from './home.ts'
import { homeNodeIds } from './restore/state.ts'
import { hasOtherUsers } from './slot-home.ts'

/** Each service's earlier version, by ID. */
type ChangedServices = ReadonlyMap<string, Service | undefined>

interface ReplicaMount {
  readonly id: string
  readonly spec: ServiceSpec
  readonly mount: Mount
  readonly volume: Volume
  /** Whether the service mounted the volume before, with at least as many replicas. */
  readonly isAccepted: boolean
}

/** Call this after all services of the change have been written to `tx`. */
export function admitAddedReplicas(tx: Tx, changed: ChangedServices): void {
  for (const each of replicaMounts(tx, changed)) {
    const { id, spec, mount, volume } = each
    if (mount.volumeShared === false) separate(tx, volume, id, spec)
    else if (!hasOneCopyForReplicas(each)) continue
    else if (mount.volumeShared) share(tx, volume)
    else if (!addsSlots(tx, each)) continue
    else if (isOnePerNode(spec)) keepSlotRecords(tx, volume, spec)
    else if (!declaresCopies(spec, mount) && !isDatabase(tx, each)) share(tx, volume)
  }
}

/** A shared copy, or one of an earlier service, would tie all replicas to its node. */
function keepSlotRecords(tx: Tx, volume: Volume, spec: ServiceSpec): void {
  const copies = volume.copies.filter(
    ({ owner, unclaimed }) => unclaimed || isOfService(owner, `${specName(spec)}.1`),
  )
  if (copies.length < volume.copies.length) tx.update('volume', { ...volume, copies })
}

/** Finds the databases whose only replica would get an empty sibling. */
export function addedReplicaRisks(tx: ReadTx, changed: ChangedServices): readonly DataRisk[] {
  return [...replicaMounts(tx, changed)].flatMap(each => {
    const { spec, mount, volume } = each
    if (typeof mount.volumeShared === 'boolean' || declaresCopies(spec, mount)) return []
    if (!hasOneCopyForReplicas(each) || !addsSlots(tx, each) || !isDatabase(tx, each)) return []
    const claimed = volume.copies.filter(copy => !copy.unclaimed)
    if (claimed.length > 1 || claimed.some(isShared)) return []
    return {
      service: specName(spec),
      kind: 'empty-database',
      text: `volume ${specName(volume.spec)} holds a database, so each new replica would be a second server on its files, or a separate, empty database under the same name; keep one replica, or set ${sharedSetting(spec, specName(volume.spec))} to false if it replicates or is only a cache, or to true if the replicas can share the files`,
    }
  })
}

/** Reads each volume only when it is reached, because the caller may have changed it by then. */
function* replicaMounts(tx: ReadTx, changed: ChangedServices): Generator<ReplicaMount> {
  for (const [id, before] of changed) {
    const spec = tx.get('service', id)?.spec
    if (!spec || isJob(spec)) continue
    const accepted =
      before && replicasOf(before.spec) >= replicasOf(spec) ? serviceVolumes(before.spec) : []
    for (const { name, mount } of serviceVolumeClaims(spec)) {
      const [volume] = tx.byName('volume', name)
      if (volume) yield { id, spec, mount, volume, isAccepted: accepted.includes(name) }
    }
  }
}

function hasOneCopyForReplicas({ spec, volume }: ReplicaMount): boolean {
  return replicasOf(spec) > 1 && homeNodeIds(volume).length === 1
}

function addsSlots(tx: ReadTx, { id, spec, volume, isAccepted }: ReplicaMount): boolean {
  return !isAccepted && belongsToSlots(tx, volume, id, spec)
}

function isDatabase(tx: ReadTx, { id, spec, mount }: ReplicaMount): boolean {
  return holdsDatabase(spec.task, mount, storedRecords(tx, id))
}

function belongsToSlots(tx: ReadTx, volume: Volume, id: string, spec: ServiceSpec): boolean {
  const hasSlot = volume.copies.some(({ owner }) => isOfService(owner, `${specName(spec)}.1`))
  return hasSlot && !hasOtherUsers(tx, specName(volume.spec), id)
}

/** The slots keep their records, which lets them return to separate copies. */
function share(tx: Tx, volume: Volume): void {
  const claimed = volume.copies.find(copy => !copy.unclaimed)
  if (!claimed || volume.copies.some(isShared)) return
  const shared = make(v1.VolumeCopy, { ...claimed, owner: '' })
  tx.update('volume', { ...volume, copies: [...volume.copies, shared] })
}

/** Gives the data on each node to one of the slots that use it. The others start elsewhere. */
function separate(tx: Tx, volume: Volume, id: string, spec: ServiceSpec): void {
  const tasks = tx
    .tasksOfService(id)
    .filter(task => isDesired(task) && task.slot > 0)
    .toSorted((a, b) => a.slot - b.slot)
  const isOfSlot = ({ owner }: VolumeCopy): boolean => isOfService(owner, `${specName(spec)}.1`)
  const keepsShared = hasOtherUsers(tx, specName(volume.spec), id)
  let { copies } = volume
  for (const nodeId of new Set(copies.flatMap(copy => (copy.unclaimed ? [] : copy.nodeId)))) {
    const here = copies.filter(copy => copy.nodeId === nodeId && !copy.unclaimed)
    const recorded = here.filter(isOfSlot).map(({ owner }) => owner)
    const owner =
      tasks.map(dataSlotName).find(slot => recorded.includes(slot)) ??
      tasks
        .filter(task => task.nodeId === nodeId)
        .map(dataSlotName)
        .find(slot => !copies.some(copy => copy.owner === slot)) ??
      recorded[0]
    if (owner === undefined) continue
    const isReplaced = (copy: VolumeCopy): boolean =>
      here.includes(copy) &&
      // A move identifies its copy by the owner.
      ![owner, volume.move?.owner].includes(copy.owner) &&
      (isOfSlot(copy) || (isShared(copy) && !keepsShared))
    const added = recorded.includes(owner) ? [] : [make(v1.VolumeCopy, { ...here[0], owner })]
    copies = [...copies.filter(copy => !isReplaced(copy)), ...added]
  }
  if (!equal(copies, volume.copies)) tx.update('volume', { ...volume, copies })
}

/** Names the setting for users. */
export function sharedSetting(spec: ServiceSpec, volume: string): string {
  return `x-skein.volumes.${volumeKey(spec, volume)}.shared (volume-shared in --mount)`
}

/** A volume's key in the file is its name without the stack's prefix. */
export function volumeKey({ annotations }: ServiceSpec, volume: string): string {
  const stack = annotations?.labels[STACK_LABEL]
  return stack && volume.startsWith(`${stack}_`) ? volume.slice(stack.length + 1) : volume
}

export function declaresCopies(spec: ServiceSpec, mount: Mount): boolean {
  const { task } = spec
  return Boolean(
    mount.volumeLocality === VolumeLocality.PREFERRED ||
      isPerTask(mount) ||
      task?.placement?.maxReplicasPerNode ||
      task?.placement?.preferences.length ||
      hasFixedHostPort(spec),
  )
}

const isShared = ({ owner, unclaimed }: VolumeCopy): boolean => owner === '' && !unclaimed
const hasFixedHostPort = ({ endpoint }: ServiceSpec): boolean =>
  endpoint?.ports.some(port => port.mode === PublishMode.HOST && port.published > 0) ?? false
const isOnePerNode = (spec: ServiceSpec): boolean =>
  spec.task?.placement?.maxReplicasPerNode === 1 || hasFixedHostPort(spec)
const replicasOf = (spec: ServiceSpec | null): number => (spec && maxReplicas(spec)) ?? 1
