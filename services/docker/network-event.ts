// Translates the events that an engine emits when a container joins or leaves a network. These
// events use the engine's local network names.
import type { Network } from '../../proto/index.ts'
import { specName } from '../kinds/object-names.ts'
import { isHidden } from './containers/networks.ts'
import type { DockerFilters } from './filters.ts'
import { driverOf } from './swarm/write-network.ts'

const ACTIONS: readonly string[] = ['connect', 'disconnect']
/** Suffixes that the agent may append to a network name: a subnet and part of the network ID. */
const APPENDED = /^(?:\.\d+\.\d+\.\d+\.\d+)?(?:\.[0-9a-z]{8})?$/

interface EngineEvent {
  readonly Action: string
  readonly Actor: {
    readonly ID: string
    readonly Attributes: { readonly name?: string; readonly type?: string }
  }
}

/**
 * Rewrites an engine event to use the cluster's name and ID for the network. The line is edited as
 * a string, because JSON.parse would round the timestamp in nanoseconds.
 * @returns undefined if the cluster reports the event itself, the network is hidden from lists, or
 * the `network` filter excludes it
 */
export function networkEvent(
  line: string,
  networks: readonly Network[],
  filters: DockerFilters,
): string | undefined {
  const { Action: action, Actor: actor } = JSON.parse(line) as EngineEvent
  const { name = '', type = '' } = actor.Attributes
  if (!ACTIONS.includes(action)) return undefined
  const network = networkOf(name, networks)
  if (network?.spec?.ingress === true || isHidden(network)) return undefined
  // For networks that are local to an engine, the cluster uses the name as the ID.
  const shown = {
    id: network?.id ?? name,
    name: specName(network?.spec) || name,
    type: network ? driverOf(network) : type,
  }
  if (!filters.exact('network', shown.name) && !filters.prefix('network', shown.id))
    return undefined
  return line
    .replace(member('ID', actor.ID), () => member('ID', shown.id))
    .replace(member('name', name), () => member('name', shown.name))
    .replace(member('type', type), () => member('type', shown.type))
}

const member = (key: string, value: string): string => `"${key}":${JSON.stringify(value)}`

/**
 * Returns the cluster network that has this name on an engine (see
 * agent/network/engine-network.ts).
 */
function networkOf(name: string, networks: readonly Network[]): Network | undefined {
  const bare = name.replace(/^0\./, '')
  const own = ({ spec }: Network): string => specName(spec).replace(/[^\w.-]/g, '_')
  return (
    networks.find(network => own(network) === bare) ??
    networks.find(
      network => bare.startsWith(own(network)) && APPENDED.test(bare.slice(own(network).length)),
    )
  )
}
