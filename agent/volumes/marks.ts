// Recognizes the data of a volume or host path, so that nothing uses an empty stand-in for it. A
// mark is never stored inside the data: applications may empty their directory, and `initdb`
// rejects a directory that contains a file.
import { posix } from 'node:path'
import pLimit from 'p-limit'
import type { CheckData, DataMark } from '../../proto/index.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import type { HostFiles } from '../../runtime/host-files.ts'
import type { HostPaths } from '../../runtime/host-paths.ts'
import { newId, type Random } from '../../runtime/random.ts'
import {
  dataName,
  diskMark,
  EXACT_PREFIX,
  isDiskMark,
  isExactMark,
} from '../../services/data/missing-data.ts'
import type { LocalEngineVolume } from './engine-volumes.ts'
import { isWithin } from '../../services/data/host-path.ts'

export interface DataMarkDeps {
  readonly volumes: {
    inspect(
      name: string,
    ): Promise<Pick<LocalEngineVolume, 'driver' | 'options' | 'path'> | undefined>
  }
  readonly fs: Pick<Fs, 'read' | 'write'>
  readonly hostFiles: Pick<HostFiles, 'kind'>
  readonly hostPaths: Pick<HostPaths, 'identify'>
}

type Finding = Omit<DataMark, 'nodeId'>

/** Requests from an old and a new leader must not give one volume two marks. */
const marking = pLimit(1)

/**
 * Checks that the data that has this mark is still there. Does nothing if there is no mark.
 * @param source a volume name or an absolute host path
 * @throws StatusError FailedPrecondition with the reason `data-missing`
 */
export async function requireData(
  deps: DataMarkDeps,
  source: string,
  mark: string | undefined,
): Promise<void> {
  if (!mark) return
  const { missing } = await compare(deps, source, mark)
  if (missing !== '') throw missingDataError(source, missing)
}

export function missingDataError(source: string, missing: string): StatusError {
  const message = `the data of ${dataName(source)} is missing: ${missing}`
  return new StatusError('FailedPrecondition', message, { reason: 'data-missing' })
}

/**
 * Compares data with its mark, or marks it if the request has no mark. The resulting mark is empty
 * if there is nothing to mark.
 */
export async function checkData(
  deps: DataMarkDeps & { readonly random: Random },
  { source, mark, exact }: CheckData,
): Promise<DataMark> {
  if (source.startsWith('/'))
    return { nodeId: '', ...(await comparePath(deps, source, mark, exact === true)) }
  if (mark !== '') return { nodeId: '', ...(await compare(deps, source, mark)) }
  return { nodeId: '', mark: await markVolume(deps, source), missing: '' }
}

/** Returns the path of the mark file, which is next to a volume's data directory. */
export function markPath(dataPath: string): string {
  return `${posix.dirname(dataPath)}/.skein-mark`
}

async function compare(deps: DataMarkDeps, source: string, mark: string): Promise<Finding> {
  if (source.startsWith('/')) return comparePath(deps, source, mark)
  const volume = await deps.volumes.inspect(source)
  if (!volume) return { mark, missing: 'Docker Engine no longer has the volume' }
  if ((await deps.hostFiles.kind(volume.path)) !== 'directory') {
    // A daemon that runs in a container may no longer see the engine's data directory.
    const isVisible = (await deps.hostFiles.kind(posix.join(volume.path, '../..'))) !== ''
    return { mark, missing: isVisible ? "the volume's directory does not exist" : '' }
  }
  // A stand-in has no mark. Another mark is newer than cluster state that came from a backup.
  const found = await readMark(deps, volume.path)
  return { mark: found || mark, missing: found ? '' : 'the volume was removed and created again' }
}

/** A path's mark has the form INODE:BIRTH_TIME:MOUNT_POINT. See also diskMark(), isExactMark(). */
export async function comparePath(
  deps: Pick<DataMarkDeps, 'hostPaths'>,
  path: string,
  mark: string,
  isExact: boolean = isExactMark(mark),
): Promise<Finding> {
  const { state, file, mountPoints, isInMemory } = await deps.hostPaths.identify(path)
  const disk = mountPoints.at(-1) ?? '/'
  const prefix = isExact && (state === 'directory' || state === 'empty') ? EXACT_PREFIX : ''
  const full = file && `${prefix}${file}:${disk}`
  // Every reboot replaces the files of a RAM disk.
  const current = { mark: isInMemory ? diskMark(full) : full, missing: '' }
  if (mark === '' || current.mark === mark) return current
  const [inode, birthTime, ...rest] = mark
    .slice(isExactMark(mark) ? EXACT_PREFIX.length : 0)
    .split(':')
  // Without a birth time, the inode may belong to another file system.
  if (file === `${inode}:${birthTime}` && birthTime !== '0') return current
  const mountPoint = rest.join(':')
  // Unmounting uncovers an outer file system. Any other one means that the user moved the path.
  if (disk !== mountPoint && isWithin(mountPoint, disk))
    return { mark, missing: `nothing is mounted at ${mountPoint}`, unmounted: true }
  if (isDiskMark(mark)) return current
  if (state === '') return { mark, missing: 'the path does not exist' }
  if (state === 'empty') return { mark, missing: 'a different, empty directory is in its place' }
  // A fresh checkout cannot be told from a copy of the data, so the user must decide. Only birth
  // times are compared, because some file systems renumber their inodes when they are mounted.
  if (prefix && isExactMark(mark) && !file.endsWith(`:${birthTime}`))
    return { mark, missing: `${path} was replaced by another directory`, replaced: true }
  // The user has copied the data back, or an editor has replaced the file.
  return current
}

/** Whether the volume is known to have no mark. */
export async function isUnmarked(deps: DataMarkDeps, name: string): Promise<boolean> {
  const path = await markablePath(deps, name)
  return path !== '' && (await readMark(deps, path)) === ''
}

export async function isMarked(deps: DataMarkDeps, name: string): Promise<boolean> {
  const path = await markablePath(deps, name)
  return path !== '' && (await readMark(deps, path)) !== ''
}

async function markablePath(deps: DataMarkDeps, name: string): Promise<string> {
  const volume = await deps.volumes.inspect(name)
  if (volume?.driver !== 'local' || 'device' in volume.options) return ''
  // A daemon that runs in a container may not see the engine's data directory.
  return (await deps.hostFiles.kind(volume.path)) === 'directory' ? volume.path : ''
}

/** Returns the volume's mark, and creates it if necessary. Returns '' if it cannot have one. */
export async function markVolume(
  deps: DataMarkDeps & { readonly random: Random },
  name: string,
): Promise<string> {
  const path = await markablePath(deps, name)
  if (path === '') return ''
  return marking(async () => {
    const existing = await readMark(deps, path)
    if (existing !== '') return existing
    const mark = newId(deps.random)
    await deps.fs.write(markPath(path), mark)
    return mark
  })
}

async function readMark({ fs }: DataMarkDeps, dataPath: string): Promise<string> {
  return decodeUtf8(await fs.read(markPath(dataPath)))
}
