// Recognizes the data of any server by the way in which the server keeps it open.
import { posix } from 'node:path'
import type { OpenFile } from '../../runtime/open-files.ts'

/** Logs, PID files and unfinished uploads. */
export const TRANSIENT =
  /(?:^|[/._-])(?:logs?|out|err|pid|lock|te?mp|part|cache|uploads?)(?:$|[/._\d-])/i
export const JOURNAL =
  /(?:^|[/._-])(?:wal|journal|commit|redo)(?:$|[/._\d-])|(?:^|\/)0\d{3,}\.log$/i
/** SQLite takes its locks only during a transaction. */
const SQLITE_HEADER = 'SQLite format 3\0'
const LOG_MOUNT = /[/.]logs?(?:$|\/)/

/**
 * Returns the outermost directories in which a container updates files or appends to them. A
 * server that holds a file lock keeps a second one out by itself.
 * @param files the container's open files in the mount at `target`
 * @returns paths relative to the mount, with '' for the mount itself
 */
export function openDatabases(files: readonly OpenFile[], target: string): readonly string[] {
  if (LOG_MOUNT.test(target) || files.some(({ isLocked }) => isLocked)) return []
  const directories = files
    .map(file => ({ ...file, path: posix.relative(target, file.path) }))
    .filter(isData)
    .map(({ path }) => (/^[ -~]+\/[^/]+$/.test(path) ? posix.dirname(path) : ''))
  const all = new Set(directories)
  const isNested = (path: string): boolean =>
    path !== '' && path.split('/').some((_, at, names) => all.has(names.slice(0, at).join('/')))
  return [...all].filter(path => !isNested(path))
}

function isData({ path, access, header }: OpenFile): boolean {
  // An empty file has nothing to lose, and may be a new SQLite database.
  if (access === 'read' || (access === 'update' && ['', SQLITE_HEADER].includes(header)))
    return false
  return JOURNAL.test(path) || (access !== 'write' && !TRANSIENT.test(path))
}
