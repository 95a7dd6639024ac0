// The Docker API creates containers one at a time, so their data groups are not known in advance.
// Containers whose data is probably related therefore prefer the same node.
import type { Task } from '../../../proto/index.ts'
import { memoized } from '../../../runtime/collections.ts'
import { claimedPaths, mountedVolumes, pathsOfTask } from '../../../services/data/selections.ts'
import { fromBody } from '../../../services/docker/containers/run-body.ts'
import {
  declaresAnonymousVolume,
  runTargets,
} from '../../../services/docker/containers/run-mounts.ts'
import { COMPOSE_LABEL } from '../../../services/project/compose-project.ts'
import { isSystemPath } from '../../../services/data/host-path.ts'
import { createdAtMs, hasProcess, isStandalone } from '../../../services/task/task.ts'
import type { ClusterView } from '../cluster-view.ts'

/**
 * Containers that one client creates within this interval are treated as related, because a later
 * container may mount the volumes of several of them. Containers that are not running are also
 * treated as related, because they often exist only for `--volumes-from`.
 */
const SUCCESSION_MS = 600_000

/** Returns the nodes to try first for a standalone container, in order of preference. */
export function companionNodes(task: Task, view: ClusterView, nowMs: number): readonly string[] {
  // Only on the client's node does a container see edits to its bind-mounted files.
  const hasFiles = (task.engine?.files.length ?? 0) > 0
  if (!isStandalone(task) || !(hasFiles || hasData(task))) return []
  const project = projectOf(task)
  const clientNodeId = task.engine?.clientNodeId ?? ''
  // Measured usage is not considered, so that a brief peak cannot separate a project's data.
  const hasCapacity = (nodeId: string): boolean =>
    (view.nodes.get(nodeId)?.nominalFullness ?? 1) < 1
  if (project === undefined) {
    const hasNoReplica = (nodeId: string): boolean =>
      !view
        .containers()
        .some(other => view.nodeOf(other.id)?.id === nodeId && isReplica(other, task))
    // The container's bind mounts refer to directories on the client's node.
    if (bindsData(task) || hasFiles) return [clientNodeId].filter(hasNoReplica)
    const isRelated = (other: Task): boolean =>
      projectOf(other) === undefined &&
      other.engine?.clientNodeId === clientNodeId &&
      (nowMs - createdAtMs(other) < SUCCESSION_MS || !hasProcess(other))
    return newestWithData(view, isRelated).filter(hasCapacity).filter(hasNoReplica)
  }
  if (!hasData(task)) return [clientNodeId]
  return [
    ...newestWithData(view, other => projectOf(other) === project),
    ...nodesOfVolumes(project, view),
    // A later container in the project may bind-mount a directory on the client's node.
    ...[clientNodeId].filter(nodeId => bindsData(task) || hasFiles || hasCapacity(nodeId)),
  ]
}

/**
 * Returns the node of the newest matching container that has data. A container with constraints is
 * only used as a last resort, because its node was dictated by the user or by another container.
 */
function newestWithData(view: ClusterView, matches: (task: Task) => boolean): readonly string[] {
  const isFree = ({ spec }: Task): number => (spec?.placement?.constraints.length ? 0 : 1)
  const newest = view
    .containers()
    .filter(matches)
    .sort((a, b) => isFree(b) - isFree(a) || b.createdOrder - a.createdOrder)
    .find(hasData)
  const node = newest && view.nodeOf(newest.id)
  return node ? [node.id] : []
}

/**
 * Whether `other` is effectively a replica of the task: it has not exited, and it has the same
 * image and mount targets. Such containers, for example the members of a database cluster, should
 * be spread across nodes.
 */
function isReplica(other: Task, task: Task): boolean {
  return (
    other.id !== task.id &&
    other.status?.container?.state !== 'exited' &&
    other.spec?.container?.image === task.spec?.container?.image &&
    targetsOf(other) === targetsOf(task)
  )
}

/** Caches mount targets, because parsing a container's create request is slow. */
const targetsIn = memoized((config: Uint8Array): string =>
  fromBody(config, [], runTargets).join('\n'),
)

function targetsOf({ engine }: Task): string {
  return engine ? targetsIn(engine.config) : ''
}

/**
 * Returns the nodes that hold a Compose project's volumes, which outlive the project's containers.
 */
function nodesOfVolumes(project: string, view: ClusterView): readonly string[] {
  return [...view.volumes.all()]
    .filter(({ spec }) => spec?.annotations?.labels[COMPOSE_LABEL] === project)
    .flatMap(({ copies }) => copies.map(({ nodeId }) => nodeId))
}

const projectOf = ({ spec }: Task): string | undefined => spec?.container?.labels[COMPOSE_LABEL]

function hasData(task: Task): boolean {
  return (
    mountedVolumes(task).length > 0 ||
    bindsData(task) ||
    fromBody(task.engine?.config, false, declaresAnonymousVolume)
  )
}

function bindsData(task: Task): boolean {
  return [...pathsOfTask(task), ...claimedPaths(task)].some(({ path }) => !isSystemPath(path))
}
