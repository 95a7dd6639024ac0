// A revision may only work with the files that were deployed with it, so the files that deploys
// copy into volumes follow a service that falls back, is rolled back or resumes. They stay
// if another service may need them.
// @see docs/design/fallback.md#other-services
import type { Service, ServiceSpec, StackContent, Volume } from '../../../proto/index.ts'
import { serviceVolumes } from '../../../services/data/selections.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { behavesAlike } from '../../../services/release/same-tasks.ts'
import { hasFallenBack, isLastResort } from '../../../services/release/working-revision.ts'
import { beginRevert, versionedVolumes } from '../../data/volumes/seed/versions.ts'
import type { Tx, ReadTx } from '../../state/store/types.ts'
import { portable, revisionsOf, servicesOf, stackOf } from '../../revisions/stacks.ts'
import { isRollback } from '../../../services/release/update.ts'
import { objectError } from '../../../runtime/errors.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { isJob } from '../../../services/service/service.ts'
import { migrationNames, isExecuting } from '../../../services/release/migrations.ts'
import type { Finding } from '../../../services/status/problem.ts'
import { areConnected } from './watch/dependencies.ts'

type FileHistory = readonly StackContent[]

/** The stack revision whose files a service needs, and the newest one. */
interface FileRevisions {
  readonly wanted: StackContent
  readonly newest: StackContent
}

/**
 * Call this after storing a change of the service that is not a newly submitted spec.
 * @returns warnings about the files that stay
 */
export function restoreFilesOf(tx: Tx, before: Service): readonly string[] {
  const service = tx.get('service', before.id)
  const [from, to] = [targetSpec(before), service && targetSpec(service)]
  if (!service || !from || !to || from === to || behavesAlike(from, to)) return []
  const history = fileHistory(tx, service)
  // After `service update`, no stack revision has the restored spec, so the files come from the
  // newest revision that lacks the undone one.
  const isUndone =
    before.spec === from && (to === before.workingSpec || behavesAlike(to, before.previousSpec))
  const wanted =
    lastWith(tx, history, to) ??
    (isUndone && history.findLast(each => !containsSpec(tx, each, from)))
  const newest = history.at(-1)
  return wanted && newest ? restoreFiles(tx, service, { wanted, newest }) : []
}

/** If the service is a migration, restores the files that had to stay while it was running. */
export function restoreFilesAfter(tx: Tx, serviceId: string): void {
  const ended = tx.get('service', serviceId)
  if (!ended || seededVolumes(tx, ended).length === 0 || !isMigration(tx, ended)) return
  for (const service of servicesOf(tx, stackName(ended)).filter(hasNoAlternative)) {
    const [to, history] = [targetSpec(service), fileHistory(tx, service)]
    const [wanted, newest] = [to && lastWith(tx, history, to), history.at(-1)]
    if (to && wanted && newest && wanted !== newest && specIn(newest, to))
      restoreFiles(tx, service, { wanted, newest })
  }
}

/** @throws StatusError FailedPrecondition if a resume would break a rolled-back service */
export function requireResumableFiles(tx: ReadTx, service: Service): void {
  const newest = hasFallenBack(service) ? fileHistory(tx, service).at(-1) : undefined
  if (!newest || !service.spec || !containsSpec(tx, newest, service.spec)) return
  const returned = outdatedVolumes(tx, service, { wanted: newest, newest })
    .flatMap(volume => sharersOf(tx, service, volume))
    .find(each => isRollback(each) && each.spec && !containsSpec(tx, newest, each.spec))
  if (returned)
    throw objectError(
      'FailedPrecondition',
      `service ${nameOf(service)}`,
      `it shares files with ${nameOf(returned)}, which was rolled back; deploy the stack again`,
    )
}

/** Reports a service that runs an earlier revision while another one keeps the newer files. */
export function newerFilesFinding(tx: ReadTx, service: Service): Finding | undefined {
  if (service.stopped || !(hasFallenBack(service) || isRollback(service))) return undefined
  const [to, history] = [targetSpec(service), fileHistory(tx, service)]
  const newest = history.at(-1)
  if (!to || !newest) return undefined
  // An automatic rollback discards the spec that it replaces.
  const from = to === service.spec ? (service.previousSpec ?? specIn(newest, to)) : service.spec
  const wanted =
    lastWith(tx, history, to) ?? (from && history.findLast(each => !containsSpec(tx, each, from)))
  if (!wanted) return undefined
  const revisions = { wanted, newest }
  for (const volume of outdatedVolumes(tx, service, revisions)) {
    const keeper = serviceNeedingFiles(tx, service, volume, revisions)
    if (keeper)
      return {
        code: 'update-rolled-back',
        message: `has returned to an earlier revision, but volume ${nameOf(volume)} keeps its newer files, because ${nameOf(keeper)} may need them`,
        remedy: `deploy a fix or, to restore both, run: skein stack rollback ${shellQuote(stackName(service))}`,
      }
  }
  return undefined
}

/** Returns a volume whose files are being deployed, and a service that would keep them. */
export function sharedFileChange(
  tx: ReadTx,
  service: Service,
): { readonly volume: Volume; readonly sharer: Service } | undefined {
  const deployed = fileHistory(tx, service).at(-1)?.seedVersions
  for (const volume of seededVolumes(tx, service)) {
    if (!deployed || volume.seed?.version === deployed[nameOf(volume)]) continue
    const sharer = sharersOf(tx, service, volume).find(each => !runsOnce(tx, each))
    if (sharer) return { volume, sharer }
  }
  return undefined
}

function restoreFiles(tx: Tx, service: Service, revisions: FileRevisions): readonly string[] {
  return outdatedVolumes(tx, service, revisions).flatMap(volume => {
    const keeper = serviceNeedingFiles(tx, service, volume, revisions)
    if (keeper)
      return `the files in volume ${nameOf(volume)} were not restored, because ${nameOf(keeper)} may need them; to restore both, run: skein stack rollback ${shellQuote(stackName(service))}`
    beginRevert(tx, volume, revisions.wanted.seedVersions[nameOf(volume)] ?? 0)
    return []
  })
}

/**
 * Returns another service that may need the volume's newer files. An unchanged service has worked
 * with the earlier files, but a failure may change them only if `depends_on` connects the two.
 */
function serviceNeedingFiles(
  tx: ReadTx,
  service: Service,
  volume: Volume,
  revisions: FileRevisions,
): Service | undefined {
  // Only an automatic rollback discards the spec that it replaces.
  const hasFailed = hasFallenBack(service) || (isRollback(service) && !service.previousSpec)
  return sharersOf(tx, service, volume).find(other => {
    if (runsOnce(tx, other))
      return runsNewerSpec(tx, other, revisions) && tx.tasksOfService(other.id).some(isExecuting)
    if (runsNewerSpec(tx, other, revisions)) return true
    const spec = targetSpec(other)
    return (
      hasFailed &&
      spec !== null &&
      containsSpec(tx, revisions.newest, spec) &&
      !areConnected(tx, service, other)
    )
  })
}

function runsOnce(tx: ReadTx, service: Service): boolean {
  return (service.spec !== null && isJob(service.spec)) || isMigration(tx, service)
}

/** Whether the service is down unless the revision that it is returning to works. */
function hasNoAlternative(service: Service): boolean {
  return hasFallenBack(service) || isLastResort(service)
}

function isMigration(tx: ReadTx, service: Service): boolean {
  const specs = servicesOf(tx, stackName(service)).flatMap(({ spec }) => spec ?? [])
  return Boolean(service.rollout?.hookOf) || migrationNames(specs).has(nameOf(service))
}

function runsNewerSpec(tx: ReadTx, service: Service, { wanted, newest }: FileRevisions): boolean {
  const spec = targetSpec(service)
  if (!spec || containsSpec(tx, wanted, spec)) return false
  // The service has been rolled back too, to a spec from `service update` that no revision has.
  if (
    (hasFallenBack(service) || isRollback(service)) &&
    wanted !== newest &&
    !containsSpec(tx, newest, spec)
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
  return seededVolumes(tx, service).filter(volume => {
    const [key, { seed, copies }] = [nameOf(volume), volume]
    if (!seed || copies.length === 0) return false
    const [version, earlier] = [wanted.seedVersions[key] ?? 0, seed.revertTo ?? seed.restored]
    const isUploading = typeof earlier !== 'number' && seed.version !== newest.seedVersions[key]
    return !isUploading && version !== seed.version && version !== earlier
  })
}

function seededVolumes(tx: ReadTx, service: Service): readonly Volume[] {
  const [stack, spec] = [stackName(service), targetSpec(service)]
  return stack && spec ? versionedVolumes(tx, stack, [spec]) : []
}

/** Returns the stack's revisions, or none if the service mounts no copied files. */
function fileHistory(tx: ReadTx, service: Service): FileHistory {
  if (seededVolumes(tx, service).length === 0) return []
  const stackId = tx.byName('stack', stackName(service))[0]?.id ?? ''
  return revisionsOf(tx, stackId).flatMap(({ stack }) => stack ?? [])
}

function lastWith(tx: ReadTx, history: FileHistory, spec: ServiceSpec): StackContent | undefined {
  return history.findLast(each => containsSpec(tx, each, spec))
}

function containsSpec(tx: ReadTx, content: StackContent, spec: ServiceSpec): boolean {
  return behavesAlike(specIn(content, spec), portable(tx, spec))
}

function targetSpec(service: Service): ServiceSpec | null {
  return hasFallenBack(service) ? service.workingSpec : service.spec
}

function specIn({ services }: StackContent, spec: ServiceSpec): ServiceSpec | undefined {
  return services.find(each => specName(each) === specName(spec))
}

const stackName = (service: Service): string => stackOf(service) ?? ''
