// Records which disks a standalone container writes to. If one is not mounted, `docker start` would
// create an empty directory in its place. As on one engine, users may delete the directory itself.
import type { Task } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import type { HostPaths } from '../../runtime/host-paths.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'
import { isSystemPath, isVolatile } from '../../services/model/host-path.ts'
import { comparePath } from '../volumes/marks.ts'
import { writtenPaths } from './host-files.ts'

interface DiskRecordDeps {
  readonly fs: Fs
  readonly hostPaths: Pick<HostPaths, 'identify'>
  readonly stateDir: string
}

export async function recordDisks(deps: DiskRecordDeps, task: Task): Promise<void> {
  const marks: Record<string, string> = {}
  for (const path of diskPaths(task)) {
    const disk = (await deps.hostPaths.identify(path)).mountPoints.at(-1) ?? '/'
    if (disk !== '/') marks[path] = `::${disk}`
  }
  if (Object.keys(marks).length > 0)
    await deps.fs.write(recordPath(deps, task.id), JSON.stringify(marks))
}

/** @throws StatusError FailedPrecondition if one of the container's disks is not mounted */
export async function requireRecordedDisks(deps: DiskRecordDeps, taskId: string): Promise<void> {
  const text = new TextDecoder().decode(await deps.fs.read(recordPath(deps, taskId)))
  for (const [path, mark] of Object.entries(asObject(tryParseJson(text)))) {
    const { missing } = await comparePath(deps, path, String(mark))
    if (missing === '') continue
    const message = `the data of path ${path} is missing: ${missing}; mount the disk, or recreate the container to start with what is there now`
    throw new StatusError('FailedPrecondition', message, { reason: 'data-missing' })
  }
}

export async function removeDiskRecord(deps: DiskRecordDeps, task: Task): Promise<void> {
  if (diskPaths(task).length > 0) await deps.fs.remove(recordPath(deps, task.id))
}

/** Removes the records of all other tasks. */
export async function keepDiskRecords(
  deps: DiskRecordDeps,
  taskIds: ReadonlySet<string>,
): Promise<void> {
  // The temporary file of a record that is being written has a suffix.
  for (const name of await deps.fs.list(recordPath(deps, '')))
    if (!taskIds.has(name) && !name.includes('.')) await deps.fs.remove(recordPath(deps, name))
}

function diskPaths(task: Task): readonly string[] {
  const files = new Set(task.engine?.files.map(({ path }) => path))
  return writtenPaths(task).filter(
    path => !files.has(path) && !isSystemPath(path) && !isVolatile(path),
  )
}

function recordPath({ stateDir }: DiskRecordDeps, taskId: string): string {
  return `${stateDir}/container-disks/${encodeURIComponent(taskId)}`
}
