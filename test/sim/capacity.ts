// Checks that a node's tasks fit on it. A successor that has not been allowed to start may share
// the reservations, ports and devices of the other tasks in its slot.
import { type Node, PublishMode, type Task } from '../../proto/index.ts'
import { deviceFault } from './devices.ts'
import { bySlot } from './slots.ts'

/** @param tasks the tasks that hold resources on the node */
export function capacityFault(
  node: Node,
  tasks: readonly Task[],
  wasReleased: (task: Task) => boolean,
): string | undefined {
  // Every combination of tasks that can run at the same time must fit.
  let combinations: (readonly Task[])[] = [[]]
  for (const slot of bySlot(tasks).values()) {
    const waiting = slot.filter(task => !wasReleased(task)).map(task => [task])
    const choices = [slot.filter(wasReleased), ...waiting].filter(choice => choice.length > 0)
    combinations = combinations.flatMap(others => choices.map(choice => [...others, ...choice]))
  }
  for (const combination of combinations) {
    const fault = deviceFault(node, combination) ?? overbooking(node, combination)
    if (fault !== undefined) return fault
  }
  return undefined
}

function overbooking(node: Node, tasks: readonly Task[]): string | undefined {
  const ports = tasks.flatMap(hostPorts)
  if (new Set(ports).size < ports.length) return `its tasks bind ports ${ports.join(', ')}`
  for (const kind of ['nanoCpus', 'memoryBytes'] as const) {
    const has = node.description?.resources?.[kind] ?? 0
    const sum = tasks.reduce((n, { spec }) => n + (spec?.resources?.reservations?.[kind] ?? 0), 0)
    if (sum > has) return `its tasks reserve ${sum} ${kind}, it has ${has}`
  }
  return undefined
}

export function hostPorts({ endpoint }: Task): readonly string[] {
  return (endpoint?.ports ?? [])
    .filter(port => port.mode === PublishMode.HOST && port.published !== 0)
    .map(port => `${port.published}/${port.protocol}`)
}
