// `docker stack deploy` sends one service at a time, so a renamed service looks like a new one.
import type { Service } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { commonDatabaseMount, storedRecords } from '../../../../services/data/databases.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import type { DataRisk } from '../../../data/risks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { hasSameRepository, shouldKeepRunning } from './checks.ts'

/**
 * Finds another service that runs the same server on the data of a service that has just been
 * written, unless that already ran on the same database.
 */
export function twinDatabaseRisks(tx: ReadTx, id: string, before?: Service): readonly DataRisk[] {
  const service = tx.get('service', id)
  const own = service && databaseOf(tx, service)
  if (!service || !own || (before && equal(databaseOf(tx, before), own))) return []
  const twin = tx
    .list('service')
    .find(it => it.id !== id && hasSameRepository(it, service) && equal(databaseOf(tx, it), own))
  if (!twin) return []
  // The caller may not be allowed to view the other service.
  const name = twin.owner === service.owner ? `service ${nameOf(twin)}` : 'another service'
  const text = `${name} already runs the database in ${own.source}, and a second server would corrupt it; if you renamed the service, deploy with --prune, or remove the old one first; if both can share the files, set shared: true (volume-shared in --mount)`
  return [{ service: nameOf(service), kind: 'second-writer', text }]
}

interface DatabaseServer {
  readonly source: string
  /** What tells a server apart from a backup sidecar, or from one with other files. */
  readonly settings: unknown
}

function databaseOf(tx: ReadTx, service: Service): DatabaseServer | undefined {
  const task = service.spec?.task ?? null
  const mount = commonDatabaseMount(task, storedRecords(tx, service.id))
  if (!mount || !task?.container || !shouldKeepRunning(service)) return undefined
  if (mount.volumeExclusive || mount.source.includes('.Service.')) return undefined
  const { command, args, env } = task.container
  const argv = [...command, ...args]
  // PostgreSQL's flags only tune it, whereas those of other servers often name their files.
  const isTuned = mount.target.includes('postgresql') && /^(?:postgres|-c)$/.test(argv[0] ?? '')
  const settings = [
    mount.volumeSubpath,
    isTuned ? [] : argv,
    env.findLast(entry => entry.startsWith('PGDATA=')),
    task.placement?.constraints ?? [],
  ]
  return { source: mount.source, settings }
}
