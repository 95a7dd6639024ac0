// A revision may only work with the files that were deployed with it, so the files that deploys
// copy into volumes follow a service that falls back, is rolled back or resumes.
// @see docs/design/fallback.md#files
import type { Service, ServiceSpec, StackContent, Volume } from '../../../proto/index.ts'
import { nameOf, specName } from '../../../services/model/object-names.ts'
import { behavesAlike, hasSameImage } from '../../../services/model/same-tasks.ts'
import {
  hasFallenBack,
  retainedSpecs,
  mayReturn,
  isLastResort,
} from '../../../services/model/working-revision.ts'
import { serviceVolumes } from '../../data/volumes/mounted.ts'
import { beginRevert, versionedVolumes } from '../../data/volumes/seed/versions.ts'
import type { Tx, ReadTx } from '../../state/store/types.ts'
import { portable, revisionsOf, servicesOf, stackOf } from '../revisions/stacks.ts'
import { isRollback } from '../../../services/model/update.ts'
import { objectError, hasCode } from '../../../runtime/errors.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { saveService } from '../revisions/history.ts'
import { isJob } from '../../../services/model/service.ts'
import { writesData } from '../../../services/model/written-data.ts'
import { migrationNames, isExecuting } from '../../../services/model/migrations.ts'
import type { Finding } from '../../../services/status/problem.ts'
import { restored } from './restore.ts'

/** The stack revision whose files a service needs, and the newest one. */
interface FileRevisions {
  readonly wanted: StackContent
  readonly newest: StackContent
}

/**
 * Call this after storing a change of the service that is not a newly submitted spec.
 * @param failed the service whose failure has caused the change, if that is another one
 * @returns warnings about the files that stay
 */
export function restoreFilesOf(
  tx: Tx,
  before: Service,
  nowMs: number,
  failed?: Service,
): readonly string[] {
  const service = tx.get('service', before.id)
  const [from, to] = [targetSpec(before), service && targetSpec(service)]
  if (!service || !from || !to || from === to || behavesAlike(from, to)) return []
  const history = fileHistory(tx, service)
  // No revision of the stack has a spec that `service update` has changed.
  const isUndone =
    before.spec === from && (to === before.workingSpec || behavesAlike(to, before.previousSpec))
  const wanted =
    history.findLast(each => has(tx, each, to)) ??
    (isUndone && history.findLast(each => !has(tx, each, from)))
  const newest = history.at(-1)
  return wanted && newest ? restoreFiles(tx, service, { wanted, newest }, nowMs, failed) : []
}

/** If the service is a migration, restores the files that had to stay while it was running. */
export function restoreFilesAfter(tx: Tx, serviceId: string, nowMs: number): void {
  const ended = tx.get('service', serviceId)
  if (!ended || volumesOf(tx, ended).length === 0 || !isMigration(tx, ended)) return
  for (const service of servicesOf(tx, stackName(ended)).filter(hasNoAlternative)) {
    const [to, history] = [targetSpec(service), fileHistory(tx, service)]
    const [wanted, newest] = [to && history.findLast(each => has(tx, each, to)), history.at(-1)]
    if (to && wanted && newest && wanted !== newest && specIn(newest, to))
      restoreFiles(tx, service, { wanted, newest }, nowMs)
  }
}

/** @throws StatusError FailedPrecondition if a resume would break a rolled-back service */
export function requireResumableFiles(tx: ReadTx, service: Service): void {
  const newest = hasFallenBack(service) ? fileHistory(tx, service).at(-1) : undefined
  if (!newest || !service.spec || !has(tx, newest, service.spec)) return
  const returned = outdatedVolumes(tx, service, { wanted: newest, newest })
    .flatMap(volume => sharersOf(tx, service, volume))
    .find(each => isRollback(each) && each.spec && !has(tx, newest, each.spec))
  if (returned)
    throw objectError(
      'FailedPrecondition',
      `service ${nameOf(service)}`,
      `it shares files with ${nameOf(returned)}, which was rolled back; deploy the stack again`,
    )
}

/** Reports a service that has returned without its files, for as long as another one keeps them. */
export function newerFilesFinding(tx: ReadTx, service: Service): Finding | undefined {
  if (service.stopped || !(hasFallenBack(service) || isRollback(service))) return undefined
  const [to, history] = [targetSpec(service), fileHistory(tx, service)]
  const newest = history.at(-1)
  if (!to || !newest) return undefined
  // An automatic rollback discards the spec that it replaces.
  const from = to === service.spec ? (service.previousSpec ?? specIn(newest, to)) : service.spec
  const wanted =
    history.findLast(each => has(tx, each, to)) ??
    (from && history.findLast(each => !has(tx, each, from)))
  if (!wanted) return undefined
  const revisions = { wanted, newest }
  for (const volume of outdatedVolumes(tx, service, revisions)) {
    const keeper = sharersOf(tx, service, volume).find(each => hasMovedOn(tx, each, revisions))
    if (keeper)
      return {
        code: 'update-rolled-back',
        message: `has returned to an earlier revision, but volume ${nameOf(volume)} keeps its newer files, because ${nameOf(keeper)} may need them`,
        remedy: `deploy a fix or, to restore both, run: skein stack rollback ${shellQuote(stackName(service))}`,
      }
  }
  return undefined
}

/** Services that were released with the newer files may need them, so those have to return too. */
function restoreFiles(
  tx: Tx,
  service: Service,
  revisions: FileRevisions,
  nowMs: number,
  failed: Service = service,
): readonly string[] {
  const warnings: string[] = []
  const followers: Service[] = []
  for (const volume of outdatedVolumes(tx, service, revisions)) {
    const others = sharersOf(tx, service, volume).filter(each => hasMovedOn(tx, each, revisions))
    const returned = others.map(each => withEarlierFiles(tx, each, failed, revisions.wanted, nowMs))
    const keeper = others[returned.indexOf(undefined)]
    if (keeper) {
      warnings.push(
        `the files in volume ${nameOf(volume)} were not restored, because ${nameOf(keeper)} may need them; to restore both, run: skein stack rollback ${shellQuote(stackName(service))}`,
      )
      continue
    }
    beginRevert(tx, volume, revisions.wanted.seedVersions[nameOf(volume)] ?? 0)
    for (const each of returned)
      if (each && !others.includes(each)) saveService(tx, each, 'loop:rollouts')
    followers.push(...others)
  }
  return [...warnings, ...followers.flatMap(each => restoreFilesOf(tx, each, nowMs, failed))]
}

/** Returns `other` as it can run with the files that `failed` needs, or undefined if it cannot. */
function withEarlierFiles(
  tx: ReadTx,
  other: Service,
  failed: Service,
  wanted: StackContent,
  nowMs: number,
): Service | undefined {
  const tasks = tx.tasksOfService(other.id)
  if (isMigration(tx, other)) return tasks.some(isExecuting) ? undefined : other
  const runsHook = tx
    .list('service')
    .some(
      ({ id, rollout }) => rollout?.hookOf === other.id && tx.tasksOfService(id).some(isExecuting),
    )
  if (runsHook || !hasNoAlternative(failed)) return undefined
  // A rollback would run a job again, and an added service has nothing to return to.
  if (!other.spec || isJob(other.spec) || !specIn(wanted, other.spec)) return other
  const spec = retainedSpecs(other).find(each => has(tx, wanted, each)) ?? other.workingSpec
  if (!spec) return undefined
  const isMigrated =
    other.watch && behavesAlike(spec, other.workingSpec)
      ? !mayReturn(other)
      : !hasSameImage(spec.task, other.spec.task) &&
        (tasks.some(writesData) || Boolean(other.spec.rollout?.before))
  if (isMigrated) return undefined
  const cause = `it shares files with ${nameOf(failed)}, whose update failed`
  try {
    return restored(tx, other, spec, { nowMs, message: `rollback, because ${cause}` }, cause)
  } catch (error) {
    // Another service has taken its ports.
    if (!hasCode(error, 'InvalidArgument')) throw error
    return undefined
  }
}

/** Whether the service is down unless the revision that it is returning to works. */
function hasNoAlternative(service: Service): boolean {
  return hasFallenBack(service) || isLastResort(service)
}

function isMigration(tx: ReadTx, service: Service): boolean {
  const specs = servicesOf(tx, stackName(service)).flatMap(({ spec }) => spec ?? [])
  return Boolean(service.rollout?.hookOf) || migrationNames(specs).has(nameOf(service))
}

function hasMovedOn(tx: ReadTx, service: Service, { wanted, newest }: FileRevisions): boolean {
  const spec = targetSpec(service)
  if (!spec || has(tx, wanted, spec)) return false
  // It has returned already, to a spec that `service update` had changed.
  if (
    (hasFallenBack(service) || isRollback(service)) &&
    wanted !== newest &&
    !has(tx, newest, spec)
  )
    return false
  return !behavesAlike(specIn(wanted, spec), specIn(newest, spec))
}

function sharersOf(tx: ReadTx, service: Service, volume: Volume): readonly Service[] {
  return servicesOf(tx, stackName(service))
    .filter(({ id, oneOff }) => id !== service.id && !oneOff)
    .filter(each => serviceVolumes(targetSpec(each)).includes(nameOf(volume)))
}

function outdatedVolumes(
  tx: ReadTx,
  service: Service,
  { wanted, newest }: FileRevisions,
): readonly Volume[] {
  return volumesOf(tx, service).filter(volume => {
    const [key, { seed, copies }] = [nameOf(volume), volume]
    if (!seed || copies.length === 0) return false
    const [version, earlier] = [wanted.seedVersions[key] ?? 0, seed.revertTo ?? seed.restored]
    const isUploading = typeof earlier !== 'number' && seed.version !== newest.seedVersions[key]
    return !isUploading && version !== seed.version && version !== earlier
  })
}

function volumesOf(tx: ReadTx, service: Service): readonly Volume[] {
  const [stack, spec] = [stackName(service), targetSpec(service)]
  return stack && spec ? versionedVolumes(tx, stack, [spec]) : []
}

/** Returns the stack's revisions, or none if the service mounts no copied files. */
function fileHistory(tx: ReadTx, service: Service): readonly StackContent[] {
  if (volumesOf(tx, service).length === 0) return []
  const stackId = tx.byName('stack', stackName(service))[0]?.id ?? ''
  return revisionsOf(tx, stackId).flatMap(({ stack }) => stack ?? [])
}

function has(tx: ReadTx, content: StackContent, spec: ServiceSpec): boolean {
  return behavesAlike(specIn(content, spec), portable(tx, spec))
}

function targetSpec(service: Service): ServiceSpec | null {
  return hasFallenBack(service) ? service.workingSpec : service.spec
}

function specIn({ services }: StackContent, spec: ServiceSpec): ServiceSpec | undefined {
  return services.find(each => specName(each) === specName(spec))
}

const stackName = (service: Service): string => stackOf(service) ?? ''
