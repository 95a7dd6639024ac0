// Updates a path's record with the results reported by the nodes, and removes services and
// containers that no longer exist from the path's list of users.
import { make } from '../../../proto/codec.ts'
import { type PathCopy, type Task, v1 } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { claimedPaths, pathsOfService, pathsOfTask } from '../../../services/data/selections.ts'
import { desiredReplicas } from '../../../services/service/service.ts'
import { isDesired, isStandalone } from '../../../services/task/task.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { withHostDirectories } from '../volumes/directories/mounts.ts'
import { isPortable } from './home.ts'
import { withUser } from './record.ts'
import { serviceOfUser, userOf } from './users.ts'

const { MISSING, EMPTY, CONTENT, NETWORK } = v1.PathCopy.State
const FORMER_USERS_MAX = 16

/** The state of a path on one node. */
export type PathObservation = Pick<PathCopy, 'state' | 'identity'>

export interface PathSurvey {
  /**
   * Path states by node ID and then by path. Missing paths and nodes that did not respond are
   * omitted.
   */
  readonly states: ReadonlyMap<string, ReadonlyMap<string, PathObservation>>
  /** Whether all nodes that are up have responded. */
  readonly isComplete: boolean
}

/** @param atMs the new value of HostPath.surveyedAtMs, or 0 to keep the stored value */
export function applySurvey(tx: Tx, path: string, survey: PathSurvey, atMs: number): void {
  const record = tx.get('path', path)
  const known = new Map((record?.copies ?? adopted(tx, path)).map(copy => [copy.nodeId, copy]))
  for (const [nodeId, states] of survey.states)
    if (!known.has(nodeId) && states.has(path)) known.set(nodeId, make(v1.PathCopy, { nodeId }))
  const observed = [...known.values()].map(copy => {
    const states = survey.states.get(copy.nodeId)
    return states ? { ...copy, ...(states.get(path) ?? { state: MISSING, identity: '' }) } : copy
  })
  const copies = withShared(observed).flatMap(
    copy =>
      (survey.states.has(copy.nodeId) ? updateObservedCopy : updateUnobservedCopy)(
        tx,
        path,
        copy,
      ) ?? [],
  )
  const surveyedAtMs = atMs || (record?.surveyedAtMs ?? 0)
  const uncheckedNodeIds = (record?.uncheckedNodeIds ?? []).filter(
    id => !survey.states.has(id) && tx.get('node', id),
  )
  if (!record) tx.create('path', { ...make(v1.HostPath, { id: path, surveyedAtMs }), copies })
  else if (
    surveyedAtMs !== record.surveyedAtMs ||
    uncheckedNodeIds.length !== record.uncheckedNodeIds.length ||
    !equal(copies, record.copies)
  )
    tx.update('path', { ...record, copies, surveyedAtMs, uncheckedNodeIds })
}

/**
 * Containerized nodes on the same machine may see the same directory, which is then treated as a
 * network share.
 */
function withShared(copies: readonly PathCopy[]): readonly PathCopy[] {
  const counts = new Map<string, number>()
  for (const { identity } of copies) counts.set(identity, (counts.get(identity) ?? 0) + 1)
  return copies.map(copy =>
    copy.identity !== '' && (counts.get(copy.identity) ?? 0) > 1
      ? { ...copy, state: NETWORK }
      : { ...copy, identity: '' },
  )
}

/**
 * Updates the record of a path's copy after its node has responded. Returns undefined if the record
 * is no longer needed.
 */
function updateObservedCopy(tx: ReadTx, path: string, copy: PathCopy): PathCopy | undefined {
  const { state } = copy
  const isCleared = copy.outdatedFor && (state === MISSING || state === EMPTY)
  const now = withCurrentUsers(tx, path, isCleared ? { ...copy, outdatedFor: '' } : copy)
  if (now.users.length > 0) return { ...now, existed: now.existed || state !== MISSING }
  if (state === MISSING && !now.fileDigest) return undefined
  return { ...now, existed: false, ...(state === EMPTY && { formerUsers: [] }) }
}

/**
 * Updates the record of a path's copy when its node did not respond. The services and containers
 * that use the copy stay recorded, and are assumed to have written data.
 */
function updateUnobservedCopy(tx: ReadTx, path: string, copy: PathCopy): PathCopy | undefined {
  const isRemoved = tx.get('node', copy.nodeId) === undefined
  const now = isRemoved ? withCurrentUsers(tx, path, copy) : copy
  if (now.users.length === 0) return isRemoved ? undefined : now
  const mayHaveData = now.state === EMPTY || (now.state === MISSING && !now.existed)
  return mayHaveData ? { ...now, state: CONTENT } : now
}

function withCurrentUsers(tx: ReadTx, path: string, copy: PathCopy): PathCopy {
  if (copy.users.length === 0) return copy
  // Look up containers through their tasks, because containers can be renamed.
  const containers = tx
    .tasksOnNode(copy.nodeId)
    .filter(task => isStandalone(task) && isDesired(task) && writesTo(task, path))
  const services = copy.users.filter(user => !user.startsWith('/') && stillMounts(tx, user, path))
  const users = new Set([...services, ...containers.map(userOf)])
  const gone = copy.users.filter(user => !users.has(user))
  const formerUsers = [...new Set([...copy.formerUsers, ...gone])].slice(-FORMER_USERS_MAX)
  return { ...copy, users: [...users], formerUsers }
}

function stillMounts(tx: ReadTx, user: string, path: string): boolean {
  const name = serviceOfUser(user)
  const [service] = tx.byName('service', name)
  if (!service?.spec) return false
  const isThis = (bound: { readonly path: string }): boolean => bound.path === path
  const isDeclared = pathsOfService(withHostDirectories(tx, service.spec)).some(isThis)
  if (user === name) return isDeclared
  const slot = Number(user.slice(name.length + 1))
  if (isDeclared && slot <= Math.max(1, desiredReplicas(service.spec, service.scaling) ?? 1))
    return true
  return tx.tasksOfSlot(service.id, slot).some(task => pathsOfTask(task).some(isThis))
}

/**
 * For a path that has no record, infers its copies from the tasks that were placed before the
 * cluster began storing path records.
 */
function adopted(tx: ReadTx, path: string): readonly PathCopy[] {
  const hasRun = ({ status }: Task): boolean =>
    Boolean(status?.runningAtMs || status?.container?.containerId)
  return tx
    .list('task')
    .filter(task => hasRun(task) && writesTo(task, path))
    .toSorted((a, b) => a.createdOrder - b.createdOrder)
    .reduce<readonly PathCopy[]>((copies, task) => withUser(copies, userOf(task), task.nodeId), [])
}

function writesTo(task: Task, path: string): boolean {
  return claimedPaths(task).some(bound => bound.path === path)
}

/**
 * Whether no service or container is tied to a copy of the path, in which case the path's record
 * could be rebuilt by querying the nodes again.
 */
export function isIdle({ copies }: { readonly copies: readonly PathCopy[] }): boolean {
  return copies.every(copy => copy.users.length === 0 || isPortable(copy))
}
