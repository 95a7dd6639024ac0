// Records the node on which a path is used, in the same transaction that assigns the task.
import { make } from '../../../proto/codec.ts'
import { type PathCopy, type Task, v1 } from '../../../proto/index.ts'
import { claimedPaths, pathsOfTask } from '../../../services/data/selections.ts'
import { directoryOn, withBindVolumes } from '../../../services/data/bound-volume.ts'
import { type BoundPath, isVolatile } from '../../../services/data/host-path.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { volumeOfBind } from '../volumes/directories/mounts.ts'
import { isPortable, ownCopy, siblingsAt } from './home.ts'
import { withFileCopy } from './stored-files.ts'
import { serviceOfUser, userOf } from './users.ts'

const { MISSING } = v1.PathCopy.State

/**
 * Records the task as a user of its paths on the node.
 * @returns the paths that the node may create
 */
export function recordPaths(tx: Tx, assigned: Task, nodeId: string): readonly string[] {
  // A volume's directory is also a host path on its node.
  const spec =
    assigned.spec &&
    withBindVolumes(assigned.spec, mount =>
      directoryOn(volumeOfBind(tx, mount), nodeId) ? '' : mount.bindVolume,
    )
  const task = spec === assigned.spec ? assigned : { ...assigned, spec }
  const paths = pathsOfTask(task)
  const claimed = claimedPaths(task)
  if (paths.length + claimed.length === 0) return []
  const isNew = ({ path, mayCreate }: BoundPath): boolean => {
    const copy = copyOn(tx, path, nodeId)
    if (!copy || isVolatile(path)) return mayCreate
    return mayCreate && (copy.users.length > 0 ? !copy.existed : copy.state === MISSING)
  }
  const created = paths.filter(isNew).map(({ path }) => path)
  for (const { path } of claimed)
    changeCopies(tx, path, copies => withUser(copies, userOf(task), nodeId))
  for (const { path } of claimed)
    if (task.engine?.files.some(file => file.path === path))
      changeCopies(tx, path, copies =>
        copies.map(copy => (copy.nodeId === nodeId ? withFileCopy(copy, task, path) : copy)),
      )
  return created
}

/** Whether moving the task off the node would lose data that it wrote to a host path. */
export function hasPathOn(tx: ReadTx, task: Task, nodeId: string): boolean {
  return claimedPaths(task).some(({ path }) => (copyOn(tx, path, nodeId)?.users.length ?? 0) > 0)
}

/** Applies `change` to the path's copies and stores the result, unless the list is unchanged. */
export function changeCopies(
  tx: Tx,
  path: string,
  change: (copies: readonly PathCopy[]) => readonly PathCopy[],
): void {
  const record = tx.get('path', path)
  const before = record?.copies ?? []
  const copies = change(before)
  if (copies === before) return
  if (record) tx.update('path', { ...record, copies })
  else tx.create('path', { ...make(v1.HostPath, { id: path }), copies })
}

/**
 * Returns the path's list of copies after a service or container that uses the path is assigned to
 * a node, or the same list if nothing changes. If the whole service was tied to another node, the
 * whole service moves, along with the relative paths that resolved to that node.
 */
export function withUser(
  copies: readonly PathCopy[],
  user: string,
  nodeId: string,
): readonly PathCopy[] {
  const found = copies.find(copy => copy.nodeId === nodeId)
  const before = ownCopy(copies, user)
  if (found && (found === before || isPortable(found))) return copies
  // Replicas that shared a directory also share its restored copy.
  const isRestored = before && found?.state === v1.PathCopy.State.CONTENT
  const moving =
    before?.users.includes(user) === false
      ? [serviceOfUser(user)]
      : [user, ...(isRestored ? siblingsAt(before, user) : [])]
  const here = found ?? make(v1.PathCopy, { nodeId })
  const arrived: PathCopy = {
    ...here,
    users: [...here.users, ...moving],
    formerUsers: here.formerUsers.filter(former => !moving.includes(former)),
    existed: here.users.length > 0 ? here.existed : here.state !== MISSING,
    projectPaths: [...new Set([...here.projectPaths, ...(before?.projectPaths ?? [])])],
  }
  const others = copies
    .filter(copy => copy !== found)
    .map(copy =>
      copy === before
        ? { ...copy, users: copy.users.filter(other => !moving.includes(other)), projectPaths: [] }
        : copy,
    )
  return [...others, arrived]
}

function copyOn(tx: ReadTx, path: string, nodeId: string): PathCopy | undefined {
  return tx.get('path', path)?.copies.find(copy => copy.nodeId === nodeId)
}
