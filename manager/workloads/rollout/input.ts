import type {
  Node,
  OneOff,
  ResponseCounts,
  Service,
  ServiceSpec,
  Task,
} from '../../../proto/index.ts'
import type { ConnectionComparison } from '../../../services/release/traffic.ts'

export interface ServiceTasks {
  readonly service: Service
  readonly tasks: readonly Task[]
}

export interface StepDataChecks {
  stopsForSteps(): boolean
  hasRoomAfterStop(step: Task): boolean
  haveWritersStopped(): boolean
}

export interface RolloutInput extends ServiceTasks {
  readonly nodes: ReadonlyMap<string, Node>
  readonly find: (name: string) => ServiceTasks | undefined
  /** Whether the other service's update is waiting for this service to recover. */
  readonly holdsUp?: (other: ServiceTasks) => boolean
  /** Whether this service's old tasks have to stop for a handover to another service. */
  readonly givesWay?: () => boolean
  /** Returns where the data of the service's first slot is. */
  readonly firstSlot?: (spec: ServiceSpec) => Pick<OneOff, 'slot' | 'nodeId' | 'anonymousVolumes'>
  /** Unset if no task ever has to stop for the steps. See step-data.ts. */
  readonly stepData?: StepDataChecks
  readonly newId: () => string
  /** Undefined until the nodes have been queried. */
  readonly connections?: ConnectionComparison | undefined
  /** HTTP responses of the canary tasks and the other tasks, if any have been counted. */
  readonly responses?: ResponseCounts | null | undefined
  readonly nowMs: number
}
