// Describes a service as a member of a data group, including its links to other services and a
// representative task.
import { make } from '../../../proto/codec.ts'
import { type Service, type Task, TaskState, v1 } from '../../../proto/index.ts'
import { pathsOfService, serviceVolumes } from '../../../services/data/selections.ts'
import { type BoundPath, isSystemPath } from '../../../services/data/host-path.ts'
import { joinedService } from '../../../services/service/joined.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { isGlobal, isJob, maxReplicas } from '../../../services/service/service.ts'
import { boundPorts } from '../../../services/net/host-ports.ts'

export interface DataGroupMember {
  readonly id: string
  readonly name: string
  /** A synthetic pending task for the first slot, used to evaluate filters. */
  readonly model: Task
  /** Number of tasks that run concurrently. */
  readonly replicas: number
  readonly isJob: boolean
  /** Whether an `after` hook with the same reservations runs alongside the service's tasks. */
  readonly hasAfterHook: boolean
  /** Lower-case names of the node volumes that every task of the service mounts. */
  readonly volumes: readonly string[]
  /**
   * The service's bind-mounted host paths. Empty if its tasks cannot share a node, in which case
   * each task uses the directory on its own node.
   */
  readonly paths: readonly BoundPath[]
  /**
   * The name of the service whose container namespaces this service joins. Only set for
   * single-replica services.
   */
  readonly joins: string | undefined
}

/** Returns undefined for a global service, which has data on every node. */
export function memberOf({ id, spec, meta }: Service): DataGroupMember | undefined {
  if (!spec || isGlobal(spec)) return undefined
  const name = specName(spec) || id
  const model: Task = {
    ...make(v1.Task, {
      id: `model/${id}`,
      serviceId: id,
      serviceName: name,
      specVersion: meta?.specVersion ?? 0,
      slot: 1,
      desiredState: TaskState.RUNNING,
      status: { state: TaskState.PENDING },
    }),
    spec: spec.task,
    serviceLabels: spec.annotations?.labels ?? {},
    endpoint: { spec: spec.endpoint, ports: [], virtualIps: [], formerPorts: [] },
  }
  const total = maxReplicas(spec) ?? 1
  const replicas =
    spec.mode === 'replicatedJob' ? Math.min(total, spec.replicatedJob.maxConcurrent || 1) : total
  const perNode =
    boundPorts(model).length > 0 ? 1 : spec.task?.placement?.maxReplicasPerNode || Infinity
  const paths = replicas > perNode ? [] : pathsOfService(spec)
  const after = spec.rollout?.after
  return {
    id,
    name,
    model,
    replicas,
    isJob: isJob(spec),
    hasAfterHook: !!after && !after.limits,
    volumes: serviceVolumes(spec).map(volume => volume.toLowerCase()),
    paths: paths.filter(({ path }) => !isSystemPath(path)),
    joins: replicas === 1 ? joinedService(spec.task?.container) : undefined,
  }
}

export function byName(a: DataGroupMember, b: DataGroupMember): number {
  return a.name < b.name ? -1 : a.name > b.name ? 1 : 0
}
