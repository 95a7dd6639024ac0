// An engine's settings can restrict all of its networks. Skein builds its networks and publishes
// its ports itself, so the managers apply those settings when they accept a spec.
// @see docs/reference/restrictions.md#engine-settings
import type { NetworkDefaults, NetworkSpec } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { nodeName, specName } from '../../../services/kinds/object-names.ts'
import {
  type DriverOptions,
  optionSupport,
  OVERRIDDEN_OPTIONS,
} from '../../../services/net/driver-options.ts'
import { isNodeLocal } from '../../../services/net/local.ts'
import type { ReadTx } from '../../state/store/types.ts'

export interface EngineOptions {
  readonly node: string
  readonly options: DriverOptions
}

/** Lists the options that each engine gives to one kind of network, if its node reports them. */
export function engineOptions(tx: ReadTx, kind: keyof NetworkDefaults): readonly EngineOptions[] {
  return tx.list('node').flatMap(node => {
    const options = node.description?.engine?.networkDefaults?.[kind]
    return options ? { node: nodeName(node), options } : []
  })
}

/** @throws StatusError FailedPrecondition if the network would drop a restriction of an engine */
export function checkEngineDefaults(tx: ReadTx, spec: NetworkSpec): void {
  if (spec.ingress || isNodeLocal(spec)) return
  const found = droppedRestriction(engineOptions(tx, 'newNetworks'), spec)
  if (!found) return
  const { node, name, value } = found
  throw objectError(
    'FailedPrecondition',
    `network ${specName(spec)}`,
    `the engine on node ${node} has ${name}=${value} in default-network-opts, which a cluster network cannot enforce; to do without it, give this network the driver option ${name}=${OVERRIDDEN_OPTIONS[name]}`,
  )
}

/**
 * Checks a service whose file asks for the default bridge, but gets its stack's network.
 * @throws StatusError FailedPrecondition if it would lose a restriction of that bridge
 */
export function checkDefaultBridge(tx: ReadTx, what: string): void {
  const found = droppedRestriction(engineOptions(tx, 'defaultBridge'), {
    driverOptions: {},
    internal: false,
  })
  if (!found) return
  throw objectError(
    'FailedPrecondition',
    what,
    `the default bridge on node ${found.node} has ${found.name}=${found.value}, but the stack's default network, which replaces it, cannot enforce that; list the service's networks instead of using the bridge`,
  )
}

function droppedRestriction(
  engines: readonly EngineOptions[],
  { driverOptions, internal }: Pick<NetworkSpec, 'driverOptions' | 'internal'>,
): { readonly node: string; readonly name: string; readonly value: string } | undefined {
  const unset = Object.keys(OVERRIDDEN_OPTIONS).filter(name => driverOptions[name] === undefined)
  for (const { node, options } of engines)
    for (const name of unset) {
      const value = options[name]
      if (value !== undefined && optionSupport(name, value, internal).kind === 'rejected')
        return { node, name, value }
    }
  return undefined
}
