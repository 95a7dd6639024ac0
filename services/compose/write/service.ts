import { type Port, PublishMode, type ServiceSpec, type TaskSpec } from '../../../proto/index.ts'
import { CLIENT_IPS, protocolName, publishModeName } from '../../format/ports.ts'
import { specName } from '../../kinds/object-names.ts'
import { DEFAULT_NETWORK } from '../objects/networks.ts'
import { isPinOf } from '../request/pinned.ts'
import { dependencies } from '../service/dependencies.ts'
import { IMAGE_LABEL, STACK_LABEL } from '../stack.ts'
import { singleAddress } from '../x-skein/addresses.ts'
import { extensionsOf } from '../x-skein/extensions.ts'
import { containerKeys } from './container.ts'
import type { WriteContext } from './context.ts'
import { deploySection } from './deploy.ts'
import type { ComposeKeyMap } from './names.ts'
import { resourceKeys, serviceLevelKeys } from './resources.ts'
import { explicit, pruned, userMap, type ComposeMapping } from './values.ts'

/** Builds one entry of the `services:` section. */
export function serviceSection(spec: ServiceSpec, context: WriteContext): ComposeMapping {
  const { task, annotations } = spec
  const container = task?.container
  if (!task || !container) return {}
  const { names, oneOffs } = context
  const { [STACK_LABEL]: _stack, [IMAGE_LABEL]: image, ...labels } = annotations?.labels ?? {}
  const { [STACK_LABEL]: _own, ...containerLabels } = container.labels
  const deploy: ComposeMapping = {
    ...deploySection(spec, task, oneOffs.has(annotations?.name ?? '')),
    labels: userMap(labels),
  }
  const { constraints = [], preferences = [], maxReplicasPerNode = 0 } = task.placement ?? {}
  const { replicas, placement, ...policies } = deploy
  // A placement strategy is written under x-skein.
  const hasRules = constraints.length + preferences.length + maxReplicasPerNode > 0
  const others = { ...policies, placement: hasRules && placement }
  // A deploy section would declare a server, so a service that may complete gets none if possible.
  const bare = task.restart?.unlessCompleted && !pruned(others) && serviceLevelKeys(task, container)
  const { plain, resources } = resourceKeys(task, container)
  return {
    image: image !== undefined && isPinOf(container.image, image) ? image : container.image,
    ...containerKeys(container, context),
    ...(bare ? { ...bare, scale: replicas === 1 ? undefined : replicas } : plain),
    labels: userMap(containerLabels),
    ports: spec.endpoint?.ports.map(port),
    networks: attachments(spec, task, names),
    logging: { driver: task.logDriver?.name, options: userMap(task.logDriver?.options) },
    depends_on: dependencies(spec.rollout, names),
    deploy: bare ? undefined : { ...deploy, resources },
    'x-skein': extensionsOf(spec, context),
  }
}

function port({ name, protocol, target, published, mode, hostIp, clientIp }: Port): unknown {
  const isPlain = name === '' && mode === PublishMode.INGRESS && clientIp === 0
  if (isPlain && published !== 0) {
    const kind = protocolName(protocol)
    const host = hostIp === '' ? '' : `${hostIp}:`
    return `${host}${published}:${target}${kind === 'tcp' ? '' : `/${kind}`}`
  }
  return {
    name,
    target,
    published: published === 0 ? undefined : String(published),
    protocol: protocolName(protocol),
    mode: mode === PublishMode.INGRESS ? undefined : publishModeName(mode),
    host_ip: hostIp,
    'x-skein': { client_ip: clientIp === 0 ? undefined : CLIENT_IPS[clientIp] },
  }
}

/**
 * Builds a service's `networks:` section. Returns undefined if the service uses only the default
 * network.
 */
function attachments(
  spec: ServiceSpec,
  { networks }: TaskSpec,
  names: ComposeKeyMap,
): ComposeMapping | undefined {
  const own = names.service(specName(spec))
  const entries = networks.map(
    ({ target, aliases, driverOptions, addresses, ipv6Addresses }): readonly [string, unknown] => [
      names.network(target),
      pruned({
        aliases: aliases[0] === own ? aliases.slice(1) : aliases,
        use_service_name_alias: aliases[0] === own ? undefined : explicit(false),
        driver_opts: userMap(driverOptions),
        ipv4_address: singleAddress(spec, addresses),
        ipv6_address: ipv6Addresses[0],
      }) ?? null,
    ],
  )
  const [[first, settings] = []] = entries
  if (entries.length === 1 && first === DEFAULT_NETWORK && settings === null) return undefined
  return Object.fromEntries(entries)
}
