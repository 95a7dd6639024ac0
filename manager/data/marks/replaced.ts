// A fresh checkout can replace a directory that containers write to. The node would not start new
// tasks on it, so a deploy checks the directories first, while the running tasks can still be kept.
import pLimit from 'p-limit'
import type {
  CheckData,
  DataMark,
  PathLocation,
  ServiceSpec,
  Volume,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { boundDirectory, directoryOn, PATH_LABEL } from '../../../services/data/bound-volume.ts'
import { isWithin } from '../../../services/data/host-path.ts'
import { isExactMark } from '../../../services/data/missing-data.ts'
import { isReady } from '../../../services/node/node.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { dataMounts } from '../mount-changes.ts'
import { directoriesOf } from '../volumes/directories/mounts.ts'
import type { VolumeDiscoveryDeps } from '../volumes/discovery.ts'
import { findMark } from '../volumes/marks.ts'
import { missingVolumeText } from './notes.ts'
import { queryMark } from './query.ts'
import { recordMark } from './record.ts'
import { type DataSite, siteQuery } from './sites.ts'

const TIMEOUT_MS = 3_000
const MAX_CONCURRENT_QUERIES = 32
const AUTHOR = { author: 'loop:data-marks', ownUse: true }

/**
 * @param locations where the deploy puts the stack's relative paths
 * @throws StatusError FailedPrecondition if a service would write to a stand-in for its directory
 */
export async function requireOriginalDirectories(
  deps: VolumeDiscoveryDeps,
  stack: string,
  specs: readonly ServiceSpec[],
  locations: readonly PathLocation[] = [],
): Promise<void> {
  const directories = (): readonly Volume[] => deps.store.view(tx => directoriesOf(tx, stack))
  await checkDirectories(deps, directories())
  const written = specs.flatMap(dataMounts).filter(({ mount }) => !mount.readOnly)
  for (const volume of directories()) {
    const stored = exactMarkOf(volume)
    if (!stored?.missing || !volume.directory) continue
    const name = volume.spec?.annotations?.labels[PATH_LABEL]
    const { path, nodeId } =
      locations.find(each => each.name === name && each.path) ?? volume.directory
    if (!written.some(({ location }) => isWithin(location, path))) continue
    if (directoryOn(volume, nodeId) !== path)
      await requireMoved(deps, volume, stored, { path, nodeId })
    else if (!stored.unmounted)
      throw new StatusError(
        'FailedPrecondition',
        `${deps.store.view(tx => missingVolumeText(tx, volume, stored))}. If containers do not write to ${name}, mount it with :ro instead`,
      )
  }
}

/** Checks the written directories among the volumes now, and stores what their nodes found. */
export async function checkDirectories(
  deps: VolumeDiscoveryDeps,
  volumes: readonly Volume[],
): Promise<void> {
  const { store, random } = deps
  await pLimit(MAX_CONCURRENT_QUERIES).map(volumes, async volume => {
    const nodeId = exactMarkOf(volume)?.nodeId
    if (!nodeId) return
    const site: DataSite = { kind: 'volume', name: nameOf(volume), nodeId, tasks: [] }
    const query = store.view(tx => siteQuery(tx, site))
    const found = query && (await tryQuery(deps, nodeId, query))
    if (!found) return
    const fresh = newId(random)
    await store.batch([found], (tx, mark) => recordMark(tx, site, query, mark, fresh), AUTHOR)
  })
}

/** A deploy from another place takes over a missing directory only if it was renamed to there. */
async function requireMoved(
  deps: VolumeDiscoveryDeps,
  volume: Volume,
  { mark }: DataMark,
  { path, nodeId }: Pick<PathLocation, 'path' | 'nodeId'>,
): Promise<void> {
  const found = await tryQuery(deps, nodeId, { source: path, mark, exact: true })
  if (found?.missing === '' && isExactMark(found.mark)) return
  const home = deps.store.view(tx => nodeNameOf(tx, volume.directory?.nodeId ?? ''))
  throw new StatusError(
    'FailedPrecondition',
    `${path} ${found ? 'is not' : 'may not be'} the directory that was at ${boundDirectory(volume)} on node ${home}; move the original directory there, or, to use the files that are there now, run: skein volume accept ${nameOf(volume)}`,
  )
}

function exactMarkOf(volume: Volume): DataMark | undefined {
  const stored = findMark(volume, volume.directory?.nodeId ?? '')
  return stored && isExactMark(stored.mark) ? stored : undefined
}

/** Returns undefined if the node does not respond. It still checks before it starts a task. */
export async function tryQuery(
  deps: VolumeDiscoveryDeps,
  nodeId: string,
  query: CheckData,
): Promise<DataMark | undefined> {
  const { store, openStream } = deps
  if (!openStream || !store.view(tx => isReady(tx.get('node', nodeId)))) return undefined
  return queryMark({ ...deps, openStream }, nodeId, query, TIMEOUT_MS).catch(() => undefined)
}
