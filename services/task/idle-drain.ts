import {
  EndpointMode,
  PortProtocol,
  PublishMode,
  type ServiceSpec,
  type Task,
} from '../../proto/index.ts'

const OWN_LABEL = /^(?:com\.docker|io\.skein|skein)\./

/**
 * Whether the task's drain wait may end as soon as it has no clients. That requires the default
 * wait, and that clients normally reach the task only through Skein's balancers and over TCP.
 * @param spec the service's spec, or null if the service was removed
 */
export function drainEndsWhenIdle(task: Task, spec: ServiceSpec | null): boolean {
  if (spec === null || spec.drainWaitMs !== undefined) return false
  const isDnsrr = [spec.endpoint, task.endpoint?.spec].some(
    endpoint => endpoint?.mode === EndpointMode.DNSRR,
  )
  // The managers assign no address on a node-local network, which has no balancer.
  const isOnOverlays = task.networks.length > 0 && task.networks.every(({ address }) => address)
  const hasStaticAddress = task.spec?.networks.some(
    ({ addresses, ipv6Addresses }) => addresses.length + ipv6Addresses.length > 0,
  )
  const arePortsBalanced = (task.endpoint?.ports ?? []).every(
    ({ mode, protocol }) => mode !== PublishMode.HOST && protocol === PortProtocol.TCP,
  )
  return (
    isOnOverlays && arePortsBalanced && !isDnsrr && !hasStaticAddress && !isDiscoverable(task, spec)
  )
}

/** Proxies such as Traefik select tasks by their labels, and get their addresses from an API. */
function isDiscoverable(task: Task, spec: ServiceSpec): boolean {
  const { labels, env = [] } = task.spec?.container ?? {}
  const keys = Object.keys({ ...spec.annotations?.labels, ...labels })
  return keys.some(key => !OWN_LABEL.test(key)) || env.some(each => each.startsWith('VIRTUAL_HOST'))
}
