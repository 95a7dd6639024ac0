// The selections of claims that several callers need. Each one only filters what the resolver
// returns. The scheduler's filters repeat these calls, so they avoid copying where they can.
// @see docs/design/volumes.md#claims
import type { Node, ServiceSpec, Task, TaskSpec } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { STACK_LABEL } from '../project/compose-project.ts'
import { type BoundPath, boundPaths, isSystemPath } from './host-path.ts'
import { isPerNode } from '../task/task.ts'
import {
  claimsOfSpec,
  type DataClaim,
  isDeclaredVolume,
  isLocalVolume,
  isWrittenSource,
  NO_CLAIMS,
} from './claims.ts'
import { claimsOf, claimsOfContainer } from './task-claims.ts'

const NO_PATHS: readonly BoundPath[] = []

/**
 * Returns the named volumes and directories whose data determines where the task runs.
 * @param node the task's node, to include a global task's volumes that are named after it
 */
export function mountedVolumes(task: Task, node?: Node): readonly DataClaim[] {
  // The task is being prepared on the destination of a volume move, and the data is still on the
  // source node.
  return task.awaitsMove === '' ? fixedVolumes(claimsOf(task, node)) : NO_CLAIMS
}

/** Returns the anonymous volumes that the task mounts, or will inherit from its slot. */
export function anonymousVolumes(task: Task): readonly DataClaim[] {
  return select(claimsOf(task), ({ kind, name }) => kind === 'anonymous' && name !== '')
}

/** Returns the names of mountedVolumes() and anonymousVolumes(). */
export function dataVolumeNames(task: Task, node?: Node): readonly string[] {
  if (task.awaitsMove !== '') return []
  return [...mountedVolumes(task, node), ...anonymousVolumes(task)].map(({ name }) => name)
}

/** Like mountedVolumes(), for the names of the volumes that all tasks of a service share. */
export function serviceVolumes(spec: ServiceSpec | null | undefined): readonly string[] {
  return serviceVolumeClaims(spec).map(({ name }) => name)
}

/** Returns the claims of serviceVolumes(). */
export function serviceVolumeClaims(spec: ServiceSpec | null | undefined): readonly DataClaim[] {
  return fixedVolumes(claimsOfSpec(spec?.task))
}

/** Returns the names of the volumes in a container's create request, including remote ones. */
export function containerVolumeNames(config: Uint8Array): readonly string[] {
  return claimsOfContainer(config)
    .filter(isDeclaredVolume)
    .map(({ name }) => name)
}

/** Whether the task mounts the named volume or directory for writing. */
export function mayWriteTo(task: Task, volume: string): boolean {
  return claimsOf(task).some(each => isDeclaredVolume(each) && each.name === volume && each.writes)
}

/**
 * Returns the named volumes and host paths that a service's task writes to on its node. The list is
 * empty for a standalone container, which starts whenever its user asks, as on a single engine.
 */
export function writtenSources(task: Task, node: Node): readonly string[] {
  const claims = task.engine ? NO_CLAIMS : claimsOf(task, node)
  return claims.filter(isWrittenSource).map(({ mount }) => mount.source)
}

/** Returns the `shared` setting with which a task mounts a volume. */
export function declaredSharing(
  task: TaskSpec | null | undefined,
  volume: string,
): boolean | undefined {
  return claimsOfSpec(task).find(
    ({ name, mount }) => name === volume && mount.volumeShared !== undefined,
  )?.mount.volumeShared
}

/**
 * Returns the host paths that determine where the task runs. A file that is uploaded with a
 * container is left out, because any node can have a copy.
 * @param node see mountedVolumes()
 */
export function pathsOfTask(task: Task, node?: Node): readonly BoundPath[] {
  const claims = claimsOf(task, node)
  if (!claims.some(({ kind }) => kind === 'path')) return NO_PATHS
  const { engine, serviceLabels } = task
  if (!engine) return STACK_LABEL in serviceLabels ? stackPaths(claims) : plainPaths(claims)
  return plainPaths(claims).filter(({ path }) => !engine.files.some(file => file.path === path))
}

/** Returns the host paths that every task of a service mounts. */
export function pathsOfService(spec: ServiceSpec | null | undefined): readonly BoundPath[] {
  const claims = claimsOfSpec(spec?.task)
  return STACK_LABEL in (spec?.annotations?.labels ?? {}) ? stackPaths(claims) : plainPaths(claims)
}

/** Returns the host paths in a container's create request, including those of uploaded files. */
export function pathsOfContainer(config: Uint8Array): readonly BoundPath[] {
  return plainPaths(claimsOfContainer(config))
}

/**
 * Returns the host paths that tie the task to its node, including writable files that are uploaded
 * with the task.
 */
export function claimedPaths(task: Task): readonly BoundPath[] {
  if (isPerNode(task)) return NO_PATHS
  const paths = task.engine ? pathsOfContainer(task.engine.config) : pathsOfTask(task)
  return paths.filter(({ writes }) => writes)
}

/**
 * Returns the host paths with preferred locality that the task writes to.
 * @param node see mountedVolumes()
 */
export function preferredPaths(task: Task, node?: Node): readonly string[] {
  const claims = claimsOf(task, node)
  if (claims.every(({ isRequired }) => isRequired)) return []
  const isWritten = (path: string): boolean =>
    claims.some(claim => claim.path === path && claim.writes)
  return pathsOfTask(task, node).flatMap(({ path, isOptional }) =>
    isOptional && !isSystemPath(path) && isWritten(path) ? path : [],
  )
}

function fixedVolumes(claims: readonly DataClaim[]): readonly DataClaim[] {
  return select(claims, claim => claim.isFixed && isLocalVolume(claim))
}

/** Like filter(), but returns the same array if all claims match. */
function select(
  claims: readonly DataClaim[],
  matches: (claim: DataClaim) => boolean,
): readonly DataClaim[] {
  return claims.every(matches) ? claims : claims.filter(matches)
}

const plainPaths = memoized((claims: readonly DataClaim[]) => fixedPaths(claims, false))
/** As in Compose, a stack's service also creates the missing sources of read-only mounts. */
const stackPaths = memoized((claims: readonly DataClaim[]) => fixedPaths(claims, true))

function fixedPaths(claims: readonly DataClaim[], createsReadOnly: boolean): readonly BoundPath[] {
  const mounts = claims.flatMap(({ isFixed, mount }) => (isFixed ? mount : []))
  return boundPaths(mounts, createsReadOnly)
}
