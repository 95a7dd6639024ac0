// The problems of a service whose published ports do not work.
import type { Node, Service, Task } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { namesText, pluralize } from '../format/counted.ts'
import { servesNoPublishedPort, silenceText, UNTRIED_PORTS_MS } from '../task/listening.ts'
import { unavailablePorts } from '../net/problems.ts'
import { displayName } from '../kinds/object-names.ts'
import { type Finding, REPORT_AFTER_MS } from './problem.ts'
import { isUnreachable, type NodesById } from './replicas.ts'

export function portFinding(service: Service, reporting: readonly Node[]): Finding | undefined {
  const found = unavailablePorts(service, reporting)
  if (found.length === 0) return undefined
  const ports = [...new Set(found.map(({ port }) => port))]
  const nodes = [...new Set(found.map(({ node }) => node))].toSorted()
  return {
    code: 'port-unavailable',
    message: `cannot publish ${namesText(ports)} on ${namesText(nodes)}`,
    remedy: 'free the port there (ss -lntup shows its process), or publish a different port',
    output: found.map(({ message }) => message),
    nodes,
  }
}

/** This is only a warning, because the port may be one that opens on demand. */
export function closedPortFinding(
  service: Service,
  tasks: readonly Task[],
  nodes: NodesById,
  nowMs: number,
): Finding | undefined {
  // A first task has waited for its ports before it became RUNNING.
  const isDue = ({ status }: Task): boolean =>
    nowMs - (status?.runningAtMs ?? 0) >= REPORT_AFTER_MS - UNTRIED_PORTS_MS
  const closed = tasks.filter(
    task => servesNoPublishedPort(task) && isDue(task) && !isUnreachable(nodes.get(task.nodeId)),
  )
  if (!closed[0]) return undefined
  return {
    code: 'port-closed',
    message: `has ${pluralize(closed.length, 'task')} with no open published port: ${silenceText(closed[0])}`,
    remedy: `correct the container port, or stop publishing it; see: skein logs ${shellQuote(displayName(service))}`,
    tasks: closed.length,
  }
}
