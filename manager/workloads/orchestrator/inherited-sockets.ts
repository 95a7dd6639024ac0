// Makes a new task wait for the sockets that the agent of its predecessor has found.
// @see docs/design/tasks.md#readiness
import type { PortWait, Service, Task } from '../../../proto/index.ts'
import { groupBy } from '../../../runtime/collections.ts'
import {
  isReachedOnlyByName,
  publishedTcpPorts,
  surveyedUdpSockets,
} from '../../../services/model/listening.ts'
import { isDesired, isJobTask, isSameSlot } from '../../../services/model/task.ts'
import { writesData } from '../../../services/model/written-data.ts'
import { FIRST_LIMIT_MS, limitOf, mayFailAfter, openDeclaredPorts } from './port-wait.ts'
import { isRunning } from './slots.ts'
import { desiredReplicas } from '../../../services/model/service.ts'

/** What the tasks of one service have reported, indexed once for all tasks that a plan creates. */
export class SocketHistory {
  readonly #bySlot: ReadonlyMap<number | string, readonly Task[]>
  /** The running tasks that listen, newest first. */
  readonly #listening: readonly Task[]
  /** Whether several replicas all listen on one port, which therefore requires no lock. */
  readonly #hasCommonPort: boolean

  constructor(tasks: readonly Task[]) {
    const started = tasks
      .filter(({ status }) => status?.runningAtMs)
      .sort((a, b) => b.createdOrder - a.createdOrder)
    this.#bySlot = groupBy(started, slotKey)
    const running = started.filter(isRunning)
    this.#listening = running.filter(listens)
    const [first = [], ...others] = running.map(socketsOf)
    this.#hasCommonPort =
      others.length > 0 && first.some(name => others.every(names => names.includes(name)))
  }

  /** Adds the predecessor's sockets to the wait for the declared TCP ports. */
  extend(
    wait: PortWait | null,
    task: Task,
    service: Service,
    sidecars: readonly Task[] = [],
  ): PortWait | null {
    const own = this.#bySlot.get(slotKey(task)) ?? []
    const predecessor = own.find(isRunning) ?? this.#listening[0] ?? own[0]
    if (!predecessor || isJobTask(task)) return wait
    const isPrompt = predecessor.status?.container?.sockets?.isPrompt === true
    // A UDP port that opens late must not keep requests from the TCP ports.
    if (!isPrompt && task.routePorts.length + publishedTcpPorts(task).length > 0) return wait
    // The sockets may be those of a sidecar.
    if (sidecars.length > 0 && !sidecars.some(each => isDesired(each) && isSameSlot(task, each)))
      return wait
    const names = this.#awaited(task, predecessor)
    if (names.length === 0) return wait ?? formerPortsWait(task, predecessor)
    const mayFail = sidecars.length === 0 && mayFailAfter(predecessor, service)
    // A sole replica is nobody's standby.
    const isSole = isReachedOnlyByName(task) && this.#isSole(task, service)
    // A task with data may have to recover it, or copy it from its peers, before it listens.
    const mustListen =
      !isReachedOnlyByName(task) || (!writesData(task) && (isSole || this.#hasCommonPort))
    const failsIfClosed = mayFail && isPrompt && mustListen && (wait?.required ?? true)
    return {
      ...(wait ?? { ports: [], limitMs: limitOf(service), required: false, retargeted: [] }),
      inherited: {
        names,
        failsAtLoopback: mayFail,
        failsIfClosed,
        ...(mayFail && isSole && !failsIfClosed && { waitsIfClosed: true }),
      },
    }
  }

  #isSole(task: Task, { spec, scaling }: Service): boolean {
    if (task.slot === 0) return this.#bySlot.size === 1
    return spec !== null && desiredReplicas(spec, scaling) === 1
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
 * Agents do not survey the TCP sockets of a task with routes or published ports. Its successor
 * without them may have clients that use its name, or may have stopped listening on purpose.
 */
function formerPortsWait(task: Task, predecessor: Task): PortWait | null {
  const names = openDeclaredPorts(predecessor).map(port => `${port}/tcp`)
  if (!isReachedOnlyByName(task) || names.length === 0) return null
  const inherited = { names, failsAtLoopback: false, failsIfClosed: false }
  return { ports: [], limitMs: FIRST_LIMIT_MS, required: false, retargeted: [], inherited }
}

function slotKey({ slot, nodeId }: Task): number | string {
  return slot || nodeId
}

function socketsOf({ status }: Task): readonly string[] {
  return status?.container?.sockets?.names ?? []
}

function listens(task: Task): boolean {
  return socketsOf(task).length > 0
}
