// Records that a stack's logs are purged. The dispatcher sends the records to every session, so a
// node that is down applies them when it returns.
import type { PurgeLogsResponse } from '../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { namesText } from '../../../services/format/counted.ts'
import { MAX_PURGES } from '../../../services/logs/cutoffs.ts'
import { isAgentUp } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { workloadsOf } from '../../nodes/logbroker/targets.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ControlDeps } from '../deps.ts'

const OWNER_NAME = /^[a-z\d][\w.-]{0,254}$/

export async function purgeLogs(
  { store, clock }: ControlDeps,
  { name }: { readonly name: string },
): Promise<PurgeLogsResponse> {
  const owner = name.toLowerCase()
  if (!OWNER_NAME.test(owner))
    throw new StatusError('InvalidArgument', `"${name.slice(0, 100)}" is not a valid stack name`)
  return store.update(tx => {
    const exists = workloadsOf(tx, [owner]).length > 0
    const [service] = tx.byName('service', name)
    if (service && !exists)
      throw failedPrecondition(`${name} is a service; specify its stack, ${storedOwner(service)}`)
    const absent = tx
      .list('node')
      .filter(node => !isAgentUp(node))
      .map(nodeName)
    const others = tx.cluster().logPurges.filter(each => each.owner !== owner)
    // The oldest record may be dropped only if every node has received it.
    if (others.length >= MAX_PURGES && absent.length > 0)
      throw failedPrecondition(
        `cannot record more than ${MAX_PURGES} purges while nodes are down; restore or remove ${namesText(absent)}`,
      )
    const logPurges = [...others, { owner, atMs: clock.now() }].slice(-MAX_PURGES)
    tx.update('cluster', { ...tx.cluster(), logPurges })
    const warnings = [
      !exists &&
        `stack ${name} does not exist; any logs of a removed stack of that name are purged`,
      absent.length > 0 &&
        `these nodes will delete the logs when they reconnect: ${namesText(absent)}`,
    ]
    return { warnings: warnings.filter(each => each !== false) }
  })
}
