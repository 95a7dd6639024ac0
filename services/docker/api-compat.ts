// Pure conversions between Docker API versions. Engines reject old API versions, so a request may
// be forwarded with a newer version than the client's. The response is then converted back for the
// fields that old clients read.
import { asList, asObject, tryParseJson } from '../../runtime/json.ts'
import type { Json } from './json.ts'

type Form = (json: unknown, version: string) => unknown

const NO_TAG = '<none>:<none>'
const NO_DIGEST = '<none>@<none>'
const ENGINE_NETWORKS = new Set(['bridge', 'default', 'host', 'none'])

/** Response conversions, keyed by the path of the GET request without its query string. */
const FORMS: readonly (readonly [RegExp, Form])[] = [
  [/^\/images\/json$/, (json, version) => each(json, image => listedImage(image, version))],
  [/^\/images\/.+\/json$/, (json, version) => inspectedImage(json as Json, version)],
  [/^\/containers\/[^/]+\/json$/, (json, version) => inspectedContainer(json as Json, version)],
  [
    /^\/system\/df$/,
    (json, version) => ({
      ...(json as Json),
      Images: each((json as Json)['Images'], image => listedImage(image, version)),
    }),
  ],
]

/** Whether API version `have` (for example `1.44`) is at least `want`. */
export function atLeast(have: string, want: string): boolean {
  const [haveMajor = 0, haveMinor = 0] = have.split('.').map(Number)
  const [wantMajor = 0, wantMinor = 0] = want.split('.').map(Number)
  return haveMajor > wantMajor || (haveMajor === wantMajor && haveMinor >= wantMinor)
}

/** Whether the response to a GET of this path differs between API versions. */
export const variesByApiVersion = (path: string): boolean => formOf(path) !== undefined

/**
 * Converts an engine's response to a GET request to the format of the client's API version.
 * @param path the request path, with or without its query string
 */
export function toApiVersion(json: unknown, path: string, version: string): unknown {
  if (typeof json !== 'object' || json === null) return json
  return formOf(path)?.(json, version) ?? json
}

/** Rewrites a request path so that it has the same meaning in the engine's newer API version. */
export function translateRequestPath(path: string, version: string): string {
  const [name = '', query = ''] = path.split('?')
  if (name !== '/volumes/prune' || atLeast(version, '1.42')) return path
  // Before API 1.42, a prune also removes named volumes. Later versions do so only with the `all`
  // filter.
  const parameters = new URLSearchParams(query)
  const filters = asObject(tryParseJson(parameters.get('filters') ?? ''))
  parameters.set('filters', JSON.stringify({ ...filters, all: ['true'] }))
  return `${name}?${parameters.toString()}`
}

function formOf(path: string): Form | undefined {
  const name = path.split('?')[0] ?? ''
  return FORMS.find(([pattern]) => pattern.test(name))?.[1]
}

/**
 * Before API 1.43, an untagged image is named `<none>`. Old CLIs omit images that have no name at
 * all.
 */
function listedImage(image: Json, version: string): Json {
  const tags = named(image['RepoTags'], NO_TAG)
  const digests = named(image['RepoDigests'], NO_DIGEST)
  const isUnnamed = !atLeast(version, '1.43') && tags.length + digests.length === 0
  return {
    ...image,
    RepoTags: isUnnamed ? [NO_TAG] : tags,
    RepoDigests: isUnnamed ? [NO_DIGEST] : digests,
    ...(!atLeast(version, '1.51') && image['Containers'] !== undefined && { Containers: -1 }),
    ...(!atLeast(version, '1.44') && { VirtualSize: image['Size'] }),
  }
}

/** docker-compose 1 reads an image's volumes from `ContainerConfig`, which newer engines omit. */
function inspectedImage(image: Json, version: string): Json {
  return {
    ...image,
    ...(!atLeast(version, '1.44') && {
      VirtualSize: image['Size'],
      Created: image['Created'] || '0001-01-01T00:00:00Z',
    }),
    ...(!atLeast(version, '1.45') && {
      Container: image['Container'] ?? '',
      ContainerConfig: image['ContainerConfig'] ?? image['Config'],
    }),
  }
}

/** Before API 1.45, a container's network aliases include its short ID and its hostname. */
function inspectedContainer(container: Json, version: string): Json {
  const settings = container['NetworkSettings'] as Json | null | undefined
  const networks = settings?.['Networks'] as Readonly<Record<string, Json>> | null | undefined
  if (atLeast(version, '1.45') || !networks) return container
  const { Id: id, Config: config } = container
  const own = [String(id).slice(0, 12), (config as Json | undefined)?.['Hostname']]
  const named = Object.entries(networks).map(([name, endpoint]) => {
    if (ENGINE_NETWORKS.has(name)) return [name, endpoint] as const
    const aliases = [...asList(endpoint['Aliases']), ...own.filter(Boolean)]
    return [name, { ...endpoint, Aliases: [...new Set(aliases)] }] as const
  })
  return { ...container, NetworkSettings: { ...settings, Networks: Object.fromEntries(named) } }
}

const named = (names: unknown, none: string): readonly unknown[] =>
  asList(names).filter(name => name !== none)

const each = (value: unknown, change: (item: Json) => Json): unknown =>
  Array.isArray(value) ? (value as Json[]).map(change) : value
