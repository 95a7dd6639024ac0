// Waits until the tasks of removed or stopped services have stopped.
import type { Node, Service, Task, Wait } from '../../proto/index.ts'
import { occupyingTasks } from '../../services/node/drain.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { unlessMissing } from '../failure.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import type { Display } from '../output/progress.ts'
import { poll, type Polling, waitLimitMs } from './poll.ts'
import { waitText } from '../../services/wait/wait.ts'
import { oldTaskWait } from '../../services/status/waits.ts'
import { byId } from '../../runtime/collections.ts'
import { reporterFor } from './reporter.ts'
import { stopOrderWait } from '../../services/stack/order.ts'

const POLL_MS = 300
const WAITS_MAX = 5

/**
 * Returns the tasks that are still active on a node. Tasks on lost nodes are excluded, because
 * those nodes cannot report that a task has stopped.
 */
export function remainingTasks(tasks: readonly Task[], nodes: readonly Node[]): readonly Task[] {
  const names = new NodeNameLookup(nodes)
  return occupyingTasks(tasks).filter(task => !names.isLost(task.nodeId))
}

/**
 * Waits until the service's tasks have stopped.
 * @throws Failure on timeout or Ctrl-C
 */
export async function waitUntilGone(
  context: CommandContext,
  api: Api,
  display: Display,
  service: Service,
  timeoutMs: number | undefined,
): Promise<void> {
  const name = displayName(service)
  let waits: readonly Wait[] = []
  const polling: Polling = {
    periodMs: POLL_MS,
    timeoutMs: waitLimitMs(context, timeoutMs),
    continues: `service ${name} was ${service.stopped ? 'stopped' : 'removed'}, but its tasks are still stopping`,
    why: () => waits.map(wait => waitText(wait, context.clock.now())),
    next: ['skein ps'],
  }
  const reporter = reporterFor(context, display)
  let total = 0
  await poll(context, polling, async () => {
    const [left, { nodes }] = await Promise.all([
      tasksOf(api, service.id),
      api.control.listNodes({}),
    ])
    const there = remainingTasks(left, nodes)
    if (there.length === 0) return true
    total = Math.max(total, there.length)
    const known = byId(nodes)
    const order = stopOrderWait(service, there)
    waits = order ? [order] : there.slice(0, WAITS_MAX).map(task => oldTaskWait(task, known))
    reporter.observe(waits[0])
    const names = new NodeNameLookup(nodes)
    const lines = there.map(task => ({
      name: names.ofTask(task),
      text: `stopping on ${names.of(task.nodeId)}`,
      mark: 'busy' as const,
    }))
    const running = total - there.length
    display.show(service.id, { name, running, wanted: total, note: 'stopping', lines })
    return undefined
  })
}

/**
 * Lists the tasks of a removed service. If the manager no longer recognizes the service ID, falls
 * back to searching all tasks.
 */
async function tasksOf(api: Api, serviceId: string): Promise<readonly Task[]> {
  const own = await unlessMissing(api.control.listTasks({ serviceId }))
  if (own) return own.tasks
  const { tasks } = await api.control.listTasks({})
  return tasks.filter(task => task.serviceId === serviceId)
}
