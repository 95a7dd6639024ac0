// Replicas get their own copies of a volume, which suits programs that form a cluster. The official
// images of SQL servers do not, so clients would alternate between two unrelated databases.
import type { Service } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { desiredReplicas } from '../../../services/model/service.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { emptyCopies } from '../mount-changes.ts'

const SQL_IMAGE = /(?:^|\/)(?:postgres|postgis|mysql|mariadb)(?:[:@]|$)/
/** A script, a template or Galera's flags can set up replication. */
const CUSTOM_SETUP = /\{\{|wsrep|replicat|\bsh\b|\bbash\b/i

/** @throws StatusError FailedPrecondition if the change scales up such a server's only replica */
export function checkScaledDatabase(tx: ReadTx, before: Service): void {
  const after = tx.get('service', before.id)
  const task = after?.spec?.task
  if (!after || !task?.container || !before.spec || desiredReplicas(before.spec) !== 1) return
  const { image, command, args, env } = task.container
  if (!SQL_IMAGE.test(image) || task.placement?.maxReplicasPerNode === 1) return
  if ([...command, ...args, ...env].some(text => CUSTOM_SETUP.test(text))) return
  if (emptyCopies(tx, before, after).length === 0) return
  throw objectError(
    'FailedPrecondition',
    `service ${nameOf(after)}`,
    'each new replica would be a separate, empty database under the same name; keep one replica or, if you have set up replication, set max_replicas_per_node (--replicas-max-per-node) to 1',
  )
}
