// Decides which Compose services stand for a service. Compose's replicas are identical, so a slot
// that has its own volumes, address, host name or template values becomes a service of its own.
import { make } from '../../../proto/codec.ts'
import {
  type ContainerSpec,
  type Mount,
  MountType,
  type Node,
  type Service,
  type ServiceSpec,
  type Task,
  v1,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { claimsOfMounts, type DataClaim } from '../../data/claims.ts'
import { boundDirectory, withUnboundMounts } from '../../data/bound-volume.ts'
import { isSystemPath, normalPath } from '../../data/host-path.ts'
import { isAnonymousMount, keptVolumesOf } from '../../data/kept-volumes.ts'
import { nameOf, specName } from '../../kinds/object-names.ts'
import { desiredReplicas } from '../../service/service.ts'
import { byAge } from '../../task/task.ts'
import { expandTask, hasStaticAddresses } from '../../template/expand.ts'
import { ComposeKeyMap } from '../write/names.ts'
import type { ExportedStack } from '../write/stack-objects.ts'

export interface StackSnapshot extends ExportedStack {
  readonly tasks: readonly Task[]
  readonly nodes: readonly Node[]
}

/** One service of the exported file. */
export interface ExportedReplica {
  readonly service: Service
  readonly spec: ServiceSpec
  /** The key of the original service, which its other replicas have as an alias. */
  readonly serviceKey: string
  readonly key: string
  /** The number of containers. */
  readonly count: number
  /** Why the service gets fewer containers than it has replicas. */
  readonly limit?: 'port' | 'copies' | undefined
  /** The slot's latest task, with the current spec. Its node is empty if it was never assigned. */
  readonly task: Task
  readonly node: Node
  /** The container as the engine gets it: with templates expanded, and its actual volumes. */
  readonly container: ContainerSpec
  /** The node of each anonymous volume, by name. */
  readonly anonymous: ReadonlyMap<string, string>
}

type Slot = Pick<ExportedReplica, 'task' | 'node' | 'container' | 'anonymous'>

/** @param nodeId the node whose replica is preferred if only one can run */
export function replicasOf(snapshot: StackSnapshot, nodeId: string): readonly ExportedReplica[] {
  const services = snapshot.services.flatMap(service => {
    const { spec, rollout, oneOff } = service
    return spec?.task?.container && !rollout?.hookOf && !oneOff ? { service, spec } : []
  })
  const specs = services.map(({ spec }) => spec)
  const names = new ComposeKeyMap(snapshot.stack, specs, snapshot.networks)
  const keys = new Set(specs.map(spec => names.service(specName(spec))))
  return services.flatMap(({ service, spec }): readonly ExportedReplica[] => {
    const serviceKey = names.service(specName(spec))
    const common = { service, spec, serviceKey, key: serviceKey }
    const wanted = desiredReplicas(spec, service.scaling) ?? 1
    const slots = slotsOf(service, spec, wanted, snapshot)
    const [first] = slots
    if (!first) return []
    const hasCopies = wanted > 1 && hasSeparateCopies(slots, snapshot)
    const local = slots.find(({ task }) => task.nodeId === nodeId) ?? first
    if (first.task.slot === 0 || hasCopies)
      return [{ ...common, ...local, count: 1, limit: hasCopies ? 'copies' : undefined }]
    const hasPort = Boolean(spec.endpoint?.ports.length) || first.container.networkMode === 'host'
    const limit = hasPort && wanted > 1 ? 'port' : undefined
    const isAlike =
      !spec.task?.networks.some(hasStaticAddresses) &&
      slots.every(({ container }) => equal(container, first.container))
    if (isAlike || wanted === 0) return [{ ...common, ...local, count: limit ? 1 : wanted, limit }]
    return slots.map((slot, index) => {
      let key = index === 0 ? serviceKey : `${serviceKey}-${slot.task.slot}`
      while (index > 0 && keys.has(key)) key += '-replica'
      keys.add(key)
      return { ...common, ...slot, key, count: 1, limit }
    })
  })
}

function slotsOf(
  service: Service,
  spec: ServiceSpec,
  wanted: number,
  snapshot: StackSnapshot,
): readonly Slot[] {
  const tasks = snapshot.tasks.filter(task => task.serviceId === service.id && task.nodeId !== '')
  const isGlobal = desiredReplicas(spec) === undefined
  const latest = new Map(
    tasks.toSorted(byAge).map(task => [isGlobal ? task.nodeId : task.slot, task]),
  )
  const own = isGlobal
    ? [...latest.values()]
    : Array.from(
        { length: Math.max(1, wanted) },
        (_, index) => latest.get(index + 1) ?? make(v1.Task, { slot: index + 1 }),
      )
  return (own.length > 0 ? own : [make(v1.Task, {})]).map(last => {
    const { id: serviceId } = service
    const [serviceName, serviceLabels] = [specName(spec), spec.annotations?.labels ?? {}]
    const task = { ...last, spec: spec.task, serviceId, serviceName, serviceLabels }
    return slotOf(service, task, snapshot)
  })
}

function slotOf(service: Service, task: Task, { nodes, volumes }: StackSnapshot): Slot {
  const node = nodes.find(({ id }) => id === task.nodeId) ?? make(v1.Node, { id: task.nodeId })
  const unboundVolumes = volumes.filter(each => each.directory && !boundDirectory(each)).map(nameOf)
  const storage = make(v1.TaskStorage, { unboundVolumes })
  const { spec } = withUnboundMounts({ ...task, spec: expandTask(task, node), storage })
  const container = spec?.container ?? make(v1.ContainerSpec, {})
  const kept = keptVolumesOf(service, task)
  const named = Object.entries(kept?.volumes ?? {})
  return {
    task,
    node,
    anonymous: new Map(named.map(([, name]) => [name, kept?.nodeId ?? ''])),
    container: {
      ...container,
      // Programs such as RabbitMQ find their data by the host name.
      hostname: container.hostname || (task.storage?.hostname ?? ''),
      mounts: named.reduce(withNamedVolume, container.mounts),
    },
  }
}

function withNamedVolume(
  mounts: readonly Mount[],
  [target, source]: readonly [string, string],
): readonly Mount[] {
  const listed = mounts.find(each => isAnonymousMount(each) && normalPath(each.target) === target)
  const mount = listed ?? make(v1.Mount, { type: MountType.VOLUME, target })
  return [...mounts.filter(other => other !== listed), { ...mount, source }]
}

/** Whether replicas that each have a copy of some data would all write to one copy on one node. */
function hasSeparateCopies(slots: readonly Slot[], { volumes }: StackSnapshot): boolean {
  const [first, second] = slots.map(({ container }) => container.mounts)
  const isSpread = new Set(slots.map(({ task }) => task.nodeId)).size > 1
  return claimsOfMounts(first ?? []).some(claim => {
    const { name, writes, mount } = claim
    if (!writes || !second?.some(({ source }) => source === mount.source)) return false
    if (mount.volumeShared !== undefined) return !mount.volumeShared
    if (name === '') return isSpread && isDataPath(claim)
    const copies = volumes.find(volume => nameOf(volume) === name)?.copies ?? []
    return copies.some(({ owner }) => owner !== '')
  })
}

/** Whether the claim is for an application's files on the host, rather than a part of every host. */
export function isDataPath(claim: DataClaim | undefined): boolean {
  return claim !== undefined && claim.path !== '' && !isSystemPath(claim.path)
}
