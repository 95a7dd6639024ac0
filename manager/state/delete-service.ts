import type { Tx } from './store/types.ts'

/**
 * Deletes a service and its revisions. Also cleans up the revisions of a service that is already
 * gone.
 */
export function deleteService(tx: Tx, id: string): void {
  // Delete the revisions first, because access to them is authorized through their service.
  const revisions = tx.list('revision').filter(({ serviceId }) => serviceId === id)
  for (const revision of revisions) tx.delete('revision', revision.id)
  tx.delete('service', id)
}
