// Reports what the nodes could not apply, once the tasks of a change are running.
import type { Service } from '../../proto/index.ts'
import { sleep } from '../../runtime/clock.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import {
  networkProblemLines,
  nodeNetworkProblems,
  unavailablePorts,
} from '../../services/model/network-problems.ts'
import { displayName } from '../../services/model/object-names.ts'
import { isRunnable } from '../../services/model/task.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure, unlessMissing } from '../failure.ts'

/** A port that an old task has just released is bound in a node's next pass, within 5 s. */
const ATTEMPTS = 8
const RETRY_MS = 1_000
const LINES_MAX = 5

/** The services run as specified, but a part of the change is not in effect. No rollback helps. */
export class UnappliedFailure extends Failure {}

/**
 * Warns of the network problems of the services' nodes.
 * @returns a failure for each service with a published port that a node does not serve
 */
export async function checkNodes(
  context: CommandContext,
  api: Api,
  services: readonly Service[],
): Promise<readonly UnappliedFailure[]> {
  let { nodes } = await api.control.listNodes({})
  if (!nodes.some(({ description }) => description?.networkProblems.length)) return []
  // Ports are allocated after a change has been accepted.
  const found = await Promise.all(
    services.map(({ id }) => unlessMissing(api.control.getService({ id }))),
  )
  const current = found.flatMap(each => each?.service ?? [])
  const isBlocked = (service: Service): boolean => unavailablePorts(service, nodes).length > 0
  for (let attempt = 1; attempt < ATTEMPTS && current.some(isBlocked); attempt++) {
    await sleep(context.clock, RETRY_MS, context.interrupt)
    nodes = (await api.control.listNodes({})).nodes
  }
  if (nodes.some(node => nodeNetworkProblems(node).length > 0)) {
    const ids = new Set(current.map(({ id }) => id))
    const { tasks } = await api.control.listTasks({})
    const own = tasks.filter(task => ids.has(task.serviceId) && isRunnable(task))
    for (const line of networkProblemLines(nodes, own).slice(0, LINES_MAX))
      context.stderr.write(`Warning: ${sanitizeLine(line)}\n`)
  }
  return current.filter(isBlocked).map(service => {
    const why = unavailablePorts(service, nodes)
      .slice(0, LINES_MAX)
      .map(({ message }) => sanitizeLine(message))
    const message = `service ${displayName(service)} is running, but not all nodes serve its published ports`
    return new UnappliedFailure(message, { why, next: ['skein net doctor'] })
  })
}
