import { make } from '../../../proto/codec.ts'
import { RolloutPhase, v1, type Service, type ServiceSpec } from '../../../proto/index.ts'
import { SERVICE_SPEC } from '../../../services/permissions/specs.ts'
import { displayName, nameOf, specName } from '../../../services/kinds/object-names.ts'
import { objectError } from '../../../runtime/errors.ts'
import { changesMode, modeName } from '../../../services/service/service.ts'
import { isPaused } from '../../../services/release/update.ts'
import {
  withChosenOrders,
  withKeptRollbackOrder,
  withUpdateConfigs,
} from '../../../services/spec/default-order.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import { checkBytes, failFor } from '../../../services/spec/check.ts'
import {
  credentialsOf,
  isSameRegistry,
  withRegistryAuth,
} from '../../../services/spec/credentials.ts'
import { equal } from '../../../runtime/equal.ts'
import { LIMITS, serviceBytes, unstorableBytes } from '../../../services/spec/limits.ts'
import { validateService } from '../../../services/spec/validate.ts'
import { immediateEndpoint } from '../../allocator/endpoints.ts'
import { checkPorts, type PortRelease } from '../../allocator/ports.ts'
import { withRollout } from '../rollout/begin.ts'
import { withWorkingRevision } from '../rollout/working.ts'
import { runsWith } from '../schedules/runs.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { checkVolumes } from '../../data/volumes/admission.ts'
import {
  type ResolvedImages,
  withImageId,
  withRunningImages,
} from '../../nodes/engines/image-id.ts'
import { withUpdatedImages } from '../../nodes/engines/declared-names.ts'
import { transition } from '../rollout/machine.ts'
import { resolveReferences } from './references.ts'
import { withErrorContext } from './error-context.ts'
import { checkAutoscale } from './autoscale.ts'
import { carriedScaling, withoutUnplaced } from '../../../services/service/autoscale.ts'
import { retainedSpecs, mapRetainedSpecs } from '../../../services/release/working-revision.ts'
import { withWithdrawnRoutes } from '../../../services/routes/working.ts'
import { hasSameTasks } from '../../../services/release/same-tasks.ts'
import { repositoryOf } from '../../../services/spec/image.ts'
import { checkCount } from '../../../services/routes/validate-values.ts'
import { withoutIgnoredErrors } from '../../../services/release/migrations.ts'
import { stepImagesOf, withStepImages } from '../../../services/release/pre-start.ts'
import { checkRestrictions } from './restrictions.ts'
import { type SharingOrigin, withDataSharing } from './shared-data.ts'

/**
 * Applies defaults to a service spec and validates it.
 * @param stored the current spec, whose mounts may already exceed the limit
 * @throws StatusError InvalidArgument or Unimplemented
 */
export function normalizeServiceSpec(
  submitted: ServiceSpec,
  stored?: ServiceSpec | null,
): ServiceSpec {
  const fail = failFor(`service ${specName(submitted)}`)
  const [mounts = 0, before = 0] = [submitted, stored].map(
    each => each?.task?.container?.mounts.length,
  )
  if (mounts > before) checkCount('mounts', mounts, 'task.container.mounts', fail)
  // Encoding takes a fraction of the time of validation. checkSize() applies the exact limit.
  checkBytes('specBytes', unstorableBytes(submitted), 'spec', fail)
  // Derived routes may be outdated. resolveReferences() derives them again.
  const routes = submitted.routes.filter(route => !route.fromLabels)
  const spec = withDefaults(withUpdateConfigs({ ...submitted, routes }))
  validateService(spec)
  return spec
}

/** The context in which a new spec was submitted. */
export interface SpecOrigin extends SharingOrigin {
  readonly nowMs: number
  readonly images: ResolvedImages
  readonly message?: string
  /** Set by a stack deploy. As in Swarm, other updates cannot change the mode. */
  readonly mayChangeMode?: boolean
  /** Set by a deploy, which changes several services together. */
  readonly isReleased?: PortRelease
}

/**
 * Returns a new service with a resolved spec.
 * @throws StatusError if the cluster cannot accept the spec
 */
export function admitNewService(
  tx: ReadTx,
  id: string,
  requested: ServiceSpec,
  { nowMs, images, message, isReleased, ...origin }: SpecOrigin,
): Service {
  checkRestrictions(tx, requested, null)
  const resolved = resolveReferences(tx, withHiddenValues(tx, requested, null))
  const pinned = withImageId(withChosenOrders(resolved, null), undefined, images)
  const spec = withDataSharing(tx, { id, spec: null }, pinned, origin)
  checkPorts(tx, spec, '', isReleased)
  checkVolumes(tx, spec)
  checkAutoscale(spec)
  return newService(id, spec, nowMs, message)
}

/**
 * Replaces placeholders with the stored values. Clients send back complete specs, which contain
 * placeholders for the values that they are not permitted to see.
 */
export function withHiddenValues(
  tx: ReadTx,
  spec: ServiceSpec,
  stored: ServiceSpec | null,
): ServiceSpec {
  // A request can refer to a network by its name.
  const networks = (stored?.task?.networks ?? []).flatMap(each => [
    { ...each, target: nameOf(tx.get('network', each.target)) },
    each,
  ])
  const known = stored?.task ? { ...stored, task: { ...stored.task, networks } } : undefined
  const what = `service ${specName(spec)}`
  return withErrorContext(what, () => SERVICE_SPEC.restore?.(spec, known) ?? spec)
}

/**
 * Returns the service with its new spec, or undefined if nothing changes. As in Swarm, resubmitting
 * the same spec resumes an update that was paused because of failures.
 */
export function admitServiceUpdate(
  tx: ReadTx,
  service: Service,
  requested: ServiceSpec,
  { nowMs, images, message = '', mayChangeMode, isReleased, ...origin }: SpecOrigin,
): Service | undefined {
  requireChangeable(service)
  const before = service.spec
  const submitted = withHiddenValues(tx, requested, before)
  const name = specName(before)
  const newName = specName(submitted)
  if (newName !== name) {
    throw objectError(
      'Unimplemented',
      `service ${name}`,
      `renaming services is not supported (requested name: ${newName}); create a service with the new name and remove this one`,
    )
  }
  if (before && changesMode(before, submitted) && !mayChangeMode) {
    throw objectError(
      'Unimplemented',
      `service ${name}`,
      `service mode change is not allowed (from ${modeName(before)} to ${modeName(submitted)}); remove the service and create it again`,
    )
  }
  checkRestrictions(tx, submitted, before)
  const pinned = withUpdatedImages(
    keepCredentials(withChosenOrders(resolveReferences(tx, submitted), before), service),
    service,
    images,
  )
  const spec = withKeptRollbackOrder(withDataSharing(tx, service, pinned, origin), before)
  if (!equal(spec.endpoint, before?.endpoint)) checkPorts(tx, spec, service.id, isReleased)
  const isStopped = service.rollout?.phase === RolloutPhase.ROLLOUT_STOPPED
  if (equal(spec, before) && !isStopped)
    return isPaused(service) ? transition(service, { kind: 'amend' }, nowMs) : undefined
  checkVolumes(tx, spec, before)
  checkAutoscale(spec, service)
  const hasCapacity = checkSize(spec, before)
  const next = {
    ...withRunningImages(
      hasSameTasks(before, spec) ? service : withoutIgnoredErrors(service),
      images,
    ),
    spec,
    previousSpec: hasCapacity ? before : null,
    previousSpecVersion: hasCapacity ? (service.meta?.specVersion ?? 0) : 0,
    ...runsWith(service, before, spec, nowMs),
    scaling: carriedScaling(withoutUnplaced(service, tx.tasksOfService(service.id)).service, spec),
    formerAliases: equal(spec.task, before?.task) ? service.formerAliases : [],
    blockedBy: '',
    message,
  }
  const accepted = withWorkingRevision(tx, service, withRollout(service, next, nowMs), nowMs)
  return withLatestCredentials(withWithdrawnRoutes(service, accepted))
}

/** The credentials of the revisions that a service may return to can have expired long ago. */
function withLatestCredentials(service: Service): Service {
  const latest = service.spec?.task?.container
  const auth = credentialsOf(latest)
  if (!latest || auth === '') return service
  return mapRetainedSpecs(service, spec => {
    const old = spec.task?.container
    // A change of only the credentials can still be rolled back.
    if (!old || !credentialsOf(old) || hasSameTasks(spec, service.spec)) return spec
    // A token may be valid for only one repository.
    const isSame = repositoryOf(old.image) === repositoryOf(latest.image)
    return isSame ? withRegistryAuth(spec, auth) : spec
  })
}

/** @throws StatusError FailedPrecondition for the job of a one-off command, which runs only once */
export function requireChangeable(service: Service): void {
  if (!service.oneOff) return
  throw objectError(
    'FailedPrecondition',
    `service ${displayName(service)}`,
    `a one-off command cannot be changed or repeated; to start another one, run: skein run ${service.oneOff.source?.serviceName} COMMAND`,
  )
}

/**
 * Rejects a spec that exceeds the size limit, unless it is no larger than the previous spec,
 * so that a stored spec can always be updated. Returns whether the previous spec is small enough
 * to be stored alongside the new one.
 */
function checkSize(spec: ServiceSpec, before: ServiceSpec | null): boolean {
  const [bytes, bytesBefore] = [serviceBytes(spec), serviceBytes(before)]
  const fail = failFor(`service ${specName(spec)}`)
  if (bytes > bytesBefore) checkBytes('specBytes', bytes, 'spec', fail)
  return bytes + bytesBefore <= 2 * LIMITS.specBytes.most
}

/**
 * Returns a new service. A job is created together with its first run.
 * @throws StatusError InvalidArgument if the spec is too large
 */
export function newService(id: string, spec: ServiceSpec, nowMs: number, message = ''): Service {
  checkSize(spec, null)
  const runs = runsWith({ jobStatus: null, runs: null }, null, spec, nowMs)
  const endpoint = immediateEndpoint(spec)
  const service = { ...make(v1.Service, { id, message }), spec, endpoint, ...runs }
  return withRollout(undefined, service, nowMs)
}

/**
 * Restores registry credentials in a spec. Responses never contain credentials, so a spec that a
 * client sends back has none. The credentials are copied from the service's newest retained
 * spec that uses the same registry.
 */
export function keepCredentials(given: ServiceSpec, service: Service | undefined): ServiceSpec {
  const spec = withStepCredentials(given, service)
  const container = spec.task?.container
  if (!spec.task || !container || container.pull?.registryAuth) return spec
  const pull = (service ? retainedSpecs(service) : [])
    .map(stored => stored.task?.container)
    .find(
      stored => stored && credentialsOf(stored) && isSameRegistry(stored.image, container.image),
    )?.pull
  if (!pull) return spec
  const policy = container.pull?.policy ?? service?.spec?.task?.container?.pull?.policy ?? ''
  const kept = { ...container, pull: { registryAuth: pull.registryAuth, policy } }
  return { ...spec, task: { ...spec.task, container: kept } }
}

function withStepCredentials(spec: ServiceSpec, service: Service | undefined): ServiceSpec {
  if (!service || !spec.task?.container?.preStart) return spec
  const stored = retainedSpecs(service).flatMap(({ task }) => stepImagesOf(task?.container))
  const container = withStepImages(spec.task.container, image => {
    const { registryAuth } =
      [image, ...stored].find(each => each.registryAuth && isSameRegistry(each.name, image.name)) ??
      image
    return { ...image, registryAuth }
  })
  return { ...spec, task: { ...spec.task, container } }
}
