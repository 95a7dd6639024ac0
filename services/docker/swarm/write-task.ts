import {
  type Network,
  type NetworkAttachment,
  type Service,
  type Task,
  type TaskSpec,
} from '../../../proto/index.ts'
import { isJob } from '../../service/service.ts'
import { observedState, stateName } from '../../task/task.ts'
import { containerObject } from './write-container.ts'
import { type Json, exactNanoseconds, metaOf, nanoseconds, omitEmpty, timestamp } from '../json.ts'
import { attachedNetworkObject, withPrefix } from './write-network.ts'
import { resourcesObject } from './write-node.ts'
import { portObject } from './write-port.ts'
import { withUnboundMounts } from '../../data/bound-volume.ts'
import { dockerFields } from '../../spec/field-table.ts'
import { PLACEMENT_FIELDS, RESTART_FIELDS } from '../../spec/service-fields.ts'

/** Related objects that are included in a task's JSON, if available. */
export interface TaskContext {
  readonly service?: Service | undefined
  /** Networks by ID. */
  readonly networks?: ReadonlyMap<string, Network> | undefined
}

/** Converts a task to Docker's JSON format. `Explanation` and `Leaving` are Skein extensions. */
export function taskObject(task: Task, context: TaskContext = {}): Json {
  const spec = context.service?.spec ?? null
  return {
    ID: task.id,
    ...metaOf(task.meta),
    Labels: {},
    Spec: taskSpecObject(withUnboundMounts(task).spec, spec?.explicitZeroWindow),
    ServiceID: task.serviceId,
    ...omitEmpty({ Slot: slotOf(task, context), NodeID: task.nodeId }),
    Status: statusObject(task),
    DesiredState: stateName(task.desiredState),
    ...omitEmpty({
      NetworksAttachments: task.networks.map(network =>
        attachmentObject(network, context.networks?.get(network.networkId)),
      ),
      GenericResources: resourcesObject(task.assignedGeneric)['GenericResources'],
      Explanation: task.explanation?.summary,
      Leaving: leavingObject(task.leaving),
    }),
    ...(spec !== null && isJob(spec) ? { JobIteration: { Index: task.jobIteration } } : {}),
    // Attached cluster volumes (CSI), which Skein does not support. Docker always includes this
    // field.
    Volumes: null,
  }
}

function leavingObject(leaving: Task['leaving']): Json | undefined {
  if (leaving === null) return undefined
  const { sinceMs, waitMs, withdrawnAtMs, unacknowledged, stopFirst } = leaving
  return {
    Since: timestamp(sinceMs),
    DrainWait: nanoseconds(waitMs),
    ...omitEmpty({
      WithdrawnAt: withdrawnAtMs && timestamp(withdrawnAtMs),
      Unacknowledged: unacknowledged,
      StopFirst: stopFirst,
    }),
  }
}

/** Docker numbers a job's slots from 0, and omits the slot field when it is 0. */
function slotOf({ slot }: Task, { service }: TaskContext): number {
  return service?.spec?.mode === 'replicatedJob' ? slot - 1 : slot
}

function statusObject(task: Task): Json {
  const { status } = task
  const container = status?.container
  return {
    // The time at which the task entered its current state. Clients display it as "Running 5
    // minutes ago".
    Timestamp: timestamp(status?.appliedAtMs || (status?.observedAtMs ?? 0)),
    State: stateName(observedState(task)),
    Message: status?.message ?? '',
    ...omitEmpty({ Err: status?.error }),
    ...(container && {
      ContainerStatus: {
        ContainerID: container.containerId,
        PID: container.pid,
        ExitCode: container.exitCode,
        ...omitEmpty({
          OOMKilled: container.oomKilled,
          Health: container.health,
          LastLogLines: container.lastLogLines,
        }),
      },
    }),
    PortStatus: omitEmpty({ Ports: status?.ports.map(portObject) }),
  }
}

function attachmentObject(attachment: NetworkAttachment, network: Network | undefined): Json {
  const { networkId, address, ipv6Address, mac } = attachment
  return {
    Network: network === undefined ? { ID: networkId } : attachedNetworkObject(network),
    Addresses: [address, ipv6Address].flatMap(each => (each ? withPrefix(each, network) : [])),
    ...omitEmpty({ MacAddress: mac }),
  }
}

/**
 * Converts a task spec to Docker's JSON format.
 * @param showsZeroWindow whether to include a restart window of 0, which is equivalent to no window
 */
export function taskSpecObject(spec: TaskSpec | null, showsZeroWindow = false): Json {
  if (spec === null) return { ContainerSpec: containerObject(null), ForceUpdate: 0 }
  const { restart, placement, logDriver } = spec
  return {
    ContainerSpec: containerObject(spec.container),
    ...omitEmpty({
      Resources: resourceNeeds(spec),
      RestartPolicy:
        restart &&
        dockerFields(RESTART_FIELDS, restart, {
          // Include the delay even if it is 0, because a missing delay means the default.
          delayMs: exactNanoseconds(restart.delayMs, restart.delayNs),
          windowMs:
            exactNanoseconds(restart.windowMs, restart.windowNs) ||
            (showsZeroWindow ? 0 : undefined),
        }),
    }),
    Placement: omitEmpty({
      Constraints: placement?.constraints,
      Preferences: placement?.preferences.map(preference => ({
        Spread: { SpreadDescriptor: preference.spread },
      })),
      ...dockerFields(PLACEMENT_FIELDS, placement),
      Platforms: placement?.platforms.map(platform => ({
        Architecture: platform.architecture,
        OS: platform.os,
      })),
    }),
    ...omitEmpty({
      Networks: networkObjects(spec),
      LogDriver: logDriver && {
        Name: logDriver.name,
        ...omitEmpty({ Options: logDriver.options }),
      },
    }),
    ForceUpdate: spec.forceUpdate,
  }
}

/** The predefined engine networks (host, none) are listed like any other network. */
function networkObjects({ networks, container }: TaskSpec): readonly Json[] {
  const engine = container?.networkMode ?? ''
  if (engine !== '') return [{ Target: engine }]
  return networks.map(network => ({
    Target: network.target,
    ...omitEmpty({
      Aliases: network.aliases,
      DriverOpts: network.driverOptions,
      Addresses: [...network.addresses, ...network.ipv6Addresses],
    }),
  }))
}

/**
 * For swap and swappiness, 0 is a meaningful value (no swap, minimal swapping) and must not be
 * omitted.
 */
function resourceNeeds({ resources, container }: TaskSpec): Json {
  return {
    ...omitEmpty({
      Limits: omitEmpty({
        ...resourcesObject(resources?.limits ?? null),
        Pids: container?.pidsLimit,
      }),
      Reservations: resourcesObject(resources?.reservations ?? null),
    }),
    ...(resources?.swapBytes === undefined ? {} : { SwapBytes: resources.swapBytes }),
    ...(resources?.swappiness === undefined ? {} : { MemorySwappiness: resources.swappiness }),
  }
}
