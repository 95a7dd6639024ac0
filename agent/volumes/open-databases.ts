// Recognizes the data of any server by the way in which the server keeps it open.
import { posix } from 'node:path'
import type { OpenFile } from '../../runtime/open-files.ts'

/** Logs, PID files and unfinished uploads. */
const TRANSIENT = /(?:^|[/._-])(?:logs?|out|err|pid|lock|te?mp|part|cache)(?:$|[/._\d-])/i
const JOURNAL = /(?:^|[/._-])(?:wal|journal|commit|redo)(?:$|[/._\d-])|(?:^|\/)\d+\.log$/i
/** SQLite takes its locks only during a transaction, and a new file has no header yet. */
const SQLITE = /^SQLite format 3|\.sqlite3?$/

/**
 * Returns the outermost directories in which a container updates files or appends to them. A
 * server that holds a file lock keeps a second one out by itself.
 * @param files the container's open files in the mount at `target`
 * @returns paths relative to the mount, with '' for the mount itself
 */
export function openDatabases(files: readonly OpenFile[], target: string): readonly string[] {
  if (files.some(({ isLocked }) => isLocked)) return []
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
  if (access === 'read' || SQLITE.test(header) || SQLITE.test(path)) return false
  return JOURNAL.test(path) || (access !== 'write' && !TRANSIENT.test(path))
}
