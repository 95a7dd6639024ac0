import {
  type ContainerSpec,
  type Mount,
  MountType,
  type ResourceRequirements,
  type Task,
} from '../../../proto/index.ts'
import { joinedService, serviceOfMode } from '../../../services/service/joined.ts'
import { containerName } from '../../../services/task/task.ts'
import type { TaskNetworking } from '../../network/types.ts'
import type { HostBody, MountBody } from './body.ts'
import { deviceBody } from './devices.ts'
import { isNonEmpty, mountBody } from './mounts.ts'
import { portBindings } from './ports.ts'

const ENGINE_MEMORY_MIN = 6 * 1024 * 1024

/**
 * Builds the parts of a task's HostConfig that depend on more than one field of the container spec.
 */
export function hostBody(
  task: Task,
  spec: ContainerSpec,
  networking: TaskNetworking,
  files: readonly MountBody[],
): HostBody {
  // Skip mounts that have directory entries, because those mounts are already included in `files`.
  const plain = spec.mounts.filter(mount => !hasTmpfsOptions(mount) && mount.entries.length === 0)
  const mounts = [...plain.map(mountBody), ...files]
  const ports = portBindings(task)
  return {
    // The engine never restarts a task's container: the managers create a new task instead.
    RestartPolicy: { Name: 'no' },
    ...networkMode(spec, networking),
    ...joinedModes(task, spec),
    ...(isNonEmpty(ports) && { PortBindings: ports }),
    ...(mounts.length > 0 && { Mounts: mounts }),
    ...resources(task.spec?.resources ?? null),
    ...dns(spec, networking),
    ...deviceBody(spec, task.assignedGeneric?.generic ?? []),
    ...logConfig(task),
    ...tmpfs(spec),
  }
}

/**
 * Builds the log configuration. If the spec has options but no driver, the options apply to the
 * engine's default driver.
 */
function logConfig({ spec }: Task): Pick<HostBody, 'LogConfig'> {
  const { name = '', options = {} } = spec?.logDriver ?? {}
  return name !== '' || isNonEmpty(options) ? { LogConfig: { Type: name, Config: options } } : {}
}

/**
 * Before Docker Engine 27, tmpfs mounts accept only a size and a mode. The older `Tmpfs` field
 * accepts all options in every version.
 */
function tmpfs({ mounts }: ContainerSpec): Pick<HostBody, 'Tmpfs'> {
  const entries = mounts.filter(hasTmpfsOptions).map(mount => {
    const options = [
      ...(mount.readOnly ? ['ro'] : []),
      ...(mount.tmpfsSizeBytes > 0 ? [`size=${mount.tmpfsSizeBytes}`] : []),
      ...(mount.tmpfsMode > 0 ? [`mode=${mount.tmpfsMode.toString(8)}`] : []),
      ...mount.tmpfsOptions,
    ]
    return [mount.target, options.join(',')] as const
  })
  return entries.length > 0 ? { Tmpfs: Object.fromEntries(entries) } : {}
}

function hasTmpfsOptions({ type, tmpfsOptions, entries }: Mount): boolean {
  return type === MountType.TMPFS && tmpfsOptions.length > 0 && entries.length === 0
}

function networkMode(spec: ContainerSpec, networking: TaskNetworking): Partial<HostBody> {
  const first = networking.attachments[0]
  if (spec.networkMode !== '') return { NetworkMode: spec.networkMode }
  return first ? { NetworkMode: first.engineNetwork } : {}
}

/**
 * Converts `service:NAME` network, PID and IPC modes to the `container:NAME` form that the engine
 * expects.
 */
function joinedModes(task: Task, spec: ContainerSpec): Partial<HostBody> {
  const serviceName = joinedService(spec)
  if (serviceName === undefined) return {}
  const joined = `container:${containerName({ ...task, serviceName, id: task.joinedTaskId })}`
  const joins = (mode: string): boolean => serviceOfMode(mode) !== undefined
  return {
    ...(joins(spec.networkMode) && { NetworkMode: joined }),
    ...(joins(spec.pidMode) && { PidMode: joined }),
    ...(joins(spec.ipcMode) && { IpcMode: joined }),
  }
}

function resources(requirements: ResourceRequirements | null): Partial<HostBody> {
  if (!requirements) return {}
  const { limits, reservations, swapBytes, swappiness } = requirements
  const memory = limits?.memoryBytes ?? 0
  const reserved = reservations?.memoryBytes ?? 0
  return {
    ...(limits && limits.nanoCpus > 0 && { NanoCpus: limits.nanoCpus }),
    ...(memory > 0 && { Memory: memory }),
    // The engine rejects memory reservations below its minimum. Omitting them is harmless, because
    // a reservation only guides scheduling and is not a limit.
    ...(reserved >= ENGINE_MEMORY_MIN && { MemoryReservation: reserved }),
    // The engine's MemorySwap is the sum of memory and swap.
    ...(swapBytes !== undefined && { MemorySwap: swapBytes < 0 ? -1 : memory + swapBytes }),
    ...(swappiness !== undefined && swappiness >= 0 && { MemorySwappiness: swappiness }),
  }
}

/**
 * Builds the DNS settings. On an overlay network, the cluster's DNS server replaces the servers
 * that the user specified.
 */
function dns(spec: ContainerSpec, networking: TaskNetworking): Partial<HostBody> {
  const servers = networking.dns.length > 0 ? networking.dns : (spec.dns?.nameservers ?? [])
  const search = spec.dns?.search ?? []
  const options = spec.dns?.options ?? []
  return {
    ...(servers.length > 0 && { Dns: servers }),
    ...(search.length > 0 && { DnsSearch: search }),
    ...(options.length > 0 && { DnsOptions: options }),
  }
}
