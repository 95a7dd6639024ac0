// The waits of `stack stop` and `stack start`, which follow the order of `depends_on`.
// @see docs/design/stacks.md#stop-start-and-restart
import { type Service, type Task, type Wait, WaitReason } from '../../proto/index.ts'
import { namesText } from '../format/counted.ts'
import { nameOf } from '../kinds/object-names.ts'
import { wasStoppedFirst } from '../task/stop-cause.ts'
import { isRunnable } from '../task/task.ts'
import { waitOf } from '../wait/wait.ts'

/** How long a service waits for its turn, so that one faulty service cannot block the others. */
export const ORDER_LIMIT_MS = 120_000

/** Returns why the tasks of a stopped service have not been told to stop yet. */
export function stopOrderWait(service: Service, tasks: readonly Task[]): Wait | undefined {
  if (!service.stopped || !tasks.some(isRunnable)) return undefined
  // The deadline depends on other services, so the orchestrator stores it.
  const stored = tasks.find(
    task => isRunnable(task) && task.wait?.reason === WaitReason.WAIT_STOP_ORDER,
  )
  return stored?.wait ?? waitOf(WaitReason.WAIT_STOP_ORDER, { subject: nameOf(service) })
}

/** Returns why a service has no task, although its stack has been started again. */
export function startOrderWait(
  service: Service,
  tasks: readonly Task[],
  nowMs: number,
): Wait | undefined {
  const names = service.spec?.rollout?.dependsOn.map(each => each.service) ?? []
  const [subject] = names
  const deadlineMs = (service.meta?.updatedAtMs ?? 0) + ORDER_LIMIT_MS
  if (service.stopped || subject === undefined || nowMs >= deadlineMs) return undefined
  const last = tasks.toSorted((a, b) => a.createdOrder - b.createdOrder).at(-1)
  if (!last?.leaving?.suspended || wasStoppedFirst(last) || tasks.some(isRunnable)) return undefined
  return waitOf(WaitReason.WAIT_START_ORDER, { subject, detail: namesText(names), deadlineMs })
}
