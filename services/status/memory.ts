// The problems that nodes report when memory runs out. A node withdraws them after ten minutes.
import type { Node, Task } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { nodeName } from '../kinds/object-names.ts'
import { isRunnable, taskLabel } from '../task/task.ts'
import type { Finding } from './problem.ts'
import { isUnreachable, type NodesById } from './replicas.ts'

export function shortageFinding({ description }: Node): Finding | undefined {
  const { shortageAtMs = 0, kills = 0, users = [] } = description?.memory ?? {}
  if (shortageAtMs === 0) return undefined
  const what =
    kills > 0
      ? `ran out of memory, and the kernel killed ${processesText(kills)}`
      : 'has almost run out of memory'
  const largest = users.map(({ name, bytes }) => `${name} (${Math.ceil(bytes / 2 ** 20)} MiB)`)
  return {
    code: 'node-out-of-memory',
    message: largest.length > 0 ? `${what}; largest users: ${largest.join(', ')}` : what,
    remedy: 'set a memory limit on the service that grows, or add memory to the host',
    sinceMs: shortageAtMs,
  }
}

/** Reports kills in a container that is still running, which no task failure would show. */
export function killedProcessFinding(
  tasks: readonly Task[],
  nodes: NodesById,
): Finding | undefined {
  for (const task of tasks) {
    const node = nodes.get(task.nodeId)
    const killed = node?.description?.memory?.tasks.find(({ taskId }) => taskId === task.id)
    if (!node || !killed || !isRunnable(task) || isUnreachable(node)) continue
    const limit = {
      cause: `${taskLabel(task, node)} reached its memory limit`,
      remedy: 'raise the memory limit, or reduce what the application uses',
    }
    const shortage = {
      cause: `node ${nodeName(node)} ran out of memory`,
      remedy: `reserve the memory that it needs, and limit its neighbours; see: skein node ps ${shellQuote(nodeName(node))}`,
    }
    const either = {
      cause: `either ${limit.cause} or ${shortage.cause}`,
      remedy: "the node cannot read /dev/kmsg; find the cause in the host's kernel log",
    }
    const { cause, remedy } = killed.causeUnknown ? either : killed.atLimit ? limit : shortage
    return {
      code: 'processes-killed',
      message: `had ${processesText(killed.kills)} killed, because ${cause}`,
      remedy,
      sinceMs: killed.atMs,
    }
  }
  return undefined
}

function processesText(count: number): string {
  return count === 1 ? '1 process' : `${count} processes`
}
