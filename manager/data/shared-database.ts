// Two versions of a service run on a recognized database only if a user forces that.
// @see docs/design/delivery.md#two-versions-on-one-volume
import type { Mount, Service, ServiceSpec } from '../../proto/index.ts'
import { holdsDatabase, storedRecords } from '../../services/data/databases.ts'
import { specName } from '../../services/kinds/object-names.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { DataRisk } from './risks.ts'

/** Returns a mount with a recognized database, which two servers would corrupt. */
export function databaseMount(tx: ReadTx, id: string, { task }: ServiceSpec): Mount | undefined {
  const records = storedRecords(tx, id)
  return task?.container?.mounts.find(mount => holdsDatabase(task, mount, records))
}

/** @param changed each service's earlier version, by ID */
export function sharedDatabaseRisks(
  tx: ReadTx,
  changed: ReadonlyMap<string, Service | undefined>,
): readonly DataRisk[] {
  return [...changed].flatMap(([id, before]) => {
    const spec = tx.get('service', id)?.spec
    if (!spec?.update?.sharesDatabase || before?.spec?.update?.sharesDatabase) return []
    return {
      service: specName(spec),
      kind: 'second-writer',
      text: `${databaseMount(tx, id, spec)?.source} holds a database, and with shared: true and order: start-first, every update runs two versions on it at once. Set order: stop-first`,
    }
  })
}
