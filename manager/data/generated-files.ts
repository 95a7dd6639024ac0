// A service that runs once may migrate data, which older code must not touch by itself. Files that
// all other services only read, such as static assets, belong to its revision instead.
import type { Service } from '../../proto/index.ts'
import { pathsOverlap } from '../../services/data/host-path.ts'
import type { ReadTx } from '../state/store/types.ts'
import { dataMounts } from './mount-changes.ts'

/** Whether the service writes files that others read, and none that others write. */
export function generatesFiles(tx: ReadTx, { id, spec }: Service): boolean {
  const written = dataMounts(spec).filter(({ mount }) => !mount.readOnly)
  if (written.length === 0) return false
  const shared = tx
    .list('service')
    .flatMap(other => (other.id === id || other.oneOff ? [] : dataMounts(other.spec)))
    .filter(({ location }) => written.some(each => pathsOverlap(each.location, location)))
  return shared.length > 0 && shared.every(({ mount }) => mount.readOnly)
}
