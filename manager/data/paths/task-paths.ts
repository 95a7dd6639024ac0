// The host paths that a task mounts, and the name that identifies the task in path records.
import {
  type Mount,
  MountType,
  type ServiceSpec,
  type Task,
  type Node,
} from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { fromBody, objectOf } from '../../../services/docker/containers/run-body.ts'
import { runBinds } from '../../../services/docker/containers/run-binds.ts'
import { type BoundPath, boundPaths } from '../../../services/model/host-path.ts'
import { dataSlotName, isStandalone } from '../../../services/model/task.ts'
import { expandedMounts } from '../volumes/mounted.ts'
import { isTimeZoneMount } from '../../../services/model/time-zone.ts'
import { supports } from '../../../proto/log-format.ts'
import { memoized } from '../../../runtime/collections.ts'

const NONE: readonly BoundPath[] = []
/**
 * Returns the paths that determine where the task runs. A source template that contains the node or
 * the task ID expands to a different path each time, so it does not tie the task to a node.
 */
export function pathsOfTask(task: Task): readonly BoundPath[] {
  if (task.engine !== null) {
    const { config, files } = task.engine
    return pathsOfContainer(config).filter(({ path }) => !files.some(file => file.path === path))
  }
  const mounts = task.spec?.container?.mounts
  if (mounts === undefined || !mounts.some(isBind)) return NONE
  const isFixed = (_: Mount, at: number): boolean =>
    !/\.Node|\.Task\.ID/.test(mounts[at]?.source ?? '')
  const hasTemplate = mounts.some(mount => isBind(mount) && mount.source.includes('{{'))
  return boundPaths(
    hasTemplate ? expandedMounts(task).filter(isFixed) : mounts,
    STACK_LABEL in task.serviceLabels,
  )
}

/** Returns the time zone files that a 0.3 node must create if missing, as it cannot omit them. */
export function timeZonePaths({ spec }: Task, node: Node | undefined): readonly string[] {
  if (supports(node?.description, 'optionalTimeZone')) return []
  return (spec?.container?.mounts ?? [])
    .filter(mount => isTimeZoneMount(mount) && !mount.bindMustExist)
    .map(({ source }) => source)
}

/** Returns the host paths that every task of a service mounts. */
export function pathsOfService(spec: ServiceSpec | null | undefined): readonly BoundPath[] {
  const isOfStack = STACK_LABEL in (spec?.annotations?.labels ?? {})
  return boundPaths(spec?.task?.container?.mounts ?? [], isOfStack)
}

/**
 * Caches the paths for each container create request body, because parsing is slow and a
 * container's tasks share the same body.
 * @param config the body of the engine's container create request
 */
export const pathsOfContainer = memoized((config: Uint8Array): readonly BoundPath[] =>
  fromBody(config, NONE, body => boundPaths(runBinds(objectOf(body, 'HostConfig')))),
)

/** Returns the string that identifies the task in PathCopy.users. */
export function userOf(task: Task): string {
  return isStandalone(task) ? `/${task.serviceName}` : dataSlotName(task)
}

/**
 * Extracts the service name from an entry in PathCopy.users. An entry for a standalone container is
 * returned unchanged.
 */
export function serviceOfUser(user: string): string {
  return user.startsWith('/') ? user : user.replace(/\.\d+$/, '')
}

/**
 * Whether the task belongs to a global service, in which each task uses the path on its own node.
 */
export function isPerNode(task: Task): boolean {
  return task.slot === 0 && !isStandalone(task)
}

const isBind = ({ type }: Mount): boolean => type === MountType.BIND
