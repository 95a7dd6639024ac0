// Docker creates a missing bind source. If the target already has data, the new source is probably
// mistyped, and creating it would stop a healthy task to start the application without its data.
import { type Service, v1 } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { volumeOfMount } from '../../../services/model/bound-volume.ts'
import { boundPaths, isVolatile, normalPath } from '../../../services/model/host-path.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type DataMount, dataMounts, dataName, holdersOf } from '../mount-changes.ts'

const { MISSING, SPECIAL } = v1.PathCopy.State

/**
 * Call this after the nodes have been queried for the paths, and the service has been written.
 * @throws StatusError FailedPrecondition if a directory would be created in place of existing data
 */
export function checkChangedSources(tx: ReadTx, before: Service): void {
  const earlier = dataMounts(before.spec)
  for (const { mount, location } of dataMounts(tx.get('service', before.id)?.spec ?? null)) {
    const [bound] = boundPaths([mount])
    if (!bound?.writes || !bound.mayCreate || mount.bindCreateSource) continue
    const old = earlier.find(each => normalPath(each.mount.target) === normalPath(mount.target))
    if (!old || old.location === location || !holdsData(tx, old)) continue
    if (tx.get('path', location)?.copies.some(({ state }) => state !== MISSING)) continue
    throw objectError(
      'FailedPrecondition',
      `service ${nameOf(before)}`,
      `no available node has path ${location}, so ${mount.target} would be empty instead of containing the data in ${dataName(old)}; correct the path, or create the directory on the node where the service should run`,
    )
  }
}

/** A directory that was empty at its last check may have been written to since. */
function holdsData(tx: ReadTx, { mount, location }: DataMount): boolean {
  if (mount.readOnly || isVolatile(location)) return false
  if (volumeOfMount(mount)) return holdersOf(tx, mount).length > 0
  const copies = tx.get('path', location)?.copies ?? []
  return copies.some(({ state }) => state !== MISSING && state !== SPECIAL)
}
