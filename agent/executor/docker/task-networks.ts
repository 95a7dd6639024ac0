import type { Task } from '../../../proto/index.ts'
import { type EngineAttachment, type TaskNetworking, NO_NETWORKING } from '../../network/types.ts'
import type { ControllerDeps } from './controller-deps.ts'

export const NETWORKS_TIMEOUT_MS = 30_000

/**
 * Prepares all networks of a task, both cluster networks and node-local networks.
 * @throws StatusError whose message identifies the network and the cause
 */
export async function prepareNetworks(
  task: Task,
  deps: Pick<ControllerDeps, 'networks' | 'localNetworks' | 'sharedNetworks'>,
): Promise<TaskNetworking> {
  const [overlays, local] = await Promise.all([
    task.networks.length === 0 ? NO_NETWORKING : deps.networks.prepare(task, NETWORKS_TIMEOUT_MS),
    deps.localNetworks.join(task),
    deps.sharedNetworks?.prepare(),
  ])
  if (local.length === 0) return overlays
  // The first attachment provides the default route. This is the network for published ports if the
  // task has one (it never appears in the spec), and otherwise the first network in the spec.
  const positionOf = ({ networkId }: EngineAttachment): number =>
    task.spec?.networks.findIndex(({ target }) => target === networkId) ?? -1
  const attachments = [...overlays.attachments, ...local].sort(
    (a, b) => positionOf(a) - positionOf(b),
  )
  return { ...overlays, attachments }
}
