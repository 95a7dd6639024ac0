import type {
  DockerRequest,
  Service,
  ServiceSpec,
  UpdateServiceRequest,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { newId } from '../../../runtime/random.ts'
import { equal } from '../../../runtime/equal.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { replacesTasks } from '../../../services/spec/diff.ts'
import { discoverMountedData } from '../../workloads/admission/data.ts'
import { imageOf, withPinOf, withStoredImageName } from '../../nodes/engines/image-id.ts'
import { checkJoined } from '../../workloads/admission/joined.ts'
import { checkOrder } from '../../workloads/admission/order.ts'
import { resolveReferences } from '../../workloads/admission/references.ts'
import {
  normalizeServiceSpec,
  keepCredentials,
  admitNewService,
  withHiddenValues,
  admitServiceUpdate,
} from '../../workloads/admission/service.ts'
import { isDeployedFromFile, ownerOf } from '../../state/owner.ts'
import type { Tx } from '../../state/store/types.ts'
import { saveService } from '../../revisions/history.ts'
import { deleteKeepingData } from '../../state/delete-service.ts'
import { setAsideNotes } from '../../state/left-volumes.ts'
import {
  requireValidMessage,
  rollbackSpec,
  rolledBack,
} from '../../workloads/admission/revision.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { pauseLink, renewPause } from '../../git/stack-changes.ts'
import { noCheckpointWarnings } from '../../data/checkpoints/warnings.ts'
import { stackOf } from '../../workloads/stack/model/labels.ts'
import { withMovedRoutes } from '../../workloads/stack/handover/routes.ts'
import { requireNoRemoval } from '../../workloads/stack/lifecycle/removal.ts'
import { authorOf } from '../author.ts'
import { type ImageResolution, UNRESOLVED, resolveImages } from './resolve-images.ts'
import { releaseEmptyVolumes, splitVolumes } from '../volume/release.ts'
import type { ControlDeps } from '../deps.ts'
import { checkSequence, readCommitted, requireSpec } from '../sequence.ts'
import { admitServiceData } from './data.ts'
import { requireBundles } from './bundles.ts'
import { storeLateRevisions } from './revision.ts'
import { serviceWarnings } from './warnings.ts'
import { checkServiceRoutes } from '../../workloads/admission/route-checks.ts'
import { grownReplicas, mountChangeWarnings } from '../../data/mount-changes.ts'
import { autoscaleWarnings, withStoredAutoscale } from '../../workloads/admission/autoscale.ts'
import { withChosenOrders, withKeptRollbackOrder } from '../../../services/spec/default-order.ts'
import { quorumWarnings } from '../../workloads/stack/groups/checks.ts'
import { layoutNotices } from '../../data/volumes/layout-notices.ts'
import { attachmentWarnings } from '../../workloads/stack/services/lost-peers.ts'
import { reserveNamesAfter } from '../../workloads/stack/networks/reserved-names.ts'
import { mayBeInGroup, groupOf } from '../../../services/group/group.ts'
import { restoreFilesOf } from '../../workloads/rollout/returning-files.ts'
import { keepGroups } from '../../workloads/stack/groups/kept-groups.ts'
import { withDockerRequest } from '../../../services/docker/swarm/omitted-fields.ts'
import {
  withPortAddresses,
  withUpdatedPortAddresses,
} from '../../workloads/admission/port-addresses.ts'
import { sharedDataAnnouncement } from '../../workloads/admission/shared-data.ts'

interface ServiceResponse {
  readonly service: Service
  readonly warnings: readonly string[]
}

/**
 * Applies defaults, validates the spec and stores the service in one transaction. The orchestrator
 * then creates its tasks.
 * @param commit runs the transaction, and prevents concurrent changes to the objects that the
 * transaction reads
 */
export async function createService(
  deps: ControlDeps,
  request: {
    readonly spec: ServiceSpec | null
    readonly message?: string
    readonly force?: boolean | undefined
    readonly dockerRequest?: DockerRequest | null
  },
  caller: Caller,
  commit: (write: (tx: Tx) => void) => Promise<void>,
): Promise<ServiceResponse> {
  const requested = normalizeServiceSpec(requireSpec(request.spec, 'service create'))
  const message = requireValidMessage(request.message)
  const id = newId(deps.random)
  const { images, warnings, retain } = await resolveImages(deps, [requested], 'registry')
  await discoverMountedData(deps, [requested])
  let notices: readonly string[] = []
  await commit(tx => {
    const nowMs = deps.clock.now()
    const admitted = admitNewService(tx, id, withPortAddresses(tx, requested), {
      nowMs,
      images,
      message,
    })
    const service = withDockerRequest(admitted, request.dockerRequest)
    const moves = withMovedRoutes(tx, service, nowMs, () =>
      saveService(tx, service, authorOf(caller)),
    )
    // These errors describe other services, so the write must be authorized first.
    if (service.spec) checkJoined(tx, service.spec)
    if (service.spec) checkOrder(tx, service.spec)
    const changed = new Map([[id, undefined]])
    const accepted = admitServiceData(tx, id, undefined, request)
    checkServiceRoutes(tx, changed, nowMs)
    notices = [...accepted, ...moves, ...renewPause(tx, stackOf(service), nowMs)]
  })
  await retain()
  return serviceResponse(deps, id, [...warnings.values(), ...notices])
}

/**
 * Updates a service to a new spec, or rolls it back to the previous spec or to a given revision.
 * The status of a completed update is cleared, as in Swarm.
 */
export async function updateService(
  deps: ControlDeps,
  request: UpdateServiceRequest,
  caller: Caller,
): Promise<ServiceResponse & { readonly dataWarnings: readonly string[] }> {
  const message = requireValidMessage(request.message)
  const stored = () => deps.store.view(tx => tx.resolve('service', request.id).spec)
  const sent = request.rollback ? undefined : requireSpec(request.spec, `service ${request.id}`)
  const given = sent && request.dockerRequest ? withStoredImageName(sent, stored()) : sent
  const requested = given && normalizeServiceSpec(withStoredAutoscale(given, stored()), stored())
  const { images, warnings, retain } = requested
    ? await imagesFor(deps, request, requested)
    : UNRESOLVED
  if (requested)
    await discoverMountedData(
      deps,
      [requested],
      deps.store.view(tx => tx.resolve('service', request.id).spec),
    )
  await requireFiles(deps, request, requested)
  const { id, dataWarnings, layouts, notices } = await deps.store.update(tx => {
    const service = tx.resolve('service', request.id)
    checkSequence('service', service, request.specVersion)
    if (service.stopped) requireNoRemoval(tx, stackOf(service) ?? '')
    const nowMs = deps.clock.now()
    const group = mayBeInGroup(service)
      ? groupOf(tx.list('service'), service.id, tx.list('volume'))
      : undefined
    const next = requested
      ? admitServiceUpdate(tx, service, withUpdatedPortAddresses(tx, requested, service.spec), {
          nowMs,
          images,
          message,
          announces: !isDeployedFromFile(tx, service),
        })
      : rolledBack(tx, service, request, { nowMs, message })
    const moves = next
      ? withMovedRoutes(tx, next, nowMs, () =>
          saveService(tx, next, authorOf(caller), { spec: true }),
        )
      : []
    if (request.dockerRequest)
      tx.update(
        'service',
        withDockerRequest(tx.resolve('service', service.id), request.dockerRequest),
      )
    if (next?.spec && (requested || !equal(next.spec, service.previousSpec)))
      checkJoined(tx, next.spec)
    if (next?.spec && requested) checkOrder(tx, next.spec)
    const fileWarnings = requested ? [] : restoreFilesOf(tx, service)
    const changed = new Map([[service.id, service]])
    const accepted = admitServiceData(tx, service.id, service, request, images)
    checkServiceRoutes(tx, changed, nowMs)
    if (group) keepGroups(tx, [group], group.services)
    const reason = `service ${nameOf(service)} was rolled back`
    const notices = [
      ...fileWarnings,
      ...attachmentWarnings(tx, service),
      ...moves,
      ...reserveNamesAfter(tx, service),
      ...autoscaleWarnings(service, next),
      ...(requested ? noCheckpointWarnings(tx, service, next) : []),
      ...(request.rollback
        ? pauseLink(tx, stackOf(service), reason, nowMs)
        : renewPause(tx, stackOf(service), nowMs)),
    ]
    const dataWarnings = [
      ...accepted,
      ...sharedDataAnnouncement(service.spec, next?.spec),
      ...mountChangeWarnings(tx, service),
      ...quorumWarnings(tx, group?.services ?? []),
    ]
    const layouts = next && grownReplicas(service, next) ? layoutNotices(tx, next) : []
    return { id: service.id, dataWarnings, layouts, notices }
  })
  await retain()
  const response = await serviceResponse(deps, id, [
    ...warnings.values(),
    ...dataWarnings,
    ...notices,
  ])
  // `service scale` prints only these.
  return { ...response, dataWarnings: [...dataWarnings, ...layouts] }
}

/** Applies requireBundles() to the spec that an update or rollback leads to. */
async function requireFiles(
  deps: ControlDeps,
  request: UpdateServiceRequest,
  requested: ServiceSpec | undefined,
): Promise<void> {
  const { owner, spec } = deps.store.view(tx => {
    const service = tx.resolve('service', request.id)
    return {
      owner: ownerOf(tx, 'service', service),
      spec: requested ?? rollbackSpec(tx, service, request),
    }
  })
  if (spec) await requireBundles(deps, owner, [spec])
}

/**
 * Resolves the images for a service update. If the update does not replace any tasks, the pinned
 * image is reused, so that an unresponsive node or registry cannot delay scaling.
 */
async function imagesFor(
  deps: ControlDeps,
  request: UpdateServiceRequest,
  requested: ServiceSpec,
): Promise<ImageResolution> {
  const isNamed = request.refreshImage === true && !request.checkRegistry
  const scope = deps.store.view(tx => {
    const service = tx.resolve('service', request.id)
    const before = service.spec
    if (isNamed) return 'upgrade'
    if (!before || request.checkRegistry) return 'registry'
    const isForced = requested.task?.forceUpdate !== before.task?.forceUpdate
    if (isForced && request.refreshImage === false && imageOf(before) === imageOf(requested))
      return undefined
    const resolved = resolveReferences(tx, withHiddenValues(tx, requested, before))
    const kept = withPinOf(before, keepCredentials(withChosenOrders(resolved, before), service))
    // `docker service update --image` with the current name sends nothing but an unchanged spec.
    if (equal(before, withKeptRollbackOrder(kept, before)))
      return request.dockerRequest ? 'builds' : undefined
    if (!replacesTasks(before, kept)) return undefined
    if (kept.task?.container?.pull?.policy === 'always') return 'registry'
    return isForced ? 'nodes' : 'none'
  })
  return scope ? resolveImages(deps, [requested], scope, isNamed) : UNRESOLVED
}

/** Removes a service. The orchestrator then stops its tasks. */
export async function removeService(
  deps: ControlDeps,
  request: { readonly id: string },
): Promise<{ warnings: readonly string[] }> {
  return deps.store.update(tx => {
    const service = tx.resolve('service', request.id)
    const warnings = setAsideNotes(tx, [service])
    deleteKeepingData(tx, [service], deps.clock.now())
    reserveNamesAfter(tx, service)
    if (!service.oneOff) renewPause(tx, stackOf(service), deps.clock.now())
    return { warnings }
  })
}

async function serviceResponse(
  deps: ControlDeps,
  id: string,
  warnings: readonly string[],
): Promise<ServiceResponse> {
  await storeLateRevisions(deps, [id])
  await releaseEmptyVolumes(
    deps,
    deps.store.view(tx => splitVolumes(tx, [id])),
  )
  const service = readCommitted(deps.store, 'service', id)
  const own = deps.store.view(tx => serviceWarnings(tx, service))
  return { service: redact('service', service), warnings: [...warnings, ...own] }
}
