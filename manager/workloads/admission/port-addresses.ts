// Gives each published port without a host address the address that Docker Engine would give it.
// The address is stored in the spec, so plans show it, and no other code needs to know its source.
// @see docs/reference/restrictions.md#ports-without-an-address
import {
  type NetworkSpec,
  type Port,
  PublishMode,
  type ServiceSpec,
  type StandaloneContainerSpec,
  type TaskSpec,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { objectError } from '../../../runtime/errors.ts'
import { isHidden } from '../../../services/docker/containers/networks.ts'
import { nodeName, specName } from '../../../services/kinds/object-names.ts'
import { bindsAllAddresses } from '../../../services/net/port.ts'
import { bindingAddress, HOST_BINDING_OPTION } from '../../../services/net/driver-options.ts'
import { failFor } from '../../../services/spec/check.ts'
import { validatePorts } from '../../../services/spec/validate-ports.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { engineOptions } from './engine-defaults.ts'
import { withErrorContext } from './error-context.ts'

const ALL = '0.0.0.0'
const LOOPBACK = '127.0.0.1'

/** What a Compose file says about a service's networks. */
export interface DeclaredNetworks {
  /** Returns a network's spec as the deploy will store it, or undefined for an external network. */
  specOf(name: string): NetworkSpec | undefined
  readonly asksForDefaultBridge: boolean
}

interface Publisher {
  readonly what: string
  readonly networks: readonly NetworkSpec[]
  readonly isOnDefaultBridge: boolean
  readonly ports: readonly Port[]
}

/** A default address, and the network or engine that sets it. */
interface Binding {
  readonly value: string
  readonly source: string
}

/** @throws StatusError FailedPrecondition if a port needs an address that the spec does not have */
export function withPortAddresses(
  tx: ReadTx,
  spec: ServiceSpec,
  declared?: DeclaredNetworks,
): ServiceSpec {
  const { endpoint } = spec
  const open = endpoint?.ports.find(({ hostIp }) => hostIp === '')
  if (!endpoint || !open) return spec
  const what = `service ${specName(spec)}`
  const networks = networksOf(tx, spec.task, what, declared)
  const isOnDefaultBridge = declared?.asksForDefaultBridge ?? false
  const address = defaultAddress(
    tx,
    { what, networks, isOnDefaultBridge, ports: endpoint.ports },
    open,
  )
  if (address === '' && declared && networks.length > 0 && networks.every(each => each.internal))
    throw addressRequired(
      what,
      open,
      'all of its networks are internal, so Docker Compose would not publish it, and Swarm would publish it everywhere',
    )
  const ports = boundTo(endpoint.ports, address)
  validatePorts(ports, 'endpoint.ports', failFor(what))
  return { ...spec, endpoint: { ...endpoint, ports } }
}

/** An update that changes neither ports nor networks, such as scaling, must not close a port. */
export function withUpdatedPortAddresses(
  tx: ReadTx,
  spec: ServiceSpec,
  stored: ServiceSpec | null,
): ServiceSpec {
  const inputs = (each: ServiceSpec | null): unknown => [
    each?.endpoint?.ports ?? [],
    each?.task?.networks.map(({ target }) => target) ?? [],
  ]
  return equal(inputs(spec), inputs(stored)) ? spec : withPortAddresses(tx, spec)
}

/**
 * @param isStarting whether the container's networks are final. Some clients connect all networks
 * but the first after they have created the container.
 * @throws StatusError FailedPrecondition if a port needs an address that the spec does not have
 */
export function withContainerPortAddresses(
  tx: ReadTx,
  spec: StandaloneContainerSpec,
  isStarting: boolean,
): StandaloneContainerSpec {
  const open = spec.ports.find(({ hostIp }) => hostIp === '')
  if (!open) return spec
  const what = `container ${specName(spec)}`
  const networks = networksOf(tx, spec.task, what)
  const isOnDefaultBridge = networks.length === 0
  // An engine lets only its own host reach a container that is only on internal bridges.
  const isPrivate =
    isStarting && !isOnDefaultBridge && networks.every(each => each.internal && each.askedDriver)
  const address = isPrivate
    ? LOOPBACK
    : defaultAddress(tx, { what, networks, isOnDefaultBridge, ports: spec.ports }, open)
  return { ...spec, ports: boundTo(spec.ports, address) }
}

function networksOf(
  tx: ReadTx,
  task: TaskSpec | null,
  what: string,
  declared?: DeclaredNetworks,
): readonly NetworkSpec[] {
  return (task?.networks ?? []).flatMap(({ target }) => {
    const spec = declared?.specOf(target)
    if (spec) return spec
    // A deploy reports its missing networks itself.
    const stored = declared
      ? (tx.byName('network', target)[0] ?? tx.get('network', target))
      : withErrorContext(what, () => tx.resolve('network', target))
    return isHidden(stored) ? [] : (stored?.spec ?? [])
  })
}

/**
 * An engine uses the option of one of a container's networks, which depends on its version. Here,
 * the option of any network applies.
 * @returns an empty string for all addresses
 */
function defaultAddress(tx: ReadTx, publisher: Publisher, port: Port): string {
  const { what, networks, isOnDefaultBridge } = publisher
  const ofNetworks = networks.flatMap(spec => {
    const value = spec.driverOptions[HOST_BINDING_OPTION]
    return value === undefined ? [] : { value, source: `network ${specName(spec)}` }
  })
  const bindings: readonly Binding[] =
    ofNetworks.length > 0
      ? ofNetworks
      : engineOptions(tx, isOnDefaultBridge ? 'defaultBridge' : 'newNetworks').map(
          ({ node, options }) => ({
            value: options[HOST_BINDING_OPTION] ?? ALL,
            source: `the engine on node ${node}`,
          }),
        )
  const [first = { value: ALL, source: '' }] = bindings
  const hostIp = bindingAddress(first.value)
  const uses = ({ source, value }: Binding): string => `${source} publishes ports on ${value}`
  if (hostIp === undefined) throw addressRequired(what, port, `${uses(first)}, which is not IPv4`)
  // A port is the same on every node, so choosing one address would open or close it on the others.
  const other = bindings.find(({ value }) => bindingAddress(value) !== hostIp)
  if (other) throw addressRequired(what, port, `${uses(first)}, but ${uses(other)}`)
  if (!bindsAllAddresses({ hostIp })) return hostIp
  if (ofNetworks.length === 0) checkHostFirewalls(tx, publisher)
  return ''
}

/** Without iptables, an engine serves ports from sockets, which the host's input rules protect. */
function checkHostFirewalls(tx: ReadTx, { what, ports }: Publisher): void {
  const port = ports.find(({ hostIp, mode }) => hostIp === '' && mode !== PublishMode.HOST)
  const node = tx.list('node').find(({ description }) => description?.engine?.iptablesDisabled)
  if (!port || !node) return
  throw addressRequired(
    what,
    port,
    `the engine on node ${nodeName(node)} has iptables=false and leaves its ports to the host's firewall, whose input rules do not apply to the routing mesh`,
  )
}

function boundTo(ports: readonly Port[], hostIp: string): readonly Port[] {
  return ports.map(port => (port.hostIp === '' ? { ...port, hostIp } : port))
}

function addressRequired(what: string, { published, target }: Port, cause: string): Error {
  const mapping = `${published || ''}:${target}`
  return objectError(
    'FailedPrecondition',
    what,
    `port ${published || target} needs a host address, because ${cause}; publish it as ${LOOPBACK}:${mapping} for the nodes only, or as ${ALL}:${mapping} for everyone`,
  )
}
