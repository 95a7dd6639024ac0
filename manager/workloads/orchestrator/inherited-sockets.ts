// Makes a new task wait for the sockets that the agent of its predecessor has found.
// @see docs/design/tasks.md#readiness
import type { PortWait, Service, Task } from '../../../proto/index.ts'
import {
  UNDECLARED_PORTS_MS,
  isReachedOnlyByName,
  publishedTcpPorts,
  surveyedUdpSockets,
  listenLimitMs,
} from '../../../services/task/listening.ts'
import { isDesired, isJobTask, isSameSlot } from '../../../services/task/task.ts'
import { mayFailAfter, openDeclaredPorts } from './port-wait.ts'
import { isRunning } from './slots.ts'
import { slotName } from '../../../services/release/working-revision.ts'

/** What the tasks of one service have reported, indexed once for all tasks that a plan creates. */
export class SocketHistory {
  readonly #bySlot: ReadonlyMap<string, readonly Task[]>
  /** The running tasks that listen, newest first. */
  readonly #listening: readonly Task[]

  constructor(tasks: readonly Task[]) {
    const started = tasks
      .filter(({ status }) => status?.runningAtMs)
      .sort((a, b) => b.createdOrder - a.createdOrder)
    this.#bySlot = Map.groupBy(started, slotName)
    this.#listening = started.filter(isRunning).filter(listens)
  }

  /** Adds the predecessor's sockets to the wait for the declared TCP ports. */
  extend(
    wait: PortWait | null,
    task: Task,
    service: Service,
    sidecars: readonly Task[] = [],
  ): PortWait | null {
    const own = this.#bySlot.get(slotName(task)) ?? []
    const predecessor = own.find(isRunning) ?? this.#listening[0] ?? own[0]
    if (!predecessor || isJobTask(task)) return wait
    const isPrompt = predecessor.status?.container?.sockets?.isPrompt === true
    // A UDP port that opens late must not keep requests from the TCP ports.
    if (!isPrompt && task.routePorts.length + publishedTcpPorts(task).length > 0) return wait
    // The sockets may be those of a sidecar.
    if (sidecars.length > 0 && !sidecars.some(each => isDesired(each) && isSameSlot(task, each)))
      return wait
    const names = this.#awaited(task, predecessor)
    if (isReachedOnlyByName(task)) return undeclaredPortsWait(names, predecessor)
    if (names.length === 0) return wait
    const mayFail = sidecars.length === 0 && mayFailAfter(predecessor, service)
    const failsIfClosed = mayFail && isPrompt && (wait?.required ?? true)
    return {
      ...(wait ?? { ports: [], limitMs: listenLimitMs(service), required: false, retargeted: [] }),
      inherited: { names, failsAtLoopback: mayFail, failsIfClosed },
    }
  }

  #awaited(task: Task, predecessor: Task): readonly string[] {
    const [newest] = this.#listening
    // If a revision has dropped a port, only its first task waits for that port.
    const hasFewer =
      newest?.specVersion === task.specVersion &&
      socketsOf(newest).length < socketsOf(predecessor).length
    const names = socketsOf(hasFewer ? newest : predecessor)
    if (isReachedOnlyByName(task)) return names
    return surveyedUdpSockets(task).filter(name => names.includes(name))
  }
}

/**
 * The new task may have stopped listening on purpose, so this wait is short and fails nothing.
 * Agents do not survey the TCP sockets of a predecessor that had routes or published ports.
 */
function undeclaredPortsWait(surveyed: readonly string[], predecessor: Task): PortWait | null {
  const names =
    surveyed.length > 0 ? surveyed : openDeclaredPorts(predecessor).map(port => `${port}/tcp`)
  if (names.length === 0) return null
  const inherited = { names, failsAtLoopback: false, failsIfClosed: false }
  return { ports: [], limitMs: UNDECLARED_PORTS_MS, required: false, retargeted: [], inherited }
}

function socketsOf({ status }: Task): readonly string[] {
  return status?.container?.sockets?.names ?? []
}

function listens(task: Task): boolean {
  return socketsOf(task).length > 0
}
