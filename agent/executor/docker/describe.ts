import { make } from '../../../proto/codec.ts'
import {
  type GenericResource,
  type NetworkDefaults,
  type NodeDescription,
  v1,
} from '../../../proto/index.ts'
import { mergeGeneric } from '../devices.ts'
import type { EngineInfo, EngineVersion } from './adapter.ts'
import type { EngineNetworks } from './local-networks.ts'
import { rootIds } from './file-access.ts'

const NANO = 1_000_000_000

/** The node's generic resources that the engine does not report. */
export interface NodeDevices {
  readonly found: readonly GenericResource[]
  /**
   * Resources declared by the operator. They override discovered resources and resources that the
   * engine reports.
   */
  readonly declared: readonly GenericResource[]
}

export interface NodeExtras {
  readonly devices?: NodeDevices
  readonly networks?: EngineNetworks
  readonly iptablesDisabled?: boolean
  readonly networkDefaults?: NetworkDefaults | undefined
}

/**
 * Builds a node description from the engine's info and version responses. The agent adds more host
 * information later.
 */
export function describeNode(
  info: EngineInfo,
  version: EngineVersion,
  more: NodeExtras = {},
): NodeDescription {
  const { devices = { found: [], declared: [] }, networks, networkDefaults } = more
  const root = rootIds(info)
  return make(v1.NodeDescription, {
    hostname: info.Name,
    platform: { architecture: info.Architecture, os: info.OSType },
    resources: {
      nanoCpus: info.NCPU * NANO,
      memoryBytes: info.MemTotal,
      generic: mergeGeneric(devices.found, genericResources(info), devices.declared),
    },
    engine: {
      version: version.Version,
      apiVersion: version.ApiVersion,
      minApiVersion: version.MinAPIVersion ?? '',
      id: info.ID ?? '',
      storageDriver: info.Driver,
      cgroupVersion: info.CgroupVersion ?? '1',
      ...(info.MemoryLimit === false && { discardsMemoryLimits: true }),
      ...(root && { rootIds: `${root.uid}:${root.gid}` }),
      kernel: info.KernelVersion,
      operatingSystem: info.OperatingSystem,
      labels: labels(info.Labels ?? []),
      plugins: plugins(info),
      networkConfigs: networks?.configurations ?? [],
      ownNetworks: networks?.own ?? [],
      ...(more.iptablesDisabled && { iptablesDisabled: true }),
      ...(networkDefaults && { networkDefaults }),
    },
  })
}

function labels(lines: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    lines.map(line => {
      const at = line.indexOf('=')
      return at < 0 ? [line, ''] : [line.slice(0, at), line.slice(at + 1)]
    }),
  )
}

function plugins(info: EngineInfo): { type: string; name: string }[] {
  const listed = Object.entries(info.Plugins ?? {}).flatMap(([type, names]) =>
    (names ?? []).map(name => ({ type, name })),
  )
  // Always list the overlay driver, because the agent provides overlay networks on every node.
  const overlay = { type: 'Network', name: 'overlay' }
  const known = listed.some(({ type, name }) => type === overlay.type && name === overlay.name)
  return known ? listed : [...listed, overlay]
}

function genericResources(info: EngineInfo): { kind: string; count: number; names: string[] }[] {
  const byKind = new Map<string, { kind: string; count: number; names: string[] }>()
  for (const { DiscreteResourceSpec: counted, NamedResourceSpec: named } of info.GenericResources ??
    []) {
    const kind = counted?.Kind ?? named?.Kind
    if (kind === undefined) continue
    const resource = byKind.getOrInsertComputed(kind, () => ({ kind, count: 0, names: [] }))
    if (counted) resource.count += counted.Value
    if (named) resource.names.push(named.Value)
  }
  return [...byKind.values()]
}
