// Decides which ports a new task must open before it is RUNNING. Many services publish ports that
// they never open, so a published port is awaited only briefly, unless earlier tasks have listened.
import {
  type Port,
  PortProtocol,
  type PortWait,
  type Service,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import {
  isReachedOnlyByName,
  awaitsPorts,
  listenLimitMs,
  publishedTcpPorts,
  routedPorts,
  UNTRIED_PORTS_MS,
} from '../../../services/task/listening.ts'
import { isDirty } from '../../../services/task/outdated.ts'
import { isDesired, isJobTask, isSameSlot, observedState } from '../../../services/task/task.ts'
import { mayFailRevision } from '../../../services/release/working-revision.ts'

/** How long a task waits for a routed port if no earlier task has listened. */
const FIRST_LIMIT_MS = 30_000

/** Returns the task that shows best on which ports the service listens. */
export function precedentOf(tasks: readonly Task[]): Task | undefined {
  const newestFirst = tasks.toSorted((a, b) => b.createdOrder - a.createdOrder)
  const running = newestFirst.filter(task => observedState(task) === TaskState.RUNNING)
  return (
    running.find(hasListened) ?? running[0] ?? newestFirst.find(({ status }) => status?.runningAtMs)
  )
}

export function portWaitOf(
  task: Task,
  service: Service,
  precedent: Task | undefined,
): PortWait | null {
  const published = publishedTcpPorts(task)
  const isRouted = task.routePorts.length > 0
  if (isJobTask(task) || (!isRouted && published.length === 0)) return null
  if (!precedent || !hasListened(precedent))
    return isRouted
      ? { ports: task.routePorts, limitMs: FIRST_LIMIT_MS, required: false, retargeted: [] }
      : null

  const isOpen = (port: number): boolean => listensOn(precedent, port)
  const declared = declaredPorts(precedent)
  const isPlausible = (port: number): boolean => isOpen(port) || !declared.includes(port)
  const routed = task.routePorts.filter(isPlausible)
  const isMoved = routed.length === 0 && !published.some(isOpen)
  const ports = [...routed, ...published.filter(isMoved ? isPlausible : isOpen)]
  const retargeted = retargetedPorts(task, precedent)
  return {
    ports: [...new Set([...ports, ...retargeted])],
    retargeted,
    limitMs: listenLimitMs(service),
    required: mayFailAfter(precedent, service),
  }
}

/**
 * Returns the wait of a service's first task, if it takes a working port over from another service
 * and forwards it to a target on which that one has not listened.
 */
export function takeoverWait(
  task: Task,
  service: Service,
  predecessorTasks: readonly Task[],
): PortWait | null {
  const precedent = isJobTask(task) ? undefined : precedentOf(predecessorTasks)
  const ports = precedent ? retargetedPorts(task, precedent) : []
  if (ports.length === 0) return null
  return { ports, retargeted: ports, limitMs: listenLimitMs(service), required: false }
}

/**
 * Returns the wait for published ports that the precedent did not declare, such as those of a
 * service's first task. Some may never open, as a debugger's port does not, so one is enough.
 */
export function untriedPortsWait(task: Task, precedent: Task | undefined): PortWait | null {
  const tried = precedent ? declaredPorts(precedent) : []
  const ports = publishedTcpPorts(task).filter(port => !tried.includes(port))
  if (isJobTask(task) || ports.length === 0) return null
  return { ports, retargeted: [], limitMs: UNTRIED_PORTS_MS, required: false, anyPort: true }
}

/** Returns the new targets of the published ports that have worked so far. */
function retargetedPorts(task: Task, precedent: Task): number[] {
  const tcpPorts = ({ endpoint }: Task): readonly Port[] =>
    endpoint?.spec?.ports.filter(each => each.protocol === PortProtocol.TCP && each.published) ?? []
  const working = new Set(
    tcpPorts(precedent).flatMap(each => (listensOn(precedent, each.target) ? each.published : [])),
  )
  return tcpPorts(task)
    .filter(({ published, target }) => working.has(published) && !listensOn(precedent, target))
    .map(({ target }) => target)
}

/** Whether a task that replaces this one belongs to an update that can fail. */
export function mayFailAfter(precedent: Task, service: Service): boolean {
  return mayFailRevision(service) && isDirty(precedent, service, undefined)
}

/**
 * Narrows the wait of a task that sidecars join. They may be the listeners, so the task waits only
 * for what they can do before it is RUNNING, and their failure does not fail its update.
 */
export function sidecarWait(
  wait: PortWait,
  task: Task,
  precedent: Task | undefined,
  sidecars: readonly Task[],
): PortWait | null {
  if (!precedent || !sidecars.some(each => isDesired(each) && isSameSlot(task, each))) return null
  // The revision that opens a new port may depend on this task.
  const ports = wait.ports.filter(port => listensOn(precedent, port))
  return ports.length === 0 ? null : { ...wait, ports, required: false }
}

/**
 * A sidecar stays with the slot's old task until that task is told to stop. If the new task has not
 * opened its declared ports in the usual time, only the sidecar is left to open them.
 */
export function needsSidecarOf(task: Task, old: Task, sidecars: readonly Task[]): boolean {
  if (isReachedOnlyByName(task)) return false
  if (!awaitsPorts(task) || !task.status?.error || task.portWait?.required) return false
  return sidecars.some(each => isDesired(each) && each.joinedTaskId === old.id)
}

function declaredPorts(task: Task): readonly number[] {
  return [...task.routePorts, ...publishedTcpPorts(task)]
}

/** Returns the routed and published TCP ports that the task has opened. */
export function openDeclaredPorts(task: Task): readonly number[] {
  const open = declaredPorts(task).filter(port => listensOn(task, port))
  return [...new Set(routedPorts(open, task.status?.container?.exposedPorts ?? []))]
}

function hasListened(task: Task): boolean {
  return declaredPorts(task).some(port => listensOn(task, port))
}

function listensOn({ status }: Task, port: number): boolean {
  const { exposedPorts = [], listeners } = status?.container ?? {}
  return routedPorts([port], exposedPorts).some(each => listeners?.ports.includes(each))
}
