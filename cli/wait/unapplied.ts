// Reports what the nodes could not apply, once the tasks of a change are running.
import type { Node, Service } from '../../proto/index.ts'
import { sleep } from '../../runtime/clock.ts'
import { byId } from '../../runtime/collections.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { namesText } from '../../services/format/counted.ts'
import { servesNoPublishedPort, silenceText } from '../../services/task/listening.ts'
import {
  networkProblemLines,
  nodeNetworkProblems,
  unavailablePorts,
} from '../../services/net/problems.ts'
import { displayName, nodeName } from '../../services/kinds/object-names.ts'
import { isRunnable } from '../../services/task/task.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import { currentServices, currentTasks } from './current.ts'

/** A port that an old task has just released is bound in a node's next pass, within 5 s. */
const ATTEMPTS = 8
const RETRY_MS = 1_000
const LINES_MAX = 5
/** How long a busy node may take to apply a table, as in the task shutdown sequence. */
const APPLY_MS = 30_000
const FIRST_PAUSE_MS = 50

/** The services run as specified, but a part of the change is not in effect. No rollback helps. */
export class UnappliedFailure extends Failure {}

/**
 * Waits until the nodes have applied the services' published ports. Warns of ports on which no task
 * listens, and of the network problems of the services' nodes.
 * @returns a failure for each service with a published port that a node does not serve
 */
export async function checkNodes(
  context: CommandContext,
  api: Api,
  services: readonly Service[],
): Promise<readonly UnappliedFailure[]> {
  const publishing = services.filter(({ spec }) => spec?.endpoint?.ports.length)
  let nodes = await nodesWithPorts(context, api, publishing)
  await warnOfClosedPorts(context, api, publishing)
  if (!nodes.some(({ description }) => description?.networkProblems.length)) return []
  // Ports are allocated after a change has been accepted.
  const found = await currentServices(api, byId(services).keys())
  const current = services.flatMap(({ id }) => found.get(id) ?? [])
  const isBlocked = (service: Service): boolean => unavailablePorts(service, nodes).length > 0
  for (let attempt = 1; attempt < ATTEMPTS && current.some(isBlocked); attempt++) {
    await sleep(context.clock, RETRY_MS, context.interrupt)
    nodes = (await api.control.listNodes({})).nodes
  }
  if (nodes.some(node => nodeNetworkProblems(node).length > 0)) {
    const tasks = await currentTasks(api, byId(current).keys())
    const own = current.flatMap(({ id }) => tasks.get(id) ?? []).filter(isRunnable)
    for (const line of networkProblemLines(nodes, own).slice(0, LINES_MAX)) warn(context, line)
  }
  return current.filter(isBlocked).map(service => {
    const why = unavailablePorts(service, nodes)
      .slice(0, LINES_MAX)
      .map(({ message }) => sanitizeLine(message))
    const message = `service ${displayName(service)} is running, but not all nodes serve its published ports`
    return new UnappliedFailure(message, { why, next: ['skein net doctor'] })
  })
}

/** Lists the nodes once those that are connected have applied the ports, or the time is up. */
async function nodesWithPorts(
  context: CommandContext,
  api: Api,
  services: readonly Service[],
): Promise<readonly Node[]> {
  const { clock, interrupt } = context
  const portsOf = services.map(({ id }) => id)
  const endMs = clock.monotonic() + APPLY_MS
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, RETRY_MS)) {
    const { nodes, pendingNodeIds } = await api.control.listNodes({ portsOf })
    if (pendingNodeIds.length === 0) return nodes
    if (clock.monotonic() >= endMs) {
      const ids = new Set(pendingNodeIds)
      const names = nodes.filter(({ id }) => ids.has(id)).map(nodeName)
      const subject =
        names.length === 1 ? `node ${names[0]} has` : `nodes ${namesText(names.toSorted())} have`
      const text = `${subject} not applied the published ports after ${APPLY_MS / 1_000} s`
      warn(context, `${text}; check with: skein net doctor`)
      return nodes
    }
    await sleep(clock, pauseMs, interrupt)
  }
}

/** This is not a failure, because the application may be slow or open its port only on demand. */
async function warnOfClosedPorts(
  context: CommandContext,
  api: Api,
  services: readonly Service[],
): Promise<void> {
  const tasks = await currentTasks(api, byId(services).keys())
  for (const service of services) {
    const task = tasks.get(service.id)?.find(servesNoPublishedPort)
    if (!task) continue
    const text = `service ${displayName(service)} does not serve its published ports yet`
    warn(context, `${text}: ${silenceText(task)}`)
  }
}

function warn({ stderr }: CommandContext, text: string): void {
  stderr.write(`Warning: ${sanitizeLine(text)}\n`)
}
