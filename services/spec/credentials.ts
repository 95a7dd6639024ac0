// Registry credentials in specs. Credentials are sent only to the registry for which they were
// provided.
import { asObject, tryParseJson } from '../../runtime/json.ts'
import type { ContainerSpec, ServiceSpec } from '../../proto/index.ts'
import { registryHost } from './image.ts'

/** Whether two images are pulled from the same registry. */
export function isSameRegistry(image: string, other: string): boolean {
  return registryKey(image) === registryKey(other)
}

export function registryKey(image: string): string {
  return hostKey(registryHost(image))
}

export function withRegistryAuth(spec: ServiceSpec, registryAuth: string): ServiceSpec {
  const { task } = spec
  if (!task?.container || task.container.pull?.registryAuth === registryAuth) return spec
  const pull = { registryAuth, policy: task.container.pull?.policy ?? '' }
  return { ...spec, task: { ...task, container: { ...task.container, pull } } }
}

/**
 * Returns the X-Registry-Auth header for pulling or querying the container's image. Returns '' if
 * there are no credentials, or if their `serveraddress` refers to a different registry. This is
 * checked because engines with the classic image store ignore `serveraddress`, and a stored spec
 * may have mismatched credentials.
 */
export function credentialsOf(container: ContainerSpec | null | undefined): string {
  const auth = container?.pull?.registryAuth ?? ''
  const [server = ''] = serverAddressOf(auth)
    .replace(/^\w+:\/\//, '')
    .split('/')
  return server === '' || hostKey(server) === hostKey(registryHost(container?.image ?? ''))
    ? auth
    : ''
}

/**
 * Normalizes a registry host so that equivalent spellings compare equal. Returns '' for Docker Hub.
 */
function hostKey(written: string): string {
  const host = written.toLowerCase().replace(/:443$/, '')
  return /^(?:(?:index\.|registry-1\.)?docker\.io|registry\.hub\.docker\.com)$/.test(host)
    ? ''
    : host
}

function serverAddressOf(auth: string): string {
  if (auth === '') return ''
  // Engines ignore a header that is not a JSON object.
  const fields = Object.entries(asObject(tryParseJson(Buffer.from(auth, 'base64').toString())))
  const [, address] = fields.find(([name]) => name.toLowerCase() === 'serveraddress') ?? []
  return typeof address === 'string' ? address : ''
}
