// Copies images between nodes. This covers images that were built, committed, loaded or imported on
// a node, and images that cannot be pulled from their registry. The data is relayed through the
// leader, which does not store it.
import type { Registry } from 'prom-client'
import { Notifier } from '../../../runtime/listeners.ts'
import { nextEvent } from '../../../runtime/deadline.ts'
import { make } from '../../../proto/codec.ts'
import {
  type ImageOrder,
  type ImageVersion,
  type StreamFrame,
  type Task,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { StatusError, ignoreCodes, toStatusError } from '../../../runtime/errors.ts'
import { onFirstMessage } from '../../../runtime/first-message.ts'
import { newId } from '../../../runtime/random.ts'
import { ResourcePool, limitReached } from '../../../runtime/resources.ts'
import {
  type InspectedImage,
  contentOf,
  hasContainerdStore,
  inspectedPlatform,
  isCopyOf,
  isContainerdStore,
} from '../../../services/docker/images/content.ts'
import { type ImageHolder, newestImage } from '../../../services/docker/images/holders.ts'
import { isName } from '../../../services/docker/images/named-copy.ts'
import { NO_VERSION, versionOf } from '../../../services/docker/images/version.ts'
import { nodePlatform, platformText, runsNatively } from '../../../services/image/platform.ts'
import { observedState } from '../../../services/task/task.ts'
import { isLive } from '../dispatcher/assignments.ts'
import type { DispatcherFrameStream, AgentStreamDeps } from '../dispatcher/streams.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import type { ImageRemovals } from './image-removal.ts'
import { claimImage, claimantOf } from './image-claims.ts'
import { type ImageReceiver, locateVersion, readerOf } from './locate-image.ts'
import { inspectImageOnAllNodes } from './engine-query.ts'
import { relayStreams } from './relay.ts'

/**
 * How long a node waits for another node to become available to send it the image. Every node that
 * has received the image can send it to others.
 */
const SOURCE_TIMEOUT_MS = 600_000
const COPY_QUERY_MS = 10_000

export interface ImagesDeps extends AgentStreamDeps {
  readonly store: Store
  readonly registry: Registry
  /** If undefined, requests to remove an image are rejected. */
  readonly removals?: Pick<ImageRemovals, 'review'>
  /** Authorizes a node's request for a bundle and finds a source. If undefined, it is rejected. */
  readonly locateBundle?: (
    deps: ImagesDeps,
    key: string,
    nodeId: string,
  ) => Promise<{ readonly nodeId: string; readonly exportPath: string }>
}

/**
 * Creates the handler for Dispatcher.Image. A node sends a given image to only one other node at a
 * time.
 */
export function imageHandler(
  deps: ImagesDeps,
): (requester: DispatcherFrameStream, caller: Caller) => void {
  const sending = new Set<string>()
  const freed = new Notifier()
  const transfers = new ResourcePool(deps.registry, 'image_transfers')

  // Waits until one of the nodes that have the image is available to send it.
  const waitForSource = async (
    order: ImageOrder,
    receiver: ImageReceiver,
    isClosed: () => boolean,
  ) => {
    const giveUpMs = deps.clock.monotonic() + SOURCE_TIMEOUT_MS
    for (;;) {
      const holders = await holdersOf(deps, order, receiver)
      const free = holders.find(holder => !sending.has(keyOf(holder)))
      if (free) return free
      const leftMs = giveUpMs - deps.clock.monotonic()
      if (leftMs <= 0 || isClosed())
        throw new StatusError(
          'DeadlineExceeded',
          `timed out waiting to copy image ${order.image}: all nodes that have it are busy sending it to other nodes`,
        )
      await nextEvent(deps.clock, leftMs, freed.listen)
    }
  }

  const openExport = (nodeId: string, path: string): Promise<DispatcherFrameStream> => {
    const engine = make(v1.EngineCall, { method: 'GET', path })
    return deps.openStream(nodeId, { id: newId(deps.random), kind: 'engine', engine })
  }

  const send = async (
    requested: ImageOrder,
    requester: DispatcherFrameStream,
    caller: Caller,
  ): Promise<void> => {
    let isClosed = false
    requester.onEnd(() => {
      isClosed = true
    })
    const { order, receiver } = deps.store.view(tx => requireNeeded(tx, requested, caller.nodeId))
    const holder = await waitForSource(order, receiver, () => isClosed)
    const key = keyOf(holder)
    sending.add(key)
    const release = (): void => {
      sending.delete(key)
      freed.notify()
    }
    try {
      const path = deps.store.view(tx => exportPath(tx, holder))
      const responder = await openExport(holder.nodeId, path)
      relayStreams(requester, responder, deps.clock, release)
    } catch (error) {
      release()
      throw error
    }
  }

  const serve = async (
    first: StreamFrame,
    requester: DispatcherFrameStream,
    caller: Caller,
  ): Promise<void> => {
    if (first.imageClaim) {
      const imageVersion = await claimImage(deps, first.imageClaim, caller.nodeId)
      requester.send(make(v1.StreamFrame, { imageVersion, end: true }))
      return requester.end()
    }
    if (first.imageRemoval && deps.removals) {
      const removalVerdict = await deps.removals.review(first.imageRemoval, caller.nodeId)
      requester.send(make(v1.StreamFrame, { removalVerdict, end: true }))
      return requester.end()
    }
    if (!first.image)
      throw new StatusError('InvalidArgument', 'the request does not specify an image')
    if (first.image.copyId) {
      const id = (await isCurrentCopy(deps, first.image, caller.nodeId)) ? first.image.copyId : ''
      requester.send(make(v1.StreamFrame, { imageVersion: { id }, end: true }))
      return requester.end()
    }
    requester.pause?.()
    if (first.image.bundle && deps.locateBundle) {
      const holder = await deps.locateBundle(deps, first.image.bundle, caller.nodeId)
      return relayStreams(requester, await openExport(holder.nodeId, holder.exportPath), deps.clock)
    }
    return send(first.image, requester, caller)
  }

  return (stream, caller) => {
    onFirstMessage(stream, (first, requester) => {
      const release = transfers.tryAcquire()
      if (!release) return requester.end(limitReached('image_transfers', transfers.limit))
      requester.onEnd(release)
      serve(first, requester, caller).catch((error: unknown) => requester.end(toStatusError(error)))
    })
  }
}

/** Whether no other image has taken the name since the node's copy was exported. */
async function isCurrentCopy(
  deps: ImagesDeps,
  given: ImageOrder,
  nodeId: string,
): Promise<boolean> {
  const { order, receiver } = deps.store.view(tx => requireNeeded(tx, given, nodeId))
  const [newest] = (await holdersOf(deps, order, receiver).catch(ignoreCodes('NotFound'))) ?? []
  if (!newest || newest.id === order.copyId) return true
  const copy = await readerOf(deps, nodeId, COPY_QUERY_MS).inspect(order.copyId ?? '')
  if (!copy) return false
  return contentOf(copy) === '' || isCopyOf(newest.image, copy)
}

const keyOf = ({ nodeId, id }: ImageHolder): string => `${nodeId} ${id}`

const hasImage = (task: Task): boolean => observedState(task) >= TaskState.READY

/**
 * Checks that the node has a task that uses the image in the requested version, because nodes may
 * not receive any other image.
 * @returns the order with the stored identifiers of that version, instead of those that the node
 * sent
 */
function requireNeeded(
  tx: ReadTx,
  order: ImageOrder,
  nodeId: string,
): { readonly order: ImageOrder; readonly receiver: ImageReceiver } {
  const { image, imageId, imageDigest } = order
  const isOrdered = ({ id, digest }: ImageVersion): boolean =>
    imageDigest === '' ? id === imageId : digest === imageDigest
  // Tasks may use the image for different platforms, so start with those that still need it.
  const uses = tx
    .tasksOnNode(nodeId)
    .filter(isLive)
    .toSorted(
      (a, b) => Number(hasImage(a)) - Number(hasImage(b)) || b.createdOrder - a.createdOrder,
    )
  for (const task of uses) {
    const claimant = claimantOf(tx, task, image)
    if (!claimant) continue
    const { container, recorded, receiver } = claimant
    const version = [...(recorded ? [recorded] : []), versionOf(container), NO_VERSION].find(
      isOrdered,
    )
    if (!version) continue
    const { id, content, digest } = version
    const stored = { imageId: id, imageContent: content, imageDigest: digest }
    return {
      order: imageId === '' && imageDigest === '' ? order : { ...order, ...stored },
      receiver,
    }
  }
  throw new StatusError(
    'PermissionDenied',
    `no task on node ${nodeId} uses the requested version of image ${image}`,
  )
}

interface Source extends ImageHolder {
  /**
   * The reference used to export the image: either its name or its ID. If the name is used, the
   * copied image is tagged with the same name.
   */
  readonly as: string
  readonly image: InspectedImage
}

/**
 * By default, the containerd image store exports the node's own variant of a multi-platform image,
 * and fails if it has only another variant.
 */
export function exportPath(tx: ReadTx, { nodeId, as, image }: Omit<Source, 'id'>): string {
  const description = tx.get('node', nodeId)?.description
  const path = `/images/${as}/get`
  if (!isContainerdStore(description?.engine?.storageDriver ?? '')) return path
  if (runsNatively(nodePlatform(description), inspectedPlatform(image))) return path
  const platform = { os: image.Os, architecture: image.Architecture, variant: image.Variant }
  return `${path}?platform=${encodeURIComponent(JSON.stringify(platform))}`
}

/**
 * @throws StatusError NotFound if no other node has the image, or if the request is limited to
 * locally built images and the image comes from a registry; Unimplemented if the image exists only
 * for other architectures
 */
async function holdersOf(
  deps: ImagesDeps,
  order: ImageOrder,
  receiver: ImageReceiver,
): Promise<readonly Source[]> {
  const { image, imageId, imageDigest } = order
  for (const name of [image, imageId || image, imageDigest || image, order.copyId || image])
    if (!/^[\w][\w.:/@-]*$/.test(name) || name.includes('..'))
      throw new StatusError('InvalidArgument', `"${name.slice(0, 200)}" is not a valid image name`)
  const find = imageId === '' && imageDigest === '' ? holdersOfName : holdersOfVersion
  const sources = await find(deps, order, receiver)
  if (sources.length === 0) throw new StatusError('NotFound', `no other node has image ${image}`)
  return sources
}

async function holdersOfName(
  deps: ImagesDeps,
  { image, onlyBuilt, namesCopy }: ImageOrder,
  receiver: ImageReceiver,
): Promise<readonly Source[]> {
  const found = await inspectImageOnAllNodes(deps, image, { but: receiver.nodeId })
  const present = found.filter(({ json }) => json !== undefined)
  const usable = present.filter(({ json }) => receiver.canRun(json as InspectedImage))
  if (usable.length === 0 && present[0] && !onlyBuilt)
    throw foreignImageError(image, present[0].json as InspectedImage, receiver)
  const { holders, isFromRegistry } = newestImage(image, usable)
  if (onlyBuilt && isFromRegistry) return []
  const isUnnamed = namesCopy && usesContainerd(deps, receiver)
  return holders.map(holder => ({
    ...holder,
    as: isUnnamed && isName(image, holder.id) ? holder.id : image,
    image: usable.find(({ nodeId }) => nodeId === holder.nodeId)?.json as InspectedImage,
  }))
}

function usesContainerd({ store }: ImagesDeps, { nodeId }: ImageReceiver): boolean {
  return store.view(tx => hasContainerdStore(tx.get('node', nodeId)))
}

function foreignImageError(name: string, image: InspectedImage, to: ImageReceiver): StatusError {
  const [has, needs] = [inspectedPlatform(image), to.platform].map(platformText)
  const message = `other nodes have image ${name} for ${has}, but not for ${needs}`
  return new StatusError('Unimplemented', message)
}

async function holdersOfVersion(
  deps: ImagesDeps,
  { image, imageId: id, imageContent: content, imageDigest: digest }: ImageOrder,
  receiver: ImageReceiver,
): Promise<readonly Source[]> {
  const version = { id, content, digest }
  const { usable, foreign } = await locateVersion(deps, image, version, receiver)
  if (usable.length === 0 && foreign[0]) throw foreignImageError(image, foreign[0].image, receiver)
  // Export the image by name only if it is the newest image with that name. A registry image loses
  // its digest when it is copied, so a copy that kept the name would be mistaken for the newest
  // local build. The containerd store records a load as a new tag, so there a copy would take
  // the name from a build that finishes during the transfer.
  const newest =
    digest === '' && !usesContainerd(deps, receiver)
      ? newestImage(image, await inspectImageOnAllNodes(deps, image)).holders
      : []
  return usable
    .filter(copy => copy.nodeId !== receiver.nodeId)
    .map(copy => {
      const holder = { nodeId: copy.nodeId, id: copy.image.Id ?? '' }
      const isNamed = newest.some(each => keyOf(each) === keyOf(holder))
      return { ...holder, as: isNamed ? image : holder.id, image: copy.image }
    })
}
