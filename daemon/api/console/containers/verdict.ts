// Decides whether the new container of an edit works.
import type { Task } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { asObject, type JsonObject } from '../../../../runtime/json.ts'
import { closedPortsText, routedPorts } from '../../../../services/task/listening.ts'
import { isServing } from '../../../../services/task/task.ts'
import type { ContainerEditDeps, EditLease } from './lease.ts'

const POLL_MS = 500
/** As for the update of a service. */
const LISTEN_LIMIT_MS = 120_000
/** How long other ports are awaited once the container listens where the old one did. */
const FURTHER_PORTS_MS = 10_000

export interface EditVerdict {
  readonly failure?: string
  readonly warning?: string
}

/** If the old container served a route, waits until the new one listens on its routes' ports. */
export async function judgeReplacement(
  { docker, control, clock }: ContainerEditDeps,
  { edit, containerId }: EditLease,
  engineId: string,
): Promise<EditVerdict> {
  const inspect = (id = ''): Promise<JsonObject> => docker.request('GET', `/containers/${id}/json`)
  const { task: old } = await control.getContainer({ id: containerId })
  const unserved = portsOf(old).filter(port => !edit.servedPorts.includes(port))
  for (let leftMs = LISTEN_LIMIT_MS; ; leftMs -= POLL_MS) {
    const inspected = await inspect(engineId)
    const { Status, Dead } = asObject(inspected['State'])
    if (Dead) throw new StatusError('Unavailable', 'the state of the new container is unknown')
    if (Status === 'created') return { failure: 'the new container did not start' }
    const crash = crashOf(inspected)
    if (crash) return { failure: `the new container ${crash} after its start` }
    if (!edit.needsStart || edit.servedPorts.length === 0) return {}

    const { task } = await control.getContainer({ id: engineId })
    const awaited = portsOf(task).filter(port => !unserved.includes(port))
    if (!task || awaited.length === 0) return {}
    if (Status === 'exited') return { failure: 'the new container exited after its start' }
    const problem = portProblem(task, awaited)
    if (!problem) return {}
    const open = task.status?.container?.listeners?.ports ?? []
    if (edit.servedPorts.every(port => open.includes(port)))
      leftMs = Math.min(leftMs, FURTHER_PORTS_MS)
    if (leftMs <= 0) {
      // A new image that does not listen at all may still be migrating the data.
      const { Image } = await inspect(old?.status?.container?.containerId)
      return open.length === 0 && Image !== inspected['Image']
        ? { warning: problem }
        : { failure: problem }
    }
    await sleep(clock, POLL_MS)
  }
}

/** Returns the ports of the task's routes, with 0 for one that cannot be determined. */
function portsOf(task: Task | null): readonly number[] {
  const exposed = task?.status?.container?.exposedPorts ?? []
  return (task?.routePorts ?? []).map(port => routedPorts([port], exposed)[0] ?? 0)
}

function portProblem(task: Task, awaited: readonly number[]): string {
  if (!isServing(task)) return 'the node has not reported the new container as running'
  if (awaited.includes(0))
    return 'a route has no port, and the container does not expose exactly one'
  const listeners = task.status?.container?.listeners
  const closed = awaited.filter(port => !listeners?.ports.includes(port))
  return listeners && closed.length > 0 ? closedPortsText(closed, listeners) : ''
}

/** Describes how an inspected container has crashed, or returns ''. */
function crashOf({ State, RestartCount }: JsonObject): string {
  const { ExitCode, Restarting } = asObject(State)
  if (typeof ExitCode === 'number' && ExitCode) return `exited with code ${ExitCode}`
  return Restarting || RestartCount ? 'exited and restarted' : ''
}
