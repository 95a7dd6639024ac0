// A small bind-mounted file is stored with its standalone container, so any node can mount a copy.
// If containers can write to the file, all of them must use the same original or copy.
import { hash } from 'node:crypto'
import { type HostFile, type PathCopy, type Task, v1 } from '../../../proto/index.ts'
import { pathsOfContainer } from '../../../services/data/selections.ts'
import { isPortable, ownCopy, type PathConsumer } from './home.ts'

const { MISSING, CONTENT } = v1.PathCopy.State

/** Returns the nodes on which the task finds the file's latest data, or none if any node will do. */
export function homeOfFile(
  task: Task,
  file: HostFile,
  copies: readonly PathCopy[],
  { user, allows }: PathConsumer,
): readonly string[] {
  const writes = writesFile(task, file)
  if (copies.some(isPortable)) return writes ? idsOf(copies.filter(isPortable)) : []
  const originals = copies.filter(copy => isOriginal(task, copy))
  const related = copies.filter(
    copy => originals.includes(copy) || copy.fileDigest || copy.state === MISSING,
  )
  // Configuration is text. Anything else is probably a database, or is about to become one.
  const isData = file.data.length === 0 || file.data.includes(0)
  const digest = digestOf(file)
  const homes =
    [
      related.filter(copy => copy === ownCopy(related, user)),
      related.filter(({ users }) => users.length > 0),
      related.filter(({ fileDigest }) => fileDigest === digest),
      originals.filter(({ formerUsers }) => writes && (isData || formerUsers.length > 0)),
    ].find(some => some.length > 0) ?? []
  if (homes.length === 0 || idsOf(homes).some(allows)) return idsOf(homes)
  if (!writes) return []
  // As with directories, constraints can select a node that has its own file at the path.
  const separate = copies.filter(
    copy => !related.includes(copy) && copy.state === CONTENT && allows(copy.nodeId),
  )
  return idsOf(separate.length > 0 ? separate : homes)
}

/** Records that the task writes to a copy of the file at `path` on this node, if it does. */
export function withFileCopy(copy: PathCopy, task: Task, path: string): PathCopy {
  const file = task.engine?.files.find(each => each.path === path)
  if (!file || isOriginal(task, copy) || isPortable(copy)) return copy
  return { ...copy, fileDigest: digestOf(file) }
}

function isOriginal({ engine }: Task, { nodeId, state, fileDigest }: PathCopy): boolean {
  return engine?.clientNodeId ? nodeId === engine.clientNodeId : state === CONTENT && !fileDigest
}

function writesFile({ engine }: Task, file: HostFile): boolean {
  const paths = engine ? pathsOfContainer(engine.config) : []
  return paths.some(({ path, writes }) => writes && path === file.path)
}

export const digestOf = ({ data }: HostFile): string => hash('sha256', data)
const idsOf = (copies: readonly PathCopy[]): readonly string[] => copies.map(({ nodeId }) => nodeId)
