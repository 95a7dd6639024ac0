// Determines which image version an agent must run when the task's spec does not pin one. The first
// version recorded for a service applies to all of its tasks.
// @see docs/design/images.md
import {
  type ContainerSpec,
  type ImageClaim,
  type ImageVersion,
  type RecordedImage,
  type Task,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { exactContentOf, mayMatchContent } from '../../../services/docker/images/content.ts'
import { referenceOf } from '../../../services/docker/images/reference.ts'
import {
  NO_VERSION,
  inspectedVersion,
  isKnownVersion,
  mountedImageSpec,
  versionOf,
  otherImagePin,
} from '../../../services/docker/images/version.ts'
import {
  recordedContents,
  recordedVersion,
  withRecordedImages,
} from '../../../services/image/recorded-images.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import { type ImageReceiver, locateVersion, otherBuilds, receiverOf } from './locate-image.ts'
import { retainBuilds } from './retain-image.ts'
import { runningImages } from './running-images.ts'
import type { AgentStreamDeps } from '../dispatcher/streams.ts'

/**
 * Maximum number of nodes whose containers are inspected to determine which image version a task
 * must run.
 */
const INSPECTED_NODES = 3
const DIGEST = /^(?:sha256:[0-9a-f]{64})?$/
const CONTENT = /^(?:-?\d{1,16}-[0-9a-f]{64})?$/

type ClaimDeps = AgentStreamDeps & { readonly store: Store }

/** A task's use of an image. */
export interface Claimant {
  readonly container: ContainerSpec
  /**
   * The task's service. For a hook, this is the service that the hook belongs to. Empty for a
   * standalone container.
   */
  readonly serviceId: string
  readonly reference: string
  readonly architecture: string
  readonly receiver: ImageReceiver
  readonly recorded: ImageVersion | undefined
}

/**
 * @returns the image version to run, or an empty version if the node may propose one
 * @throws StatusError PermissionDenied if the task is assigned to another node; Unavailable if the
 * image used by the running tasks cannot be determined
 */
export async function claimImage(
  deps: ClaimDeps,
  claim: ImageClaim,
  nodeId: string,
): Promise<ImageVersion> {
  const claimant = deps.store.view(tx => requireClaimant(tx, claim, nodeId))
  const { serviceId, reference, architecture, recorded } = claimant
  const wanted = recorded ?? versionOf(claimant.container)
  if (claim.search && wanted.id !== '' && wanted.digest === '')
    return exactVersion(deps, wanted, claimant)
  if (recorded?.id) return recorded
  const records = await newRecords(deps, claim, claimant)
  if (records.length === 0) return recorded ?? NO_VERSION
  if (serviceId === '') return recordedVersion(records, reference, architecture) ?? NO_VERSION
  const version = await deps.store.update(tx => {
    const service = tx.get('service', serviceId)
    if (!service) throw new StatusError('NotFound', `service ${serviceId} not found`)
    const winner = recordedVersion(service.images, reference, architecture)
    // A node with a different architecture may have recorded a digest since the read above.
    if (winner && !recorded) return winner
    const next = withRecordedImages(service, records)
    if (next !== service) tx.update('service', next)
    return recordedVersion(next.images, reference, architecture) ?? NO_VERSION
  })
  if (version.digest === '') await retainBuilds(deps, [{ nodeId, id: version.id }])
  return version
}

/** Adds the health check to a build's fingerprint, preferably as the node itself reports it. */
async function exactVersion(
  deps: ClaimDeps,
  version: ImageVersion,
  { container, receiver }: Claimant,
): Promise<ImageVersion> {
  const { usable } = await locateVersion(deps, container.image, version, receiver)
  const original = usable.find(({ image }) => image.Id === version.id)
  const own = usable.find(({ nodeId }) => nodeId === receiver.nodeId)
  const copy = own ?? original ?? usable[0]
  if (copy) return { ...version, content: exactContentOf(copy.image) }
  const service = deps.store.view(tx => tx.get('service', receiver.serviceId))
  const [exact] = recordedContents(service, version.id)
  if (exact) return { ...version, content: exact }
  // The node's own match could not be inspected. Twins have the same creation time.
  const mayBeTwin = deps.store
    .view(tx => otherBuilds(tx, receiver.serviceId, version))
    .some(({ content }) => mayMatchContent(Number.parseInt(content, 10), version.content))
  const isRefined = container.imageContent !== '' && version.content !== container.imageContent
  return mayBeTwin && !isRefined ? { ...version, content: '' } : version
}

function requireClaimant(
  tx: ReadTx,
  { taskId, mountedImage }: ImageClaim,
  nodeId: string,
): Claimant {
  const task = tx.get('task', taskId)
  if (task?.nodeId !== nodeId)
    throw new StatusError('PermissionDenied', `task ${taskId} is not assigned to node ${nodeId}`)
  const claimant = claimantOf(tx, task, mountedImage || (task.spec?.container?.image ?? ''))
  if (claimant) return claimant
  throw new StatusError('PermissionDenied', `task ${taskId} does not use the requested image`)
}

/** @returns undefined if the task neither runs nor mounts the image */
export function claimantOf(tx: ReadTx, task: Task, image: string): Claimant | undefined {
  const own = task.spec?.container
  if (!own || (own.image !== image && !otherImagePin(own, image))) return undefined
  const container = mountedImageSpec(own, image)
  const reference = referenceOf(container)
  const receiver = receiverOf(tx, task)
  const { serviceId } = receiver
  const { architecture } = receiver.platform
  const images = tx.get('service', serviceId)?.images ?? []
  const recorded = recordedVersion(images, reference, architecture)
  return { container, serviceId, reference, architecture, receiver, recorded }
}

async function newRecords(
  deps: ClaimDeps,
  { proposed, search }: ImageClaim,
  { container, serviceId, reference, architecture, receiver, recorded }: Claimant,
): Promise<readonly RecordedImage[]> {
  const { image } = container
  const wanted = recorded ?? versionOf(container)
  const { digest } = wanted
  if (digest !== '') {
    // An image copied from another node loses its digest, so its ID and content hash must be
    // recorded.
    const [copy] = search ? (await locateVersion(deps, image, wanted, receiver)).usable : []
    if (!copy) return []
    return [{ reference, architecture, version: inspectedVersion(image, copy.image, digest) }]
  }
  const running = isKnownVersion(wanted)
    ? { images: [], isComplete: true }
    : await runningImages(deps, serviceId, image, INSPECTED_NODES)
  if (running.images.length === 0 && !running.isComplete)
    throw new StatusError(
      'Unavailable',
      'cannot determine the image version: the nodes that run the service’s other tasks did not respond',
    )
  if (!proposed || recordedVersion(running.images, reference, architecture)) return running.images
  const { id, content } = proposed
  if (id === '' || !DIGEST.test(id) || !DIGEST.test(proposed.digest) || !CONTENT.test(content))
    throw new StatusError('OutOfRange', `the proposed version of image ${image} is not valid`)
  return [...running.images, { reference, architecture, version: proposed }]
}
