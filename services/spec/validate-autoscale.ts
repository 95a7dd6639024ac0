import { type Mount, MountType, PublishMode, type ServiceSpec } from '../../proto/index.ts'
import { isShareableMount } from '../data/host-path.ts'
import { joinedService } from '../service/joined.ts'
import { isAnonymousMount, isScratchTarget } from '../data/kept-volumes.ts'
import type { FailValidation } from './check.ts'
import { LIMITS } from './limits.ts'

const MIN_CPUS = 0.001

/** Rejects autoscaling for a service whose tasks cannot be added and removed without harm. */
export function validateAutoscale(spec: ServiceSpec, fail: FailValidation): void {
  if (!spec.autoscale) return
  const { min, max, cpus, requests } = spec.autoscale
  const { most } = LIMITS.replicas
  if (spec.mode !== 'replicated') fail('autoscale', 'is only supported for replicated services')
  if (min < 1) fail('autoscale.min', 'must be at least 1, because scaling to zero is not supported')
  if (max < min || max > most)
    fail('autoscale.max', `must be between min (${min}) and ${most}, got ${max}`)
  if (cpus !== 0 && !(cpus >= MIN_CPUS && Number.isFinite(cpus)))
    fail('autoscale.cpus', `must be at least ${MIN_CPUS}, got ${cpus}`)
  if (cpus === 0 && requests === 0) fail('autoscale', 'requires a target: cpus, requests or both')
  const limit = (spec.task?.resources?.limits?.nanoCpus ?? 0) / 1e9
  if (limit > 0 && cpus >= limit)
    fail('autoscale.cpus', `must be less than the CPU limit of ${limit}, which no task can exceed`)
  const obstacle = obstacleOf(spec)
  if (obstacle !== undefined) fail('autoscale', `cannot be used with ${obstacle}`)
}

function obstacleOf({ task, endpoint }: ServiceSpec): string | undefined {
  const container = task?.container
  if (joinedService(container) !== undefined)
    return "another service's namespaces, because each task needs a task of that service"
  const bindsHostPorts =
    container?.networkMode === 'host' ||
    endpoint?.ports.some(({ mode, published }) => mode === PublishMode.HOST && published > 0)
  if (bindsHostPorts && task?.placement?.maxReplicasPerNode !== 1)
    return 'host ports, which only one task per node can bind; use a route, or allow at most 1 replica per node'
  return container?.mounts.map(mountObstacle).find(text => text !== undefined)
}

function mountObstacle(mount: Mount): string | undefined {
  const { type, source, target } = mount
  if (type !== MountType.VOLUME && type !== MountType.BIND) return undefined
  if (mount.volumeExclusive) return `the exclusive volume at ${target}, which only one task can use`
  if (mount.readOnly || isShareableMount(mount)) return undefined
  if (isAnonymousMount(mount) && isScratchTarget(target)) return undefined
  if (isAnonymousMount(mount) || source.includes('{{.Task'))
    return `the per-task data at ${target}, which scaling down would delete or take out of service; mount a tmpfs if the data is not needed`
  return `the writable mount at ${target}, because added tasks would write to the same data or start without it; mount it read-only`
}
