// A deploy's outcome names the services that failed. Their tasks know why.
import type { Revision } from '../../proto/index.ts'
import { stacksOfLabels } from '../../services/model/compose-project.ts'
import { crashText, hasCrashed } from '../../services/model/crash.ts'
import { byAge, taskLabel } from '../../services/model/task.ts'
import type { ReadTx } from '../state/store/types.ts'

const SERVICES_MAX = 5

/** Describes the latest task of each service or hook that has failed since a stack's revision. */
export function failureLines(tx: ReadTx, { stack, atMs }: Revision): readonly string[] {
  const failed = tx
    .list('task')
    .filter(task => hasCrashed(task) && (task.meta?.createdAtMs ?? 0) >= atMs)
    .filter(({ serviceLabels }) => stacksOfLabels(serviceLabels)[0] === stack?.name)
  const latest = new Map(failed.toSorted(byAge).map(task => [task.serviceId, task]))
  return [...latest.values()]
    .slice(0, SERVICES_MAX)
    .flatMap(task => [
      `Task ${taskLabel(task, tx.get('node', task.nodeId))} failed: ${crashText(task)}`,
      ...(task.status?.container?.lastLogLines ?? []).map(line => `  ${line}`),
    ])
}
