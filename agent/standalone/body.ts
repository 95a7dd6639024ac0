// Pure functions that build the engine's create request for a standalone container from the
// client's request, adding the cluster's networks and labels. Fields that Skein does not recognise
// are passed through unchanged.
import { asList, asObject, type JsonObject } from '../../runtime/json.ts'
import type { Task } from '../../proto/index.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { StatusError } from '../../runtime/errors.ts'
import { clusterNetworks } from '../../services/docker/containers/read-run.ts'
import { writeRestartPolicy } from '../../services/docker/containers/restart-policy.ts'
import type { CreateContext } from '../executor/docker/convert.ts'
import { containerLabels } from '../executor/docker/labels.ts'
import { networkingFields } from './endpoints.ts'

/** @throws StatusError InvalidArgument when the client's body is not valid JSON */
export function runBody(task: Task, context: CreateContext): JsonObject {
  const config = configOf(task)
  const host = asObject(config['HostConfig'])
  const { networking, files } = context
  const isOnLocalNetwork = clusterNetworks(config).length === 0
  const first = isOnLocalNetwork ? undefined : networking.attachments[0]
  const policy = task.engine?.restartPolicy ?? ''
  const mounts = files.map(({ source, target }) => ({
    Type: 'bind',
    Source: source,
    Target: target,
    ReadOnly: true,
  }))
  return {
    ...config,
    Labels: { ...asObject(config['Labels']), ...labelsOf(task, context.clusterId) },
    HostConfig: {
      ...host,
      ...(!isOnLocalNetwork && { NetworkMode: first?.engineNetwork ?? 'none' }),
      ...(policy !== '' && { RestartPolicy: writeRestartPolicy(policy) }),
      ...(mounts.length > 0 && { Mounts: [...asList(host['Mounts']), ...mounts] }),
      ...(networking.dns.length > 0 && { Dns: networking.dns }),
    },
    ...networkingFields(task, config, context),
  }
}

/**
 * Returns the system labels that identify the container. The user's labels are already in the
 * request body.
 */
function labelsOf(task: Task, clusterId: string): Readonly<Record<string, string>> {
  const { spec } = task
  const bare = spec?.container && { ...spec, container: { ...spec.container, labels: {} } }
  return containerLabels({ ...task, spec: bare ?? spec }, clusterId)
}

/**
 * Returns the client's original create request body.
 * @throws StatusError InvalidArgument if the body is not valid JSON
 */
export function configOf({ id, engine }: Task): JsonObject {
  try {
    return asObject(JSON.parse(decodeUtf8(engine?.config)))
  } catch (cause) {
    const message = `task ${id}: the container configuration is not valid JSON`
    throw new StatusError('InvalidArgument', message, { cause })
  }
}
