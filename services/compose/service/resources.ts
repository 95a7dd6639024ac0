// Reads a service's limits and reservations from `deploy.resources` and the equivalent
// service-level keys.
import type {
  DeviceRequestInit,
  GenericResourceInit,
  ResourceRequirementsInit,
  ResourcesInit,
  TaskSpecInit,
} from '../../../proto/index.ts'
import { parseNanoCpus } from '../../resource/parse.ts'
import { readDeviceRequest } from './isolation.ts'
import { DISCRETE_RESOURCE, GENERIC_RESOURCE, LIMITS, RESERVATIONS, RESOURCES } from '../keys.ts'
import type { ComposeReader } from '../reader/reader.ts'

/** The kernel's default CFS period, in microseconds. */
const CPU_PERIOD_US = 100_000
const NANOS = 1_000_000_000

export interface ServiceResources {
  readonly resources: TaskSpecInit['resources']
  readonly pidsLimit: number | undefined
  readonly deviceRequests: readonly DeviceRequestInit[]
}

export function readServiceResources(
  deploy: ComposeReader | undefined,
  service: ComposeReader,
): ServiceResources {
  const resources = deploy?.get('resources')?.only(RESOURCES)
  const limits = resources?.get('limits')?.only(LIMITS)
  const reservations = resources?.get('reservations')?.only(RESERVATIONS)
  const memory = chosen(limits?.get('memory'), service.get('mem_limit'))
  const limited = amounts(limits, memory, nanoCpusOf(limits, service))
  const reserved = amounts(
    reservations,
    chosen(reservations?.get('memory'), service.get('mem_reservation')),
    reservations?.get('cpus')?.parsed(nanoCpusIn),
  )
  const swap = readSwap(service, memory)
  const hasAny = limited !== undefined || reserved !== undefined || Object.keys(swap).length > 0
  const pids = chosen(limits?.get('pids'), service.get('pids_limit'))
  return {
    resources: hasAny ? { limits: limited, reservations: reserved, ...swap } : undefined,
    pidsLimit: pids?.integer(-1),
    deviceRequests: reservations?.get('devices')?.each(readDeviceRequest) ?? [],
  }
}

/** A value under `deploy:` takes precedence over the service-level key. */
function chosen(
  ofDeploy: ComposeReader | undefined,
  plain: ComposeReader | undefined,
): ComposeReader | undefined {
  if (ofDeploy !== undefined && plain !== undefined && ofDeploy.text() !== plain.text())
    plain.warn(
      `${plain.text()} is ignored because ${ofDeploy.path} (${ofDeploy.text()}) takes precedence`,
    )
  return ofDeploy ?? plain
}

function nanoCpusOf(limits: ComposeReader | undefined, service: ComposeReader): number | undefined {
  const cpus = chosen(limits?.get('cpus'), service.get('cpus'))?.parsed(nanoCpusIn)
  if (cpus !== undefined && cpus > 0) return cpus
  const quota = service.get('cpu_quota')?.integer(-1) ?? 0
  const period = service.get('cpu_period')?.integer(0) ?? 0
  return quota > 0 ? Math.round((quota / (period || CPU_PERIOD_US)) * NANOS) : cpus
}

/**
 * Parses a CPU count into nano-CPUs. Compose accepts any floating-point number, such as a computed
 * `0.3333333333333333`.
 */
function nanoCpusIn(text: string): number {
  return parseNanoCpus(
    /^[\d.]+(?:e[-+]?\d+)?$/i.test(text) && Number(text) >= 0 ? Number(text).toFixed(9) : text,
  )
}

function amounts(
  reader: ComposeReader | undefined,
  memory: ComposeReader | undefined,
  nanoCpus: number | undefined,
): ResourcesInit | undefined {
  if (reader === undefined && memory === undefined && nanoCpus === undefined) return undefined
  return {
    nanoCpus: nanoCpus ?? 0,
    memoryBytes: memory?.bytes() ?? 0,
    generic: reader?.get('generic_resources')?.each(genericResource) ?? [],
  }
}

function genericResource(item: ComposeReader): GenericResourceInit {
  const spec = item.only(GENERIC_RESOURCE).get('discrete_resource_spec')?.only(DISCRETE_RESOURCE)
  return {
    kind: spec?.get('kind')?.text() ?? item.fail('discrete_resource_spec.kind is required'),
    count: spec?.get('value')?.integer(1) ?? item.fail('discrete_resource_spec.value is required'),
  }
}

/**
 * Reads the swap limit. Compose's `memswap_limit` covers memory plus swap, whereas the spec's limit
 * covers only swap.
 */
function readSwap(
  service: ComposeReader,
  limit: ComposeReader | undefined,
): ResourceRequirementsInit {
  const both = service.get('memswap_limit')
  const swappiness = service.get('mem_swappiness')
  const swap = (): number | undefined => {
    if (both === undefined) return undefined
    // Without a memory limit, swap is unlimited anyway.
    if (both.text() === '-1') return (limit?.bytes() ?? 0) > 0 ? -1 : undefined
    const bytes = both.bytes()
    if (bytes === 0) return undefined
    if (limit === undefined) return both.fail('requires deploy.resources.limits.memory to be set')
    if (bytes < limit.bytes())
      return both.fail(
        'must be at least the memory limit, because it includes both memory and swap',
      )
    return bytes - limit.bytes()
  }
  const swapBytes = swap()
  return {
    ...(swapBytes === undefined ? {} : { swapBytes }),
    ...(swappiness === undefined ? {} : { swappiness: swappiness.integer(-1, 100) }),
  }
}
