// A restore recreates the standalone containers that mount a volume. The new ones get the anonymous
// volumes of the old ones, and wait if those are on another node.
// @see docs/design/volumes.md#anonymous-volumes
import type { Task } from '../../../proto/index.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { containerVolumeNames } from '../../../services/data/selections.ts'
import { fromBody, objectOf } from '../../../services/docker/containers/run-body.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { isDesired, isStandalone, taskName } from '../../../services/task/task.ts'
import { requireUpgraded } from '../../state/peer-release.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { tasksUsingAny } from './users.ts'

/** With `--rm`, the user has chosen to discard the container's files when it stops. */
export function isAutoRemoved({ engine }: Task): boolean {
  return fromBody(
    engine?.config,
    false,
    body => objectOf(body, 'HostConfig')['AutoRemove'] === true,
  )
}

/** Returns the volumes that outlast the container, but that its create request does not name. */
export function ownAnonymousVolumes(task: Task): Readonly<Record<string, string>> {
  if (!task.engine || isAutoRemoved(task)) return {}
  const named = containerVolumeNames(task.engine.config)
  const all = task.status?.anonymousVolumes?.names ?? task.storage?.inheritedVolumes ?? {}
  return Object.fromEntries(Object.entries(all).filter(([, name]) => !named.includes(name)))
}

/** Returns the containers that mount any of the volumes and also have data in anonymous ones. */
export function containersWithOwnData(
  tx: ReadTx,
  volumes: readonly string[],
  nodeId: string,
): readonly Task[] {
  return tasksUsingAny(tx, volumes, nodeId)
    .filter(task => isStandalone(task) && isDesired(task))
    .filter(task => !task.status?.anonymousVolumes?.areEmpty)
    .filter(task => Object.keys(ownAnonymousVolumes(task)).length > 0)
}

/** @throws StatusError FailedPrecondition if a restore would part a container from its data */
export function requireContainersKeepData(
  tx: ReadTx,
  volume: string,
  { fromNodeId, toNodeId }: { readonly fromNodeId: string; readonly toNodeId: string },
): void {
  const home = tx.get('node', fromNodeId)
  const [task] = containersWithOwnData(tx, [volume], fromNodeId)
  if (!task || !home || isLostNode(home)) return
  const targets = Object.keys(ownAnonymousVolumes(task)).join(', ')
  if (toNodeId !== fromNodeId)
    throw failedPrecondition(
      `container ${taskName(task)} also has an anonymous volume at ${targets}, which would remain on ${nodeName(home)}; restore on that node, or remove the container`,
    )
  requireUpgraded([home], `recreating container ${taskName(task)} with its anonymous volumes`)
}
