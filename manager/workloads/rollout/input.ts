import type {
  Node,
  OneOff,
  ResponseCounts,
  Service,
  ServiceSpec,
  Task,
} from '../../../proto/index.ts'
import type { ConnectionComparison } from './connections.ts'

/** A service and all its tasks. */
export interface ServiceTasks {
  readonly service: Service
  readonly tasks: readonly Task[]
}

/** The input to one rollout decision. */
export interface RolloutInput extends ServiceTasks {
  readonly nodes: ReadonlyMap<string, Node>
  /** Looks up another service by name. */
  readonly find: (name: string) => ServiceTasks | undefined
  /** Whether another service cannot be updated until this one works again. Defaults to false. */
  readonly holdsUp?: (other: ServiceTasks) => boolean
  /** Whether another service waits for something that its old tasks hold. Defaults to false. */
  readonly givesWay?: () => boolean
  /** Returns where the data of the service's first slot is. */
  readonly firstSlot?: (spec: ServiceSpec) => Pick<OneOff, 'slot' | 'nodeId' | 'anonymousVolumes'>
  readonly newId: () => string
  /**
   * Connection counts of the canary tasks and the other tasks. Undefined until the nodes have been
   * queried.
   */
  readonly connections?: ConnectionComparison | undefined
  /** HTTP responses of the canary tasks and the other tasks, if any have been counted. */
  readonly responses?: ResponseCounts | null | undefined
  /** The leader's wall-clock time, in Unix milliseconds. */
  readonly nowMs: number
}
