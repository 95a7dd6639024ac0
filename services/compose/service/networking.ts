import { addTo } from '../../../runtime/collections.ts'
import type { NetworkAttachmentSpecInit } from '../../../proto/index.ts'
import { isAlias } from '../../net/hostname.ts'
import { isTemplate } from '../../template/parser.ts'
import { joinedBy, readJoining } from './joining.ts'
import { ATTACHMENT } from '../keys.ts'
import { DEFAULT_NETWORK, keyOf, networkOfMode } from '../objects/networks.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { ComposeContext } from '../context.ts'
import { serviceName } from '../stack.ts'

/**
 * The networks that a service's tasks attach to, or a network mode that uses no cluster networks.
 */
export interface Networking {
  readonly networks: readonly NetworkAttachmentSpecInit[]
  /** The network mode: `host`, `none`, `service:NAME` or an empty string. */
  readonly networkMode: string
}

/**
 * Returns the aliases that `links:` defines, grouped by target service. In Docker, a link alias is
 * visible to only one container; in Skein, it is visible to all members of the target's networks.
 * If a service joins another service's network namespace, its name also becomes an alias of that
 * other service.
 */
export function linkAliases(
  services: ComposeReader | undefined,
): ReadonlyMap<string, readonly string[]> {
  const aliases = new Map<string, string[]>()
  const add = (target: string, alias: string): void => addTo(aliases, target, alias)
  for (const [name, service] of services?.entries() ?? []) {
    const joined = joinedBy(service.peek('network_mode')?.text() ?? '', services)
    if (joined && isAlias(name)) add(joined, name)
    for (const link of service.peek('links')?.items() ?? []) {
      const [target = '', alias = target] = link.text().split(':')
      if (alias === target) continue
      if (services?.has(alias) === true)
        link.reportError(
          `alias "${alias}" conflicts with a service of the same name; refer to "${target}" by its service name instead`,
        )
      else add(target, alias)
    }
  }
  return aliases
}

/**
 * Docker Engine's predefined networks. An external network with one of these names refers to the
 * predefined network.
 */
const PREDEFINED_NETWORKS: readonly string[] = ['host', 'none', 'bridge']

const NO_NETWORKS: Networking = { networks: [], networkMode: '' }

interface NetworkSelection {
  readonly key: string
  readonly at: ComposeReader
  readonly settings?: ComposeReader
}

/**
 * Reads a service's `network_mode:` and `networks:`. The service's short name is an alias on every
 * network.
 */
export function readNetworking(
  name: string,
  service: ComposeReader,
  replicas: number | undefined,
  context: ComposeContext,
): Networking {
  return service.attempt(NO_NETWORKS, () => {
    const networks = service.given('networks')
    const mode = service.given('network_mode')
    if (mode !== undefined) {
      if (networks !== undefined)
        return networks.fail('specify either networks or network_mode, not both')
      const networkMode = modeOf(mode, context)
      if (networkMode !== '') return { networks: [], networkMode }
    }
    const named = mode && isNetwork(mode) ? [byMode(mode, context)] : networksOf(networks, service)
    const own = named.filter(({ key }) => isPredefinedNetwork(key, context))
    const host = own.find(({ key }) => context.networks.get(key)?.name !== 'bridge')
    if (host !== undefined) {
      if (named.length > 1) return host.at.fail('cannot be combined with other networks')
      return { networks: [], networkMode: context.networks.get(host.key)?.name ?? '' }
    }
    if (own.length > 0 || mode?.text() === 'bridge' || mode?.text() === 'default')
      context.defaultBridgeServices.add(serviceName(context.stack, name))
    for (const { at } of own)
      at.remark(
        "the bridge network is local to each host; using the stack's default network instead",
      )
    const joined = new Map(
      named
        .map(each => (own.includes(each) ? { ...each, key: DEFAULT_NETWORK } : each))
        .map(each => [each.key, each]),
    )
    const attachments = [...joined.values()].flatMap(each =>
      each.at.attempt<NetworkAttachmentSpecInit[]>([], () => [
        attachment([name, ...otherNames(name, service, context)], each, replicas, context),
      ]),
    )
    return {
      networks: attachments.toSorted((a, b) => ((a.target ?? '') < (b.target ?? '') ? -1 : 1)),
      networkMode: '',
    }
  })
}

function isPredefinedNetwork(key: string, { networks }: ComposeContext): boolean {
  const network = networks.get(key)
  return network?.external === true && PREDEFINED_NETWORKS.includes(network.name)
}

/**
 * Returns the service's network mode.
 * @returns '' if the service uses a cluster network, including when it requested the engine's
 * bridge network
 */
function modeOf(mode: ComposeReader, context: ComposeContext): string {
  const text = mode.text()
  if (text === 'host' || text === 'none') return text
  if (text === 'bridge' || text === 'default') {
    mode.remark(
      "the bridge network is local to each host; using the stack's default network instead",
    )
    return ''
  }
  return readJoining(mode, context) ?? ''
}

function isNetwork(mode: ComposeReader): boolean {
  return networkOfMode(mode.text()) !== undefined
}

/**
 * Handles `network_mode: NAME`, which attaches the service to the cluster network with that name.
 */
function byMode(mode: ComposeReader, { networks }: ComposeContext): NetworkSelection {
  return { key: keyOf(mode.text(), networks) ?? mode.text(), at: mode }
}

function networksOf(
  reader: ComposeReader | undefined,
  service: ComposeReader,
): readonly NetworkSelection[] {
  if (reader === undefined) return [{ key: DEFAULT_NETWORK, at: service }]
  if (reader.isList) return reader.items().map(at => ({ key: at.text(), at }))
  return reader.entries().map(([key, at]) => ({ key, at, settings: at }))
}

/**
 * Returns the container name and hostname, which Docker Engine also resolves on its networks. A
 * name that belongs to another service is skipped.
 */
function otherNames(
  own: string,
  service: ComposeReader,
  { services }: ComposeContext,
): readonly string[] {
  return ['container_name', 'hostname']
    .map(key => service.get(key)?.text() ?? '')
    .filter(name => isAlias(name) && (name === own || services?.has(name) !== true))
}

/**
 * Builds a network attachment.
 * @param names the service name, followed by additional names for its containers
 */
function attachment(
  names: readonly [string, ...string[]],
  { key, at, settings }: NetworkSelection,
  replicas: number | undefined,
  { networks, linkAliases: links }: ComposeContext,
): NetworkAttachmentSpecInit {
  const network = networks.get(key)
  if (network === undefined)
    return at.fail(`network "${key}" is not declared in the top-level "networks" section`)
  settings?.only(ATTACHMENT)
  const aliases = (settings?.get('aliases')?.items() ?? [])
    .filter(alias => {
      if (isAlias(alias.text())) return true
      alias.warn(`alias "${alias.text()}" is ignored because it is not a valid hostname`)
      return false
    })
    .map(alias => alias.text())
  const [own, ...others] = names
  const isNamed = settings?.get('use_service_name_alias')?.boolean() ?? true
  const all = [...(isNamed ? [own] : []), ...aliases, ...(links.get(own) ?? []), ...others]
  return {
    target: network.name,
    aliases: [...new Set(all)],
    driverOptions: settings?.get('driver_opts')?.record() ?? {},
    addresses: addressesOf(settings?.given('ipv4_address'), replicas),
    ipv6Addresses: addressesOf(settings?.given('ipv6_address'), replicas),
  }
}

function addressesOf(
  single: ComposeReader | undefined,
  replicas: number | undefined,
): readonly string[] {
  if (single === undefined) return []
  const text = single.text()
  if (replicas !== 1 && !isTemplate(text))
    return single.fail(
      `a single address cannot be shared by ${replicas ?? 'multiple'} replicas; use x-skein.addresses to set one address per slot`,
    )
  return [text]
}
