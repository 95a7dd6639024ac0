// Finds replicas that write to one database. The scheduler adds none, but keeps those that exist.
import type { Service, Task } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { namesText } from '../format/counted.ts'
import { commonDatabaseMount, type DataRecords } from '../data/databases.ts'
import { displayName, nodeName } from '../kinds/object-names.ts'
import { isDesired, isJobTask, taskName } from '../task/task.ts'
import type { Finding } from './problem.ts'
import type { NodesById } from './replicas.ts'

export function sharedDatabaseFinding(
  service: Service,
  tasks: readonly Task[],
  nodes: NodesById,
  records: DataRecords,
): Finding | undefined {
  const mount = tasks.length > 1 && commonDatabaseMount(service.spec?.task, records)
  if (!mount) return undefined
  const writers = tasks
    .filter(task => isDesired(task) && !isJobTask(task))
    .filter(task => commonDatabaseMount(task.spec, records)?.source === mount.source)
  for (const [nodeId, together] of Map.groupBy(writers, task => task.nodeId)) {
    const node = nodes.get(nodeId)
    const names = [...new Set(together.map(taskName))].toSorted()
    if (!node || names.length < 2) continue
    return {
      code: 'database-shared',
      message: `may corrupt its data: replicas ${namesText(names)} write to one database in ${mount.source} on ${nodeName(node)}`,
      remedy: `set shared: true if they can share the files, give each replica its own volume with per_slot, or run: skein service scale ${shellQuote(displayName(service))}=1`,
      nodes: [nodeName(node)],
    }
  }
  return undefined
}
