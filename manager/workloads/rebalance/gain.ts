import { addTo } from '../../../runtime/collections.ts'
import type { Node, Service, Task } from '../../../proto/index.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { labelValue } from '../../../services/constraint/match.ts'
import { parseLabelDescriptor } from '../../../services/constraint/parse.ts'
import { isMoving } from '../../../services/task/shutdown.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { isActive } from '../../../services/task/task.ts'
import { demandOf } from '../../../services/resource/demand.ts'
import type { Amount } from '../../state/store/load-reports.ts'
import { type Estimates, NOTHING } from '../../scheduler/estimates.ts'
import { fullness, TASK_CPUS, TASK_MEMORY } from '../../scheduler/fullness.ts'

/**
 * A task is only moved if the service's task counts in two placement groups (such as zones) or on
 * two nodes differ by at least this much.
 */
export const SKEW_MIN = 2
/**
 * A task is only moved to balance load if the target node's utilization is lower than the source
 * node's by at least this relative amount, and is still lower after the move.
 */
export const CROWD_SHARE = 0.2
/**
 * A move that only the measurements call for must lower the fuller node's utilization by this share
 * of a node, and leave the target this far below the source's present utilization.
 */
export const USAGE_GAIN_MIN = 0.05
/** Tolerance for rounding errors when comparing utilization. */
const ROUNDING = 1e-9

/** How much a move improves the balance, with an explanation for users. */
export interface MoveGain {
  /**
   * The spread level that the move balances, where 0 is the outermost. Infinity if the move
   * balances node utilization.
   */
  readonly level: number
  /**
   * The load difference between the source and target nodes, as a task count or as a fraction of a
   * node's capacity.
   */
  readonly difference: number
  readonly reason: string
  /** Whether reservations and task counts alone would not justify the move. */
  readonly isByUsage?: boolean
}

export function isBetter(a: MoveGain, b: MoveGain): boolean {
  return a.level < b.level || (a.level === b.level && a.difference > b.difference)
}

interface Level {
  readonly key: string
  /** The name to use in messages, for example `zone a` or `n1`. */
  readonly name: string
}

interface Load {
  readonly tasks: number
  /** Reserved CPU, in nanoCPUs. */
  readonly cpus: number
  /** Reserved memory, in bytes. */
  readonly memory: number
  /** The tasks' usage beyond their reservations. */
  readonly excess: Amount
}

const NO_LOAD: Load = { tasks: 0, cpus: 0, memory: 0, excess: NOTHING }

/**
 * Tracks the tasks, reservations and usage on each node. A task that is being moved is counted on
 * its target node.
 */
export class NodeLoads {
  readonly #loads = new Map<string, Load>()
  /**
   * Task counts, keyed by service ID and then by the key of a node or placement group (such as a
   * zone).
   */
  readonly #services = new Map<string, Map<string, number>>()
  readonly #tasks = new Map<string, Task[]>()
  readonly #byId: ReadonlyMap<string, Service>
  readonly #nodes: ReadonlyMap<string, Node>
  readonly estimates: Estimates | undefined

  constructor(
    nodes: readonly Node[],
    services: readonly Service[],
    tasks: readonly Task[],
    estimates?: Estimates,
  ) {
    this.estimates = estimates
    this.#nodes = new Map(nodes.map(node => [node.id, node]))
    this.#byId = new Map(services.map(service => [service.id, service]))
    for (const task of tasks) {
      if (task.nodeId === '' || !isActive(task)) continue
      if (isMoving(task)) {
        const isReplaced = tasks.some(other => replaces(other, task))
        if (!isReplaced) this.add(task, task.move?.nodeId ?? '', 1)
        continue
      }
      this.add(task, task.nodeId, 1)
      addTo(this.#tasks, task.serviceId, task)
    }
  }

  total(nodeId: string): number {
    return this.#load(nodeId).tasks
  }

  /**
   * Returns the node's utilization, as the scheduler computes it.
   * @param change a task to add (1) or remove (-1) first
   */
  fullness(nodeId: string, ...change: Change): number {
    if (!this.estimates) return this.nominalFullness(nodeId, ...change)
    const { cpus, memory, excess } = this.#changed(nodeId, change)
    const outside = this.estimates.outside(nodeId)
    const usedMemory = memory + excess.memory + outside.memory
    return this.#share(nodeId, cpus + excess.cpus + outside.cpus, usedMemory)
  }

  /** Like `fullness`, but without measurements. */
  nominalFullness(nodeId: string, ...change: Change): number {
    const { tasks, cpus, memory } = this.#changed(nodeId, change)
    return this.#share(nodeId, cpus + tasks * TASK_CPUS, memory + tasks * TASK_MEMORY)
  }

  #share(nodeId: string, cpus: number, memory: number): number {
    const has = this.#nodes.get(nodeId)?.description?.resources
    return fullness(has?.nanoCpus ?? 0, cpus, has?.memoryBytes ?? 0, memory)
  }

  #changed(nodeId: string, [task, count = 1]: Change): Load {
    const load = this.#load(nodeId)
    return task ? plus(load, task, count, this.estimates?.excess(task) ?? NOTHING) : load
  }

  #load(nodeId: string): Load {
    return this.#loads.get(nodeId) ?? NO_LOAD
  }

  of(service: Service, { key }: Level): number {
    return this.#services.get(service.id)?.get(key) ?? 0
  }

  /** Returns the service's tasks that are not being moved. */
  tasksOf(serviceId: string): readonly Task[] {
    return this.#tasks.get(serviceId) ?? []
  }

  add(task: Task, nodeId: string, count: number): void {
    this.#loads.set(nodeId, this.#changed(nodeId, [task, count]))
    const service = this.#byId.get(task.serviceId)
    const node = this.#nodes.get(nodeId)
    if (!service || !node) return
    const counts = this.#services.getOrInsertComputed(service.id, () => new Map())
    for (const { key } of levelsOf(service, node)) counts.set(key, (counts.get(key) ?? 0) + count)
  }
}

type Change = readonly [task?: Task, count?: number]

function plus(
  { tasks, cpus, memory, excess }: Load,
  task: Task,
  count: number,
  more: Amount,
): Load {
  const { nanoCpus, memoryBytes } = demandOf(task.spec)
  return {
    tasks: tasks + count,
    cpus: cpus + count * nanoCpus,
    memory: memory + count * memoryBytes,
    excess: { cpus: excess.cpus + count * more.cpus, memory: excess.memory + count * more.memory },
  }
}

/**
 * Returns the spread levels of a node for a service: one per placement preference, outermost first,
 * followed by the node itself.
 */
function levelsOf({ spec }: Service, node: Node): readonly Level[] {
  const levels: Level[] = []
  let path = ''
  for (const { spread } of spec?.task?.placement?.preferences ?? []) {
    const label = parseLabelDescriptor(spread)
    if (!label) continue
    const value = labelValue(label.key, label.label, node)
    path = `${path}/${value}`
    levels.push({ key: path, name: `${label.label} ${value || '(none)'}` })
  }
  const name = nodeName(node)
  return [...levels, { key: `node ${node.id}`, name }]
}

/**
 * Returns the improvement from moving one of the service's tasks between two nodes. Returns
 * undefined if the move would unbalance any spread level or the improvement is too small. A
 * difference of one task is considered balanced, in which case the result depends on node
 * utilization.
 */
export function gainOf(
  counts: NodeLoads,
  service: Service,
  { task, from, to }: { readonly task: Task; readonly from: Node; readonly to: Node },
): MoveGain | undefined {
  const name = nameOf(service)
  const theirs = levelsOf(service, to)
  for (const [level, ours] of levelsOf(service, from).entries()) {
    const other = theirs[level]
    if (!other || ours.key === other.key) continue
    const [here, there] = [counts.of(service, ours), counts.of(service, other)]
    const difference = here - there
    if (difference >= SKEW_MIN) {
      const reason = `${ours.name} has ${pluralize(here, 'task')} of service ${name} and ${other.name} has ${there}`
      return { level, difference, reason }
    }
    if (difference < 1) return undefined
  }
  return crowdGain(counts, task, from, to)
}

function crowdGain(counts: NodeLoads, task: Task, from: Node, to: Node): MoveGain | undefined {
  const [full, other] = [counts.fullness(from.id), counts.fullness(to.id)]
  const filled = counts.fullness(to.id, task)
  if (!isCrowded(full, other, filled)) return undefined
  const isByUsage = !isCrowded(
    counts.nominalFullness(from.id),
    counts.nominalFullness(to.id),
    counts.nominalFullness(to.id, task),
  )
  if (isByUsage) {
    const { estimates } = counts
    const isMeasured = estimates?.sampleOf(task)?.isWarmingUp === false && estimates.has(to.id)
    const highest = Math.max(filled, counts.fullness(from.id, task, -1))
    if (!isMeasured || full - highest < USAGE_GAIN_MIN) return undefined
  }
  const [ours, theirs] = [from, to].map(node => nodeName(node))
  const [here, there] = [counts.total(from.id), counts.total(to.id)]
  const percent = (share: number): string => `${Math.round(share * 100)} %`
  const reason =
    here > there && !isByUsage
      ? `${ours} has ${pluralize(here, 'task')} in total and ${theirs} has ${there}`
      : `${ours} is ${percent(full)} full and ${theirs} is ${percent(other)} full`
  return { level: Infinity, difference: full - other, reason, isByUsage }
}

/** @param filled the target's utilization after the move */
function isCrowded(source: number, target: number, filled: number): boolean {
  return source - target >= source * CROWD_SHARE - ROUNDING && filled <= source - ROUNDING
}

/** Whether `task` is the replacement for the task that is being moved. */
function replaces(task: Task, moving: Task): boolean {
  return (
    task.id !== moving.id &&
    task.serviceId === moving.serviceId &&
    task.slot === moving.slot &&
    isActive(task)
  )
}
