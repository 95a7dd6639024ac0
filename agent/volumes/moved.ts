// Records on the node that a volume's data has left it. A move never changes the user's directory,
// so managers that return to older state would otherwise take its files for the current data.
import { hash } from 'node:crypto'
import { posix } from 'node:path'
import type { CheckData, DataMark, MovedData } from '../../proto/index.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import type { Fs } from '../../runtime/fs.ts'
import type { Random } from '../../runtime/random.ts'
import { checkData, type DataMarkDeps, isMarked, missingDataError, requireData } from './marks.ts'
import { StatusError } from '../../runtime/errors.ts'

export interface MovedDataDeps extends DataMarkDeps {
  readonly fs: Pick<Fs, 'read' | 'write' | 'remove'>
  readonly stateDir: string
}

export function recordMoved(deps: MovedDataDeps, volume: string, moved: MovedData): Promise<void> {
  return deps.fs.write(recordPath(deps, volume, moved.source), JSON.stringify(moved))
}

/** Call this before the node receives the volume's data. */
export function clearMoved(deps: MovedDataDeps, volume: string): Promise<void> {
  return deps.fs.remove(recordPath(deps, volume, volume))
}

/**
 * Checks an anonymous volume, for which the managers have no mark while its slot is running.
 * @throws StatusError FailedPrecondition with the reason `data-moved`
 */
export async function requireNotMoved(deps: MovedDataDeps, volume: string): Promise<void> {
  const moved = await readMoved(deps, volume, volume)
  if (!moved || (await isMarked(deps, volume))) return
  const { code, message } = missingDataError(volume, causeOf(moved.nodeName))
  throw new StatusError(code, message, { reason: 'data-moved' })
}

/** Like checkData(), but also reports what a move has left behind. */
export async function checkCurrentData(
  deps: MovedDataDeps & { readonly random: Random },
  check: CheckData,
): Promise<DataMark> {
  const { source, mark, volume = '', volumeId } = check
  const found = await checkData(deps, check)
  const moved = volume && (await readMoved(deps, volume, source))
  if (!moved) return found
  // The data has returned, the user has accepted what is here, or the name has been reused.
  if (mark === '' || moved.volumeId !== volumeId) {
    await deps.fs.remove(recordPath(deps, volume, source))
    return found
  }
  const isPath = source.startsWith('/')
  if (!isPath && found.missing === '') return found
  const inVolume = isPath && (await isMarked(deps, volume))
  const missing = causeOf(inVolume ? 'this node' : moved.nodeName)
  return { nodeId: '', mark, missing, moved: true, inVolume }
}

/**
 * Like requireData(), but also rejects a directory that a move has left behind.
 * @param volumes the volumes whose data the caller may expect at `source`
 */
export async function requireCurrentData(
  deps: MovedDataDeps,
  volumes: readonly string[],
  source: string,
  mark: string | undefined,
): Promise<void> {
  for (const volume of mark && source.startsWith('/') ? volumes : []) {
    const moved = await readMoved(deps, volume, source)
    if (moved) throw missingDataError(source, causeOf(moved.nodeName))
  }
  await requireData(deps, source, mark)
}

function causeOf(node: string): string {
  return `it moved to a volume on ${node} after the restored cluster state was saved`
}

async function readMoved(
  deps: MovedDataDeps,
  volume: string,
  source: string,
): Promise<MovedData | undefined> {
  const bytes = await deps.fs.read(recordPath(deps, volume, source))
  return bytes && (JSON.parse(decodeUtf8(bytes)) as MovedData)
}

/** The record is outside the agent's directory, which is removed when the node leaves. */
function recordPath({ stateDir }: MovedDataDeps, volume: string, source: string): string {
  const key = hash('sha256', `${volume} ${source}`)
  return posix.join(stateDir, '../moved-data', key)
}
