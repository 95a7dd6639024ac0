import { make } from '../../../proto/codec.ts'
import {
  type ContainerSpecInit,
  type NetworkAttachmentSpec,
  type Placement,
  type Resources,
  type TaskSpec,
  type TaskSpecInit,
  v1,
} from '../../../proto/index.ts'
import { serviceOfMode } from '../../service/joined.ts'
import { isIpv6Text } from '../../net/ipv6.ts'
import { type JsonFieldReader, invalidField } from '../fields.ts'
import { isEmpty } from '../json.ts'
import { readContainer } from './read-container.ts'
import { readDriver } from './read-objects.ts'
import { readDockerFields } from '../../spec/field-table.ts'
import { PLACEMENT_FIELDS, RESTART_FIELDS } from '../../spec/service-fields.ts'

/**
 * Maps Docker Engine's predefined networks to network modes. Task specs list them like any other
 * network.
 */
const ENGINE_NETWORKS: Readonly<Record<string, string>> = {
  host: 'host',
  none: 'none',
  bridge: '',
  default: '',
}

/**
 * Returns the network mode that a network name implies, or undefined if the name refers to a
 * cluster network.
 */
function modeOf(target: string): string | undefined {
  return serviceOfMode(target) === undefined ? ENGINE_NETWORKS[target] : target
}

/**
 * Reads a TaskSpec. Settings that the Docker API does not have are preserved from `before`.
 * @param legacy the service-level networks, which clients older than API 1.25 use
 * @throws StatusError that identifies the field
 */
export function readTask(
  fields: JsonFieldReader,
  before: TaskSpec | null,
  legacy: readonly NetworkAttachmentSpec[],
): TaskSpecInit {
  const container = fields.object('ContainerSpec', given =>
    readContainer(given, before?.container ?? null),
  )
  if (container === undefined)
    throw invalidField(
      fields.at('ContainerSpec'),
      'is required: mismatched Runtime and *Spec fields',
    )
  fields.word('Runtime', ['container'])
  fields.rejectUnsupported(
    'PluginSpec',
    "plugin services are not supported; install the plugin on each node's Docker Engine",
  )
  fields.rejectUnsupported(
    'NetworkAttachmentSpec',
    'not supported because it is internal to Docker Swarm',
  )
  const { resources, pidsLimit } = fields.section('Resources', readResources)
  const restart = fields.object('RestartPolicy', given => {
    // These keep their nanoseconds. A field is read only once, so the table then skips them.
    const [delay, window] = [given.duration('Delay'), given.duration('Window')]
    return {
      ...readDockerFields(RESTART_FIELDS, given, before?.restart),
      delayMs: delay?.ms,
      delayNs: delay?.ns,
      windowMs: window?.ms,
      windowNs: window?.ns,
    }
  })
  const named = fields.objects('Networks', given => readNetwork(given, before))
  const networks = named.length > 0 ? named : legacy
  const own = networks.find(({ target }) => modeOf(target) !== undefined)
  const logDriver = fields.object('LogDriver', readDriver)
  return {
    ...before,
    container: {
      ...before?.container,
      ...container,
      pidsLimit,
      networkMode: own && modeOf(own.target),
    },
    resources,
    restart,
    placement: fields.section('Placement', given => readPlacement(given, before?.placement)),
    networks: networks.filter(({ target }) => modeOf(target) === undefined),
    logDriver,
    forceUpdate: fields.count('ForceUpdate', Number.MAX_SAFE_INTEGER),
  }
}

function readResources(
  fields: JsonFieldReader,
): Pick<TaskSpecInit, 'resources'> & Pick<ContainerSpecInit, 'pidsLimit'> {
  const { pidsLimit, limits } = fields.section('Limits', given => ({
    pidsLimit: given.optionalInteger('Pids') || undefined,
    limits: readAmounts(given),
  }))
  const resources = {
    limits,
    reservations: fields.section('Reservations', readAmounts),
    swapBytes: fields.optionalInteger('SwapBytes'),
    swappiness: fields.optionalInteger('MemorySwappiness'),
  }
  const isGiven = Object.values(resources).some(value => value !== undefined)
  return { resources: isGiven ? resources : null, pidsLimit }
}

function readAmounts(fields: JsonFieldReader): Resources | undefined {
  const nanoCpus = fields.optionalInteger('NanoCPUs') ?? 0
  const memoryBytes = fields.optionalInteger('MemoryBytes') ?? 0
  const generic = fields.objects('GenericResources', given => {
    const counted = given.object('DiscreteResourceSpec', spec => ({
      kind: spec.text('Kind'),
      count: spec.count('Value'),
      names: [],
    }))
    const named = given.object('NamedResourceSpec', spec => ({
      kind: spec.text('Kind'),
      count: 0,
      names: [spec.text('Value')],
    }))
    const read = counted ?? named
    if (read === undefined) throw invalidField(given.at('DiscreteResourceSpec'), 'is required')
    return read
  })
  return nanoCpus === 0 && memoryBytes === 0 && generic.length === 0
    ? undefined
    : { nanoCpus, memoryBytes, generic }
}

function readPlacement(
  given: JsonFieldReader,
  before: Placement | null = null,
): TaskSpecInit['placement'] {
  const read = {
    constraints: given.texts('Constraints'),
    preferences: given.objects('Preferences', preference => {
      const spread = preference.object('Spread', spec => spec.text('SpreadDescriptor'))
      if (spread === undefined) throw invalidField(preference.at('Spread'), 'is required')
      return { spread }
    }),
    ...readDockerFields(PLACEMENT_FIELDS, given, before),
    platforms: given
      .objects('Platforms', platform => ({
        architecture: platform.text('Architecture'),
        os: platform.text('OS'),
      }))
      // Docker 28 includes the `unknown` platform of image attestations in the platform list.
      // Filter it out, because it is not a placement constraint.
      .filter(({ architecture, os }) => architecture !== 'unknown' && os !== 'unknown'),
  }
  // An empty placement clears everything except the strategy, which the Docker API does not have.
  if (Object.values(read).every(isEmpty))
    return before?.strategy ? { strategy: before.strategy } : null
  return read
}

/**
 * Reads one network attachment of a task. Per-slot addresses, which the Docker API does not have,
 * are preserved from the current spec.
 */
export function readNetwork(
  given: JsonFieldReader,
  before: TaskSpec | null,
): NetworkAttachmentSpec {
  const target = given.text('Target')
  const kept = before?.networks.find(network => network.target === target)
  const addresses = given.texts('Addresses')
  return {
    ...(kept ?? make(v1.NetworkAttachmentSpec, {})),
    target,
    aliases: given.texts('Aliases'),
    driverOptions: given.map('DriverOpts'),
    ...(addresses.length > 0 && {
      addresses: addresses.filter(address => !isIpv6Text(address)),
      ipv6Addresses: addresses.filter(isIpv6Text),
    }),
  }
}
