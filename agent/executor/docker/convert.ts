// Pure functions that convert a task's spec to the body of the engine's container create request.
// Fields that the user did not set are omitted, so that the defaults of the image and the engine
// apply.
import type { ContainerSpec, GenericResource, Task } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { visitFields } from '../../../services/container/walk.ts'
import type { Json } from '../../../services/docker/json.ts'
import { atLeast } from '../../../services/docker/api-compat.ts'
import type { EngineAttachment, TaskNetworking } from '../../network/types.ts'
import type { FileMount } from '../files.ts'
import type { ConnectBody, CreateBody, EndpointBody, MountBody } from './body.ts'
import { hostBody } from './convert-host.ts'
import { containerLabels } from './labels.ts'
import { mountedImages } from './mounts.ts'
import { RESOLV_CONF } from './payloads.ts'
import { exposedPorts } from './ports.ts'

/** The first API version in which the container create call accepts multiple networks. */
export const ALL_NETWORKS_API = '1.44'
export const GATEWAY_PRIORITY_API = '1.48'
/** API version of Docker Engine 28. */
const IMAGE_MOUNTS_API = '1.48'
/** Default grace period in milliseconds. */
const STOP_GRACE_MS = 10_000

export interface CreateContext {
  readonly clusterId: string
  readonly networking: TaskNetworking
  /** The files to mount: secrets, configs and resolv.conf. */
  readonly files: readonly FileMount[]
  /** Version of the engine's API, such as `1.51`. */
  readonly apiVersion: string
  /** Name or ID of the image. Defaults to the image name in the task's spec. */
  readonly image?: string
}

export type NetworkContext = Pick<CreateContext, 'networking' | 'apiVersion'>

/**
 * Builds the container create request for a task whose templates have been expanded.
 * @throws StatusError InvalidArgument if the engine does not support a field; the message
 * identifies the field
 */
export function createBody(task: Task, context: CreateContext): CreateBody {
  const spec = containerSpec(task)
  if (mountedImages(spec.mounts).length > 0 && !atLeast(context.apiVersion, IMAGE_MOUNTS_API))
    throw new StatusError(
      'InvalidArgument',
      `image mounts require Docker Engine 28 or later; this node's engine has API version ${context.apiVersion}`,
    )
  const exposed = exposedPorts(task)
  const endpoints = endpointsConfig(context)
  const env = [...spec.env, ...genericEnv(task.assignedGeneric?.generic ?? [])]
  const { config, hostConfig } = plainFields(spec)
  return {
    ...config,
    Image: context.image ?? spec.image,
    Labels: containerLabels(task, context.clusterId),
    StopTimeout: stopTimeoutSeconds(spec),
    // The engine then passes the end of the attached client's input on to the command.
    ...(task.oneOffSource && spec.openStdin && { StdinOnce: true }),
    ...(env.length > 0 && { Env: env }),
    ...(Object.keys(exposed).length > 0 && { ExposedPorts: exposed }),
    HostConfig: {
      ...hostConfig,
      ...hostBody(
        task,
        spec,
        context.networking,
        context.files.map(file => fileMount(file, changesNetwork(spec))),
      ),
    },
    ...(endpoints && { NetworkingConfig: { EndpointsConfig: endpoints } }),
  }
}

/** Returns the spec fields that map directly to fields of the engine's Config and HostConfig. */
function plainFields(spec: ContainerSpec): { readonly config: Json; readonly hostConfig: Json } {
  const config: Record<string, unknown> = {}
  const hostConfig: Record<string, unknown> = {}
  visitFields(spec, (field, value) => {
    const write = field.kind.engine ?? field.kind.json
    const json = write === undefined ? value : write(value)
    if (field.config !== undefined) config[field.config] = json
    if (field.hostConfig !== undefined) hostConfig[field.hostConfig] = json
  })
  return { config, hostConfig }
}

/**
 * Returns the networks to connect after the container is created. If the engine's create call
 * accepts only one network, these are all networks except the first.
 */
export function connectBodies(
  containerId: string,
  context: NetworkContext,
): readonly { readonly network: string; readonly body: ConnectBody }[] {
  if (atLeast(context.apiVersion, ALL_NETWORKS_API)) return []
  return context.networking.attachments.slice(1).map(attachment => ({
    network: attachment.engineNetwork,
    body: connectBody(containerId, attachment),
  }))
}

/**
 * Returns the container spec of a task.
 * @throws StatusError InvalidArgument if the task has no container spec
 */
export function containerSpec(task: Task): ContainerSpec {
  const spec = task.spec?.container
  if (!spec) throw new StatusError('InvalidArgument', `task ${task.id} has no container spec`)
  return spec
}

/** Returns the time between the stop signal and the kill, in seconds, rounded up. */
export function stopTimeoutSeconds(spec: ContainerSpec): number {
  return Math.ceil((spec.stopGraceMs ?? STOP_GRACE_MS) / 1_000)
}

/**
 * Returns the networks for the create call: all networks, or only the first if the engine accepts
 * just one.
 */
export function endpointsConfig(context: NetworkContext): Record<string, EndpointBody> | undefined {
  const { networking, apiVersion } = context
  const all = atLeast(apiVersion, ALL_NETWORKS_API)
  const attachments = all ? networking.attachments : networking.attachments.slice(0, 1)
  if (attachments.length === 0) return undefined
  return Object.fromEntries(
    attachments.map((attachment, index) => [
      attachment.engineNetwork,
      {
        ...endpointBody(attachment),
        // Make the first network provide the default route, regardless of how the network names
        // sort.
        ...(index === 0 && atLeast(apiVersion, GATEWAY_PRIORITY_API) && { GwPriority: 1 }),
      },
    ]),
  )
}

export function connectBody(containerId: string, attachment: EngineAttachment): ConnectBody {
  return { Container: containerId, EndpointConfig: endpointBody(attachment) }
}

export function endpointBody({
  address,
  ipv6Address,
  mac,
  aliases = [],
  driverOptions = {},
}: EngineAttachment): EndpointBody {
  return {
    ...(address !== '' && {
      IPAMConfig: {
        IPv4Address: address,
        ...(ipv6Address !== undefined && { IPv6Address: ipv6Address }),
      },
      MacAddress: mac,
    }),
    ...(aliases.length > 0 && { Aliases: aliases }),
    ...(Object.keys(driverOptions).length > 0 && { DriverOpts: driverOptions }),
  }
}

/**
 * Builds the environment variables for assigned generic resources, such as
 * `DOCKER_RESOURCE_GPU=UUID1,UUID2`. For resources that have only a count and no names, the value
 * is the count.
 */
function genericEnv(resources: readonly GenericResource[]): readonly string[] {
  return resources.map(resource => {
    const value = resource.names.length > 0 ? resource.names.join(',') : String(resource.count)
    return `DOCKER_RESOURCE_${resource.kind.toUpperCase()}=${value}`
  })
}

/**
 * Builds the bind mount for a file. resolv.conf is writable in containers that may reconfigure
 * their network, such as VPN clients, because they set their own DNS servers.
 */
function fileMount(file: FileMount, changesNetwork: boolean): MountBody {
  const { source, target } = file
  const isWritable = file.isWritable === true || (changesNetwork && target === RESOLV_CONF)
  return { Type: 'bind', Source: source, Target: target, ...(!isWritable && { ReadOnly: true }) }
}

function changesNetwork({ privileged, capAdd }: ContainerSpec): boolean {
  return privileged || capAdd.some(name => /^(?:CAP_)?(?:NET_ADMIN|ALL)$/i.test(name))
}
