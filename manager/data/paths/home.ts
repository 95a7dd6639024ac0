// Pure functions that determine on which nodes a task may use a host path.
import { type PathCopy, v1 } from '../../../proto/index.ts'
import { type BoundPath, isSystemPath, isVolatile } from '../../../services/data/host-path.ts'
import { serviceOfUser } from './users.ts'

const { MISSING, EMPTY, CONTENT, NETWORK, SPECIAL } = v1.PathCopy.State

/** The properties of a task that determine which copy of a path it uses. */
export interface PathConsumer {
  /** The string that identifies the task in PathCopy.users. */
  readonly user: string
  /**
   * Whether the task's service limits the number of replicas per node, in which case the replicas
   * cannot all share one directory.
   */
  readonly isSpread: boolean
  /** Whether the node is in the cluster and meets the task's constraints. */
  readonly allows: (nodeId: string) => boolean
}

export type PathHome =
  /** The task must run on one of the nodes in `nodeIds`. */
  | { readonly is: 'there'; readonly nodeIds: readonly string[] }
  /**
   * The task can run on any node without affecting existing data. Nodes that already have the
   * directory are preferred, and other nodes create it.
   */
  | { readonly is: 'open'; readonly nodeIds: readonly string[] }
  /** The data is on a node where the task is not allowed to run. */
  | { readonly is: 'excluded'; readonly nodeId: string; readonly isOwn: boolean }
  /** The path no longer exists on the task's node, for example because a disk was unmounted. */
  | { readonly is: 'vanished'; readonly nodeId: string }
  /** No node has the path, and creating it is not allowed. */
  | { readonly is: 'missing' }

/**
 * Locates the data at a host path for a task. In order of preference, the task uses a network file
 * system or socket, the node that it used before, the nodes of other tasks that use the path, or
 * any node where the path has content.
 */
export function homeOfPath(
  copies: readonly PathCopy[],
  bound: BoundPath,
  consumer: PathConsumer,
): PathHome {
  const allowed = copies.filter(copy => consumer.allows(copy.nodeId) && !isGivenUp(copy, consumer))
  const filled = allowed.filter(({ state }) => state !== MISSING && state !== EMPTY)
  if (bound.isOptional) return { is: 'open', nodeIds: idsOf(filled) }
  if (isSystemPath(bound.path))
    return filled.length > 0 ? pinnedTo(filled) : unused(allowed, bound, [])
  const own = ownCopy(copies, consumer.user)
  const shared = filled.filter(({ state }) => state !== CONTENT)
  // If a network share is not mounted, its mount point looks like a local directory.
  if (shared.length > 0 && own?.state !== CONTENT) return pinnedTo(shared)
  // A read-only task is not tied to the empty directory that was created for it, so it can move if
  // the files appear on another node.
  const isPlaceholder = !bound.writes && own?.state !== CONTENT && own?.projectPaths.length === 0
  if (isPlaceholder && filled.length > 0) return pinnedTo(filled)
  if (own && consumer.allows(own.nodeId))
    return own.state === MISSING &&
      own.existed &&
      !isVolatile(bound.path) &&
      !consumer.user.startsWith('/')
      ? { is: 'vanished', nodeId: own.nodeId }
      : pinnedTo([own])
  if (own?.state === CONTENT) {
    // Another replica's directory is not a restored copy of this one.
    const restored = filled.filter(
      copy => !bound.writes || siblingsAt(copy, consumer.user).length === 0,
    )
    return restored.length > 0
      ? pinnedTo(restored)
      : { is: 'excluded', nodeId: own.nodeId, isOwn: true }
  }
  return homeFromOtherUsers(copies, allowed, bound, consumer)
}

/**
 * Like homeOfPath(), but for a task of a global service. Such a task uses
 * the path on its own node.
 */
export function homeOnNode(
  copies: readonly PathCopy[],
  bound: BoundPath,
  nodeId: string,
): PathHome {
  const copy = copies.find(each => each.nodeId === nodeId && each.state !== MISSING)
  if (copy) return pinnedTo([copy])
  const filled = copies.filter(({ state }) => state !== MISSING && state !== EMPTY)
  const isOwnData = bound.writes && filled.every(({ state }) => state === CONTENT)
  if (filled.length > 0 && !isOwnData && !bound.isOptional) return pinnedTo(filled)
  return bound.mayCreate ? { is: 'open', nodeIds: [] } : { is: 'missing' }
}

/**
 * Whether the path is on a shared file system or is a special file, in which case it does not pin
 * tasks to a node.
 */
export function isPortable({ state }: PathCopy): boolean {
  return state === NETWORK || state === SPECIAL
}

/**
 * Returns the copy of the path that is assigned to the task's slot or, failing that, to the task's
 * service.
 */
export function ownCopy(copies: readonly PathCopy[], user: string): PathCopy | undefined {
  const service = serviceOfUser(user)
  return (
    copies.find(({ users }) => users.includes(user)) ??
    copies.find(({ users }) => users.includes(service))
  )
}

/** Returns the other replicas of the user's service that use the copy. */
export function siblingsAt({ users }: PathCopy, user: string): readonly string[] {
  return users.filter(other => other !== user && serviceOfUser(other) === serviceOfUser(user))
}

/** Whether a replica of the task's service was replaced, and left these files behind. */
function isGivenUp({ outdatedFor = '' }: PathCopy, { user }: PathConsumer): boolean {
  return outdatedFor.startsWith(`${serviceOfUser(user)}.`)
}

function homeFromOtherUsers(
  copies: readonly PathCopy[],
  allowed: readonly PathCopy[],
  bound: BoundPath,
  { user, isSpread }: PathConsumer,
): PathHome {
  const isOtherService = (other: string): boolean => serviceOfUser(other) !== serviceOfUser(user)
  const used = allowed.filter(({ users }) => users.length > 0)
  const filled = allowed.filter(({ state }) => state === CONTENT)
  // Prefer copies of the path that contain data, starting with those that other services use.
  if (used.some(({ users }) => users.some(isOtherService)))
    return pinnedTo(
      [used.filter(copy => filled.includes(copy)), filled].find(some => some.length > 0) ?? used,
    )
  const former = filled.filter(({ formerUsers }) => formerUsers.includes(user))
  if (former.length > 0) return pinnedTo(former)
  // Replicas share one directory, as they would on a single Docker Engine, unless the directory was
  // set up on several nodes.
  const empty =
    filled.length === 0 || isSpread ? allowed.filter(({ state }) => state === EMPTY) : []
  if (filled.length > 0 || used.length > 0) return pinnedTo([...filled, ...used, ...empty])
  // A task that writes to the path gets a separate copy if its constraints exclude the nodes where
  // only other services have used the path.
  const isForeign = ({ users, formerUsers }: PathCopy): boolean =>
    users.length > 0 && [...users, ...formerUsers].every(isOtherService)
  const needed = copies.filter(
    copy => isPortable(copy) || (copy.state === CONTENT && !(bound.writes && isForeign(copy))),
  )
  return unused(allowed, bound, needed)
}

/**
 * @param elsewhere the copies on nodes where the task is not allowed to run. A new directory would
 * not contain their data.
 */
function unused(
  allowed: readonly PathCopy[],
  { mayCreate }: BoundPath,
  [elsewhere]: readonly PathCopy[],
): PathHome {
  const empty = allowed.filter(({ state }) => state === EMPTY)
  if (empty.length > 0 && (elsewhere || !mayCreate)) return pinnedTo(empty)
  if (elsewhere) return { is: 'excluded', nodeId: elsewhere.nodeId, isOwn: false }
  return mayCreate ? { is: 'open', nodeIds: idsOf(empty) } : { is: 'missing' }
}

const pinnedTo = (copies: readonly PathCopy[]): PathHome => ({
  is: 'there',
  nodeIds: idsOf(copies),
})
const idsOf = (copies: readonly PathCopy[]): readonly string[] => [
  ...new Set(copies.map(({ nodeId }) => nodeId)),
]
