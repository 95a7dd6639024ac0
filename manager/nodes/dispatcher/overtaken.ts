// Lets an overtaken migration end with an error. @see docs/design/stacks.md
import { type Task, TaskState, type TaskStatus } from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { migrationNames, OVERTAKEN } from '../../../services/model/migrations.ts'
import { nameOf, specName } from '../../../services/model/object-names.ts'
import { hasSameImage } from '../../../services/model/same-tasks.ts'
import { isJobTask } from '../../../services/model/task.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** How common database drivers report wrong credentials or addresses, which no schema explains. */
const CONNECTION_ERROR = new RegExp(
  [
    'access denied|(authentication|login) failed|no password supplied',
    'unknown database|(database|role) \\S+ does not exist',
    "connection (refused|timed out)|(could not|can't|cannot|unable to) (connect|reach)",
    'translate host name|name or service not known|no such host|unknown ?(\\w+ )?(server )?host|getaddrinfo|ECONNREFUSED',
  ].join('|'),
  'i',
)

/** The task counts as complete, and keeps its exit code and output. */
export function withOvertakenExit(tx: ReadTx, task: Task, status: TaskStatus): TaskStatus {
  const hasExited = status.state === TaskState.FAILED && status.container?.exitCode
  const runsOnce = isJobTask(task) || task.spec?.restart?.condition
  if (!hasExited || !runsOnce || !isOvertaken(tx, task)) return status
  if (status.container?.lastLogLines.some(line => CONNECTION_ERROR.test(line))) return status
  return { ...status, state: TaskState.COMPLETE, reason: OVERTAKEN }
}

function isOvertaken(tx: ReadTx, task: Task): boolean {
  const hookOf = tx.get('service', task.serviceId)?.rollout?.hookOf
  const service = tx.get('service', hookOf || task.serviceId)
  const [stack] = tx.byName('stack', service?.spec?.annotations?.labels[STACK_LABEL] ?? '')
  const latest = stack && tx.list('revision').findLast(({ stackId }) => stackId === stack.id)
  const name = nameOf(service)
  if (!latest?.outcome?.overtaken?.services.includes(name)) return false
  const specs = latest.stack?.services ?? []
  if (!hookOf && !migrationNames(specs).has(name)) return false
  return hasSameImage(task.spec, specs.find(spec => specName(spec) === name)?.task)
}
