// Authorization rules for a standalone container's create request body, which the managers store.
import { decodeUtf8 } from '../../runtime/decode.ts'
import { StatusError } from '../../runtime/errors.ts'
import { objectOf, normalizeCreateBody } from '../docker/containers/run-body.ts'
import { runVolumes } from '../docker/containers/run-mounts.ts'
import { CONTAINER_CREATE } from './docker-container.ts'
import { fieldsOf, hidden, hostAccessOf } from './docker-field.ts'
import { type FieldPolicy, HIDDEN, storedValue } from './field.ts'
import { asObject } from '../../runtime/json.ts'

export const ENGINE_CONFIG: FieldPolicy<Uint8Array> = {
  hostAccess(json) {
    const body = bodyOf(json)
    // The cluster removes the links that it implements itself. Any remaining link requires host
    // access, because the engine can link to any container on its host and will copy that
    // container's environment variables.
    const hasLinks = [objectOf(body, 'HostConfig')['Links'] ?? []].flat().length > 0
    // The same applies to ports, which the engine would bind without the managers' checks.
    const bindings = Object.values(asObject(objectOf(body, 'HostConfig')['PortBindings'])).flat()
    const hasPorts = bindings.some(binding => asObject(binding)['HostPort'])
    return [
      ...hostAccessOf(CONTAINER_CREATE, body),
      ...(hasLinks ? ['a link on the default bridge'] : []),
      ...(hasPorts ? ['a port that the engine publishes'] : []),
    ]
  },
  references(json) {
    const body = bodyOf(json)
    const volumes = runVolumes(objectOf(body, 'HostConfig')).map(
      ({ source: name, volumeLabels: labels, volumeDriver: driver, volumeOptions: options }) => ({
        kind: 'volume' as const,
        name,
        spec: { annotations: { name, labels }, driver, options },
      }),
    )
    const stacks = fieldsOf(CONTAINER_CREATE, body).flatMap(
      ({ field, value }) => field?.references?.(value) ?? [],
    )
    return [...volumes, ...stacks]
  },
  hide(json) {
    try {
      return json.length === 0 ? json : encoded(hidden(CONTAINER_CREATE, bodyOf(json)))
    } catch {
      // A single invalid body in the store must not cause a whole list request to fail.
      return new Uint8Array()
    }
  },
}

/**
 * Re-serializes a new container's create body, so that the engine sees exactly the values that were
 * authorized.
 * @throws StatusError InvalidArgument if the body is invalid or contains a hidden-value placeholder
 * copied from `inspect`
 */
export function canonicalConfig(json: Uint8Array): Uint8Array {
  const body = bodyOf(json)
  for (const { field, value, path } of fieldsOf(CONTAINER_CREATE, body))
    if (field?.hide && JSON.stringify(value).includes(`${HIDDEN}"`)) storedValue(undefined, path)
  return json.length === 0 ? json : encoded(body)
}

/** Parses a stored create body. @throws StatusError InvalidArgument */
export function bodyOf(json: Uint8Array): ReturnType<typeof normalizeCreateBody> {
  try {
    return normalizeCreateBody(JSON.parse(decodeUtf8(json) || '{}'))
  } catch (cause) {
    const message = 'the container create request body is not a JSON object'
    throw new StatusError('InvalidArgument', message, { cause })
  }
}

const encoded = (body: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(body))
