// Distributes images that exist only on nodes: built, committed, loaded or imported there. A node
// that must run such an image receives it from a node that has it, through the leader, which stores
// nothing of it. No registry is involved.
import type { Registry } from 'prom-client'
import { make } from '../../proto/codec.ts'
import { type ImageOrder, type StreamFrame, v1 } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import { StatusError, toStatusError } from '../../runtime/errors.ts'
import { onFirstMessage } from '../../runtime/first-message.ts'
import { newId } from '../../runtime/random.ts'
import { ResourcePool, limitReached } from '../../runtime/resources.ts'
import { type InspectedImage, isImage } from '../../services/docker/images/content.ts'
import { type ImageHolder, newestImage } from '../../services/docker/images/holders.ts'
import { imageArchitecture } from '../../services/model/platform.ts'
import { withTag } from '../../services/spec/image.ts'
import { isLive } from '../dispatcher/assignments.ts'
import type { ReadTx, Store } from '../state/store/types.ts'
import { type Found, askAllFor } from './question.ts'
import { type RelayDeps, join } from './relay.ts'

/**
 * Time that a node waits until one with the image is free. Each node that has received the image
 * can send it too.
 */
const TURN_LIMIT_MS = 600_000

type Frames = Duplex<StreamFrame, StreamFrame>

export interface ImagesDeps extends RelayDeps {
  readonly store: Store
  readonly registry: Registry
}

/** The handler of Dispatcher.Image. Each node sends one image to one other node at a time. */
export function imageHandler(deps: ImagesDeps): (asking: Frames, caller: Caller) => void {
  const sending = new Set<string>()
  const waiting = new Set<() => void>()
  const transfers = new ResourcePool(deps.registry, 'image_transfers')

  const freed = (limitMs: number): Promise<void> =>
    new Promise(resolve => {
      const done = (): void => {
        cancel()
        waiting.delete(done)
        resolve()
      }
      const cancel = deps.clock.after(limitMs, done)
      waiting.add(done)
    })

  // Waits until one of the nodes with the image is free.
  const turnOf = async (order: ImageOrder, nodeId: string, isGone: () => boolean) => {
    const giveUpMs = deps.clock.monotonic() + TURN_LIMIT_MS
    for (;;) {
      const holders = await holdersOf(deps, order, nodeId)
      const free = holders.find(holder => !sending.has(keyOf(holder)))
      if (free) return free
      const leftMs = giveUpMs - deps.clock.monotonic()
      if (leftMs <= 0 || isGone())
        throw new StatusError(
          'DeadlineExceeded',
          `image ${order.image}: all nodes that have it are busy`,
        )
      await freed(leftMs)
    }
  }

  const send = async (order: ImageOrder, asking: Frames, caller: Caller): Promise<void> => {
    let isGone = false
    asking.onEnd(() => {
      isGone = true
    })
    deps.store.view(tx => refuseUnneeded(tx, order, caller.nodeId))
    const holder = await turnOf(order, caller.nodeId, () => isGone)
    const key = keyOf(holder)
    sending.add(key)
    const release = (): void => {
      sending.delete(key)
      for (const wake of waiting) wake()
    }
    try {
      const path = `/images/${holder.as}/get`
      const engine = make(v1.EngineCall, { method: 'GET', path })
      const id = newId(deps.random)
      const answering = await deps.openStream(holder.nodeId, { id, kind: 'engine', engine })
      join(asking, answering, deps.clock, release)
    } catch (error) {
      release()
      throw error
    }
  }

  return (stream, caller) => {
    onFirstMessage(stream, (first, asking) => {
      if (!first.image) return asking.end(new StatusError('InvalidArgument', 'no image is named'))
      const release = transfers.tryAcquire()
      if (!release) return asking.end(limitReached('image_transfers', transfers.limit))
      asking.onEnd(release)
      asking.pause?.()
      send(first.image, asking, caller).catch((error: unknown) => asking.end(toStatusError(error)))
    })
  }
}

const keyOf = ({ nodeId, id }: ImageHolder): string => `${nodeId} ${id}`

/** A node receives only images that its own tasks run. */
function refuseUnneeded(tx: ReadTx, { image }: ImageOrder, nodeId: string): void {
  const isNeeded = tx
    .tasksOnNode(nodeId)
    .some(task => isLive(task) && task.spec?.container?.image === image)
  if (isNeeded) return
  throw new StatusError('PermissionDenied', `no task on node ${nodeId} runs image ${image}`)
}

interface Source extends ImageHolder {
  /**
   * The reference for the request: the image's name, or its id when the name means another image
   * there.
   */
  readonly as: string
}

/**
 * @throws StatusError NotFound when no other node has it, or when only a built image was asked for
 * and this one is from a registry
 */
async function holdersOf(
  deps: ImagesDeps,
  order: ImageOrder,
  askingId: string,
): Promise<readonly Source[]> {
  const { image, imageId, onlyBuilt } = order
  for (const name of [image, imageId || image])
    if (!/^[\w][\w.:/@-]*$/.test(name) || name.includes('..'))
      throw new StatusError(
        'InvalidArgument',
        `"${name.slice(0, 200)}" is not the name of an image`,
      )
  const found = await foundFor(deps, order, askingId)
  const { holders, isFromRegistry } = newestImage(image, found)
  if (holders.length === 0 || (onlyBuilt && isFromRegistry))
    throw new StatusError('NotFound', `no other node has image ${image}`)
  return holders.map(holder => {
    const isNamed = imageId === '' || tagsOf(found, holder).includes(withTag(image))
    return { ...holder, as: isNamed ? image : holder.id }
  })
}

/**
 * The images of other nodes: with the requested id, or with the same content under the id of
 * another kind of store. An image for several platforms has one id, but no node has it completely:
 * one for another platform is sent only when the registry did not provide the node's own.
 */
async function foundFor(
  deps: ImagesDeps,
  { image, imageId, imageContent, onlyBuilt }: ImageOrder,
  askingId: string,
): Promise<readonly Found[]> {
  const others = { but: askingId }
  let found = await askAllFor(deps, imageId || image, others)
  if (imageContent !== '' && found.every(({ json }) => json === undefined))
    found = (await askAllFor(deps, image, others)).filter(({ json }) =>
      isImage(asImage(json), imageId, imageContent),
    )
  if (!onlyBuilt && imageId === '') return found
  const node = deps.store.view(tx => tx.get('node', askingId))
  const own = imageArchitecture(node?.description?.platform?.architecture ?? '')
  const fits = (image: InspectedImage): boolean =>
    own === '' || !image.Architecture || image.Architecture === own
  return found.filter(({ json }) => fits(asImage(json)))
}

const asImage = (json: unknown): InspectedImage => (json ?? {}) as InspectedImage

function tagsOf(found: readonly Found[], { nodeId }: ImageHolder): readonly string[] {
  return asImage(found.find(each => each.nodeId === nodeId)?.json).RepoTags ?? []
}
