import type { Config, Network, Secret } from '../../proto/index.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import type { Api } from '../connection.ts'
import { find, type NamedObject } from '../model/lookup.ts'
import type { Flags } from './flags.ts'

/**
 * Resolves the object names used in flags to the IDs that specs require. Every method throws a
 * Failure if the name is unknown.
 */
export interface References {
  network(reference: string): NamedObject
  secret(reference: string): NamedObject
  config(reference: string): NamedObject
}

export interface ReferenceLists {
  readonly networks: readonly Network[]
  readonly secrets: readonly Secret[]
  readonly configs: readonly Config[]
}

export function referencesIn(lists: ReferenceLists): References {
  const networks = lists.networks.map(named)
  const secrets = lists.secrets.map(named)
  const configs = lists.configs.map(named)
  return {
    network: reference => find(networks, reference, 'network'),
    secret: reference => find(secrets, reference, 'secret'),
    config: reference => find(configs, reference, 'config'),
  }
}

/** Fetches networks, secrets and configs, but only the kinds that the flags refer to. */
export async function fetchReferences({ control }: Api, flags: Flags): Promise<References> {
  const isUsed = (name: string): boolean =>
    flags.added(name).length + flags.removed(name).length > 0
  const hasNetworks = isUsed('network') || isUsed('address')
  const [networks, secrets, configs] = await Promise.all([
    hasNetworks ? control.listNetworks({}).then(response => response.networks) : [],
    isUsed('secret') ? control.listSecrets({}).then(response => response.secrets) : [],
    isUsed('config') ? control.listConfigs({}).then(response => response.configs) : [],
  ])
  return referencesIn({ networks, secrets, configs })
}

/** Returns an object's ID and the name from its spec. */
export function named(object: {
  readonly id: string
  readonly spec: { readonly annotations: { readonly name: string } | null } | null
}): NamedObject {
  return { id: object.id, name: nameOf(object) }
}
