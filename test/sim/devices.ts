// Defines the simulated hosts' devices and checks their invariants: no named device is assigned
// twice, and no host assigns more devices than it has.
import type { GenericResource, Node, Task } from '../../proto/index.ts'
import { holdsResources, taskName } from '../../services/task/task.ts'
import { demandOf } from '../../services/resource/demand.ts'
import { genericAmount } from '../../services/resource/generic.ts'

/**
 * Returns a host's devices. Even-numbered hosts have two GPUs, and odd-numbered hosts have a
 * software licence.
 */
export function devicesOf(number: number): readonly GenericResource[] {
  return number % 2 === 0
    ? [{ kind: 'gpu', count: 0, names: [`GPU-${number}a`, `GPU-${number}b`] }]
    : [{ kind: 'licence', count: 1, names: [] }]
}

/**
 * Describes an invalid device assignment among a node's tasks. Returns undefined if all assignments
 * are valid.
 */
export function deviceFault(node: Node, tasks: readonly Task[]): string | undefined {
  const has = node.description?.resources?.generic ?? []
  const owners = new Map<string, string>()
  const counts = new Map<string, number>()
  for (const task of tasks) {
    if (!holdsResources(task)) continue
    const held = task.assignedGeneric?.generic ?? []
    for (const wanted of demandOf(task.spec).generic) {
      const got = held.find(entry => entry.kind === wanted.kind)
      if (got === undefined || genericAmount(got) !== wanted.count)
        return `task ${taskName(task)} (${task.id}) needs ${wanted.count} ${wanted.kind} and holds ${got ? genericAmount(got) : 'none'}`
    }
    for (const { kind, count, names } of held) {
      const there = has.find(entry => entry.kind === kind)
      counts.set(kind, (counts.get(kind) ?? 0) + count)
      if ((counts.get(kind) ?? 0) > (there?.count ?? 0))
        return `its tasks hold ${counts.get(kind)} ${kind}, it has ${there?.count ?? 0}`
      for (const name of names) {
        const other = owners.get(name)
        if (other !== undefined) return `${kind} ${name} is held by tasks ${other} and ${task.id}`
        if (there?.names.includes(name) !== true)
          return `task ${task.id} holds ${kind} ${name}, which is not there`
        owners.set(name, task.id)
      }
    }
  }
  return undefined
}
