// Catches mistakes in a deploy that would give data a second writer, or leave it behind.
import type { Service, ServiceSpec } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { writableCopies } from '../../../services/model/carried-files.ts'
import { normalPath, pathsOverlap } from '../../../services/model/host-path.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { desiredReplicas, isJob } from '../../../services/model/service.ts'
import { repositoryOf } from '../../../services/spec/image.ts'
import {
  type DataMount,
  dataMounts,
  dataName,
  holdersOf,
  mountChangeWarnings,
} from '../../data/mount-changes.ts'
import { leftVolumesText } from '../../data/left-volumes.ts'
import { imageOf } from '../../nodes/engines/image-id.ts'
import { nodesById } from '../../state/nodes-by-id.ts'
import type { Tx } from '../../state/store/types.ts'
import { reap } from '../orchestrator/reaper.ts'
import { perSlotWarnings } from '../../data/volumes/replica-copies.ts'
import { isGlobal } from '../../../services/model/service.ts'

/**
 * Checks a deploy whose services have been written to `tx`, and returns warnings for its plan.
 * @param earlier all services of the stack before the deploy
 * @param declared the declared services as they were before the deploy, by ID
 * @throws StatusError FailedPrecondition if a service was renamed and the old one would stay
 */
export function checkData(
  tx: Tx,
  earlier: readonly Service[],
  declared: ReadonlyMap<string, Service | undefined>,
  nowMs: number,
): readonly string[] {
  const added = [...declared].flatMap(([id, before]) =>
    before ? [] : (tx.get('service', id) ?? []),
  )
  const missed = [...declared].flatMap(([id, before]) => {
    const service = tx.get('service', id)
    return service ? perSlotWarnings(tx, service, before) : []
  })
  const changed = earlier.flatMap(old => {
    if (declared.has(old.id))
      return mountChangeWarnings(tx, old).map(text => `service ${nameOf(old)}: ${text}`)
    const current = tx.get('service', old.id)
    if (current && !current.retiring) return added.flatMap(service => checkLeftOver(old, service))
    if (!current && added.some(service => sharedData(old, service).length > 0))
      stopTasks(tx, old, nowMs)
    const left = leftVolumesText(tx, old.keptVolumes?.slots ?? [])
    if (left === '') return []
    const renamed = added.filter(service => hasSameRepository(old, service))
    return [
      `service ${nameOf(old)}: no other service inherits its anonymous volumes, and a rollback does not bring them back. ${left}`,
      ...renamed.map(each => `service ${nameOf(each)}: starts with new, empty anonymous volumes`),
    ]
  })
  const emptied = earlier
    .filter(({ id }) => !declared.has(id))
    .flatMap(old => added.flatMap(service => emptySuccessorWarnings(tx, old, service)))
  return [...changed, ...missed, ...emptied]
}

/** A service that is renamed together with its volume shares nothing with the old one. */
function emptySuccessorWarnings(tx: Tx, old: Service, added: Service): readonly string[] {
  if (!hasSameRepository(old, added)) return []
  const isEmptied = ({ mount, location }: DataMount): boolean =>
    dataMounts(added.spec).some(
      each =>
        normalPath(each.mount.target) === normalPath(mount.target) &&
        each.location !== location &&
        holdersOf(tx, each.mount).length === 0,
    )
  return dataMounts(old.spec)
    .filter(data => !data.mount.readOnly && holdersOf(tx, data.mount).length > 0 && isEmptied(data))
    .map(
      data =>
        `service ${nameOf(added)}: ${data.mount.target} starts empty, because ${dataName(data)} of service ${nameOf(old)} is not copied; to keep the data, mount that instead`,
    )
}

/** A service that a profile leaves out, or another file declares, may share data on purpose. */
function checkLeftOver(old: Service, added: Service): readonly string[] {
  if (!isServer(old) || !isServer(added)) return []
  return sharedData(old, added).map(([, ours]) => {
    const text = `service ${nameOf(added)}: ${ours.location} is also written by service ${nameOf(old)}, which is not in the file but keeps running. If you renamed the service, deploy with --prune. To run both, declare both in the file`
    if (isRenamed(old, added)) throw new StatusError('FailedPrecondition', text)
    return text
  })
}

/** Whether the new service writes to the old one's data, with the same image or mount target. */
export function isRenamed(old: Service, added: Service): boolean {
  return sharedData(old, added).some(
    ([theirs, ours]) =>
      hasSameRepository(old, added) ||
      normalPath(theirs.mount.target) === normalPath(ours.mount.target),
  )
}

export function hasSameRepository(a: Service, b: Service): boolean {
  return repositoryOf(imageOf(a.spec)) === repositoryOf(imageOf(b.spec))
}

export function isServer({ spec }: Service): boolean {
  return spec !== null && !isJob(spec) && desiredReplicas(spec) !== 0
}

export function sharedData(a: Service, b: Service): readonly (readonly [DataMount, DataMount])[] {
  const written = ({ spec }: Service): readonly DataMount[] =>
    dataMounts(spec).filter(({ mount }) => !mount.readOnly)
  return written(a).flatMap(first =>
    written(b)
      .filter(second => pathsOverlap(first.location, second.location))
      .map(second => [first, second] as const),
  )
}

/**
 * A node starts a task only after stopping tasks have released its data. The reaper would stop the
 * tasks of the removed service too, but possibly after the new task has reached the node.
 */
export function stopTasks(tx: Tx, { id, spec: lastSpec }: Service, nowMs: number): void {
  const [tasks, nodes] = [tx.tasksOfService(id), nodesById(tx)]
  const plan = reap({ service: undefined, tasks, nodes, historyLimit: 0, nowMs, lastSpec })
  for (const task of plan.remove) tx.update('task', task)
}

/** Returns a warning for each writable uploaded path. */
export function copyWarnings(specs: readonly ServiceSpec[]): readonly string[] {
  return specs.flatMap(spec =>
    writableCopies(spec).map(target =>
      isGlobal(spec)
        ? `service ${spec.annotations?.name}: each node keeps its own copy of ${target}, which is not backed up, and updates stop the old task first. Add :ro if the service does not write to it`
        : `service ${spec.annotations?.name}: each task has its own copy of ${target}, so changes are lost when the task is replaced. Use a volume or an absolute path to persist them, or add :ro`,
    ),
  )
}
