// Decides whether a node may remove an image to free disk space. A verdict depends only on the
// store and on current responses from registries and engines, so a new leader needs no handover.
// @see docs/design/images.md
import { type ImageRemoval, RemovalVerdict } from '../../../proto/index.ts'
import { BoundedMap } from '../../../runtime/collections.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { type InspectedImage, isImage } from '../../../services/docker/images/content.ts'
import { isImageReference } from '../../../services/spec/image.ts'
import type { Store } from '../../state/store/types.ts'
import type { AgentStreamDeps } from '../dispatcher/streams.ts'
import { queryEngine, nodesWithEngine } from './engine-query.ts'
import { type ImageNeed, imageNeeds } from './image-needs.ts'
import { queryRegistry } from './registry.ts'

const REGISTRY_LIMIT_MS = 7_000
/** How long a registry is not queried again for an image that it did not provide. */
const MISSING_MS = 120_000
const MAX_MISSING = 10_000
/** Maximum number of nodes to query for another copy of an image. */
const MAX_WITNESSES = 16
const MAX_NAMES = 1_000

export interface ImageRemovalDeps extends AgentStreamDeps {
  readonly store: Store
  /** This manager's node ID. */
  nodeId(): string
  /** Resolves when the store has applied all changes committed so far. */
  current(): Promise<unknown>
}

export class ImageRemovals {
  readonly #deps: ImageRemovalDeps
  /** When a registry last failed to provide each reference (monotonic ms). */
  readonly #missing = new BoundedMap<string, number>(MAX_MISSING)

  constructor(deps: ImageRemovalDeps) {
    this.#deps = deps
  }

  /** @throws StatusError OutOfRange if the request is malformed */
  async review(image: ImageRemoval, nodeId: string): Promise<RemovalVerdict> {
    const { store } = this.#deps
    const { id, tags, digests } = image
    const isValid = /^sha256:[0-9a-f]{64}$/.test(id) && tags.length + digests.length <= MAX_NAMES
    if (!isValid || !tags.every(isImageReference))
      throw new StatusError('OutOfRange', 'the image ID or one of its tags is not valid')
    // A manager that has lost its leadership without noticing may not have the newest revisions.
    await this.#deps.current()
    const { hasTask, needs, hasSuccessor } = store.view(tx => imageNeeds(tx, image, nodeId))
    if (hasTask) return RemovalVerdict.REMOVAL_TASK_NEEDS
    for (const need of needs)
      if (!(await this.#isInRegistry(need, image, nodeId)))
        return RemovalVerdict.REMOVAL_REVISION_NEEDS
    // The containerd store reports the ID of a local build as its digest.
    const isFromRegistry =
      needs.length > 0 || image.pulled || digests.some(each => !each.endsWith(`@${id}`))
    const isObsolete = tags.length === 0 || (image.deployed && hasSuccessor)
    if (!isFromRegistry && !isObsolete && !(await this.#hasWitness(image, nodeId)))
      return RemovalVerdict.REMOVAL_LAST_COPY
    // The queries above take time, during which a deploy or a rollback may have been stored.
    const now = store.view(tx => imageNeeds(tx, image, nodeId))
    if (now.hasTask) return RemovalVerdict.REMOVAL_TASK_NEEDS
    const isChecked = ({ reference }: ImageNeed): boolean =>
      needs.some(need => need.reference === reference)
    return now.needs.every(isChecked)
      ? RemovalVerdict.REMOVAL_ALLOWED
      : RemovalVerdict.REMOVAL_REVISION_NEEDS
  }

  async #isInRegistry(need: ImageNeed, image: ImageRemoval, nodeId: string): Promise<boolean> {
    const { clock, store } = this.#deps
    const { reference, auth, serviceId } = need
    const missedAtMs = this.#missing.get(reference) ?? -Infinity
    if (reference === '' || clock.monotonic() - missedAtMs < MISSING_MS) return false
    // Send credentials only to nodes that have received them before.
    const mayQuery =
      auth === '' || store.view(tx => tx.tasksOnNode(nodeId).some(t => t.serviceId === serviceId))
    const nodeIds = [...new Set([...(mayQuery ? [nodeId] : []), this.#deps.nodeId()])]
    const deadlineMs = clock.monotonic() + REGISTRY_LIMIT_MS
    const { digest } = await queryRegistry(this.#deps, reference, { auth, nodeIds, deadlineMs })
    if (digest === '') this.#missing.set(reference, clock.monotonic())
    // A tag must still refer to this image.
    const known = [reference, `@${image.id}`, ...image.digests]
    return digest !== '' && known.some(each => each.endsWith(`@${digest}`))
  }

  /**
   * Whether a node with a lower ID has the image under the same tags. The holder with the lowest ID
   * never finds such a node, so one copy remains even if all holders are collecting concurrently.
   */
  async #hasWitness({ id, content, tags }: ImageRemoval, nodeId: string): Promise<boolean> {
    const ids = this.#deps.store.view(nodesWithEngine).map(node => node.id)
    const lower = ids.filter(each => each < nodeId).toSorted()
    const holds = async (witness: string): Promise<boolean> => {
      for (const tag of tags) {
        const json = await queryEngine(this.#deps, witness, `/images/${tag}/json`)
        if (!json || !isImage(json as InspectedImage, id, content)) return false
      }
      return true
    }
    const queries = lower.slice(0, MAX_WITNESSES).map(each => holds(each).catch(() => false))
    return (await Promise.all(queries)).includes(true)
  }
}
