// Looks up a single object by name, ID or ID prefix. If nothing matches, the error suggests a
// similar name.
import type { Config, Network, Node, Secret, Service, Volume } from '../../proto/index.ts'
import { linkedStack } from '../../services/git/link-text.ts'
import { nameOf, nodeName } from '../../services/kinds/object-names.ts'
import type { Api } from '../connection.ts'
import { Failure, unlessMissing } from '../failure.ts'
import { find } from '../model/lookup.ts'
import { named } from '../spec/references.ts'
import { didYouMean, serviceNames } from '../suggest.ts'

/** Functions that list the names of all objects, by object kind. */
export const OBJECT_NAMES = {
  service: serviceNames,
  node: async ({ control }: Api) => (await control.listNodes({})).nodes.map(nodeName),
  stack: async ({ control }: Api) =>
    (await control.listStacks({})).stacks.flatMap(({ stack }) => (stack ? [nameOf(stack)] : [])),
  git: async ({ control }: Api) => (await control.listGitLinks({})).links.map(linkedStack),
  network: async ({ control }: Api) => (await control.listNetworks({})).networks.map(nameOf),
  secret: async ({ control }: Api) => (await control.listSecrets({})).secrets.map(nameOf),
  config: async ({ control }: Api) => (await control.listConfigs({})).configs.map(nameOf),
}

/**
 * Looks up a service.
 * @param what the object kind to mention in the "no such …" error, for callers that also searched
 * other kinds of objects
 */
export function getService(api: Api, id: string, what = 'service'): Promise<Service> {
  return get(api, 'service', id, api.control.getService({ id }), what)
}

export function getNode(api: Api, id: string): Promise<Node> {
  return get(api, 'node', id, api.control.getNode({ id }))
}

export function getNetwork(api: Api, id: string): Promise<Network> {
  return get(api, 'network', id, api.control.getNetwork({ id }))
}

export function getSecret(api: Api, id: string): Promise<Secret> {
  return get(api, 'secret', id, api.control.getSecret({ id }))
}

export function getConfig(api: Api, id: string): Promise<Config> {
  return get(api, 'config', id, api.control.getConfig({ id }))
}

export async function getVolume(
  api: Api,
  reference: string,
  { askEngines = true } = {},
): Promise<Volume> {
  const { volumes } = await api.control.listVolumes({ askEngines })
  const candidates = volumes.map(volume => ({ ...named(volume), volume }))
  return find(candidates, reference, 'volume').volume
}

async function get<Kind extends keyof typeof OBJECT_NAMES, Response extends Record<Kind, unknown>>(
  api: Api,
  kind: Kind,
  reference: string,
  response: Promise<Response>,
  what: string = kind,
): Promise<NonNullable<Response[Kind]>> {
  const found = (await unlessMissing(response))?.[kind]
  if (found) return found
  const suggestion = didYouMean(reference, await OBJECT_NAMES[kind](api))
  throw new Failure(`no such ${what}: ${reference}`, { next: [suggestion ?? `skein ${kind} ls`] })
}
