// Turns the nodes' reports into the usage to assume for every task and node, measured or not.
import { type Task, TaskState } from '../../proto/index.ts'
import { addTo } from '../../runtime/collections.ts'
import { hasProcess, isStandalone, observedState } from '../../services/task/task.ts'
import { demandOf } from '../../services/resource/demand.ts'
import type {
  Amount,
  LoadSnapshot,
  ReportedNode,
  ReportedTask,
} from '../state/store/load-reports.ts'
import { TASK_MEMORY } from './fullness.ts'

export const NOTHING: Amount = { cpus: 0, memory: 0 }
/** Every task counts as at least this much, so that idle tasks are spread by count. */
const LEAST: Amount = { cpus: 25e6, memory: 32 * 2 ** 20 }
/** The least that is assumed for a service without history. */
const UNKNOWN: Amount = { cpus: LEAST.cpus, memory: TASK_MEMORY }
/**
 * The average service is computed as if this many services of size UNKNOWN also existed, so that
 * one large service does not make every new service seem large.
 */
const PRIOR_SERVICES = 10

export class Estimates {
  readonly #nodes: LoadSnapshot['nodes']
  readonly #services = new Map<string, Amount>()
  readonly #outside = new Map<string, Amount>()
  readonly #typicalTask: Amount
  readonly #typicalOutside: Amount

  constructor({ nodes, history }: LoadSnapshot) {
    this.#nodes = nodes
    const prior = Array.from({ length: PRIOR_SERVICES }, () => UNKNOWN)
    this.#typicalTask = larger(UNKNOWN, mean([...history.values(), ...prior]))
    const samples = new Map<string, ReportedTask[]>()
    const kernels = new Map<string, ReportedNode[]>()
    for (const node of nodes.values()) {
      if (node.kernelId !== '') addTo(kernels, node.kernelId, node)
      for (const sample of node.tasks.values()) addTo(samples, sample.serviceId, sample)
    }
    for (const [id, last] of history)
      this.#services.set(id, expected(samples.get(id) ?? [last], last, this.#typicalTask))
    for (const [id, { kernelId, outside }] of nodes) {
      // Nodes that are containers on one machine all measure that machine.
      const isShared = (kernels.get(kernelId)?.length ?? 0) > 1
      this.#outside.set(id, isShared ? NOTHING : outside)
    }
    this.#typicalOutside = median([...this.#outside.values()])
  }

  /** Returns the usage of everything but the node's tasks, or that of a typical node if unknown. */
  outside(nodeId: string): Amount {
    return this.#outside.get(nodeId) ?? this.#typicalOutside
  }

  /** Returns how much more than its reservations the task is expected to use. */
  excess(task: Task): Amount {
    const { cpus, memory } = this.#usage(task)
    const reserved = demandOf(task.spec)
    return {
      cpus: Math.max(0, Math.max(LEAST.cpus, cpus) - reserved.nanoCpus),
      memory: Math.max(0, Math.max(LEAST.memory, memory) - reserved.memoryBytes),
    }
  }

  /** Whether the node has reported its usage. */
  has(nodeId: string): boolean {
    return this.#nodes.has(nodeId)
  }

  sampleOf({ id, nodeId }: Pick<Task, 'id' | 'nodeId'>): ReportedTask | undefined {
    return this.#nodes.get(nodeId)?.tasks.get(id)
  }

  /** Returns what the node has measured, without the given task. Undefined if it has no report. */
  measured(nodeId: string, exceptTaskId: string): Amount | undefined {
    const tasks = this.#nodes.get(nodeId)?.tasks
    if (!tasks) return undefined
    const others = [...tasks].flatMap(([id, sample]) => (id === exceptTaskId ? [] : sample))
    return sum([this.outside(nodeId), ...others])
  }

  #usage(task: Task): Amount {
    const sample = this.sampleOf(task)
    if (sample && !sample.isWarmingUp) return sample
    const isStopped =
      isStandalone(task) && observedState(task) === TaskState.RUNNING && !hasProcess(task)
    if (isStopped) return NOTHING
    const usual = this.#services.get(task.serviceId) ?? this.#typicalTask
    return sample ? larger(sample, usual) : usual
  }
}

/** Estimates a service's next task. Tasks that are warming up can only raise the estimate. */
function expected(samples: readonly ReportedTask[], last: ReportedTask, typical: Amount): Amount {
  const settled = samples.filter(({ isWarmingUp }) => !isWarmingUp)
  const known = settled.length > 0 ? mean(settled) : last.isWarmingUp ? typical : last
  return larger(known, mean(samples))
}

function larger(a: Amount, b: Amount): Amount {
  return { cpus: Math.max(a.cpus, b.cpus), memory: Math.max(a.memory, b.memory) }
}

function sum(amounts: readonly Amount[]): Amount {
  const total = { cpus: 0, memory: 0 }
  for (const { cpus, memory } of amounts) {
    total.cpus += cpus
    total.memory += memory
  }
  return total
}

function mean(amounts: readonly Amount[]): Amount {
  const { cpus, memory } = sum(amounts)
  return { cpus: Math.round(cpus / amounts.length), memory: Math.round(memory / amounts.length) }
}

function median(amounts: readonly Amount[]): Amount {
  const middle = (key: keyof Amount): number =>
    Float64Array.from(amounts, amount => amount[key]).sort()[amounts.length >> 1] ?? 0
  return { cpus: middle('cpus'), memory: middle('memory') }
}
