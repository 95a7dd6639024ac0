// Catches mistakes in a deploy that would give data a second writer, or leave it behind.
import type { Service, ServiceSpec } from '../../../../proto/index.ts'
import { writableCopies } from '../../../../services/project/carried-files.ts'
import { normalPath, pathsOverlap } from '../../../../services/data/host-path.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { desiredReplicas, isGlobal, isJob } from '../../../../services/service/service.ts'
import { repositoryOf } from '../../../../services/spec/image.ts'
import {
  type DataMount,
  dataMounts,
  dataName,
  holdersOf,
  mountChangeWarnings,
} from '../../../data/mount-changes.ts'
import { leftVolumesText, SET_ASIDE_ADVICE } from '../../../data/left-volumes.ts'
import type { DataRisk } from '../../../data/risks.ts'
import { imageOf } from '../../../nodes/engines/image-id.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { perSlotWarnings } from '../../../data/volumes/replica-copies.ts'
import type { ServicesBefore } from '../model/comparison.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { findHandovers, type ServiceHandover } from '../model/holdings.ts'

/**
 * Finds the renames that would leave the old service running on the same data.
 * @param earlier all services of the stack before the deploy
 */
export function leftOverWriterRisks(
  tx: ReadTx,
  earlier: readonly Service[],
  declared: ServicesBefore,
): readonly DataRisk[] {
  return leftOverPairs(tx, earlier, declared)
    .filter(({ from, to }) => isRenamed(from, to))
    .flatMap(({ from, to }) => leftOverWriters(from, to).slice(0, 1))
}

/** Returns what new services would take over from the left-over ones, if those were pruned. */
function leftOverPairs(
  tx: ReadTx,
  earlier: readonly Service[],
  declared: ServicesBefore,
): readonly ServiceHandover[] {
  const leftOver = earlier.filter(({ id }) => !declared.has(id) && remainsInStack(tx, id))
  return findHandovers([
    ...leftOver.map(before => ({ before, after: undefined })),
    ...addedServices(tx, declared).map(after => ({ before: undefined, after })),
  ])
}

function addedServices(tx: ReadTx, declared: ServicesBefore): readonly Service[] {
  return [...declared].flatMap(([id, before]) => (before ? [] : (tx.get('service', id) ?? [])))
}

function remainsInStack(tx: ReadTx, id: string): boolean {
  const service = tx.get('service', id)
  return service !== undefined && !service.retiring
}

/** @param earlier all services of the stack before the deploy */
export function dataWarnings(
  tx: ReadTx,
  earlier: readonly Service[],
  declared: ServicesBefore,
  passed: ReadonlyMap<string, readonly string[]>,
  { convertedSources: converted, isRollback }: DeclaredStack,
): readonly string[] {
  const added = addedServices(tx, declared)
  const missed = [...declared].flatMap(([id, before]) => {
    const service = tx.get('service', id)
    return service ? perSlotWarnings(tx, service, before) : []
  })
  const changed = earlier.flatMap(old => {
    if (declared.has(old.id))
      return mountChangeWarnings(tx, old, { passed: passed.get(old.id), converted }).map(
        text => `service ${nameOf(old)}: ${text}`,
      )
    if (remainsInStack(tx, old.id)) return []
    const [left] = leftAnonymousTexts(tx, old)
    if (left === undefined) return []
    const renamed = added.filter(service => hasSameRepository(old, service) && !isRollback)
    return [
      `service ${nameOf(old)}: ${left}`,
      ...renamed.map(each => `service ${nameOf(each)}: starts with new, empty anonymous volumes`),
    ]
  })
  const emptied = emptySuccessorWarnings(
    tx,
    earlier.filter(({ id }) => !declared.has(id)),
    added,
  )
  const shared = leftOverPairs(tx, earlier, declared)
    .flatMap(({ from, to }) => leftOverWriters(from, to))
    .map(({ service, text }) => `service ${service}: ${text}`)
  return [...new Set(changed), ...shared, ...missed, ...emptied]
}

/** Describes the anonymous volumes that a removed service leaves behind. */
export function leftAnonymousTexts(tx: ReadTx, { keptVolumes }: Service): readonly string[] {
  const left = leftVolumesText(tx, keptVolumes?.slots ?? [], SET_ASIDE_ADVICE)
  if (left === '') return []
  return [
    `no other service inherits its anonymous volumes. They are set aside, and a rollback brings them back. ${left}`,
  ]
}

/** A service that is renamed together with its volume shares nothing with the old one. */
function emptySuccessorWarnings(
  tx: ReadTx,
  undeclared: readonly Service[],
  added: readonly Service[],
): readonly string[] {
  const mountsOf = (service: Service) =>
    dataMounts(service.spec).map(data => ({
      service,
      data,
      key: `${repositoryOf(imageOf(service.spec))} ${normalPath(data.mount.target)}`,
      isEmpty: holdersOf(tx, data.mount).length === 0,
    }))
  if (undeclared.length === 0) return []
  const empty = Map.groupBy(
    added.flatMap(mountsOf).filter(it => it.isEmpty),
    it => it.key,
  )
  return undeclared
    .flatMap(mountsOf)
    .filter(({ data, isEmpty }) => !data.mount.readOnly && !isEmpty)
    .flatMap(({ service: old, data, key }) =>
      (empty.get(key) ?? []).map(
        ({ service }) =>
          `service ${nameOf(service)}: ${data.mount.target} starts empty, because ${dataName(data)} of service ${nameOf(old)} is not copied; to keep the data, mount that instead`,
      ),
    )
}

/** The sharing may be intended, as when a profile or another file declares the old service. */
function leftOverWriters(old: Service, added: Service): readonly DataRisk[] {
  if (!shouldKeepRunning(old) || !shouldKeepRunning(added)) return []
  return sharedData(old, added).map(([, ours]) => ({
    service: nameOf(added),
    kind: 'second-writer',
    text: `${ours.location} is also written by service ${nameOf(old)}, which this deploy omits but leaves running. If you renamed the service, deploy with --prune. To run both, declare both in the file, and enable their profiles`,
  }))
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

export function shouldKeepRunning({ spec }: Service): boolean {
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

export function writableCopyWarnings(specs: readonly ServiceSpec[]): readonly string[] {
  return specs.flatMap(spec =>
    writableCopies(spec).map(target =>
      isGlobal(spec)
        ? `service ${spec.annotations?.name}: each node keeps its own copy of ${target}, which is not backed up, and updates stop the old task first. Add :ro if the service does not write to it`
        : `service ${spec.annotations?.name}: each task has its own copy of ${target}, so changes are lost when the task is replaced. Use a volume or an absolute path to persist them, or add :ro`,
    ),
  )
}
