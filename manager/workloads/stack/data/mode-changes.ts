// Carries a service's data over to its new mode, and says so in the plan. A replica's
// data is recorded by slot, and a global service's by node. The records of the former mode are
// kept, so that a rollback finds the data again.
// @see docs/design/replacement.md#a-change-of-mode
import {
  type Service,
  type ServiceSpec,
  type SlotVolumes,
  type StepMark,
} from '../../../../proto/index.ts'
import {
  declaredSharing,
  mayWriteTo,
  serviceVolumes,
} from '../../../../services/data/selections.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { hasKeptVolumes } from '../../../../services/data/kept-volumes.ts'
import { nodeNameOf, nameOf } from '../../../../services/kinds/object-names.ts'
import {
  changesMode,
  desiredReplicas,
  isGlobal,
  isJob,
} from '../../../../services/service/service.ts'
import { nodeMatches } from '../../../../services/task/constraints.ts'
import { byAge, isRunnable, isSameSlot } from '../../../../services/task/task.ts'
import { copiesAfter } from '../../../data/volumes/home.ts'
import { tasksUsing } from '../../../data/volumes/users.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'
import type { ServicesBefore } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { dataLeftBehind } from '../../../../services/stack/step-marks.ts'
import { ensureVolume } from '../../../data/volumes/driver-options.ts'

interface ModeChange {
  readonly old: Service
  readonly service: Service
  readonly spec: ServiceSpec
  /** The nodes on which the service has run, in the order of its slots. */
  readonly nodeIds: readonly string[]
}

export function deployModeChanges(
  tx: Tx,
  { newId, nowMs }: DeclaredStack,
  before: ServicesBefore,
  plan: StackPlanBuilder,
): void {
  let created = 0
  let users: ReadonlyMap<string, readonly string[]> | undefined
  for (const [id, old] of before) {
    const service = tx.get('service', id)
    if (!old?.spec || !service?.spec || !changesMode(old.spec, service.spec)) continue
    const change = { old, service, spec: service.spec, nodeIds: usedNodes(tx, old) }
    if (isGlobal(old.spec) === isGlobal(service.spec)) {
      plan.add({ kind: 'service', name: nameOf(service), ...dataNotes(tx, change, change.nodeIds) })
      continue
    }
    users ??= Map.groupBy(
      tx.list('service').flatMap(({ spec }) => [...new Set(serviceVolumes(spec))]),
      name => name,
    )
    const names = isGlobal(service.spec) ? [] : keptNames(change)
    const shared = names.filter(
      name => declaredSharing(change.spec.task, name) ?? users?.get(name)?.length !== 1,
    )
    // Replicas that share a volume all run on one node.
    const homes = nextNodes(tx, change).slice(0, shared.length > 0 ? 1 : undefined)
    carryKeptVolumes(tx, change, homes)
    for (const name of names.filter(each => !hasDataOfOthers(tx, old, each))) {
      const mount = service.spec.task?.container?.mounts.find(({ source }) => source === name)
      if (mount && homes.length > 0) ensureVolume(tx, mount, `${newId}-m${created++}`)
      recordSlotCopies(tx, change, { name, homes, isShared: shared.includes(name), nowMs })
    }
    plan.add({ kind: 'service', name: nameOf(service), ...dataNotes(tx, change, homes) })
  }
}

function usedNodes(tx: ReadTx, service: Service): readonly string[] {
  const ran = tx.tasksOfService(service.id).filter(task => task.status?.runningAtMs)
  const live = ran.filter(isRunnable)
  const tasks = (live.length > 0 ? live : ran).toSorted((a, b) => a.slot - b.slot || byAge(a, b))
  return [...new Set(tasks.map(({ nodeId }) => nodeId))].filter(id => tx.get('node', id))
}

/** Returns the used nodes whose data stays in use. For replicas, these are in the order of slots. */
function nextNodes(tx: ReadTx, change: ModeChange): readonly string[] {
  const { service, spec, nodeIds } = change
  const allowed = nodeIds.filter(id => nodeMatches(service, tx.resolve('node', id)))
  if (isGlobal(spec)) return allowed
  // Data that the constraints exclude still belongs to a slot, which waits for it to be moved.
  const candidates = allowed.length > 0 ? allowed : nodeIds
  const earlier = [
    ...keptNames(change)
      .flatMap(name => tx.byName('volume', name)[0]?.copies ?? [])
      .filter(copy => !copy.unclaimed)
      .toSorted((a, b) => a.owner.localeCompare(b.owner, 'en', { numeric: true })),
    ...(service.keptVolumes?.slots ?? []).filter(({ slot }) => slot > 0),
  ].flatMap(({ nodeId }) => (candidates.includes(nodeId) ? nodeId : []))
  const written = candidates.filter(id =>
    keptNames(change).some(name => tasksUsing(tx, name, id).some(task => mayWriteTo(task, name))),
  )
  return [...new Set([...earlier, ...written, ...candidates])].slice(0, desiredReplicas(spec) || 1)
}

/**
 * Whether the service has only read a volume whose data has a known location. On any other node,
 * its task has mounted an empty volume, which must not be recorded as a copy.
 */
function hasDataOfOthers(tx: ReadTx, { id }: Service, name: string): boolean {
  const isLocated = Boolean(tx.byName('volume', name)[0]?.copies.length)
  return isLocated && !tx.tasksOfService(id).some(task => mayWriteTo(task, name))
}

/** The named volumes that the service mounts both before and after the change. */
function keptNames({ old, spec }: ModeChange): readonly string[] {
  const had = serviceVolumes(old.spec)
  return [...new Set(serviceVolumes(spec))].filter(name => had.includes(name))
}

function carryKeptVolumes(tx: Tx, { service, spec }: ModeChange, homes: readonly string[]): void {
  const kept = service.keptVolumes
  if (!kept || isJob(spec)) return
  const current = kept.slots.filter(({ slot }) => (slot === 0) !== isGlobal(spec))
  const carried = homes.flatMap((nodeId, at): readonly SlotVolumes[] => {
    const [first] = current.filter(each => each.nodeId === nodeId).sort((a, b) => a.slot - b.slot)
    return first ? [{ ...first, slot: isGlobal(spec) ? 0 : at + 1 }] : []
  })
  // A record from an earlier time in the new mode must not give a volume a second writer.
  const names = new Set(current.flatMap(({ volumes }) => Object.values(volumes)))
  const others = kept.slots.filter(
    each =>
      !carried.some(next => isSameSlot(next, each)) &&
      !Object.values(each.volumes).some(name => names.has(name)),
  )
  const slots = [...new Set([...current, ...carried, ...others])]
  tx.update('service', { ...service, keptVolumes: { ...kept, slots } })
}

interface CopyOrder {
  readonly name: string
  readonly homes: readonly string[]
  /** Whether all replicas use one copy. */
  readonly isShared: boolean
  readonly nowMs: number
}

/** A global service's copies have no records, so without these a replica could start anywhere. */
function recordSlotCopies(tx: Tx, { service }: ModeChange, order: CopyOrder): void {
  const { name, homes, isShared, nowMs } = order
  const [volume] = tx.byName('volume', name)
  if (!volume || volume.move) return
  let { copies } = volume
  for (const [at, nodeId] of homes.entries()) {
    const owner = isShared ? '' : `${nameOf(service)}.${at + 1}`
    const isTaken = copies.some(
      copy => !copy.unclaimed && (copy.nodeId === nodeId || ['', owner].includes(copy.owner)),
    )
    if (!isTaken) copies = copiesAfter(copies, { owner }, nodeId, nowMs)
  }
  if (copies !== volume.copies)
    tx.update('volume', { ...volume, copies, firstUsedAtMs: volume.firstUsedAtMs || nowMs })
}

interface StepNotes {
  readonly details?: readonly string[]
  readonly marks?: readonly StepMark[]
}

function dataNotes(tx: ReadTx, change: ModeChange, homes: readonly string[]): StepNotes {
  const { old, spec, nodeIds } = change
  const volumes = keptNames(change)
    .filter(name => !isGlobal(old.spec ?? spec) || !hasDataOfOthers(tx, old, name))
    .map(name => `volume ${name}`)
  const anonymous = hasKeptVolumes(old) ? ['its anonymous volumes'] : []
  const on = (ids: readonly string[]): string => namesText(ids.map(id => nodeNameOf(tx, id)).sort())
  const all = namesText([...volumes, ...anonymous])
  if (volumes.length + anonymous.length === 0 || nodeIds.length === 0) return {}
  const left = nodeIds.filter(id => !homes.includes(id))
  const texts = [
    ...(left.length > 0 ? [`the data in ${all} on ${on(left)} is no longer used`] : []),
    ...(anonymous.length > 0 && (isJob(spec) || hasSlotsOnSameNode(old))
      ? ['some of its anonymous volumes are no longer mounted, because no new task inherits them']
      : []),
  ]
  const others = isGlobal(spec) ? '; every other node has a separate copy' : ''
  return {
    details: homes.length > 0 ? [`keeps the data in ${all} on ${on(homes)}${others}`] : [],
    marks: texts.map(dataLeftBehind),
  }
}

/** Whether several replicas have anonymous volumes on one node. */
function hasSlotsOnSameNode({ spec, keptVolumes }: Service): boolean {
  const slots = spec && !isGlobal(spec) ? (keptVolumes?.slots ?? []) : []
  const nodeIds = slots.filter(({ slot }) => slot > 0).map(({ nodeId }) => nodeId)
  return new Set(nodeIds).size < nodeIds.length
}
