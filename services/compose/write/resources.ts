// Builds the limits, reservations and devices of an exported service. Compose has several keys for
// most of them, and the choice affects the resulting spec, because a `deploy.resources` section is
// stored even if it is empty.
import type {
  ContainerSpec,
  DeviceRequest,
  ResourceRequirements,
  TaskSpec,
} from '../../../proto/index.ts'
import { GPU_KIND } from '../../resource/demand.ts'
import { formatNanoCpus } from '../../resource/parse.ts'
import { section, userMap, type ComposeMapping } from './values.ts'

export interface ResourceKeys {
  /** Service-level keys, such as `pids_limit`. */
  readonly plain: ComposeMapping
  /** The content of `deploy.resources`. */
  readonly resources: ComposeMapping
}

export function resourceKeys(task: TaskSpec, container: ContainerSpec): ResourceKeys {
  const { limits, reservations, swapBytes, swappiness } = task.resources ?? {}
  const { pidsLimit, devices, deviceRequests } = container
  const cdi = deviceRequests.slice(0, 1).filter(isCdi)
  const gpus = deviceRequests.slice(cdi.length)
  const isReserved = Boolean(reservations) || !gpus.every(isGpu)
  return {
    plain: {
      devices: [...devices.map(device), ...(isReserved ? [] : (cdi[0]?.deviceIds ?? []))],
      gpus: isReserved ? [] : gpus.map(deviceRequest),
      pids_limit: limits ? undefined : pidsLimit,
      memswap_limit: memoryAndSwap(limits?.memoryBytes ?? 0, swapBytes),
      mem_swappiness: swappiness,
    },
    resources: {
      limits: limits ? section({ ...amounts(limits), pids: pidsLimit }) : undefined,
      reservations:
        isReserved &&
        section({ ...amounts(reservations), devices: deviceRequests.map(deviceRequest) }),
    },
  }
}

/** Returns the same settings without a `deploy` section, or undefined if one of them needs it. */
export function serviceLevelKeys(
  task: TaskSpec,
  container: ContainerSpec,
): ComposeMapping | undefined {
  const { limits, reservations } = task.resources ?? {}
  const unreserved = {
    ...task,
    resources: task.resources && { ...task.resources, reservations: null },
  }
  const { plain, resources } = resourceKeys(unreserved, container)
  const hasGeneric = Boolean(limits?.generic.length || reservations?.generic.length)
  if (resources['reservations'] || reservations?.nanoCpus || hasGeneric) return undefined
  const { cpus, memory } = amounts(limits)
  return {
    ...plain,
    pids_limit: container.pidsLimit,
    cpus,
    mem_limit: memory,
    mem_reservation: amounts(reservations)['memory'],
  }
}

function isCdi({ driver, capabilities }: DeviceRequest): boolean {
  return driver === 'cdi' && capabilities.length === 0
}

function isGpu({ capabilities }: DeviceRequest): boolean {
  return capabilities.includes(GPU_KIND)
}

function device(given: ContainerSpec['devices'][number]): unknown {
  const { pathOnHost: source, pathInContainer: target, permissions } = given
  return `${source}${target}`.includes(':')
    ? { source, target, permissions }
    : `${source}:${target}:${permissions}`
}

function deviceRequest({
  driver,
  count,
  deviceIds,
  capabilities,
  options,
}: DeviceRequest): ComposeMapping {
  return {
    driver,
    count: count < 0 ? 'all' : count || undefined,
    device_ids: deviceIds,
    capabilities,
    options: userMap(options),
  }
}

function amounts(each: ResourceRequirements['limits'] | undefined): ComposeMapping {
  return {
    cpus: each?.nanoCpus ? formatNanoCpus(each.nanoCpus) : undefined,
    memory: each?.memoryBytes ? memoryText(each.memoryBytes) : undefined,
    generic_resources: each?.generic.map(({ kind, count }) => ({
      discrete_resource_spec: { kind, value: count },
    })),
  }
}

/**
 * Converts the spec's swap limit to Compose's `memswap_limit`. The Compose limit covers memory plus
 * swap, whereas the spec's limit covers only swap.
 */
function memoryAndSwap(memoryBytes: number, swapBytes: number | undefined): unknown {
  if (swapBytes === undefined || swapBytes === -1) return swapBytes
  return memoryText(memoryBytes + swapBytes)
}

function memoryText(bytes: number): string {
  const mebibytes = bytes / 1024 ** 2
  return Number.isInteger(mebibytes) ? `${mebibytes}M` : `${bytes}b`
}
