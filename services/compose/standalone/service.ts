// Reduces a service to the settings that one engine implements.
import {
  type ContainerSpec,
  type Port,
  RestartCondition,
  type ServiceSpec,
} from '../../../proto/index.ts'
import { joiningMode, serviceOfMode } from '../../service/joined.ts'
import { specName } from '../../kinds/object-names.ts'
import { isJob } from '../../service/service.ts'
import { addressFor, ipv6AddressFor } from '../../template/expand.ts'
import { serviceName } from '../stack.ts'
import type { ComposeMapping } from '../write/values.ts'
import type { ExportedReplica } from './replicas.ts'
import { isManual } from '../../schedule/manual.ts'

export function engineSpec(
  stack: string,
  replica: ExportedReplica,
  all: readonly ExportedReplica[],
): ServiceSpec {
  const { spec, task, key, serviceKey, container, count } = replica
  const nameOf = (each: ExportedReplica): string =>
    each.key === each.serviceKey ? specName(each.spec) : serviceName(stack, each.key)
  const standingFor = (name: string): readonly ExportedReplica[] =>
    all.filter(each => specName(each.spec) === name && !each.spec.schedule)
  const joined = (mode: string): string => {
    const others = standingFor(serviceOfMode(mode) ?? '')
    const same = others.find(other => other.task.slot === task.slot)
    return same ? joiningMode(nameOf(same)) : mode
  }
  // Compose registers only the key, and applications may use any name that Skein resolves.
  const clusterNames = [serviceKey, specName(spec)].flatMap(name => [
    name,
    `tasks.${name}`,
    ...(count === 1 && task.slot > 0 ? [`${name}.${task.slot}`] : []),
  ])
  const networks = spec.task?.networks.map(attachment => ({
    ...attachment,
    aliases: [...new Set([key, ...attachment.aliases, ...clusterNames])],
    driverOptions: {},
    addresses: [addressFor(attachment, task.slot) ?? []].flat(),
    ipv6Addresses: [ipv6AddressFor(attachment, task.slot) ?? []].flat(),
  }))
  const dependsOn = spec.rollout?.dependsOn.flatMap(dependency =>
    standingFor(dependency.service).map(other => ({ ...dependency, service: nameOf(other) })),
  )
  const modes: Partial<ContainerSpec> = {
    networkMode: joined(container.networkMode),
    pidMode: joined(container.pidMode),
    ipcMode: joined(container.ipcMode),
  }
  const ports = key === serviceKey ? publishedPorts(replica) : []
  const {
    mode: _mode,
    replicated: _a,
    global: _b,
    replicatedJob: _c,
    globalJob: _d,
    ...rest
  } = spec
  return {
    ...rest,
    mode: 'replicated',
    replicated: { replicas: count },
    annotations: spec.annotations && { ...spec.annotations, name: nameOf(replica) },
    task: spec.task && {
      ...spec.task,
      container: { ...container, ...modes },
      networks: networks ?? [],
    },
    rollout: spec.rollout && { ...spec.rollout, dependsOn: dependsOn ?? [] },
    endpoint: spec.endpoint && { ...spec.endpoint, ports },
  }
}

/** Whether the port is published on a range of addresses, which an engine cannot do. */
export const hasAddressRange = ({ hostIp }: Port): boolean => hostIp.includes('/')

/** Keeps the port numbers that the cluster has assigned. */
function publishedPorts({ service, spec }: ExportedReplica): readonly Port[] {
  const declared = spec.endpoint?.ports ?? []
  const assigned = (service.endpoint?.ports ?? []).filter(
    port => !declared.some(({ published }) => published === port.published),
  )
  return declared.map(port => {
    const index = port.published
      ? -1
      : assigned.findIndex(each => each.target === port.target && each.protocol === port.protocol)
    const { published } = index === -1 ? port : (assigned.splice(index, 1)[0] ?? port)
    return { ...port, published, hostIp: hasAddressRange(port) ? '127.0.0.1' : port.hostIp }
  })
}

/** Replaces the keys for which Compose has other defaults, or that it would misread. */
export function engineKeys(
  section: ComposeMapping | undefined,
  { spec, count, container: { image } }: ExportedReplica,
): ComposeMapping {
  const { labels, resources } = (section?.['deploy'] ?? {}) as ComposeMapping
  return {
    ...section,
    // The exporter prefers the name in the original file to a pinned one.
    image,
    volumes: (section?.['volumes'] as readonly ComposeMapping[] | undefined)?.map(withNumericMode),
    deploy: { replicas: count === 1 ? undefined : count, labels, resources },
    restart: restartOf(spec),
    // Otherwise, every `docker compose up` would run the job.
    profiles: spec.schedule ? [isManual(spec.schedule) ? 'manual' : 'scheduled'] : undefined,
  }
}

/** Compose does not accept a string as the mode of a tmpfs. */
function withNumericMode(mount: ComposeMapping): ComposeMapping {
  const { size, mode } = mount['tmpfs'] as { readonly size?: number; readonly mode: string }
  return { ...mount, tmpfs: { size, mode: mode ? Number.parseInt(mode, 8) : undefined } }
}

function restartOf(spec: ServiceSpec): string {
  const {
    condition = RestartCondition.ANY,
    maxAttempts = 0,
    unlessCompleted,
    unlessFailed,
  } = spec.task?.restart ?? {}
  if (condition === RestartCondition.NONE || unlessFailed || spec.schedule) return 'no'
  if (condition === RestartCondition.ANY && !isJob(spec) && !unlessCompleted)
    return 'unless-stopped'
  return maxAttempts > 0 ? `on-failure:${maxAttempts}` : 'on-failure'
}
