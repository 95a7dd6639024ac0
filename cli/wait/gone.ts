// Waits until the tasks of removed or stopped services have stopped.
import type { Node, Service, Task, Wait } from '../../proto/index.ts'
import { occupyingTasks } from '../../services/node/drain.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import type { Display } from '../output/progress.ts'
import { currentTasks } from './current.ts'
import { poll, type Polling, waitLimitMs } from './poll.ts'
import { waitText } from '../../services/wait/wait.ts'
import { oldTaskWait } from '../../services/status/waits.ts'
import { byId } from '../../runtime/collections.ts'
import { reporterFor, type WaitReporter } from './reporter.ts'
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
 * Waits until the services' tasks have stopped.
 * @throws Failure on timeout or Ctrl-C, for the first service that still has a task
 */
export async function waitUntilGone(
  context: CommandContext,
  api: Api,
  display: Display,
  services: readonly Service[],
  timeoutMs: number | undefined,
): Promise<void> {
  let pending = services.map(service => new StoppingService(context, display, service))
  if (pending.length === 0) return
  const polling: Polling = {
    periodMs: POLL_MS,
    timeoutMs: waitLimitMs(context, timeoutMs),
    get continues() {
      return pending[0]?.continues ?? ''
    },
    why: () => pending[0]?.waits.map(wait => waitText(wait, context.clock.now())) ?? [],
    next: ['skein ps'],
  }
  await poll(context, polling, async () => {
    const ids = pending.map(({ id }) => id)
    const [tasks, { nodes }] = await Promise.all([
      currentTasks(api, ids),
      api.control.listNodes({}),
    ])
    const left = Map.groupBy(
      remainingTasks([...tasks.values()].flat(), nodes),
      ({ serviceId }) => serviceId,
    )
    pending = pending.filter(({ id }) => left.has(id))
    const [known, names] = [byId(nodes), new NodeNameLookup(nodes)]
    for (const each of pending) each.show(left.get(each.id) ?? [], known, names)
    return pending.length === 0 || undefined
  })
}

/** Reports the progress of one service. */
class StoppingService {
  readonly id: string
  readonly continues: string
  waits: readonly Wait[] = []
  readonly #service: Service
  readonly #display: Display
  readonly #reporter: WaitReporter
  #total = 0

  constructor(context: CommandContext, display: Display, service: Service) {
    const change = service.stopped ? 'stopped' : 'removed'
    this.id = service.id
    this.continues = `service ${displayName(service)} was ${change}, but its tasks are still stopping`
    this.#service = service
    this.#display = display
    this.#reporter = reporterFor(context, display)
  }

  show(tasks: readonly Task[], nodes: ReadonlyMap<string, Node>, names: NodeNameLookup): void {
    this.#total = Math.max(this.#total, tasks.length)
    const order = stopOrderWait(this.#service, tasks)
    this.waits = order ? [order] : tasks.slice(0, WAITS_MAX).map(task => oldTaskWait(task, nodes))
    this.#reporter.observe(this.waits[0])
    this.#display.show(this.id, {
      name: displayName(this.#service),
      running: this.#total - tasks.length,
      wanted: this.#total,
      note: 'stopping',
      lines: tasks.map(task => ({
        name: names.ofTask(task),
        text: `stopping on ${names.of(task.nodeId)}`,
        mark: 'busy',
      })),
    })
  }
}
