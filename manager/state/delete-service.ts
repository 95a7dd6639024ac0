import type { Service } from '../../proto/index.ts'
import { setAsideServiceVolumes } from './left-volumes.ts'
import { recordRemovedService } from './removed-services.ts'
import type { Tx } from './store/types.ts'

/** Deletes services and their revisions, including the revisions of a service that is gone. */
export function deleteService(tx: Tx, ...ids: readonly string[]): void {
  if (ids.length === 0) return
  const deleted = new Set(ids)
  // Delete the revisions first, because access to them is authorized through their service.
  const revisions = tx.list('revision').filter(({ serviceId }) => deleted.has(serviceId))
  for (const revision of revisions) tx.delete('revision', revision.id)
  for (const id of ids) tx.delete('service', id)
}

/** Deletes services, and sets aside their anonymous volumes that have data. */
export function deleteKeepingData(tx: Tx, services: readonly Service[], nowMs: number): void {
  for (const service of services) {
    setAsideServiceVolumes(tx, service, nowMs)
    recordRemovedService(tx, service)
  }
  deleteService(tx, ...services.map(({ id }) => id))
}
