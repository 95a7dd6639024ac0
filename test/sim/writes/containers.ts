// The containers of the simulated nodes. Each appends a numbered write to its volumes when it
// starts, while it runs and when it is stopped, even if its node is cut off from the managers.
import { type Task, TaskState } from '../../../proto/index.ts'
import { type Random, randomBelow } from '../../../runtime/random.ts'
import { isStepTask } from '../../../services/release/pre-start.ts'
import type { SimulatedCluster } from '../../histories/cluster.ts'
import { sha256 } from '../../histories/node-requests.ts'
import { mountsOf, type SimulatedNode } from '../../histories/node.ts'

const WRITE_MS = 3_000
const CRASH_MS = 800
const JOB_MS = 4_000
const JOB_FAILURE_ODDS = 0.4
/** Most stops outlast a request to a node, so an operation that does not wait loses a write. */
const STOPS_MS = [0, 1_500, 4_000]

/** The image of jobs and steps. It declares a volume, which no slot keeps. */
export const TOOL = { image: 'tool:1', target: '/out' } as const

export interface Place {
  readonly node: SimulatedNode
  readonly volume: string
}

export interface DataClaim extends Place {
  readonly service: string
  readonly isAnonymous: boolean
  /** Whether it is the volume of a job's or step's own image. */
  readonly isOutput: boolean
}

export interface Write extends DataClaim {
  readonly id: string
  readonly atMs: number
}

export function writesIn({ node: { disk }, volume }: Place): readonly string[] {
  const content = disk.volumes.has(volume) ? disk.contents.get(volume) : undefined
  return content?.match(/\d+/g) ?? []
}

interface Container {
  readonly node: SimulatedNode
  readonly stopMs: number
  task: Task
  state: TaskState
}

export class Containers {
  /** Every write that a container has acknowledged, oldest first. */
  readonly writes: Write[] = []
  readonly #cluster: SimulatedCluster
  readonly #random: Random
  readonly #containers = new Map<string, Container>()

  constructor(cluster: SimulatedCluster, random: Random) {
    this.#cluster = cluster
    this.#random = random
    for (const node of cluster.nodes) {
      const { outcome } = node
      node.imageVolumes.set(TOOL.image, [TOOL.target])
      node.outcome = task => (imageOf(task) === TOOL.image ? TaskState.RUNNING : outcome(task))
      node.pull = task => (imageOf(task).includes(':missing') ? 'missing' : 'done')
      node.stopMs = ({ id }) => {
        const container = this.#containers.get(id)
        return container?.state === TaskState.RUNNING ? container.stopMs : 0
      }
      node.onReport = (task, state) => this.#observe(node, task, state)
      // The node calls this before it applies the assignments.
      node.onAssignments = () => queueMicrotask(() => this.#reconcile(node))
    }
    this.#tick()
  }

  /** The volumes of the running containers. */
  mounted(): readonly DataClaim[] {
    return this.#running().flatMap(volumesOf)
  }

  /** Ends containers without a last write, as a crash or a power cut does. */
  kill(node: SimulatedNode): void {
    for (const { task } of this.#running().filter(each => each.node === node))
      node.report(task, TaskState.FAILED)
  }

  #running(): readonly Container[] {
    return [...this.#containers.values()].filter(({ state }) => state === TaskState.RUNNING)
  }

  #observe(node: SimulatedNode, task: Task, state: TaskState): void {
    const container = this.#containers.get(task.id)
    if (!container && state === TaskState.RUNNING) return this.#start(node, task)
    if (container?.state !== TaskState.RUNNING || state <= TaskState.RUNNING) return
    if (state === TaskState.SHUTDOWN) this.#write(container)
    container.state = state
  }

  #start(node: SimulatedNode, task: Task): void {
    const stopMs = STOPS_MS[randomBelow(this.#random, STOPS_MS.length)] ?? 0
    const container: Container = { node, stopMs, task, state: TaskState.RUNNING }
    this.#containers.set(task.id, container)
    this.#write(container)
    const exit = (afterMs: number, state: TaskState): void =>
      void this.#cluster.clock.after(afterMs, () => {
        if (container.state === TaskState.RUNNING) node.report(task, state)
      })
    if (imageOf(task).includes(':crashes')) exit(CRASH_MS, TaskState.FAILED)
    else if (imageOf(task) === TOOL.image) {
      const fails = !isStepTask(task) && this.#random.next() < JOB_FAILURE_ODDS
      exit(JOB_MS, fails ? TaskState.FAILED : TaskState.COMPLETE)
    }
  }

  /** Removes the containers of deleted tasks, by default with the anonymous volumes they created. */
  #reconcile(node: SimulatedNode): void {
    for (const container of [...this.#containers.values()].filter(each => each.node === node)) {
      const { task, state } = container
      container.task = node.tasks.get(task.id) ?? task
      if (node.tasks.has(task.id)) continue
      if (state === TaskState.RUNNING) this.#write(container)
      this.#containers.delete(task.id)
      for (const { volume, isAnonymous, isOutput } of volumesOf(container))
        if (isAnonymous && !(isOutput ? task.keepsOutput : task.storage?.keepsVolumes))
          node.disk.volumes.delete(volume)
    }
  }

  #tick(): void {
    for (const container of this.#running()) this.#write(container)
    this.#cluster.clock.after(WRITE_MS, () => this.#tick())
  }

  #write(container: Container): void {
    for (const mounted of volumesOf(container)) {
      const { disk } = mounted.node
      const id = String(this.writes.length + 1)
      const earlier = disk.volumes.has(mounted.volume) ? disk.contents.get(mounted.volume) : ''
      disk.volume(mounted.volume).isWritten = true
      disk.contents.set(mounted.volume, `${earlier ?? ''} ${id}`)
      this.writes.push({ ...mounted, id, atMs: this.#cluster.clock.now() })
    }
  }
}

const imageOf = ({ spec }: Task): string => spec?.container?.image ?? ''

function volumesOf({ node, task }: Container): readonly DataClaim[] {
  const declared = imageOf(task) === TOOL.image ? [{ source: '', target: TOOL.target }] : []
  return [...mountsOf(task), ...declared].map(({ source, target }) => ({
    node,
    service: task.serviceName,
    isAnonymous: source === '',
    isOutput: target === TOOL.target,
    volume: source || (task.storage?.inheritedVolumes[target] ?? sha256(`${task.id} ${target}`)),
  }))
}
