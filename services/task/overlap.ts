// The overlap rule: which tasks of one slot must never run at the same time.
// @see docs/design/replacement.md#the-overlap-rule
import {
  PublishMode,
  type ServiceSpec,
  type Task,
  type TaskSpec,
  TaskState,
} from '../../proto/index.ts'
import { demandOf } from '../resource/demand.ts'
import { isNothing } from '../resource/resource.ts'
import { hasStaticAddresses } from '../template/expand.ts'
import { hasExclusiveVolume } from '../data/fencing.ts'
import { groupSettings, NO_GROUP } from '../group/settings.ts'
import { joinedService } from '../service/joined.ts'
import { inheritsVolumes } from '../data/kept-volumes.ts'
import { isJob } from '../service/service.ts'
import { writtenVolumes } from './shutdown.ts'
import { holdsResources } from './task.ts'
import { writableCopies } from '../project/carried-files.ts'
import { unsharedVolumes } from '../data/shared-data.ts'

/**
 * Returns why a task cannot overlap with another task of its slot on any node, or '' if it can.
 * @param task the task's own spec. Defaults to the service's.
 */
export function exclusiveReason(spec: ServiceSpec | null, task = spec?.task ?? null): string {
  return reasonOf(spec, task, writtenVolumes({ spec: task }))
}

/** Like exclusiveReason(), for an update: both tasks then use the same copy of any shared data. */
export function exclusiveUpdateReason(spec: ServiceSpec | null, task = spec?.task ?? null): string {
  return reasonOf(spec, task, unsharedVolumes(spec, task))
}

function reasonOf(
  spec: ServiceSpec | null,
  task: TaskSpec | null,
  written: readonly string[],
): string {
  if (spec !== null && isJob(spec)) return 'a job must run only once'
  const copies = spec?.mode === 'global' ? writableCopies({ task }) : []
  const [source = copies[0]] = written
  if (source !== undefined) return `only one task at a time may write to ${source}`
  if (hasExclusiveVolume({ spec: task })) return 'its volume is exclusive'
  if (task?.networks.some(hasStaticAddresses))
    return 'only one task at a time can use its static IP address'
  const isMember =
    spec?.mode === 'replicated' && (groupSettings(spec).name ?? NO_GROUP) !== NO_GROUP
  if (isMember && task?.networks.length) return 'a member of a group keeps its IP address'
  const joined = joinedService(task?.container)
  if (joined !== undefined)
    return `it must run on the same node as the ${joined} task whose namespaces it shares`
  return ''
}

export interface OverlapConflict {
  /** `spec` if the tasks exclude each other on any node, `placement` if only where they are. */
  readonly kind: 'spec' | 'placement'
  readonly reason: string
}

/**
 * Returns why `next` must not start while `other` may be running, or undefined if it may.
 * @param keepsData whether the slot's data stays where it is, as in an update. Otherwise tasks on
 * different nodes may have different copies, and a declaration of shared data does not apply.
 */
export function overlapConflict(
  spec: ServiceSpec | null,
  other: Task,
  next: Task,
  keepsData = false,
): OverlapConflict | undefined {
  const reasonFor =
    keepsData || other.nodeId === next.nodeId ? exclusiveUpdateReason : exclusiveReason
  const exclusive = reasonFor(spec, next.spec) || reasonFor(spec, other.spec)
  if (exclusive !== '') return { kind: 'spec', reason: exclusive }
  const reason = sharedReason(other, next)
  return reason === undefined ? undefined : { kind: 'placement', reason }
}

function sharedReason(other: Task, next: Task): string | undefined {
  const isUnreported =
    other.storage?.keepsVolumes && !other.status?.anonymousVolumes && !other.status?.runningAtMs
  if ((inheritsVolumes(next) || isUnreported) && ['', other.nodeId].includes(next.nodeId))
    return 'only one task at a time may write to its anonymous volumes'
  if (next.desiredState !== TaskState.READY) return undefined
  const sharesAddress = next.networks.some(
    ({ networkId, address }) =>
      address !== '' &&
      other.networks.some(each => each.networkId === networkId && each.address === address),
  )
  if (sharesAddress) return 'the new task takes over its IP address'
  return holdsResources(next) && next.nodeId === other.nodeId && needsRoomOf(other, next)
    ? 'the new task takes over its host ports, reservations or place on the node'
    : undefined
}

type RoomUser = Pick<Task, 'spec' | 'endpoint'>

export function needsRoomOf(other: RoomUser, next: RoomUser): boolean {
  return (
    !isNothing(demandOf(next.spec)) ||
    (next.spec?.placement?.maxReplicasPerNode ?? 0) > 0 ||
    (hasFixedHostPort(next) && Boolean(other.endpoint?.spec?.ports.length))
  )
}

const hasFixedHostPort = ({ endpoint }: RoomUser): boolean =>
  (endpoint?.spec?.ports ?? []).some(port => port.mode === PublishMode.HOST && port.published > 0)
