// Finds the typos in a mount that would start a database without its data. For other data, the
// same changes cause a warning (see mount-changes.ts).
import { type Service, v1 } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { volumeOfMount } from '../../../services/data/bound-volume.ts'
import { holdsDatabase, storedRecords } from '../../../services/data/databases.ts'
import { boundPaths, isVolatile, normalPath } from '../../../services/data/host-path.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type DataMount, dataMounts, dataName, holdersOf } from '../mount-changes.ts'
import type { DataRisk } from '../risks.ts'

const { MISSING, SPECIAL } = v1.PathCopy.State

/** Call this after the nodes have been queried for the paths, and the service has been written. */
export function changedMountRisks(tx: ReadTx, before: Service): readonly DataRisk[] {
  const after = tx.get('service', before.id)
  if (!after || after.spec === before.spec) return []
  const texts = [...missingSources(tx, before, after), ...movedTargets(tx, before, after)]
  return texts.map(text => ({ service: nameOf(before), kind: 'empty-database', text }))
}

/** Docker creates a missing bind source. */
function missingSources(tx: ReadTx, before: Service, after: Service): readonly string[] {
  const earlier = dataMounts(before.spec)
  return dataMounts(after.spec).flatMap(({ mount, location }) => {
    const [bound] = boundPaths([mount])
    if (!bound?.writes || !bound.mayCreate || mount.bindCreateSource) return []
    const old = earlier.find(each => normalPath(each.mount.target) === normalPath(mount.target))
    if (!old || old.location === location || !hasDatabase(tx, before, old)) return []
    if (tx.get('path', location)?.copies.some(({ state }) => state !== MISSING)) return []
    return `no available node has path ${location}, so ${mount.target} would be empty instead of containing the database in ${dataName(old)}; correct the path, or create the directory on the node where the service should run`
  })
}

/** A database keeps using the same directory unless its image or configuration changes. */
function movedTargets(tx: ReadTx, before: Service, after: Service): readonly string[] {
  if (!equal(programOf(before), programOf(after))) return []
  const [had, has] = [dataMounts(before.spec), dataMounts(after.spec)]
  const isAmong = (mounts: readonly DataMount[], { mount }: DataMount): boolean =>
    mounts.some(each => normalPath(each.mount.target) === normalPath(mount.target))
  return had.flatMap(old => {
    if (isAmong(has, old) || !hasDatabase(tx, before, old)) return []
    const moved = has.find(each => each.location === old.location && !isAmong(had, each))
    if (!moved) return []
    return `${dataName(old)} is mounted at ${moved.mount.target} instead of ${old.mount.target}, so the database may start without its data; correct the target`
  })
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
