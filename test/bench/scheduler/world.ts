// Reproducible clusters and services for the scheduler's benchmarks.
import { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import { make } from '../../../proto/codec.ts'
import {
  type Node,
  NodeState,
  type Task,
  type TaskSpec,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import { randomBelow, type Random, seededRandom } from '../../../runtime/random.ts'

const CPU = 1e9
export const GIB = 2 ** 30
const ZONES = 3
const RACKS = 60

/** CPU counts of the machines in a mixed cluster. Each machine has 4 GiB of memory per CPU. */
const SIZES = [2, 4, 8, 16]

export interface Cluster {
  readonly nodes: readonly Node[]
  readonly view: ClusterView
}

/**
 * Creates nodes in 60 racks across 3 zones. Three quarters of the nodes have a fast disk. Each node
 * has 16 CPUs unless `isMixed` is set.
 */
export function aCluster(count: number, isMixed = false): Cluster {
  const random = seededRandom(count)
  const nodes = Array.from({ length: count }, (_, n) => {
    const rack = n % RACKS
    const cpus = isMixed ? pick(random, SIZES) : 16
    return make(v1.Node, {
      id: `node-${String(n).padStart(6, '0')}`,
      spec: {
        annotations: {
          labels: {
            zone: `zone-${rack % ZONES}`,
            rack: `rack-${rack}`,
            disk: Math.floor(n / RACKS) % 4 === 0 ? 'spinning' : 'ssd',
          },
        },
      },
      description: {
        hostname: `host-${n}`,
        platform: { architecture: 'x86_64', os: 'linux' },
        resources: { nanoCpus: cpus * CPU, memoryBytes: cpus * 4 * GIB },
      },
      status: { state: NodeState.NODE_READY },
    })
  })
  return { nodes, view: viewOf(nodes) }
}

export function viewOf(nodes: readonly Node[], view = new ClusterView()): ClusterView {
  for (const after of nodes) view.apply({ kind: 'node', before: undefined, after })
  return view
}

/** A spec with a constraint, a platform, two spread levels, and reservations. */
export function aSpec(cpus = 0.5, memoryBytes = GIB / 2): TaskSpec {
  return make(v1.TaskSpec, {
    container: { image: 'registry.example.com/web:1.2.3' },
    resources: { reservations: { nanoCpus: cpus * CPU, memoryBytes } },
    placement: {
      constraints: ['node.labels.disk==ssd'],
      preferences: [{ spread: 'node.labels.zone' }, { spread: 'node.labels.rack' }],
      platforms: [{ architecture: 'amd64', os: 'linux' }],
    },
  })
}

/**
 * Creates pending tasks for services with the given replica count. Each service has its own spec.
 */
export function services(
  count: number,
  replicas: number,
  specOf: (service: number) => TaskSpec = () => aSpec(),
): readonly (readonly Task[])[] {
  return Array.from({ length: count }, (_, service) => {
    const spec = specOf(service)
    return Array.from({ length: replicas }, (_, at) => aTask(service, at + 1, spec))
  })
}

function aTask(service: number, slot: number, spec: TaskSpec): Task {
  const task = make(v1.Task, {
    id: `task-${service}-${slot}`,
    serviceId: `service-${service}`,
    serviceName: `web-${service}`,
    specVersion: 1,
    slot,
    desiredState: TaskState.RUNNING,
    status: { state: TaskState.PENDING },
  })
  return { ...task, spec }
}

/**
 * Returns a generator of specs with varied requirements. Each seed produces a different sequence.
 */
export function mixedSpecs(seed: number): () => TaskSpec {
  const random = seededRandom(seed)
  return () => aSpec(pick(random, [0.25, 0.5, 1, 2]), pick(random, [0.5, 1, 2, 4]) * GIB)
}

function pick<T>(random: Random, list: readonly T[]): T {
  return list[randomBelow(random, list.length)] as T
}
