// Updates DataMark.databases before a change depends on it. The periodic check may have run before
// a server wrote its first file.
import { make } from '../../../proto/codec.ts'
import {
  type DataMark,
  type HostPath,
  type Mount,
  type ServiceSpec,
  v1,
  type Volume,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { volumeOfMount } from '../../../services/data/bound-volume.ts'
import { normalPath } from '../../../services/data/host-path.ts'
import { isExactMark } from '../../../services/data/missing-data.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { maxReplicas } from '../../../services/service/service.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { dataMounts } from '../mount-changes.ts'
import type { VolumeDiscoveryDeps } from '../volumes/discovery.ts'
import { markedSource } from '../volumes/marks.ts'
import { tryQuery } from './replaced.ts'

/** A node that does not respond keeps its stored result. */
export async function discoverDatabases(
  deps: VolumeDiscoveryDeps,
  specs: readonly ServiceSpec[],
): Promise<void> {
  const records = deps.store.view(tx => {
    const mounts = specs.flatMap(spec => affectedMounts(tx, spec))
    return [...new Set(mounts.flatMap(mount => recordOf(tx, mount) ?? []))]
  })
  await Promise.all(records.flatMap(data => data.marks.map(mark => refresh(deps, data, mark))))
}

/** Returns the writable mounts of a service that is new, gains replicas or changes its mounts. */
function affectedMounts(tx: ReadTx, spec: ServiceSpec): readonly Mount[] {
  const before = tx.byName('service', specName(spec))[0]?.spec ?? null
  const written = (of: ServiceSpec | null): readonly Mount[] =>
    dataMounts(of).flatMap(({ mount }) => (mount.readOnly ? [] : mount))
  const layout = (of: ServiceSpec): unknown =>
    written(of).map(({ source, target, volumeSubpath }) => [source, target, volumeSubpath])
  const isSame =
    before &&
    (maxReplicas(spec) ?? 1) <= (maxReplicas(before) ?? 1) &&
    equal(layout(before), layout(spec))
  return isSame ? [] : [...written(before), ...written(spec)]
}

function recordOf(tx: ReadTx, mount: Mount): Volume | HostPath | undefined {
  const name = volumeOfMount(mount)?.name
  return name ? tx.byName('volume', name)[0] : tx.get('path', normalPath(mount.source))
}

async function refresh(
  deps: VolumeDiscoveryDeps,
  data: Volume | HostPath,
  { nodeId, mark, databases }: DataMark,
): Promise<void> {
  const kind = 'spec' in data ? 'volume' : 'path'
  const source = 'spec' in data ? markedSource(data, nodeId) : data.id
  const found = await tryQuery(deps, nodeId, { source, mark, exact: isExactMark(mark) })
  if (found?.missing !== '' || found.databases === databases) return
  const updated = (stored: DataMark): DataMark =>
    make(v1.DataMark, { ...stored, databases: found.databases })
  await deps.store.update(tx => {
    const stored = tx.get(kind, data.id)
    if (!stored) return
    const marks = stored.marks.map(each => (each.nodeId === nodeId ? updated(each) : each))
    tx.update(kind, { ...stored, marks })
  })
}
