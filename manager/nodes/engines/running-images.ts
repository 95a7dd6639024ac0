import { type RecordedImage, type Task, TaskState } from '../../../proto/index.ts'
import { type InspectedImage, isContainerdStore } from '../../../services/docker/images/content.ts'
import { referenceOf } from '../../../services/docker/images/reference.ts'
import { inspectedVersion } from '../../../services/docker/images/version.ts'
import {
  type ImagePlatform,
  nodePlatform,
  parsePlatform,
} from '../../../services/image/platform.ts'
import { observedState } from '../../../services/task/task.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import { queryEngine, nodesWithEngine } from './engine-query.ts'
import type { AgentStreamDeps } from '../dispatcher/streams.ts'

/** Returns the platform that a task needs on its node. */
export function platformFor(tx: ReadTx, { spec, nodeId }: Task): ImagePlatform {
  const own = nodePlatform(tx.get('node', nodeId)?.description)
  const wanted = parsePlatform(spec?.container?.platform ?? '')
  return wanted.architecture === '' ? own : wanted
}

export interface RunningImages {
  /** The images, ordered from the newest task to the oldest. */
  readonly images: readonly RecordedImage[]
  /** False if a ready node did not respond. */
  readonly isComplete: boolean
}

/**
 * Returns the images that a service's containers are running, considering only containers whose
 * spec names `image` without pinning a version. Inspects one running container per node, or the
 * most recent exited container if none is running.
 */
export async function runningImages(
  deps: AgentStreamDeps & { readonly store: Store },
  serviceId: string,
  image: string,
  maxNodes = Infinity,
): Promise<RunningImages> {
  const tasks = deps.store.view(tx => inspectableTasks(tx, serviceId, image)).slice(0, maxNodes)
  const inspect = async (task: Task): Promise<readonly RecordedImage[]> => {
    const get = (path: string): Promise<unknown> => queryEngine(deps, task.nodeId, `${path}/json`)
    const container = await get(`/containers/${task.status?.container?.containerId}`)
    const id = (container as { readonly Image?: string } | undefined)?.Image
    if (id === undefined) return []
    const found = ((await get(`/images/${id}`)) ?? { Id: id }) as InspectedImage
    const { architecture } = deps.store.view(tx => platformFor(tx, task))
    // In the containerd image store, the image ID is the digest, so nodes with other architectures
    // can also pull the image by that ID.
    const { engine } = deps.store.view(tx => tx.get('node', task.nodeId))?.description ?? {}
    const digest = isContainerdStore(engine?.storageDriver ?? '') ? id : ''
    return [{ reference: image, architecture, version: inspectedVersion(image, found, digest) }]
  }
  const results = await Promise.allSettled(tasks.map(inspect))
  return {
    images: results.flatMap(result => (result.status === 'fulfilled' ? result.value : [])),
    isComplete: results.every(({ status }) => status === 'fulfilled'),
  }
}

function inspectableTasks(tx: ReadTx, serviceId: string, image: string): readonly Task[] {
  const ready = new Set(nodesWithEngine(tx).map(({ id }) => id))
  const created = tx
    .tasksOfService(serviceId)
    .filter(task => ready.has(task.nodeId) && task.status?.container?.containerId)
    .filter(task => referenceOf(task.spec?.container) === image)
    .toSorted((a, b) => b.createdOrder - a.createdOrder)
  const live = created.filter(task => observedState(task) <= TaskState.RUNNING)
  const byNode = new Map<string, Task>()
  for (const task of live.length > 0 ? live : created.slice(0, 1))
    if (!byNode.has(task.nodeId)) byNode.set(task.nodeId, task)
  return [...byNode.values()]
}
