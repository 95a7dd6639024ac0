// Idempotent steps that run before and after a task's container is created.
import {
  type ContainerSpec,
  type Mount,
  MountType,
  type NodeDescription,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import {
  emulates,
  nodePlatform,
  platformText,
  runsNatively,
} from '../../../services/image/platform.ts'
import { mountedImageSpec } from '../../../services/docker/images/version.ts'
import type { EngineAdapter } from './adapter.ts'
import { connectBodies, type NetworkContext } from './convert.ts'
import type { TaskImage, TaskImages } from './task-images.ts'
import { mountedImages } from './mounts.ts'

export interface PulledImages extends TaskImage {
  /** The task's mounts, with each image replaced by its reference on this node. */
  readonly mounts: readonly Mount[]
  /** For a `pre_start` step, the reference of its service's image on this node. */
  readonly serviceImage?: string | undefined
}

/**
 * Pulls the task's image and any images that it mounts. Credentials are sent only to the registry
 * they belong to.
 */
export async function pullImages(
  images: TaskImages,
  taskId: string,
  spec: ContainerSpec,
  signal: AbortSignal,
): Promise<PulledImages> {
  const image = await images.provide(taskId, spec, signal)
  const references = new Map<string, string>()
  const provide = (name: string): Promise<string> =>
    images.provideByName({ taskId, spec: mountedImageSpec(spec, name), signal, isMounted: true })
  for (const name of mountedImages(spec.mounts)) references.set(name, await provide(name))
  const name = spec.preStart?.serviceImage?.name
  const serviceImage = name === spec.image ? image.reference : name && (await provide(name))
  const mounts = spec.mounts.map(mount =>
    mount.type === MountType.IMAGE
      ? { ...mount, source: references.get(mount.source) ?? '' }
      : mount,
  )
  return { ...image, mounts, serviceImage }
}

/**
 * Rejects an image that would fail with "exec format error". The scheduler prevents this, except
 * when it does not know the image's platforms.
 */
export function requireRunnable(
  { platform }: TaskImage,
  spec: ContainerSpec,
  node: NodeDescription | null | undefined,
): void {
  const host = nodePlatform(node)
  if (!platform || spec.platform !== '' || runsNatively(host, platform)) return
  if (emulates(node, platform) !== false) return
  throw new StatusError(
    'FailedPrecondition',
    `image ${spec.image} is for ${platformText(platform)}, but this node is ${platformText(host)} and has no emulator for it`,
    { reason: 'other-platform' },
  )
}

/**
 * Connects the networks that could not be passed to the create call, skipping any that an earlier
 * attempt has connected.
 */
export async function connectRemaining(
  adapter: EngineAdapter,
  id: string,
  context: NetworkContext,
): Promise<void> {
  const bodies = connectBodies(id, context)
  if (bodies.length === 0) return
  const inspect = await adapter.inspect(id)
  for (const { network, body } of bodies) {
    if (inspect?.NetworkSettings.Networks[network]) continue
    await adapter.connect(network, body)
  }
}
