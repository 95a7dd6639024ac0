import { make } from '../../../proto/codec.ts'
import {
  EndpointMode,
  type Port,
  PublishMode,
  type ServiceSpecInit,
  UpdateOrder,
  v1,
} from '../../../proto/index.ts'
import { serviceOfMode } from '../../service/joined.ts'
import { labelRoutes } from '../../routes/derive.ts'
import { RESTART_DELAY_MS } from '../../spec/defaults.ts'
import type { ComposeContext } from '../context.ts'
import { keys } from '../key-support.ts'
import { JOB, LOGGING, SERVICE } from '../keys.ts'
import { warnIfNameShortened } from '../objects/identity.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { IMAGE_LABEL, serviceName, STACK_LABEL } from '../stack.ts'
import { EXTENSION_KEYS, withExtensions } from '../x-skein/extensions.ts'
import { readContainer } from './container.ts'
import { readDependencies } from './dependencies.ts'
import { readDeploy } from './deploy.ts'
import { withoutOwnNames } from './joining.ts'
import { readMounts } from './mounts.ts'
import { readNetworking } from './networking.ts'
import { readPorts } from './ports.ts'
import { readReferences } from './references.ts'
import { exposeLabel } from '../x-skein/routes.ts'
import { readPreStart, remarkOnOwnVolumes } from './pre-start.ts'
import { isJobSection, withTriggers } from './jobs.ts'

const SERVICE_KEYS = { ...SERVICE, ...keys('x-skein') }
const JOB_KEYS = { ...SERVICE_KEYS, ...JOB }

/** Converts one service or job to a spec, without applying Skein's defaults. */
export function readService(
  name: string,
  service: ComposeReader,
  context: ComposeContext,
): ServiceSpecInit {
  const isJob = isJobSection(service)
  service.only(isJob ? JOB_KEYS : SERVICE_KEYS, EXTENSION_KEYS)
  warnIfNameShortened(context.stack, name, service)
  const deploy = service.attempt(undefined, () =>
    readDeploy(service.get('deploy'), service, context.oneOffs.has(name)),
  )
  const ownContainer = readContainer(name, service, context)
  const replicas =
    deploy?.spec.replicated?.replicas ?? deploy?.spec.replicatedJob?.totalCompletions ?? undefined
  const { networks, networkMode } = readNetworking(name, service, replicas, context)
  const container = serviceOfMode(networkMode)
    ? withoutOwnNames(ownContainer, service)
    : ownContainer
  const { pidsLimit, deviceRequests = [] } = deploy ?? {}
  const mounts = readMounts(name, service, context)
  const references = readReferences(service, context)
  const spec = {
    ...deploy?.spec,
    annotations: {
      name: serviceName(context.stack, name),
      labels: {
        ...deploy?.labels,
        ...exposeLabel(service, { ...container.labels, ...deploy?.labels }, container.env ?? []),
        [STACK_LABEL]: context.stack,
        [IMAGE_LABEL]: container.image,
      },
    },
    endpoint: endpointOf(deploy?.spec.endpoint?.mode, portsOf(service, networkMode), service),
    ...readDependencies(service, context),
    task: {
      ...deploy?.task,
      ...logDriverOf(service),
      networks,
      container: {
        ...container,
        networkMode,
        ...references,
        ...readPreStart(service, context),
        labels: { ...container.labels, [STACK_LABEL]: context.stack },
        mounts,
        deviceRequests: [...(container.deviceRequests ?? []), ...deviceRequests],
        ...(pidsLimit === undefined ? {} : { pidsLimit }),
      },
    },
  }
  const extended = withExtensions(isJob ? withTriggers(spec, service) : spec, service, context)
  remarkOnOwnVolumes(extended, service)
  return stoppedFirst(withCompletion(extended, service), service)
}

/** Lets a service complete, unless the file declares a restart policy or a server. */
function withCompletion(spec: ServiceSpecInit, service: ComposeReader): ServiceSpecInit {
  const { task, routes, replicated } = spec
  const { labels } = make(v1.Annotations, { labels: task?.container?.labels })
  const check = task?.container?.healthcheck
  const isServer =
    ['deploy', 'ports', 'expose'].some(key => service.peek(key) !== undefined) ||
    Boolean(routes?.length) ||
    labelRoutes(labels, task?.container?.env ?? []).length > 0 ||
    Boolean(check && check.test?.[0] !== 'NONE')
  if (task?.restart || !replicated || isServer) return spec
  const restart = { delayMs: RESTART_DELAY_MS, unlessCompleted: true }
  return { ...spec, task: { ...task, restart } }
}

/**
 * Forces the stop-first update order if two tasks cannot run concurrently because they would share
 * a fixed address or another container's network.
 */
function stoppedFirst(spec: ServiceSpecInit, service: ComposeReader): ServiceSpecInit {
  const { update, rollback, task } = spec
  const isFixed = (task?.networks ?? []).some(({ addresses, ipv6Addresses }) =>
    [...(addresses ?? []), ...(ipv6Addresses ?? [])].some(address => address !== ''),
  )
  const isJoined = serviceOfMode(task?.container?.networkMode ?? '') !== undefined
  if (!isFixed && !isJoined) return spec
  const order = UpdateOrder.STOP_FIRST
  if ([update, rollback].some(each => each?.order === UpdateOrder.START_FIRST))
    service
      .get('deploy')
      ?.warn(
        `using stop-first instead of start-first because two tasks cannot share ${isFixed ? 'a fixed address' : "a container's network"}`,
      )
  return {
    ...spec,
    ...(update && { update: { ...update, order } }),
    ...(rollback && { rollback: { ...rollback, order } }),
  }
}

/** The log driver. Options without a driver apply to each engine's default driver. */
function logDriverOf(
  service: ComposeReader,
): Pick<NonNullable<ServiceSpecInit['task']>, 'logDriver'> {
  const logging = service.get('logging')?.only(LOGGING)
  if (logging === undefined) return {}
  const name = logging.get('driver')?.text() ?? ''
  const options = logging.get('options')?.record() ?? {}
  return name === '' && Object.keys(options).length === 0 ? {} : { logDriver: { name, options } }
}

/**
 * Ports published in ingress mode require a virtual IP, so they override `endpoint_mode: dnsrr`.
 */
function endpointOf(
  mode: EndpointMode | null | undefined,
  ports: readonly Port[],
  service: ComposeReader,
): ServiceSpecInit['endpoint'] {
  const isDnsrr = mode === EndpointMode.DNSRR
  if (!isDnsrr || !ports.some(port => port.mode === PublishMode.INGRESS)) return { mode, ports }
  service
    .get('deploy')
    ?.get('endpoint_mode')
    ?.remark('using vip instead of dnsrr because ports are published in ingress mode')
  return { mode: EndpointMode.VIP, ports }
}

function portsOf(service: ComposeReader, networkMode: string): ReturnType<typeof readPorts> {
  const ports = service.get('ports')
  if (ports === undefined) return []
  if (networkMode === '') return readPorts(ports)
  ports.remark(
    networkMode === 'host'
      ? 'ignored because all ports are directly reachable with host networking'
      : serviceOfMode(networkMode)
        ? 'ignored; publish the ports on the service whose network this service joins'
        : `ignored because network_mode is ${networkMode}`,
  )
  return []
}
