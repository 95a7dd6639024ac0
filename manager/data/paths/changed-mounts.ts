// Rejects the typos in a mount that would start a database without its data. For other data, the
// same changes cause a warning (see mount-changes.ts).
import { type Service, v1 } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { objectError } from '../../../runtime/errors.ts'
import { volumeOfMount } from '../../../services/model/bound-volume.ts'
import { holdsDatabase, storedRecords } from '../../../services/model/databases.ts'
import { boundPaths, isVolatile, normalPath } from '../../../services/model/host-path.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type DataMount, dataMounts, dataName, holdersOf } from '../mount-changes.ts'

const { MISSING, SPECIAL } = v1.PathCopy.State

/**
 * Call this after the nodes have been queried for the paths, and the service has been written.
 * @throws StatusError FailedPrecondition if an empty directory would replace a database
 */
export function checkChangedMounts(tx: ReadTx, before: Service): void {
  checkSources(tx, before)
  checkTargets(tx, before)
}

/** Docker creates a missing bind source. */
function checkSources(tx: ReadTx, before: Service): void {
  const earlier = dataMounts(before.spec)
  for (const { mount, location } of dataMounts(tx.get('service', before.id)?.spec ?? null)) {
    const [bound] = boundPaths([mount])
    if (!bound?.writes || !bound.mayCreate || mount.bindCreateSource) continue
    const old = earlier.find(each => normalPath(each.mount.target) === normalPath(mount.target))
    if (!old || old.location === location || !hasDatabase(tx, before, old)) continue
    if (tx.get('path', location)?.copies.some(({ state }) => state !== MISSING)) continue
    throw objectError(
      'FailedPrecondition',
      `service ${nameOf(before)}`,
      `no available node has path ${location}, so ${mount.target} would be empty instead of containing the database in ${dataName(old)}; correct the path, or create the directory on the node where the service should run`,
    )
  }
}

/** A database keeps using the same directory unless its image or configuration changes. */
function checkTargets(tx: ReadTx, before: Service): void {
  const after = tx.get('service', before.id)
  if (!after || !equal(programOf(before), programOf(after))) return
  const [had, has] = [dataMounts(before.spec), dataMounts(after.spec)]
  const isAmong = (mounts: readonly DataMount[], { mount }: DataMount): boolean =>
    mounts.some(each => normalPath(each.mount.target) === normalPath(mount.target))
  for (const old of had) {
    if (isAmong(has, old) || !hasDatabase(tx, before, old)) continue
    const moved = has.find(each => each.location === old.location && !isAmong(had, each))
    if (!moved) continue
    throw objectError(
      'FailedPrecondition',
      `service ${nameOf(before)}`,
      `${dataName(old)} is mounted at ${moved.mount.target} instead of ${old.mount.target}, so the database may start without its data; correct the target or, if it is right, first mount it at both`,
    )
  }
}

function programOf({ spec }: Service): unknown {
  const { image, command, args, env, dir, configs } = spec?.task?.container ?? {}
  return { image, command, args, env, dir, configs }
}

/** A directory that was empty at its last check may have been written to since. */
function hasDatabase(tx: ReadTx, { id, spec }: Service, { mount, location }: DataMount): boolean {
  if (isVolatile(location) || !holdsDatabase(spec?.task, mount, storedRecords(tx, id))) return false
  if (volumeOfMount(mount)) return holdersOf(tx, mount).length > 0
  const copies = tx.get('path', location)?.copies ?? []
  return copies.some(({ state }) => state !== MISSING && state !== SPECIAL)
}
