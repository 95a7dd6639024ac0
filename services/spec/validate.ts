import {
  type ConfigSpec,
  type NetworkSpec,
  type NodeSpec,
  PlacementStrategy,
  PublishMode,
  type SecretSpec,
  type ServiceSpec,
  type StandaloneContainerSpec,
  type TaskSpec,
  UpdateFailureAction,
} from '../../proto/index.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { ErrorCollector } from '../../runtime/error-collector.ts'
import { checkBridgeName, checkObjectName, checkPayloadName } from '../kinds/names.ts'
import { specName } from '../kinds/object-names.ts'
import { isJob, maxReplicas, desiredReplicas } from '../service/service.ts'
import { contains, formatCidr, ipToNumber, overlaps, parseCidr, tryIpToNumber } from '../net/ip.ts'
import { isNodeLocal, LOCAL_DRIVERS } from '../net/local.ts'
import { SUBNETS_MAX } from '../net/subnets.ts'
import { validateSchedule } from '../schedule/validate.ts'
import { checkTemplate, hasStaticAddresses } from '../template/expand.ts'
import { type FailValidation, checkBytes, checkKeys, failFor, within } from './check.ts'
import { isExplicitStartFirst } from './default-order.ts'
import { containerBytes, type SpecLimit, LIMITS } from './limits.ts'
import { validateIpv6 } from './validate-ipv6.ts'
import { validateEndpoint, validatePorts } from './validate-ports.ts'
import { validateRollout } from './validate-rollout.ts'
import { validateTask } from './validate-task.ts'
import { validateEnums } from './validate-enums.ts'
import { validateServiceRoutes } from '../routes/workload.ts'
import { validateSharedMounts } from './validate-shared.ts'
import { validateAutoscale } from './validate-autoscale.ts'
import { GROUP_LIMIT_LABEL, GROUP_LIMIT_MAX, groupSettings, NO_GROUP } from '../group/settings.ts'
import { checkFields } from './field-table.ts'
import { SERVICE_FIELDS, UPDATE_FIELDS } from './service-fields.ts'

// Validation that needs no cluster state. Every error is a StatusError InvalidArgument that
// identifies the object and the field, e.g. `service web: task.container.mounts[1].target: must be
// an absolute path`. Apply defaults to a spec before validating it.

const OVERLAY_DRIVERS = ['', 'overlay', 'bridge'] // A bridge network that is created through the cluster spans all nodes, like an overlay network.

/** Validates a service spec. @throws StatusError InvalidArgument */
export function validateService(spec: ServiceSpec): void {
  const name = specName(spec)
  checkObjectName(name, 'service')
  const fail = failFor(`service ${name}`)
  checkKeys(spec.annotations?.labels ?? {}, 'annotations.labels', fail)
  if (spec.task === null) return fail('task', 'is required')
  validateEnums(spec, fail)
  const { task, endpoint } = spec
  const rejected = new ErrorCollector()
  rejected.run(() => validateTask(task, 'task', maxReplicas(spec) ?? 0, fail))
  rejected.run(() => validateMode(spec, fail))
  rejected.run(() => validateAutoscale(spec, fail))
  rejected.run(() => validateSchedule(spec, fail))
  rejected.run(() => validateGroup(spec, fail))
  rejected.run(() => validateUpdates(spec, fail))
  rejected.run(() => endpoint && validateEndpoint(endpoint, 'endpoint', fail))
  rejected.run(() => validateServiceRoutes(spec, fail))
  rejected.throwAny()
  validateAgainstNetworks(spec, fail)
  checkFields(SERVICE_FIELDS, spec, '', fail)
  validateRebalance(spec, fail)
  validateRollout(spec, fail)
  validateSharedMounts(spec, fail)
}

function validateGroup(spec: ServiceSpec, fail: FailValidation): void {
  const { name = NO_GROUP, maxUnavailable } = groupSettings(spec)
  if (spec.annotations?.labels[GROUP_LIMIT_LABEL] !== undefined && maxUnavailable === undefined)
    fail('annotations.labels', `${GROUP_LIMIT_LABEL} must be a number from 1 to ${GROUP_LIMIT_MAX}`)
  if (name !== NO_GROUP && spec.mode === 'global')
    fail('annotations.labels', `only a replicated service can be in group ${name}`)
}

function validateUpdates(spec: ServiceSpec, fail: FailValidation): void {
  checkFields(UPDATE_FIELDS, spec.update, 'update.', fail)
  checkFields(UPDATE_FIELDS, spec.rollback, 'rollback.', fail)
  if (spec.rollback?.failureAction === UpdateFailureAction.FAILURE_ROLLBACK)
    fail('rollback.failureAction', 'a rollback cannot be rolled back; use pause or continue')
}

function validateRebalance(spec: ServiceSpec, fail: FailValidation): void {
  if (spec.rebalance?.auto !== true) return
  if (spec.mode !== 'replicated')
    fail('rebalance.auto', 'is only supported for replicated services')
  if (spec.task?.placement?.strategy === PlacementStrategy.BINPACK)
    fail(
      'rebalance.auto',
      'cannot be combined with the binpack placement strategy, because rebalancing spreads tasks across nodes',
    )
}

function validateMode(spec: ServiceSpec, fail: FailValidation): void {
  const wanted = desiredReplicas(spec)
  const global = wanted === undefined
  if (!global && wanted > LIMITS.replicas.most)
    fail('replicas', `a service can have at most ${LIMITS.replicas.most} tasks, got ${wanted}`)
  if (isJob(spec) && (spec.update !== null || spec.rollback !== null))
    fail('update', 'Jobs may not have an update config')
  if (global && (spec.task?.placement?.maxReplicasPerNode ?? 0) > 0)
    fail('task.placement.maxReplicasPerNode', 'is only supported for replicated services')
  if (spec.mode === 'replicatedJob' && spec.replicatedJob.maxConcurrent < 1)
    fail('replicatedJob.maxConcurrent', 'must be at least 1')
}

/** Checks that ports and static IP addresses are consistent with the rest of the spec. */
function validateAgainstNetworks(spec: ServiceSpec, fail: FailValidation): void {
  const mode = spec.task?.container?.networkMode ?? ''
  if (mode !== '' && (spec.endpoint?.ports ?? []).some(port => port.mode !== PublishMode.HOST))
    fail('endpoint.ports', `ports cannot be published for tasks with network mode ${mode}`)
  const fixed = (spec.task?.networks ?? []).findIndex(hasStaticAddresses)
  if (fixed === -1) return
  const path = `task.networks[${fixed}].addresses`
  if (maxReplicas(spec) === undefined)
    fail(path, 'static IP addresses are assigned per slot, and a global service has no slots')
  for (const order of ['update', 'rollback'] as const)
    if (isExplicitStartFirst(spec[order]))
      fail(
        `${order}.order`,
        'start-first runs the old and new task at the same time, so it cannot be used with a static IP address',
      )
}

/** Validates a standalone container spec. @throws StatusError InvalidArgument */
export function validateStandaloneContainer(spec: StandaloneContainerSpec): void {
  const name = specName(spec)
  const fail = failFor(`container ${name}`)
  if (name.length > 255 || !/^[a-zA-Z0-9][a-zA-Z0-9_.-]+$/.test(name))
    fail('annotations.name', `invalid name "${name}": only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed`)
  if (spec.task === null) return fail('task', 'is required')
  validateTask(withNamedImage(spec.task), 'task', 1, fail)
  validatePorts(spec.ports, 'ports', fail)
  checkBytes('specBytes', containerBytes(spec), 'spec', fail)
  if (!/^(?:|no|always|unless-stopped|on-failure(?::\d+)?)$/.test(spec.restartPolicy))
    fail('restartPolicy', `unknown restart policy "${spec.restartPolicy}"`)
}

/**
 * Allows a standalone container to specify its image by ID. Such an image cannot be pulled, but it
 * already exists on one of the nodes.
 */
function withNamedImage(task: TaskSpec): TaskSpec {
  const { container } = task
  if (!container || !/^(?:sha256:)?[0-9a-f]{64}$/.test(container.image)) return task
  return { ...task, container: { ...container, image: 'image-by-id' } }
}

/**
 * Validates a network spec.
 * @throws StatusError InvalidArgument if the spec is invalid or the network could never be
 * allocated
 */
export function validateNetwork(spec: NetworkSpec): void {
  const name = specName(spec)
  if (spec.askedDriver === '') checkObjectName(name, 'network')
  else checkBridgeName(name)
  const fail = failFor(`network ${name}`)
  checkKeys(spec.annotations?.labels ?? {}, 'annotations.labels', fail)
  if (isNodeLocal(spec)) return validateLocal(spec, fail)
  if (!OVERLAY_DRIVERS.includes(spec.driver))
    fail(
      'driver',
      `"${spec.driver}" networks cannot span hosts; use overlay, or use --config-from to create a node-local network`,
    )
  if (spec.ingress && spec.attachable)
    fail('attachable', 'the ingress network cannot be attachable')
  if (spec.ingress && spec.internal) fail('internal', 'the ingress network cannot be internal')
  validateIpv6(spec, fail)
  if (spec.mtu !== 0 && (spec.mtu < 576 || spec.mtu > 65_535))
    fail('mtu', `must be between 576 and 65535, got ${spec.mtu}`)
  if (spec.ipam.length > SUBNETS_MAX)
    fail('ipam', `a network can have at most ${SUBNETS_MAX} subnets`)
  if (spec.ingress && spec.ipam.length > 1)
    fail('ipam', 'the ingress network can have only one subnet')
  for (const [i, config] of spec.ipam.entries()) {
    const path = `ipam[${i}]`
    if (spec.ipam.length > 1 && config.subnet === '') fail(`${path}.subnet`, 'is required')
    validateIpam(config, path, fail)
    const other = spec.ipam.slice(0, i).find(({ subnet }) => doOverlap(subnet, config.subnet))
    if (other)
      fail(
        `${path}.subnet`,
        `${config.subnet} overlaps ${other.subnet}, another subnet of this network`,
      )
  }
}

/**
 * Rejects settings that cannot be set on a node-local network and belong in each node's config
 * network instead.
 */
function validateLocal(spec: NetworkSpec, fail: FailValidation): void {
  if (!LOCAL_DRIVERS.includes(spec.driver))
    fail(
      'driver',
      `must be one of ${LOCAL_DRIVERS.join(', ')} with configFrom, got "${spec.driver}"`,
    )
  const elsewhere = 'must be set in the config network on each node instead'
  if (spec.ipam.length > 0) fail('ipam', elsewhere)
  if (spec.ipv6Ipam.length > 0) fail('ipv6Ipam', elsewhere)
  if (Object.keys(spec.driverOptions).length > 0) fail('driverOptions', elsewhere)
  if (spec.mtu !== 0) fail('mtu', elsewhere)
  if (spec.ipv6) fail('ipv6', elsewhere)
  if (spec.encrypted) fail('encrypted', 'only overlay networks can be encrypted')
  if (spec.ingress) fail('ingress', 'the ingress network must be an overlay network')
}

function doOverlap(a: string, b: string): boolean {
  return overlaps(parseCidr(a), parseCidr(b))
}

function validateIpam(
  config: NetworkSpec['ipam'][number],
  path: string,
  fail: FailValidation,
): void {
  if (config.subnet === '') {
    if (config.gateway !== '' || config.range !== '') fail(`${path}.subnet`, 'is required')
    return
  }
  within(fail, path, () => {
    const subnet = parseCidr(config.subnet)
    const whole = formatCidr(subnet)
    if (whole !== config.subnet)
      throw new Error(`invalid subnet ${config.subnet}: it should be ${whole}`)
    if (subnet.prefix < 8 || subnet.prefix > 29)
      throw new Error(`invalid subnet ${config.subnet}: the prefix length must be between 8 and 29`)
    const held = Object.entries(config.reserved)
    if (config.gateway !== '') held.push(['gateway', config.gateway])
    for (const [what, text] of held) {
      const address = ipToNumber(text)
      if (address < subnet.first || address > subnet.last)
        throw new Error(`${what} ${text} is not a host address of ${whole}`)
    }
    if (config.range !== '') {
      const range = parseCidr(config.range)
      if (range.prefix < subnet.prefix || !contains(subnet, range.base))
        throw new Error(`range ${config.range} is not within ${whole}`)
    }
  })
}

/**
 * Validates a secret spec.
 * @throws StatusError InvalidArgument; the message never includes the secret's data
 */
export function validateSecret(spec: SecretSpec): void {
  validatePayload('secret', spec, 'secretBytes', spec.driver !== null && spec.driver.name !== '')
}

/** Validates a config spec. @throws StatusError InvalidArgument */
export function validateConfig(spec: ConfigSpec): void {
  validatePayload('config', spec, 'configBytes', false)
}

function validatePayload(
  kind: 'secret' | 'config',
  spec: SecretSpec | ConfigSpec,
  limit: SpecLimit,
  hasDriver: boolean,
): void {
  const name = specName(spec)
  checkPayloadName(name, kind)
  const fail = failFor(`${kind} ${name}`)
  checkKeys(spec.annotations?.labels ?? {}, 'annotations.labels', fail)
  const { length } = spec.data
  if (hasDriver && length > 0) fail('data', 'must be empty when a driver provides the value')
  if (!hasDriver && length === 0) fail('data', 'must not be empty')
  checkBytes(limit, length, 'data', fail)
  const templating = spec.templating?.name ?? ''
  if (templating !== '' && templating !== 'golang')
    fail('templating.name', `unknown templating driver "${templating}"; use golang`)
  if (templating === 'golang' && kind === 'config')
    within(fail, 'data', () => checkTemplate(decodeUtf8(spec.data), 'payload'))
}

/** Validates a node spec. @throws StatusError InvalidArgument */
export function validateNode(spec: NodeSpec, id = ''): void {
  const name = specName(spec)
  const fail = failFor(`node ${name === '' ? id : name}`)
  checkKeys(spec.annotations?.labels ?? {}, 'annotations.labels', fail)
  if (spec.role !== 0 && spec.role !== 1) fail('role', `unknown role ${String(spec.role)}`)
  if (![0, 1, 2].includes(spec.availability))
    fail('availability', `unknown availability ${String(spec.availability)}`)
  if (spec.dataPathAddress && tryIpToNumber(spec.dataPathAddress) === undefined)
    fail('data_path_address', `"${spec.dataPathAddress}" is not an IPv4 address`)
}
