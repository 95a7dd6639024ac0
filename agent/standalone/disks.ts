// Records which disks a standalone container writes to. If one is not mounted, `docker start` would
// create an empty directory in its place. As on one engine, users may delete the directory itself.
import type { Task } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import type { HostPaths } from '../../runtime/host-paths.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'
import { isSystemPath, isVolatile } from '../../services/data/host-path.ts'
import { comparePath } from '../volumes/marks.ts'
import { writtenPaths } from './host-files.ts'
import type { Clock } from '../../runtime/clock.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import {
  type ContainerInspectData,
  type EngineAdapter,
  graceMsOf,
} from '../executor/docker/adapter.ts'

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
  const message = await missingDisk(deps, taskId)
  if (message) throw new StatusError('FailedPrecondition', message, { reason: 'data-missing' })
}

/** A container that has run for longer may have started before its disk was detached. */
const RECENT_START_MS = 600_000

interface DiskWatchDeps extends DiskRecordDeps {
  readonly adapter: Pick<EngineAdapter, 'stop'>
  readonly clock: Pick<Clock, 'now'>
}

/** Stops a container that the engine has restarted without one of its disks, as after a reboot. */
export class DiskWatch {
  readonly #deps: DiskWatchDeps
  readonly #task: Task
  #startedAt: string | undefined
  #error = ''

  constructor(deps: DiskWatchDeps, task: Task) {
    this.#deps = deps
    this.#task = task
  }

  /** Returns what was missing at the container's last start, or ''. */
  async check(inspect: ContainerInspectData): Promise<string> {
    const { Running, StartedAt } = inspect.State
    if (!Running || StartedAt === this.#startedAt) return this.#error
    // A disk that cannot be examined is not known to be missing.
    this.#error = await missingDisk(this.#deps, this.#task.id).catch(() => '')
    // The container may have no record yet, and a path may have moved to a disk since.
    if (!this.#error) await recordDisks(this.#deps, this.#task).catch(() => undefined)
    if (this.#error && this.#deps.clock.now() - Date.parse(StartedAt) < RECENT_START_MS)
      await this.#deps.adapter.stop(inspect.Id, graceMsOf(inspect))
    this.#startedAt = StartedAt
    return this.#error
  }
}

async function missingDisk(deps: DiskRecordDeps, taskId: string): Promise<string> {
  const text = decodeUtf8(await deps.fs.read(recordPath(deps, taskId)))
  for (const [path, mark] of Object.entries(asObject(tryParseJson(text)))) {
    const { missing } = await comparePath(deps, path, String(mark))
    if (missing === '') continue
    return `the data of path ${path} is missing: ${missing}; mount the disk, or recreate the container to start with what is there now`
  }
  return ''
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
