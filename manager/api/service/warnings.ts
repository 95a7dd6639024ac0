import {
  NodeAvailability,
  NodeState,
  type Node,
  type Port,
  type Service,
  type ServiceSpec,
} from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { matchesAll } from '../../../services/constraint/match.ts'
import { parseConstraint, parseLabelDescriptor } from '../../../services/constraint/parse.ts'
import { platformCheck, requiredPlatforms } from '../../../services/image/platform.ts'
import { maxReplicas } from '../../../services/service/service.ts'
import { portText } from '../../../services/format/ports.ts'
import { addressesOf, bindsAllAddresses } from '../../../services/net/port.ts'
import { directoryAdvice } from '../../data/volumes/directories/advice.ts'
import { overlaps, parseCidr } from '../../../services/net/ip.ts'
import { traefikRoutes } from '../../../services/routes/labels/traefik.ts'
import { labelsOf } from '../../routes/middleware-definitions.ts'
import { takenByRoute } from '../../allocator/subnet.ts'
import { pathAdvice } from '../../data/paths/advice.ts'
import { splitAdvice } from '../../scheduler/data-groups/advice.ts'
import { cloneOf } from '../../state/copies.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { volumeAdvice } from '../../data/volumes/advice.ts'
import { layoutNotices } from '../../data/volumes/layout-notices.ts'
import { sharedMiddlewareWarnings } from '../../routes/middlewares.ts'
import { hasExpectedOwner } from '../../state/name-binding.ts'
import { storedOwner } from '../../state/owner.ts'
import { SERVICE_SPEC } from '../../../services/permissions/specs.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { unfencedWarnings } from '../../data/unfenced.ts'
import { formatNanoCpus } from '../../../services/resource/parse.ts'
import { stackOf } from '../../workloads/stack/model/labels.ts'
import { tagWarnings } from '../../../services/spec/tag-warnings.ts'

/**
 * Spread preferences that have no effect, because the scheduler already spreads tasks across nodes.
 */
const EACH_NODE = new Set(['node.id', 'node.hostname'])
const LOOPBACK = parseCidr('127.0.0.0/8')

/** Returns one warning for each setting that is valid but probably unintended. */
export function serviceWarnings(tx: ReadTx, service: Service): readonly string[] {
  if (!service.spec?.task) return []
  const stack = stackOf(service)
  return [
    // A copy runs its source's builds under the source's names for them.
    ...(cloneOf(tx, stack) ? [] : tagWarnings(service.spec, stack)),
    ...clusterWarnings(tx, service),
    ...layoutNotices(tx, service),
    ...splitAdvice(tx, service),
  ]
}

/** Returns the warnings that depend on the cluster's nodes and other objects. */
export function clusterWarnings(tx: ReadTx, service: Service): readonly string[] {
  const { spec } = service
  if (!spec?.task) return []
  const warnings: string[] = []
  const placement = spec.task.placement
  const constraints = (placement?.constraints ?? []).map(parseConstraint)
  const isEligible = (node: Node): boolean => mayRun(node) && matchesAll(constraints, node)
  if (constraints.length > 0 && !tx.list('node').some(isEligible)) {
    warnings.push(
      'no node currently satisfies the placement constraints; tasks will stay pending until one does',
    )
  }
  const eligible = tx.list('node').filter(isEligible)
  for (const warn of [platformWarnings, memoryWarnings, cpuWarnings])
    warnings.push(...warn(spec, eligible))
  for (const { spread } of placement?.preferences ?? [])
    if (parseLabelDescriptor(spread) === undefined && !EACH_NODE.has(spread.toLowerCase()))
      warnings.push(
        `spread preference "${spread}" is ignored because only node.labels.<key> and engine.labels.<key> are supported; tasks will be spread across nodes`,
      )
  const limit = placement?.maxReplicasPerNode ?? 0
  const wanted = maxReplicas(spec) ?? 0
  const eligibleCount = limit > 0 ? tx.list('node').filter(isEligible).length : 0
  if (eligibleCount > 0 && wanted > limit * eligibleCount) {
    warnings.push(
      `${wanted} replicas with at most ${limit} per node require ${pluralize(Math.ceil(wanted / limit), 'node')} (eligible nodes: ${eligibleCount})`,
    )
  }
  for (const port of spec.endpoint?.ports ?? [])
    if (!bindsAllAddresses(port) && !isOnSomeNode(tx, port))
      warnings.push(
        `port ${portText(port)} will be unreachable because no node is on a network that contains ${port.hostIp}`,
      )
  warnings.push(...volumeAdvice(tx, service), ...pathAdvice(tx, spec), ...directoryAdvice(tx, spec))
  warnings.push(
    ...unfencedWarnings(tx, service, eligible),
    ...ownerWarnings(tx, spec, storedOwner(service)),
    ...sharedMiddlewareWarnings(tx, service),
  )
  return [...warnings, ...labelWarnings(tx, spec)]
}

/** Any role can take a name that has no stack prefix, so an external object may be another team's. */
function ownerWarnings(tx: ReadTx, spec: ServiceSpec, stack: string): readonly string[] {
  return (SERVICE_SPEC.references?.(spec) ?? []).flatMap(reference => {
    const object = 'id' in reference ? tx.get(reference.kind, reference.id) : undefined
    if (!object || hasExpectedOwner(tx.list('role'), stack, object)) return []
    return `${reference.kind} ${nameOf(object)} belongs to stack ${storedOwner(object)}, which other users can deploy; check that you mean to share it`
  })
}

function labelWarnings(tx: ReadTx, spec: ServiceSpec): readonly string[] {
  if (!tx.list('cluster')[0]?.spec?.proxy?.readLabels) return []
  try {
    return traefikRoutes(labelsOf(spec)).warnings.map(text => `Traefik labels: ${text}`)
  } catch (error) {
    // The spec was accepted before the cluster read labels, or has its own route label.
    return [`Traefik labels are ignored: ${messageOf(error)}`]
  }
}

function memoryWarnings({ task }: ServiceSpec, nodes: readonly Node[]): readonly string[] {
  if (!task?.resources?.limits?.memoryBytes) return []
  const [first, ...others] = nodes.filter(node => node.description?.engine?.discardsMemoryLimits)
  if (!first) return []
  const more = others.length > 0 ? ` and ${pluralize(others.length, 'other node')}` : ''
  return [
    `the memory limit is not enforced on ${first.description?.hostname}${more}, where the kernel's memory cgroup is disabled; run "skein doctor" there for the remedy`,
  ]
}

/** A limit that only the smaller nodes lower is normal in a cluster with different sizes. */
function cpuWarnings({ task }: ServiceSpec, nodes: readonly Node[]): readonly string[] {
  const limit = task?.resources?.limits?.nanoCpus ?? 0
  const most = nodes.reduce((max, it) => Math.max(max, it.description?.resources?.nanoCpus ?? 0), 0)
  if (most === 0 || limit <= most) return []
  return [
    `the limit of ${formatNanoCpus(limit)} CPUs is lowered to the cores of each task's node, which are at most ${formatNanoCpus(most)}`,
  ]
}

function platformWarnings({ task, mode }: ServiceSpec, nodes: readonly Node[]): readonly string[] {
  const supports = platformCheck(task)
  const skipped = nodes.filter(node => !supports(node)).length
  const needs = `image ${task?.container?.image} requires ${requiredPlatforms(task).join(' or ')}`
  if (skipped === 0) return []
  if (skipped < nodes.length)
    return mode === 'global' || mode === 'globalJob'
      ? [`${needs}, so it cannot run on ${pluralize(skipped, 'node')}`]
      : []
  const emulation = task?.container?.platform
    ? 'install an emulator (binfmt) on a node'
    : 'set --platform (platform: in a compose file) to run it under emulation'
  return [
    `${needs}, which no eligible node supports; tasks will stay pending. Use an image for the nodes' platform, or ${emulation}`,
  ]
}

/**
 * Whether the host IP that the port binds to could belong to any of the nodes. This is an
 * approximation, because managers store only the nodes' subnets, not their addresses.
 */
function isOnSomeNode(tx: ReadTx, port: Port): boolean {
  const wanted = addressesOf(port)
  if (overlaps(wanted, LOOPBACK)) return true
  return tx.list('node').some(({ description }) =>
    (description?.hostRoutes ?? []).some(route => {
      const taken = takenByRoute(route, '')
      return taken !== undefined && overlaps(taken.cidr, wanted)
    }),
  )
}

function mayRun(node: Node): boolean {
  return (
    node.spec?.availability === NodeAvailability.ACTIVE &&
    node.status?.state !== NodeState.DOWN &&
    node.status?.state !== NodeState.DISCONNECTED
  )
}
